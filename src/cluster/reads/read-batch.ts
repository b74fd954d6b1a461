/**
 * Reads of single keys that will be looked up together, so that their independent waits for memory overlap
 * (`MemtableSet.warm`). The reads are reused and their keys lie in one array, so a read allocates nothing. Main thread
 * only.
 */
import { GETS_MAX } from "../../engine/memtable/memtable-set.ts";
import { copyBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import { type ReadAccount, UNCHARGED } from "../../core/memory-pool.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import type { ByteRange } from "../../record/command-format.ts";
import type { Proof, Waiter } from "../api/request.ts";

const KEY_BYTES_MAX = 8 * 1024;
export const NO_WAITER: Waiter = { resolve: () => undefined };

/** A read of one key. Callers may reuse the object and its bytes after the call that takes it. */
export interface KeyRead {
  bucket: number;
  key: ByteRange;
  metadataOnly: boolean;
  /** The result is `stamped` instead of `version`. */
  isStamped?: boolean;
  /** See keys/query.ts. Unlike the key, these bytes must not change afterwards. */
  query?: Uint8Array | undefined;
}

/** The state that a read must see, and how that is proven. */
export interface ReplicaReadOptions {
  /** The read sees this entry. At a leader it also sees all committed ones. */
  minIndex: number;
  /** The voter that has forwarded the read to this leader, or this node. */
  requester: NodeId;
  proof: Proof;
  /** The result is copied only after this has room for it. */
  account: ReadAccount;
  /** The place of the read among those of its account. */
  sequence?: number;
  /** The connection, whose reads keep their order (read-order.ts). 0 stands for none. */
  source?: number;
  /** A follower knows the state of this time only, and must not judge expiry by a later one. */
  limitMs?: number;
  /** False for a read of one key that this replica answers in any role. */
  isOfLeader?: boolean;
}

export class GatheredRead implements KeyRead, ReplicaReadOptions {
  bucket = 0;
  readonly key = { bytes: EMPTY_BYTES as Uint8Array, start: 0, end: 0 };
  metadataOnly = false;
  isStamped = false;
  query: Uint8Array | undefined = undefined;
  minIndex = 0;
  requester = NO_NODE;
  proof: Proof = "round";
  isOfLeader = true;
  account: ReadAccount = UNCHARGED;
  sequence = 0;
  source = 0;
  limitMs = Number.POSITIVE_INFINITY;
  waiter = NO_WAITER;
  tag = 0;
}

export class ReadBatch {
  count = 0;
  isFull = false;
  readonly reads: readonly GatheredRead[] = Array.from({ length: GETS_MAX }, () => new GatheredRead());
  readonly hashes = new Uint32Array(GETS_MAX);
  readonly #keys = new Uint8Array(KEY_BYTES_MAX);
  #keyBytes = 0;

  /** Takes a copy of the read. A key that does not fit gets its own array and fills the batch. */
  add(
    { bucket, key, metadataOnly, isStamped = false, query }: KeyRead,
    options: ReplicaReadOptions,
    waiter: Waiter,
    tag: number,
  ): GatheredRead {
    const read = this.reads[this.count]!;
    const own = read.key;
    const byteCount = key.end - key.start;
    const fits = this.#keyBytes + byteCount <= KEY_BYTES_MAX;
    own.bytes = fits ? this.#keys : new Uint8Array(byteCount);
    own.start = fits ? this.#keyBytes : 0;
    own.end = own.start + byteCount;
    copyBytes(key.bytes, key.start, key.end, own.bytes, own.start);
    read.bucket = bucket;
    read.metadataOnly = metadataOnly;
    read.isStamped = isStamped;
    read.query = query;
    read.minIndex = options.minIndex;
    read.requester = options.requester;
    read.proof = options.proof;
    read.isOfLeader = options.isOfLeader ?? true;
    read.account = options.account;
    read.sequence = options.sequence ?? 0;
    read.source = options.source ?? 0;
    read.limitMs = options.limitMs ?? Number.POSITIVE_INFINITY;
    read.waiter = waiter;
    read.tag = tag;
    this.hashes[this.count++] = murmur3(own.bytes, own.start, own.end, bucket);
    this.#keyBytes += byteCount;
    this.isFull = !fits || this.count === GETS_MAX;
    return read;
  }

  clear(): void {
    for (let i = 0; i < this.count; i++) {
      const read = this.reads[i]!;
      read.waiter = NO_WAITER;
      read.account = UNCHARGED;
      read.key.bytes = EMPTY_BYTES;
    }
    this.count = 0;
    this.#keyBytes = 0;
    this.isFull = false;
  }
}
