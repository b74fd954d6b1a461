/**
 * The Merkle tree of a ledger, as RFC 9162 §2.1 defines it, and its chain of blocks. Nothing here touches storage:
 * `LedgerTree` computes roots and paths from complete subtrees, and `LedgerChain` says what each new record adds to the
 * companion space. The shard and every check of a ledger use the same two classes. Any thread.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { sha256 } from "../../core/bytes/sha256.ts";
import {
  blockHash,
  blockKey,
  encodeBlock,
  encodeNumber,
  encodeRecord,
  NO_BLOCK,
  nodeHash,
  nodeKey,
  numberKey,
  type RecordFields,
  recordHash,
  recordKey,
  STORED_LEVEL_MIN,
} from "./ledger-format.ts";

/** Returns a copy of a value of the companion space. It throws if there is none. */
export type StoredValue = (key: Uint8Array) => Uint8Array;

export interface LedgerEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export class LedgerTree {
  readonly #stored: StoredValue;

  constructor(stored: StoredValue) {
    this.#stored = stored;
  }

  /** The hash of the records from `from` up to, and without, `to`. The range must be a subtree of some size. */
  hash(from: number, to: number): Uint8Array {
    const count = to - from;
    if (count === 0) return sha256(EMPTY_BYTES);
    if (count === 1) return recordHash(this.#stored(recordKey(from)));
    const left = leftCount(count);
    const isStored = 2 * left === count && count >= 2 ** STORED_LEVEL_MIN;
    if (isStored) return this.#stored(nodeKey(Math.round(Math.log2(count)), from / count));
    return nodeHash(this.hash(from, from + left), this.hash(from + left, to));
  }

  /** The siblings of a record, from the leaf up. */
  inclusion(number: number, size: number): Uint8Array[] {
    return this.#descend(number, size, (from, to) => to - from === 1).path;
  }

  /** Shows that the first `earlier` records are a prefix of the first `size`. */
  consistency(earlier: number, size: number): Uint8Array[] {
    if (earlier === 0) return [];
    const { from, path } = this.#descend(earlier - 1, size, (_, to) => to === earlier);
    // The verifier has the hash of a subtree that begins at 0: it is the earlier root.
    return from === 0 ? path : [this.hash(from, earlier), ...path];
  }

  /** Descends from the root towards a record. Returns the start of the subtree that ends the way, and its siblings. */
  #descend(
    number: number,
    size: number,
    isEnd: (from: number, to: number) => boolean,
  ): { readonly from: number; readonly path: Uint8Array[] } {
    const path: Uint8Array[] = [];
    let [from, to] = [0, size];
    while (!isEnd(from, to)) {
      const middle = from + leftCount(to - from);
      path.unshift(number < middle ? this.hash(middle, to) : this.hash(from, middle));
      if (number < middle) to = middle;
      else from = middle;
    }
    return { from, path };
  }
}

export class LedgerChain {
  size = 0;
  readonly #batch: number;
  /** The hashes of the largest complete subtrees, from left to right: one for each bit that is set in `size`. */
  readonly #peaks: Uint8Array[] = [];
  #lastBlock: Uint8Array = NO_BLOCK;

  constructor(batch: number) {
    this.#batch = batch;
  }

  /** Continues a stored ledger of this size. */
  static resume(batch: number, size: number, stored: StoredValue): LedgerChain {
    const chain = new LedgerChain(batch);
    const tree = new LedgerTree(stored);
    while (chain.size < size) {
      const from = chain.size;
      chain.size += leftCount(size - from + 1);
      chain.#peaks.push(tree.hash(from, chain.size));
    }
    const last = Math.floor(size / batch) - 1;
    if (last >= 0) chain.#lastBlock = blockHash(last, stored(blockKey(last)));
    return chain;
  }

  get root(): Uint8Array {
    return this.size === 0 ? sha256(EMPTY_BYTES) : this.#peaks.reduceRight((right, left) => nodeHash(left, right));
  }

  /** Returns the entries of the companion space that the record adds. The record itself is the first. */
  add(fields: RecordFields): LedgerEntry[] {
    const record = encodeRecord(fields);
    let hash = recordHash(record);
    const entries = [
      { key: recordKey(this.size), value: record },
      { key: numberKey(fields.key), value: encodeNumber(this.size, hash) },
    ];
    this.size += 1;
    for (let level = 1, count = this.size / 2; Number.isInteger(count); level++, count /= 2) {
      hash = nodeHash(this.#peaks.pop()!, hash);
      if (level >= STORED_LEVEL_MIN) entries.push({ key: nodeKey(level, count - 1), value: hash });
    }
    this.#peaks.push(hash);
    if (this.size % this.#batch !== 0) return entries;
    const number = this.size / this.#batch - 1;
    const block = encodeBlock({ previous: this.#lastBlock, root: this.root, timeMs: fields.timeMs });
    this.#lastBlock = blockHash(number, block);
    entries.push({ key: blockKey(number), value: block });
    return entries;
  }
}

/** The largest power of two below `count`, which is at least 2. */
function leftCount(count: number): number {
  let left = 1;
  while (2 * left < count) left *= 2;
  return left;
}
