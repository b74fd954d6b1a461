/**
 * Unsigned heads and proofs of state buckets. The requests of a turn share one `prove` command, and those that arrive
 * while it is under way share the next one. While the leader rebuilds its trie, requests wait until their deadline.
 * Main thread only.
 */
import { plainBytes } from "../../../core/bytes/bytes.ts";
import { isState } from "../../../core/bucket-kinds.ts";
import { run, runCatching } from "../../../core/waiting.ts";
import type { Clock } from "../../../env/clock.ts";
import { NONCE_BYTES } from "../../../proofs/note-format.ts";
import { type Done, type ErrorResult, errorResult, isError } from "../../../record/result.ts";
import type { StateEntry, StateTop } from "../../../record/system/prove-format.ts";
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { Dispatcher } from "../../../cluster/routing/dispatcher.ts";
import { logProve, shardWithIntegrity } from "../../../cluster/compare/integrity-reads.ts";
import { hasCause } from "../../../record/error-cause-format.ts";

/** Every proof lists all nonces of its command, so this limit also bounds the size of a proof. */
const REQUESTS_MAX = 64;
const KEY_BYTES_MAX = 64 * 1024;
const WAITING_MAX = 16_384;
const RETRY_MS = 20;

const BAD_NONCE = errorResult("INVALID_ARGUMENT", `a nonce has ${NONCE_BYTES} bytes`);
const TOO_MANY = errorResult("OVERLOADED", "too many requests wait for proofs of the bucket; it is safe to retry");

/** The head of one `prove` command. All its requests share it. */
export interface UnsignedHead extends StateTop {
  readonly bucketId: number;
  readonly nonces: readonly Uint8Array[];
}

export interface UnsignedProof {
  readonly head: UnsignedHead;
  /** Null if no key was asked for. */
  readonly entry: StateEntry | null;
}

interface Request {
  readonly key: Uint8Array | null;
  readonly nonce: Uint8Array | null;
  readonly deadlineMs: number;
  readonly done: Done<UnsignedProof>;
}

export class StateProofs {
  readonly #dispatcher: Dispatcher;
  readonly #clock: Clock;
  readonly #settings: { readonly requestTimeoutMs: number };
  /** A bucket has an entry while a command is under way or due. */
  readonly #waiting = new Map<BucketRef, Request[]>();

  constructor(dispatcher: Dispatcher, clock: Clock, settings: { readonly requestTimeoutMs: number }) {
    this.#dispatcher = dispatcher;
    this.#clock = clock;
    this.#settings = settings;
  }

  /** The head includes every write that was acknowledged before the call. `key` and `nonce` must not change. */
  ask(bucket: BucketRef, key: Uint8Array | null, nonce: Uint8Array | null, done: Done<UnsignedProof>): void {
    if (nonce !== null && nonce.length !== NONCE_BYTES) return done(BAD_NONCE);
    const request = { key, nonce, deadlineMs: this.#clock.monotonicMs() + this.#settings.requestTimeoutMs, done };
    const waiting = this.#waiting.get(bucket);
    if (waiting === undefined) {
      this.#waiting.set(bucket, [request]);
      this.#clock.soon(() => this.#next(bucket));
    } else if (waiting.length < WAITING_MAX) waiting.push(request);
    else done(TOO_MANY);
  }

  #next(bucket: BucketRef): void {
    const waiting = this.#waiting.get(bucket)!;
    if (waiting.length === 0) return void this.#waiting.delete(bucket);
    runCatching(shardWithIntegrity(this.#dispatcher, bucket), (shard) => {
      if (typeof shard !== "number") this.#fail(bucket, errorResult(shard.code, shard.message));
      else if (isState(bucket.settings)) this.#send(bucket, shard, waiting);
      else this.#fail(bucket, errorResult("INVALID_ARGUMENT", `the bucket ${bucket.name} is no state bucket`));
    });
  }

  /** The requests stay in the queue until they are answered. */
  #send(bucket: BucketRef, shard: number, waiting: Request[]): void {
    let keyBytes = 0;
    const batch = waiting.slice(0, REQUESTS_MAX).filter(({ key }, place) => {
      keyBytes += key?.length ?? 0;
      return place === 0 || keyBytes <= KEY_BYTES_MAX;
    });
    const keys = batch.flatMap(({ key }) => (key === null ? [] : [key]));
    const nonces = batch.flatMap(({ nonce }) => (nonce === null ? [] : [nonce]));
    const prove = { bucket: bucket.id, isCompared: false, keys, nonces: plainBytes(Buffer.concat(nonces)) };
    this.#dispatcher.buckets.settings.ensure(bucket);
    run(logProve(this.#dispatcher, shard, prove), (proved) => {
      if (isError(proved)) return this.#refused(bucket, proved, batch.length);
      const head = { ...proved.head, bucketId: prove.bucket, nonces };
      const entries = proved.entries.values();
      const unanswered: Request[] = [];
      for (const request of batch) {
        const entry = request.key === null ? null : entries.next().value;
        if (entry === undefined) unanswered.push(request);
        else request.done({ head, entry });
      }
      waiting.splice(0, batch.length, ...unanswered);
      this.#next(bucket);
    });
  }

  #refused(bucket: BucketRef, error: ErrorResult, batchCount: number): void {
    const isFenced = error.code === "FENCED";
    const mayRetry = isFenced || hasCause(error, "notBuilt");
    const waiting = this.#waiting.get(bucket)!;
    const nowMs = this.#clock.monotonicMs();
    const lateCount = waiting.findLastIndex(({ deadlineMs }) => deadlineMs <= nowMs) + 1;
    for (const { done } of waiting.splice(0, Math.max(lateCount, mayRetry ? 0 : batchCount))) done(error);
    this.#clock.after(RETRY_MS, () => {
      if (isFenced) runCatching(this.#dispatcher.buckets.lookUp(bucket.name), () => this.#next(bucket));
      else this.#next(bucket);
    });
  }

  #fail(bucket: BucketRef, error: ErrorResult): void {
    const waiting = this.#waiting.get(bucket)!;
    this.#waiting.delete(bucket);
    for (const { done } of waiting) done(error);
  }
}
