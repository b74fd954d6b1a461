/** The counts of `countBy`, by the values of a field (value-format.ts), in a step or in a query. Any thread. */
import { EnvelopeError } from "../../../core/errors.ts";
import { willCopy } from "../../../core/read-meter.ts";
import type { Field } from "../../../indexing/definition.ts";
import type { Document } from "../../../indexing/json-document.ts";
import type { Group } from "../../../indexing/query-types.ts";
import { OBJECT } from "../../../indexing/value-format.ts";

const GROUPS_MAX = 10_000;
/** The values of all groups together. */
const GROUP_BYTES_MAX = 1024 * 1024;
/** A group in an answer, besides its value. */
const OVERHEAD_BYTES = 16;

export class Groups {
  readonly #counts = new Map<string, number>();
  #byteCount = 0;

  /** Throws TOO_LARGE. */
  add(value: string, count: number): void {
    const known = this.#counts.get(value);
    this.#counts.set(value, (known ?? 0) + count);
    if (known !== undefined) return;
    this.#byteCount += value.length;
    if (this.#counts.size > GROUPS_MAX || this.#byteCount > GROUP_BYTES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `countBy has at most ${GROUPS_MAX} groups, whose values have at most ${GROUP_BYTES_MAX} bytes; narrow the query`,
      );
    willCopy(value.length + OVERHEAD_BYTES, this.#byteCount);
  }

  /** The document counts once for each of its distinct values. Throws TOO_LARGE. */
  addDocument(document: Document, field: Field): void {
    const values = document.valuesOf(field);
    const seen = Array.isArray(values) && values.length < 2 ? null : new Set<string>();
    for (const value of values) {
      if (value !== OBJECT && !seen?.has(value)) this.add(value, 1);
      seen?.add(value);
    }
  }

  list(): Group[] {
    return [...this.#counts];
  }
}
