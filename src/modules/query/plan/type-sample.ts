/**
 * Samples the types of stored values, for the advice of an index and for the warning that most values have another type
 * than an index declares. A sample is read each time, so the warning ends when the values are corrected. Any thread.
 */
import { quoted } from "../../../core/given-options.ts";
import type { IndexDefinition, IndexField } from "../../../indexing/definition.ts";
import { ENTRIES_MAX, tagOf } from "../../../indexing/entry-format.ts";
import type { IndexQuery } from "../../../indexing/index-reads.ts";
import { borrowedDocument, type JsonDocument } from "../../../indexing/json-document.ts";
import type { TypeSample } from "../../../indexing/query-types.ts";
import { Budget, keyOf, type Row, type Rows, rangeOfPrefix, walkStep } from "../../../indexing/rows.ts";
import { OBJECT, TAGS } from "../../../indexing/value-format.ts";
import { pathOutcome } from "./path-sample.ts";

const VISITS_PER_END = 256;
export const TYPE_NAMES: Readonly<Record<string, string>> = {
  [TAGS.boolean]: "a boolean",
  [TAGS.number]: "a number",
  [TAGS.string]: "a string",
  [OBJECT]: "an object",
};

/** Reads the first and the last keys that the index covers in a shard. */
export function sampleTypes(rows: Rows, query: Extract<IndexQuery, { kind: "types" }>): TypeSample {
  const { fields, prefixes } = query.definition;
  const classify = query.ofPaths === true ? pathOutcome : typeTag;
  const sample = fields.map(() => "");
  const seen = new Set<string>();
  for (const isReverse of [false, true]) {
    const budget = new Budget(Math.min(VISITS_PER_END, query.visitsMax / 2));
    const visit = (row: Row): void => {
      const key = keyOf(row);
      budget.read(row);
      const document = seen.has(key) ? null : borrowedDocument(row);
      seen.add(key);
      if (document !== null) for (const [at, field] of fields.entries()) sample[at] += classify(document, field);
    };
    walkStep(rows, { space: "values", ranges: prefixes.map(rangeOfPrefix), isReverse, from: null }, budget, visit);
  }
  return sample;
}

function typeTag(document: JsonDocument, field: IndexField): string {
  const own = declaredTag(field);
  const values = own === null ? null : document.fewValuesOf({ path: field.path, type: "any" }, ENTRIES_MAX);
  return values?.some((value) => value[0] === own) ? own! : (values?.[0]?.[0] ?? "");
}

/** Null if the samples of the shards give no cause. */
export function typeWarning({ fields }: IndexDefinition, samples: readonly TypeSample[]): string | null {
  const findings = fields.flatMap((field, at) => {
    const tags = tagsAt(samples, at);
    const others = tags.filter((tag) => tag !== declaredTag(field));
    if (2 * others.length <= tags.length) return [];
    const usual = usualTag(others)!;
    const count = others.filter((tag) => tag === usual).length;
    const share = `${count} of ${tags.length} sampled values have ${TYPE_NAMES[usual]} there`;
    return `the field ${quoted(field.name)} has the type ${field.type}, but ${share}`;
  });
  if (findings.length === 0) return null;
  return `${findings.join("; ")}. Conditions of the declared type do not find them; convert the values, or change the type`;
}

/** The tags of one field in the samples of all shards. */
export function tagsAt(samples: readonly TypeSample[], at: number): string[] {
  return samples.flatMap((sample) => [...sample[at]!]);
}

/** The most frequent one. */
export function usualTag(tags: readonly string[]): string | undefined {
  return [...Map.groupBy(tags, (tag) => tag).values()].sort((a, b) => b.length - a.length)[0]?.[0];
}

function declaredTag(field: IndexField): string | null {
  return field.type === "text" ? TAGS.string : tagOf(field);
}
