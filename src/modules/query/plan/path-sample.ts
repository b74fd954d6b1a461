/**
 * Finds the fields whose path cannot reach what the documents hold. The definition alone does not show that:
 * `$.chunks[*].v` works while each document has one chunk, and `$.tags.*` while the tags are an array. Any thread.
 */
import { OPEN_BRACE } from "../../../core/bytes/json-text.ts";
import { quoted } from "../../../core/given-options.ts";
import type { IndexField } from "../../../indexing/definition.ts";
import { type JsonDocument, LISTED_VALUES_MAX } from "../../../indexing/json-document.ts";
import { OBJECT } from "../../../indexing/value-format.ts";

/** The outcomes of a path in one document. */
export const REACHED = "r";
const SEVERAL = "s";
const MEMBERS = "m";
const NESTED = "n";

const OWN_KEYS = "store each vector under a key of its own, or name one by its position, as in [0]";

/** Empty if the document lacks the field, or has only another type there. */
export function pathOutcome(document: JsonDocument, field: IndexField): string {
  const { path, wildcards = [], vector } = field;
  if (vector !== undefined && document.vectorOf(field) !== null) return REACHED;
  if (vector !== undefined && document.countAt(path) > 1) return SEVERAL;
  const values = document.fewValuesOf({ path, type: "any" }, LISTED_VALUES_MAX);
  if (values === null || values.some((value) => value !== OBJECT)) return vector === undefined ? REACHED : "";
  if (wildcards.some((depth) => document.firstAt(path.slice(0, depth))?.[0] === OPEN_BRACE)) return MEMBERS;
  return values.length > 0 ? NESTED : "";
}

/** Says why the path misses the sampled documents, and what to do. Null if the sample does not blame the path. */
export function pathProblem({ name, vector }: IndexField, outcomes: readonly string[]): string | null {
  const countOf = (outcome: string): number => outcomes.filter((one) => one === outcome).length;
  const path = `the path of the field ${quoted(name)}`;
  if (countOf(SEVERAL) >= Math.max(1, countOf(REACHED)))
    return `${path} leads to several vectors in a document, and such a document is not indexed; ${OWN_KEYS}`;
  if (countOf(REACHED) > 0) return null;
  if (countOf(MEMBERS) > 0)
    return `${path} has a * at an object, but * enters only arrays; name the member, or store the values in an array`;
  const remedy = vector === undefined ? "name the value inside them, or store the values in one array" : OWN_KEYS;
  return countOf(NESTED) > 0 ? `${path} leads to objects or nested arrays, which are not indexed; ${remedy}` : null;
}
