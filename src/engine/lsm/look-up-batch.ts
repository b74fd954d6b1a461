/**
 * Looks up the newest versions of many keys in tables at once. A single look-up waits for memory several times: for a
 * line of the filter, the index, the end of a block, its restarts, its entries. The waits of different keys are
 * independent. So all keys pass one stage before the next begins, and short loops in between touch the memory that the
 * next stage needs. Without this, pipelined GETs of ten million keys in the page cache take 18 % more processor time.
 *
 * Only mapped, uncompressed blocks can be held for all keys at no cost. A key that needs any other block is left to a
 * single look-up. After its largest keys a batch allocates nothing. One thread.
 */
import { MAX_STAMP } from "../../core/stamp.ts";
import { findFromRestart, lastRestartBefore, warmRestart } from "../sstable/block-cursor.ts";
import { restartCount, restartOffset } from "../sstable/block-format.ts";
import type { Layout } from "./layout.ts";
import { LookUp } from "./look-up.ts";
import type { Table } from "../sstable/table.ts";

/** The state of one key. */
export class BatchedKey {
  readonly lookUp = new LookUp();
  /** Whether `lookUp.found` is the result after the search. Otherwise the key needs a single look-up. */
  isComplete = true;
  /** Its place in the current run. */
  table!: Table;
  block = 0;
  restart = 0;
}

export class LookUpBatch {
  count = 0;
  readonly #keys: BatchedKey[] = [];
  /** The first ones are the keys that the current run may contain. */
  readonly #active: BatchedKey[] = [];
  /** Prevents the optimizer from removing the reads in advance. */
  readonly #warmth = new Int32Array(1);

  /** Adds a key, like `LookUp.begin`. The result is reused after `clear`. */
  add(bucket: number, key: Uint8Array, keyStart: number, keyEnd: number, keyHash: number): BatchedKey {
    if (this.count === this.#keys.length) this.#keys.push(new BatchedKey());
    const added = this.#keys[this.count++]!;
    added.lookUp.begin(bucket, key, keyStart, keyEnd, keyHash);
    added.isComplete = true;
    return added;
  }

  clear(): void {
    this.count = 0;
  }

  /** Searches all runs for all keys. Throws CORRUPTION. */
  search(layout: Layout): void {
    for (let run = 0; run < layout.runs.length; run++) {
      const count = this.#passFilters(this.#chooseTables(layout, run));
      this.#chooseBlocks(count);
      this.#enterBlocks(count);
      this.#chooseRestarts(count);
      for (let i = 0; i < count; i++) {
        const { lookUp, restart } = this.#active[i]!;
        const { target, targetBytes, candidate } = lookUp;
        const { bytes, start, end } = candidate.place;
        if (findFromRestart(candidate.entry, bytes, start, end, restart, target, targetBytes, MAX_STAMP))
          lookUp.takeCandidate();
      }
    }
  }

  /** Returns the number of active keys. */
  #chooseTables(layout: Layout, run: number): number {
    let count = 0;
    for (let i = 0; i < this.count; i++) {
      const key = this.#keys[i]!;
      const table = key.isComplete ? key.lookUp.tableIn(layout, run) : null;
      if (table === null) continue;
      key.table = table;
      key.isComplete = table.isReadInPlace && table.damage === null;
      if (key.isComplete) this.#active[count++] = key;
    }
    return count;
  }

  /** Returns the number of keys that stay active. */
  #passFilters(count: number): number {
    const active = this.#active;
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= active[i]!.table.warmFilter(active[i]!.lookUp.keyHash);
    this.#warmth[0] = sum;
    let passed = 0;
    for (let i = 0; i < count; i++) {
      const key = active[i]!;
      if (key.table.mayHold(key.lookUp.keyHash)) active[passed++] = key;
    }
    return passed;
  }

  #chooseBlocks(count: number): void {
    const active = this.#active;
    for (let i = 0; i < count; i++) {
      const key = active[i]!;
      key.block = key.table.findStride(key.lookUp.target, key.lookUp.targetBytes);
    }
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= active[i]!.table.warmStride(active[i]!.block);
    this.#warmth[0] = sum;
    for (let i = 0; i < count; i++) {
      const key = active[i]!;
      key.block = key.table.findBlockFrom(key.block, key.lookUp.target, key.lookUp.targetBytes);
    }
  }

  #enterBlocks(count: number): void {
    const active = this.#active;
    for (let i = 0; i < count; i++) {
      const { table, block, lookUp } = active[i]!;
      table.loadBlock(block, lookUp.candidate.place, null);
    }
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const { bytes, start, end } = active[i]!.lookUp.candidate.place;
      sum ^= bytes[start]! ^ bytes[end - 1]!;
    }
    for (let i = 0; i < count; i++) {
      const { bytes, start, end } = active[i]!.lookUp.candidate.place;
      const restarts = restartCount(bytes, end);
      sum ^=
        bytes[restartOffset(bytes, start, end, restarts >>> 1)]! ^
        bytes[restartOffset(bytes, start, end, restarts - 1)]!;
    }
    this.#warmth[0] = sum;
  }

  #chooseRestarts(count: number): void {
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const key = this.#active[i]!;
      const { target, targetBytes, candidate } = key.lookUp;
      const { bytes, start, end } = candidate.place;
      key.restart = lastRestartBefore(candidate.entry, bytes, start, end, target, targetBytes);
      sum ^= warmRestart(bytes, start, end, key.restart);
    }
    this.#warmth[0] = sum;
  }
}
