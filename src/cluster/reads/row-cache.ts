/**
 * Values, heads and pages that the shard has read from its tables, kept where main can answer the next read without it.
 * Main thread only.
 *
 * The cache is searched after the memtables, so a write need not remove a row: its version hides the row for as long as
 * main reads that arena. Everything is dropped when that may stop being true (`MemtableSet.epoch`), and when the memory
 * is full. A key gets a row at its second miss, so reads that never repeat copy nothing.
 *
 * A cache with few rows outlives an arena, and drops only the keys that the arena has. Otherwise heavy writes, which
 * fill arenas quickly and keep the shard busy, would send even the most frequent reads there.
 *
 *   set, one cache line    next way to replace · unused · 7 hashes · 7 rows (word offsets; 0: only seen)
 *   row                    bucket · kind · key bytes · value bytes · expiry low, high · key, value, padded to a word
 */
import type { MemtableReader } from "../../engine/memtable/memtable-reader.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { copyOf } from "../../record/command-format.ts";
import { type StampedResult, ValueInPlace, type VersionResult } from "../../record/result.ts";
import { VersionKind } from "../../record/version.ts";
import type { Waiter } from "../api/request.ts";
import type { KeyRead } from "./read-batch.ts";
import type { ShardPort } from "../link/shard-port.ts";

const SET_WORDS = 16;
const SET_HAND = 0;
const SET_HASHES = 2;
const WAYS = 7;
/** The sets take up to a sixteenth of the memory. */
const BYTES_PER_SET = 1024;

const ROW_BUCKET = 0;
const ROW_KIND = 1;
const ROW_KEY_BYTES = 2;
const ROW_VALUE_BYTES = 3;
const ROW_EXPIRY = 4;
const ROW_KEY = 6;
/** A row takes at most this part of the memory. */
const ROW_SHARE_MAX = 1 / 1024;
const ROW_BYTES_ALWAYS = 256;
/** A shard on this thread finds a longer value in less time than it takes to copy it here. */
const LOCAL_ROW_BYTES_MAX = 2048;
/** Searching an arena for this many keys takes about a millisecond. A larger cache is emptied with the arena. */
const CHECKED_ROWS_MAX = 8192;
const TWO_32 = 0x1_0000_0000;

export class RowCache {
  /** The kind of the row that `find` has returned last. */
  foundKind: VersionKind = VersionKind.value;
  /** Rises whenever a row is written, which may overwrite an earlier one. */
  writtenCount = 0;
  readonly #port: Pick<ShardPort, "state" | "memtables">;
  readonly #bytesMax: number;
  readonly #rowBytesMax: number;
  /** The sets, then the rows. Empty until the first read goes to tables. */
  #words = new Int32Array(0);
  #bytes = EMPTY_BYTES;
  #setMask = 0;
  #endWord = 0;
  #rowCount = 0;
  #earlierEndWordMax = 0;
  #epoch = 0;
  /** Prevents the optimizer from removing the loads of `warm`. */
  readonly #warmth = new Int32Array(1);

  constructor(port: Pick<ShardPort, "state" | "memtables" | "steps">, bytesMax: number) {
    this.#port = port;
    this.#bytesMax = bytesMax;
    const shareBytes = Math.max(ROW_BYTES_ALWAYS, bytesMax * ROW_SHARE_MAX);
    this.#rowBytesMax = port.steps === null ? shareBytes : Math.min(shareBytes, LOCAL_ROW_BYTES_MAX);
    port.memtables.onRetiring = (arena) => this.#outlive(arena);
  }

  /** The memory that it has ever filled. */
  get byteCount(): number {
    return 4 * Math.max(this.#earlierEndWordMax, this.#endWord);
  }

  /** Loads the memory that `find` with these hashes will need, for all of them at once. */
  warm(hashes: Int32Array, count: number): void {
    const words = this.#words;
    if (words.length === 0) return;
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= words[this.#setOf(hashes[i]!)]!;
    for (let i = 0; i < count; i++) {
      const row = this.#rowOf(hashes[i]!);
      sum ^= words[row]! ^ words[Math.min(row + SET_WORDS, words.length - 1)]!;
    }
    this.#warmth[0] = sum;
  }

  /**
   * Finds the value of a key that the memtables have just missed. The value may have expired, and is valid until
   * `writtenCount` changes.
   */
  find({ bucket, key }: KeyRead, hash: number): ValueInPlace | null {
    const words = this.#words;
    const row = words.length === 0 ? 0 : this.#rowOf(hash);
    if (row === 0 || words[row + ROW_BUCKET] !== (bucket | 0) || words[row + ROW_KEY_BYTES] !== key.end - key.start)
      return null;
    let at = (row + ROW_KEY) << 2;
    for (let i = key.start; i < key.end; i++) if (this.#bytes[at++] !== key.bytes[i]) return null;
    if (this.#port.memtables.epoch !== this.#epoch) return null;
    this.foundKind = words[row + ROW_KIND] as VersionKind;
    const expiryMs = words[row + ROW_EXPIRY + 1]! * TWO_32 + (words[row + ROW_EXPIRY]! >>> 0);
    return new ValueInPlace(this.#bytes, at, at + words[row + ROW_VALUE_BYTES]!, expiryMs);
  }

  /** Notes a miss. Returns the waiter for the shard's answer, which may add the value to the cache. */
  missed(read: KeyRead, hash: number, waiter: Waiter): Waiter {
    const { state, memtables } = this.#port;
    const { epoch } = memtables;
    if (this.#bytesMax < BYTES_PER_SET || state.missIsFinal || state.quarantinedCount > 0) return waiter;
    if (epoch !== this.#epoch) this.#clear(epoch);

    const words = this.#words;
    const set = this.#setOf(hash);
    if (read.metadataOnly || read.isStamped === true) return waiter;
    if (this.#wayOf(hash) !== 0) return this.#rowOf(hash) === 0 ? this.#keeping(read, hash, waiter) : waiter;

    const hand = words[set + SET_HAND]!;
    words[set + SET_HAND] = (hand + 1) % WAYS;
    words[set + SET_HASHES + hand] = hash | 1;
    words[set + SET_HASHES + hand + WAYS] = 0;
    return waiter;
  }

  #keeping({ bucket, key }: KeyRead, hash: number, waiter: Waiter): Waiter {
    const epoch = this.#epoch;
    const ownKey = copyOf(key);
    return {
      resolve: (tag, result) => {
        const isFound = result.kind === "version" || result.kind === "stamped";
        if (isFound && epoch === this.#epoch) this.#keep(bucket, ownKey, hash, result);
        waiter.resolve(tag, result);
      },
    };
  }

  #keep(bucket: number, key: Uint8Array, hash: number, found: VersionResult | StampedResult): void {
    const { value, expiryMs } = found;
    const words = this.#words;
    const way = this.#wayOf(hash);
    const byteCount = key.length + value.length;
    if (way === 0 || words[way + WAYS] !== 0) return;
    if (byteCount > this.#rowBytesMax) {
      // The next miss then counts as the first, which costs less.
      words[way] = 0;
      return;
    }

    const row = this.#endWord;
    this.#endWord += ROW_KEY + ((byteCount + 3) >>> 2);
    if (this.#endWord > words.length) return this.#clear(this.#epoch);
    words[row + ROW_BUCKET] = bucket;
    words[row + ROW_KIND] = found.type ?? VersionKind.value;
    words[row + ROW_KEY_BYTES] = key.length;
    words[row + ROW_VALUE_BYTES] = value.length;
    words[row + ROW_EXPIRY] = expiryMs;
    words[row + ROW_EXPIRY + 1] = expiryMs / TWO_32;
    this.#bytes.set(key, (row + ROW_KEY) << 2);
    this.#bytes.set(value, ((row + ROW_KEY) << 2) + key.length);
    words[way + WAYS] = row;
    this.#rowCount += 1;
    this.writtenCount += 1;
  }

  /** Drops the rows that this arena has hidden. The others stay valid in the epoch that its retirement begins. */
  #outlive(arena: Pick<MemtableReader, "find">): void {
    if (this.#epoch !== this.#port.memtables.epoch || this.#rowCount > CHECKED_ROWS_MAX) return;
    const words = this.#words;
    for (let row = (this.#setMask + 1) * SET_WORDS; row < this.#endWord; ) {
      const bucket = words[row + ROW_BUCKET]! >>> 0;
      const keyStart = (row + ROW_KEY) << 2;
      const keyEnd = keyStart + words[row + ROW_KEY_BYTES]!;
      const hash = murmur3(this.#bytes, keyStart, keyEnd, bucket);
      if (this.#rowOf(hash) === row && arena.find(bucket, this.#bytes, keyStart, keyEnd, hash))
        words[this.#wayOf(hash) + WAYS] = 0;
      row = (keyEnd + words[row + ROW_VALUE_BYTES]! + 3) >>> 2;
    }
    this.#epoch += 1;
  }

  #clear(epoch: number): void {
    if (this.#words.length === 0) {
      this.#words = new Int32Array(this.#bytesMax >>> 2);
      this.#bytes = new Uint8Array(this.#words.buffer);
      this.#setMask = (1 << Math.log2(this.#bytesMax / BYTES_PER_SET)) - 1;
    }
    this.#epoch = epoch;
    this.#rowCount = 0;
    this.#earlierEndWordMax = Math.max(this.#earlierEndWordMax, this.#endWord);
    this.#endWord = (this.#setMask + 1) * SET_WORDS;
    this.#words.fill(0, 0, this.#endWord);
  }

  #setOf(hash: number): number {
    return (hash & this.#setMask) * SET_WORDS;
  }

  /** The word that holds this hash, or 0. Its lowest bit is set, so that no hash matches an empty way. */
  #wayOf(hash: number): number {
    const first = this.#setOf(hash) + SET_HASHES;
    for (let way = first; way < first + WAYS; way++) if (this.#words[way] === (hash | 1)) return way;
    return 0;
  }

  #rowOf(hash: number): number {
    const way = this.#wayOf(hash);
    return way === 0 ? 0 : this.#words[way + WAYS]!;
  }
}
