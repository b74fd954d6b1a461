/**
 * An operation's part in an epoch (epoch.ts). If this node admits it, the request is also the waiter of its work.
 *
 * On the fast path (router.ts) a request has no operation. It only remembers enough to build one if this node is
 * deposed before it can answer. Every read and write of a cluster needs a request, so this is one flat class, and its
 * objects are used again. Main thread only.
 */
import { copyBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { Stamp } from "../../core/stamp.ts";
import { type ByteRange, CommandReader } from "../../record/command-format.ts";
import type { Note } from "../../record/receipt-format.ts";
import type { Result } from "../../record/result.ts";
import { type ConnectionOrdering, type Operation, quorumOptionsOf, type Work } from "../api/operation.ts";
import type { BucketRef, Proof, Waiter } from "../api/request.ts";
import { Write } from "../api/write.ts";
import type { KeyRead } from "../reads/read-batch.ts";

const KEY_SLAB_BYTES = 16 * 1024;
const SPARE_MAX = 4096;
/** The bits of `#manner`. */
const VERSIONED = 1;
const METADATA_ONLY = 2;
const STAMPED = 4;

/** The keys of reads are copied into slabs, each of which lives as long as one of its requests. */
let keySlab: Uint8Array = EMPTY_BYTES;
let keySlabUsed = 0;
const spare: Request[] = [];

/**
 *   open      the leader of the epoch may still answer
 *   lost      it will not answer, and may have executed the request
 *   returned  the request has had no effect, and never will
 *   held      the answer of this read waits for that of an earlier read
 */
type RequestState = "open" | "lost" | "returned" | "held" | "answered";

/** The requests of one connection in an epoch, in the order in which the leader executes them. */
export interface Chain {
  readonly ordering: ConnectionOrdering;
  /** The oldest unanswered request. */
  first: Request | null;
  last: Request | null;
  /** The oldest unanswered request that is no write. */
  firstRead: Request | null;
  /** The number of the newest read for which this node, as the leader, asks a majority. */
  lastUnleased: number;
}

/** Gets the results of the requests that this node has admitted. */
export interface OwnResults {
  ownResult(request: Request, result: Result): void;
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

export class Request implements Waiter {
  state: RequestState = "open";
  number = 0;
  /** This entry was committed before the request was made, so the request can only be in a later one. */
  sinceIndex = 0;
  isWrite = false;
  operation: Operation | null = null;
  chain: Chain | null = null;
  /** The next request of its chain. */
  next: Request | null = null;
  /** Its neighbours among the unanswered requests of the epoch. */
  older: Request | null = null;
  newer: Request | null = null;
  /** An earlier read of its connection was unanswered when this write was made. */
  isAfterRead = false;
  /** The answer says that it was executed, or may have been. */
  mayHaveRun = false;
  /** The receipts have been searched for it. */
  isAsked = false;
  /** Its stamp, if replicas keep the state before it. */
  past: Stamp | null = null;
  heldResult: Result | null = null;

  // The fast path alone uses the rest; see `FastOrigin`.
  waiter: Waiter | null = null;
  tag = 0;
  sequence = 0;
  jointId = 0;
  /** Set at the first tick; 0 before. */
  deadlineMs = 0;
  #results: OwnResults | null = null;
  #bucket: BucketRef | null = null;
  /** The key of a read, or the logged command of a write. */
  #bytes: Uint8Array = EMPTY_BYTES;
  #start = 0;
  #end = 0;
  #bucketId = 0;
  #manner = 0;
  #query: Uint8Array | undefined = undefined;
  #notes: readonly Note[] | undefined = undefined;

  static of(results: OwnResults, isWrite: boolean, operation: Operation | null): Request {
    const request = spare.pop() ?? new Request();
    request.state = "open";
    request.#results = results;
    request.isWrite = isWrite;
    request.operation = operation;
    return request;
  }

  static onFastPath(results: OwnResults, isWrite: boolean, origin: FastOrigin): Request {
    const request = Request.of(results, isWrite, null);
    request.waiter = origin.waiter;
    request.tag = origin.tag;
    request.sequence = origin.sequence;
    request.jointId = origin.jointId;
    request.#bucket = origin.bucket;
    return request;
  }

  /** Gives up an answered request to which nothing refers any more. It must not have been asked for. */
  recycle(): void {
    if (spare.length === SPARE_MAX) return;
    this.number = 0;
    this.operation = null;
    this.chain = null;
    this.next = null;
    this.isAfterRead = false;
    this.mayHaveRun = false;
    this.heldResult = null;
    this.waiter = null;
    this.jointId = 0;
    this.deadlineMs = 0;
    this.#results = null;
    this.#bucket = null;
    this.#bytes = EMPTY_BYTES;
    this.#query = undefined;
    this.#notes = undefined;
    spare.push(this);
  }

  resolve(_: number, result: Result): void {
    this.#results!.ownResult(this, result);
  }

  /** The command lies in this range of the open entry, which is overwritten only after it has failed its writers. */
  rememberWrite({ isVersioned, notes }: Write, logged: ByteRange): void {
    this.#bytes = logged.bytes;
    this.#start = logged.start;
    this.#end = logged.end;
    this.#manner = isVersioned ? VERSIONED : 0;
    this.#notes = notes;
  }

  rememberRead({ bucket, key, metadataOnly, isStamped, query }: KeyRead): void {
    const keyBytes = key.end - key.start;
    if (keySlabUsed + keyBytes > keySlab.length) {
      keySlab = new Uint8Array(Math.max(KEY_SLAB_BYTES, keyBytes));
      keySlabUsed = 0;
    }
    copyBytes(key.bytes, key.start, key.end, keySlab, keySlabUsed);
    this.#bytes = keySlab;
    this.#start = keySlabUsed;
    keySlabUsed += keyBytes;
    this.#end = keySlabUsed;
    this.#bucketId = bucket;
    this.#manner = (metadataOnly ? METADATA_ONLY : 0) | (isStamped === true ? STAMPED : 0);
    this.#query = query;
  }

  /**
   * The proof for this read, which has just joined an epoch of this node. A read on the lease would pass an earlier one
   * that waits for a majority. If the leader were deposed then, the earlier one could not be repeated.
   */
  proofInOrder(wanted: Proof): Proof {
    const { chain } = this;
    if (chain === null) return wanted;
    if (wanted === "lease") return chain.firstRead!.number <= chain.lastUnleased ? "round" : wanted;
    chain.lastUnleased = this.number;
    return wanted;
  }

  /** The operation that the dispatcher would have made for this request of the fast path. */
  toOperation(shard: number): Operation {
    const { sequence, tag, deadlineMs } = this;
    const bucket = this.#bucket!;
    const { ordering } = this.chain!;
    const place = { shard, layout: 0, bucket, ordering, account: ordering.account };
    const options = {
      afterOwnWrite: true,
      readMode: "linearizable",
      staleMs: 0,
      quorumOptions: quorumOptionsOf(null),
    } as const;
    const work = this.isWrite ? this.#writeWork() : this.#readWork();
    return { sequence, work, ...place, ...options, waiter: this.waiter!, tag, deadlineMs };
  }

  #writeWork(): Work {
    const reader = new CommandReader();
    reader.over(this.#bytes).read(this.#start, this.#end);
    return Write.of({ ...reader.command(), notes: this.#notes }, this.#manner === VERSIONED).copy();
  }

  #readWork(): Work {
    const key = this.#bytes.slice(this.#start, this.#end);
    const asked = { bucket: this.#bucketId, key, metadataOnly: (this.#manner & METADATA_ONLY) !== 0 };
    if ((this.#manner & STAMPED) !== 0) return { kind: "read", read: { type: "stamped", ...asked, isWatched: false } };
    return { kind: "read", read: { type: "get", ...asked, query: this.#query } };
  }
}
