/**
 * The values that a transaction has written, with their entries in one part of an index. A query runs its usual steps
 * over them, as over one more shard. Any thread.
 */
import { bytesOfString, byteString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import type { PageEntry } from "../../../core/bytes/page-buffer.ts";
import { entriesOf, HAS_WIDE, type IndexPart, isWide } from "../../../indexing/entry-format.ts";
import { documentOf } from "../../../indexing/json-document.ts";
import type { KeyBatch, QueriedRows } from "../../../indexing/key-batch.ts";
import type { Range, Row, Rows, Space, Version } from "../../../indexing/rows.ts";

export class WrittenRows implements QueriedRows {
  readonly #rows = { values: new Map<string, Version>(), entries: new Map<string, Version>() };
  /** The sorted keys of the space that the plan walks. */
  readonly #walked: readonly string[];
  #batch: KeyBatch | null = null;

  /** `part` is null for a plan that walks the keys. */
  constructor(written: readonly PageEntry[], part: IndexPart | null) {
    const { values, entries } = this.#rows;
    for (const { key: keyBytes, value, expiryMs } of written) {
      const key = byteString(keyBytes);
      values.set(key, versionOf(value, expiryMs));
      if (part === null) continue;
      for (const entry of entriesOf(part, { key, document: documentOf(value) })) {
        entries.set(entry.key, versionOf(entry.value, expiryMs));
        if (isWide(entry)) entries.set(part.head + HAS_WIDE, versionOf(EMPTY_BYTES, 0));
      }
    }
    this.#walked = [...(part === null ? values : entries).keys()].sort();
  }

  isDiskSlow(): boolean {
    return false;
  }

  hashOf(): null {
    return null;
  }

  hasExpiredFields(): boolean {
    return false;
  }

  get(space: Space, key: Uint8Array, start: number): Version | null {
    return this.#rows[space].get(byteString(key, start)) ?? null;
  }

  lookUp(batch: KeyBatch): void {
    this.#batch = batch;
  }

  foundAt(at: number): Version | null {
    const { bytes, keyStarts, ends } = this.#batch!;
    return this.get("values", bytes.subarray(0, ends[at + 1]), keyStarts[at]!);
  }

  walk(space: Space, { low, high }: Range, isReverse: boolean, visit: Parameters<Rows["walk"]>[3]): boolean {
    const first = this.#countBelow(low);
    const end = high === "" ? this.#walked.length : this.#countBelow(high);
    for (let passed = 0; passed < end - first; passed++) {
      const key = this.#walked[isReverse ? end - 1 - passed : first + passed]!;
      const row: Row = {
        ...this.#rows[space].get(key)!,
        keyMemory: bytesOfString(key),
        keyStart: 0,
        keyEnd: key.length,
      };
      if (!visit(row, true)) return false;
    }
    return true;
  }

  #countBelow(key: string): number {
    let count = 0;
    for (let end = this.#walked.length; count < end; ) {
      const middle = (count + end) >>> 1;
      if (this.#walked[middle]! < key) count = middle + 1;
      else end = middle;
    }
    return count;
  }
}

function versionOf(bytes: Uint8Array, expiryMs: number): Version {
  return { kind: 0, bytes, start: 0, end: bytes.length, expiryMs, stampHigh: 0, stampLow: 0 };
}
