/**
 * The values that a transaction has written, with their entries in one part of an index. A query runs its usual steps
 * over them, as over one more shard. Any thread.
 */
import { bytesOfString, byteString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import type { PageEntry } from "../../../core/bytes/page-buffer.ts";
import { type Entry, HAS_WIDE, isWide } from "../../../indexing/entry-format.ts";
import type { KeyBatch, QueriedRows } from "../../../indexing/key-batch.ts";
import type { Range, Rows, Space, Version } from "../../../indexing/rows.ts";

/** What a plan walks: the written keys, or their entries in the part with this head. */
type Walked = { readonly keys: readonly string[] } | { readonly head: string; readonly entries: readonly Entry[] };

export class WrittenRows implements QueriedRows {
  readonly #entries = new Map<string, Uint8Array>();
  readonly #read: (key: Uint8Array) => PageEntry | null;
  /** The sorted keys of the space that the plan walks. */
  readonly #walked: readonly string[];
  #batch: KeyBatch | null = null;

  /** `read` is asked only for the keys that a step reads. It gives null for a removed one. */
  constructor(walked: Walked, read: (key: Uint8Array) => PageEntry | null) {
    this.#read = read;
    if ("entries" in walked) {
      for (const { key, value } of walked.entries) this.#entries.set(key, value);
      if (walked.entries.some(isWide)) this.#entries.set(walked.head + HAS_WIDE, EMPTY_BYTES);
    }
    this.#walked = [...("keys" in walked ? walked.keys : this.#entries.keys())].sort();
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
    if (space === "values") {
      const found = this.#read(key.subarray(start));
      return found && versionOf(found.value, found.expiryMs);
    }
    const value = this.#entries.get(byteString(key, start));
    return value === undefined ? null : versionOf(value, 0);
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
      const keyMemory = bytesOfString(key);
      const version = this.get(space, keyMemory, 0);
      if (version !== null && !visit({ ...version, keyMemory, keyStart: 0, keyEnd: key.length }, true)) return false;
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
