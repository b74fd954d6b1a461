/**
 * Requests that this node admits itself, as the leader. Each is the waiter of its own work. On the fast path
 * (router.ts) a request has no operation, and only remembers enough to build one if this node is deposed before it can
 * answer. Main thread only.
 */
import { copyBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { type ByteRange, CommandReader } from "../../record/command-format.ts";
import type { Note } from "../../record/receipt-format.ts";
import type { Result } from "../../record/result.ts";
import { type ConnectionOrdering, type Operation, termsOf, type Work } from "../api/operation.ts";
import type { BucketRef, Waiter } from "../api/request.ts";
import { Write } from "../api/write.ts";
import type { KeyRead } from "../reads/read-batch.ts";
import { Request } from "./round.ts";

const KEY_SLAB_BYTES = 16 * 1024;

/** The keys of reads are copied into slabs, each of which lives as long as one of its requests. */
let keySlab: Uint8Array = EMPTY_BYTES;
let keySlabUsed = 0;

export interface OwnResults {
  ownResult(request: Request, result: Result): void;
}

/** An operation that has waited in its lane, and is admitted now. */
export class OwnRequest extends Request implements Waiter {
  readonly #results: OwnResults;

  constructor(results: OwnResults, isWrite: boolean, operation: Operation | null) {
    super(isWrite, operation);
    this.#results = results;
  }

  resolve(_: number, result: Result): void {
    this.#results.ownResult(this, result);
  }
}

/** The client's side of a request on the fast path. The caller reuses the object. */
export interface FastOrigin {
  ordering: ConnectionOrdering;
  bucket: BucketRef;
  waiter: Waiter;
  tag: number;
  sequence: number;
  /** For reads that must see one state of the shard, the `sequence` of the first; otherwise 0. */
  jointId: number;
}

export abstract class FastRequest extends OwnRequest {
  readonly ordering: ConnectionOrdering;
  readonly bucket: BucketRef;
  readonly waiter: Waiter;
  readonly tag: number;
  readonly sequence: number;
  /** Set at the first tick; 0 before. */
  deadlineMs = 0;
  /** The key of a read, or the logged command of a write. */
  protected bytes: Uint8Array = EMPTY_BYTES;
  protected start = 0;
  protected end = 0;

  constructor(results: OwnResults, isWrite: boolean, origin: FastOrigin) {
    super(results, isWrite, null);
    this.ordering = origin.ordering;
    this.bucket = origin.bucket;
    this.waiter = origin.waiter;
    this.tag = origin.tag;
    this.sequence = origin.sequence;
  }

  /** The operation that the dispatcher would have made. */
  toOperation(shard: number): Operation {
    const { sequence, bucket, ordering, waiter, tag, deadlineMs } = this;
    const place = { shard, isInOnlyShard: bucket.shard === shard, bucket, ordering };
    const terms = { afterOwnWrite: true, readMode: "linearizable", staleMs: 0, terms: termsOf(null) } as const;
    return { sequence, work: this.work(), ...place, ...terms, waiter, tag, deadlineMs };
  }

  protected abstract work(): Work;
}

export class FastWrite extends FastRequest {
  readonly #isVersioned: boolean;
  readonly #notes: readonly Note[] | undefined;

  constructor(results: OwnResults, origin: FastOrigin, { isVersioned, notes }: Write) {
    super(results, true, origin);
    this.#isVersioned = isVersioned;
    this.#notes = notes;
  }

  /** The command lies in this range of the open entry, which is overwritten only after it has failed its writers. */
  logged({ bytes, start, end }: ByteRange): void {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }

  protected work(): Work {
    const reader = new CommandReader();
    reader.over(this.bytes).read(this.start, this.end);
    return Write.of({ ...reader.command(), notes: this.#notes }, this.#isVersioned).copy();
  }
}

export class FastRead extends FastRequest {
  readonly jointId: number;
  readonly #bucketId: number;
  readonly #metadataOnly: boolean;
  readonly #isStamped: boolean;
  readonly #query: Uint8Array | undefined;

  constructor(results: OwnResults, origin: FastOrigin, { bucket, key, metadataOnly, isStamped, query }: KeyRead) {
    super(results, false, origin);
    this.jointId = origin.jointId;
    this.#bucketId = bucket;
    this.#metadataOnly = metadataOnly;
    this.#isStamped = isStamped === true;
    this.#query = query;
    const keyBytes = key.end - key.start;
    if (keySlabUsed + keyBytes > keySlab.length) {
      keySlab = new Uint8Array(Math.max(KEY_SLAB_BYTES, keyBytes));
      keySlabUsed = 0;
    }
    copyBytes(key.bytes, key.start, key.end, keySlab, keySlabUsed);
    this.bytes = keySlab;
    this.start = keySlabUsed;
    keySlabUsed += keyBytes;
    this.end = keySlabUsed;
  }

  protected work(): Work {
    const key = this.bytes.slice(this.start, this.end);
    const asked = { bucket: this.#bucketId, key, metadataOnly: this.#metadataOnly };
    if (this.#isStamped) return { kind: "read", read: { type: "stamped", ...asked, isWatched: false } };
    return { kind: "read", read: { type: "get", ...asked, query: this.#query } };
  }
}
