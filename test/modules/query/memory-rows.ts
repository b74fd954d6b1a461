/** The values and entries of one shard, in maps. */
import { bytesOfString, byteString, EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { entriesOf, HAS_STALE, HAS_WIDE, isWide, keyStartOf, partsOf } from "../../../src/indexing/entry-format.ts";
import { documentOf } from "../../../src/indexing/json-document.ts";

export class MemoryRows {
  spaces = { values: new Map(), entries: new Map() };
  readCount = 0;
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
    const bytes = utf8(value === undefined ? "no JSON" : JSON.stringify(value));
    const version = (stored) => ({ bytes: stored, start: 0, end: stored.length, expiryMs: 0, stampHigh: 0, stampLow });
    if (this.spaces.values.has(key))
      for (const { head } of this.indexes.flatMap(partsOf))
        this.spaces.entries.set(head + HAS_STALE, version(EMPTY_BYTES));
    this.spaces.values.set(key, version(bytes));
    // Old entries stay. Only a document that becomes wide, or stops being so, would be met twice through them.
    const isWideValue = bytes.length > 1000;
    for (const [old, { bytes: value }] of this.spaces.entries)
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
    const keys = [...this.spaces[space].keys()].filter((key) => key >= low && (high === "" || key < high)).sort();
    const rowOf = (key) => ({
      ...this.spaces[space].get(key),
      keyMemory: bytesOfString(key),
      keyStart: 0,
      keyEnd: key.length,
    });
    return (isReverse ? keys.reverse() : keys).every((key) => visit(rowOf(key), true));
  }
}
