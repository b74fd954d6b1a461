/**
 * An index-only count: it takes entries, and remembered stretches of them, for their documents. An entry that follows a
 * candidate in the batch counts only when that candidate has been judged, because the step may end there. Any thread.
 */
import { hasStringAt } from "../../../core/bytes/bytes.ts";
import { HEAD_BYTES, isOnlyEntry } from "../../../indexing/entry-format.ts";
import { keyOf, type Row, type Stretch } from "../../../indexing/rows.ts";
import { endOfValue, MISSING, WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";
import type { StepMatches } from "./matches.ts";

export class EntryCounts {
  /** The candidates in the batch. */
  batchCount = 0;
  readonly #found: StepMatches;
  /** The place of the group in an entry; −1 in a count without groups. */
  readonly #groupAt: number;
  readonly #waiting: { readonly group: string; readonly count: number; readonly batchCount: number }[] = [];
  /** The values of the last entry up to its group, which its neighbours often share, and that group. */
  #last: { readonly start: string; readonly group: string } | null = null;

  constructor(found: StepMatches, groupAt: number) {
    this.#found = found;
    this.#groupAt = groupAt;
  }

  /** Returns false if the value has to be read. With `isFirst`, the walk meets no other entry of the document. */
  takeEntry(entry: Row, isFirst: boolean): boolean {
    const group = this.#groupAt < 0 ? (isFirst ? MISSING : null) : isOnlyEntry(entry) ? this.#groupOf(entry) : null;
    if (group !== null) this.#add(group, 1);
    return group !== null;
  }

  /** All entries of a stretch have the last group if both bounds begin with it. */
  takeStretch({ low, high, count }: Stretch): boolean {
    const last = this.#last;
    const hasOneGroup =
      last !== null && low.startsWith(last.start, HEAD_BYTES) && high.startsWith(last.start, HEAD_BYTES);
    if (this.#groupAt >= 0 && !hasOneGroup) return false;
    this.#add(last?.group ?? MISSING, count);
    return true;
  }

  /** Counts the waiting entries that follow at most so many candidates of the batch, and forgets the others. */
  endBatch(candidateCount: number): void {
    this.batchCount = 0;
    for (const { group, count, batchCount } of this.#waiting) if (batchCount <= candidateCount) this.#add(group, count);
    this.#waiting.length = 0;
  }

  #add(group: string, count: number): void {
    const { batchCount } = this;
    const { totals } = this.#found.sink;
    if (batchCount > 0) this.#waiting.push({ group, count, batchCount });
    else if (totals === null) this.#found.matchCount += count;
    else if (group !== MISSING) totals.addCount(group, count);
  }

  /** Null if the entry has only the start of the value. */
  #groupOf(entry: Row): string | null {
    const last = this.#last;
    if (last !== null && hasStringAt(entry.keyMemory, entry.keyStart + HEAD_BYTES, entry.keyEnd, last.start))
      return last.group;
    const values = keyOf(entry, HEAD_BYTES);
    let start = 0;
    for (let passed = 0; passed < this.#groupAt; passed++) start = endOfValue(values, start);
    const group = values.slice(start, endOfValue(values, start));
    if (group.length > WHOLE_BYTES_MAX) return null;
    this.#last = { start: values.slice(0, start + group.length), group };
    return group;
  }
}
