/** The values and entries of one shard, in maps. */
import { bytesOfString, byteString, EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { entriesOf, HAS_STALE, HAS_WIDE, isWide, keyStartOf, partsOf } from "../../../src/indexing/entry-format.ts";
import { documentOf } from "../../../src/indexing/json-document.ts";

export class MemoryRows {
  spaces = { values: new Map(), entries: new Map() };
  /** The values that were looked up, and the rows that were walked. */
  readCount = 0;
  walkedCount = 0;
  /** The sorted keys of each space, as long as their number is the same and nothing was put. */
  #sorted = {};
  /** The disk ends the present step after so many visits. */
  timelyVisits = Infinity;

  constructor(indexes) {
    this.indexes = indexes;
  }

  isStepOver() {
    return --this.timelyVisits <= 0;
  }

  isDiskSlow() {
    return this.isStepOver();
  }

  put(key: string, value: unknown, stampLow = 1, isIndexed = true): void {
    const bytes = value instanceof Uint8Array ? value : utf8(value === undefined ? "no JSON" : JSON.stringify(value));
    const version = (stored) => ({ bytes: stored, start: 0, end: stored.length, expiryMs: 0, stampHigh: 0, stampLow });
    const isNew = !this.spaces.values.has(key);
    this.#sorted = {};
    if (!isNew)
      for (const { head } of this.indexes.flatMap(partsOf))
        this.spaces.entries.set(head + HAS_STALE, version(EMPTY_BYTES));
    this.spaces.values.set(key, version(bytes));
    // Old entries stay. Only a document that becomes wide, or stops being so, would be met twice through them.
    const isWideValue = bytes.length > 1000;
    for (const [old, { bytes: value }] of isNew ? [] : this.spaces.entries)
      if (old.slice(keyStartOf(value)) === key && (isWideValue || isWide({ key: old })))
        this.spaces.entries.delete(old);
    for (const part of isIndexed ? this.indexes.flatMap(partsOf) : []) {
      for (const entry of entriesOf(part, { key, document: documentOf(bytes) })) {
        this.spaces.entries.set(entry.key, version(entry.value));
        if (isWide(entry)) this.spaces.entries.set(part.head + HAS_WIDE, version(new Uint8Array(0)));
      }
    }
  }

  get(space, key, start) {
    return this.spaces[space].get(byteString(key, start)) ?? null;
  }

  hasExpiredFields() {
    return false;
  }

  lookUp({ count, bytes, keyStarts, ends }) {
    this.readCount += count;
    this.found = Array.from({ length: count }, (_, at) =>
      this.get("values", bytes.subarray(0, ends[at + 1]), keyStarts[at]),
    );
  }

  foundAt(at) {
    return this.found[at];
  }

  walk(space, { low, high }, isReverse, visit): boolean {
    if (this.#sorted[space]?.length !== this.spaces[space].size)
      this.#sorted[space] = [...this.spaces[space].keys()].sort();
    const keys = this.#sorted[space];
    const first = countBelow(keys, low);
    const end = high === "" ? keys.length : countBelow(keys, high);
    for (let passed = 0; passed < end - first; passed++) {
      const key = keys[isReverse ? end - 1 - passed : first + passed];
      const row = { ...this.spaces[space].get(key), keyMemory: bytesOfString(key), keyStart: 0, keyEnd: key.length };
      this.walkedCount += 1;
      if (!visit(row, true)) return false;
    }
    return true;
  }
}

function countBelow(keys: string[], key: string): number {
  let count = 0;
  for (let step = 1 << 20; step > 0; step >>= 1)
    if (count + step <= keys.length && keys[count + step - 1] < key) count += step;
  return count;
}
