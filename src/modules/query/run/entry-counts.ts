/** A count that tests nothing: it takes entries, and remembered stretches of them, for their documents. Any thread. */
import { byteString, hasStringAt } from "../../../core/bytes/bytes.ts";
import { HEAD_BYTES, isOnlyEntry } from "../../../indexing/entry-format.ts";
import type { Counter, KeyPlace, Range, Row, Stretch } from "../../../indexing/rows.ts";
import { endOf, endOfValue, MISSING, WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";
import type { StepMatches } from "./matches.ts";

/** The entries that share their values up to the one by which they are counted. */
class Group implements Range {
  readonly low: string;
  readonly value: string;

  constructor(low: string, value: string) {
    this.low = low;
    this.value = value;
  }

  /** Only long groups need it. */
  get high(): string {
    return endOf(this.low);
  }
}

export class EntryCounts implements Counter {
  readonly groupOf: Counter["groupOf"];
  readonly #found: StepMatches;
  /** The place of the group in an entry; −1 in a count without groups. */
  readonly #groupAt: number;
  readonly #countsEachEntry: boolean;
  /** The group of the last entry or stretch, which its neighbours often share. */
  #last: Group | null = null;

  constructor(found: StepMatches, groupAt: number, countsEachEntry: boolean) {
    this.#countsEachEntry = countsEachEntry;
    this.#found = found;
    this.#groupAt = groupAt;
    this.groupOf = groupAt < 0 ? undefined : (entry) => this.#groupOf(entry);
  }

  /** Returns false if the value has to be read. With `isFirst`, the walk meets no other entry of the document. */
  takeEntry(entry: Row, isFirst: boolean): boolean {
    if (!(this.#groupAt < 0 ? isFirst : this.#countsEachEntry || isOnlyEntry(entry))) return false;
    const value = this.#groupAt < 0 ? MISSING : this.#groupOf(entry)?.value;
    if (value !== undefined) this.#add(value, 1);
    return value !== undefined;
  }

  /** With groups, it takes a stretch that is empty or lies within one group. */
  take({ low, high, count }: Stretch): boolean {
    if (this.#groupAt < 0) this.#add(MISSING, count);
    else if (count > 0) {
      const last = this.#last;
      const group = last !== null && low.startsWith(last.low) ? last : this.#groupAtStart(low);
      if (group === null || !(high.startsWith(group.low) || high === group.high)) return false;
      this.#add(group.value, count);
    }
    return true;
  }

  #add(group: string, count: number): void {
    this.#found.matchCount += count;
    if (group !== MISSING) this.#found.sink.totals!.addCount(group, count);
  }

  #groupOf({ keyMemory, keyStart, keyEnd }: KeyPlace): Group | null {
    const last = this.#last;
    if (last !== null && hasStringAt(keyMemory, keyStart, keyEnd, last.low)) return last;
    return this.#groupAtStart(byteString(keyMemory, keyStart, keyEnd));
  }

  /** The group with which an entry or a bound begins. Null if that has only the start of the value. */
  #groupAtStart(key: string): Group | null {
    let start = HEAD_BYTES;
    for (let passed = 0; passed < this.#groupAt; passed++) start = endOfValue(key, start);
    const end = endOfValue(key, start);
    if (end > key.length || end - start > WHOLE_BYTES_MAX) return null;
    this.#last = new Group(key.slice(0, end), key.slice(start, end));
    return this.#last;
  }
}
