/**
 * Collects a page of keys and values in bounded steps, because any number of removed keys may lie between two visible
 * ones, and each key may wait for the disk. Nearly every page needs one step and is answered at once. Otherwise the
 * work continues in the shard's background steps, as of the moment at which it began, which a snapshot keeps. Shard
 * thread.
 */
import type { ScanRequest } from "../../bridge/shard-protocol.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import { errorResult, NIL, type Result, type ScanEntry } from "../../record/result.ts";
import { keyRange } from "../store/key-range.ts";
import { ShardIterator } from "./shard-iterator.ts";
import type { HeldReadPoint } from "../store/read-points.ts";
import type { VersionStore } from "../store/version-store.ts";
import { withKeyType } from "../../core/key-types.ts";
import { willCopy } from "../../core/read-meter.ts";

/** Removed keys that one step passes: about a millisecond. */
const PASSED_MAX = 4096;
/** Errors that concern only the request. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set(["HISTORY_GONE", "INVALID_ARGUMENT", "OVERLOADED"]);

type Entries = readonly ScanEntry[];

/** Converts a complete page to the answer, or to another walk. */
type Finish = (entries: Entries, isCut: boolean) => Result | ScanWalk;

/** The page, or a walk that continues it. */
export function beginScan(store: VersionStore, request: ScanRequest, nowMs: number): Result | ScanWalk {
  return begin(store, request, nowMs, (entries, isCut) => ({ kind: "entries", entries, isCut }));
}

/** The first key from `place` on, and after the end from the start: bytes or nil. */
export function beginSample(store: VersionStore, bucket: number, place: Uint8Array, nowMs: number): Result | ScanWalk {
  const one = { type: "scan", bucket, prefix: EMPTY_BYTES, upper: null, isReverse: false, asOf: null } as const;
  const request = { ...one, keysOnly: true, entriesMax: 1, bytesMax: 0 };
  const sampled = ([first]: Entries): Result => (first === undefined ? NIL : { kind: "bytes", bytes: first.key });
  return begin(store, { ...request, lower: { key: place, isInclusive: true } }, nowMs, (entries) =>
    entries.length > 0 ? sampled(entries) : begin(store, { ...request, lower: null }, nowMs, sampled),
  );
}

function begin(store: VersionStore, request: ScanRequest, nowMs: number, finish: Finish): Result | ScanWalk {
  return refused(() => {
    const walk = new ScanWalk(store, request, nowMs, finish);
    return walk.step() ?? walk;
  });
}

/** Errors of the request become the answer; damage is thrown. */
function refused<Answer>(read: () => Answer): Answer | Result {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof EnvelopeError) || !REFUSALS.has(cause.code)) throw cause;
    return errorResult(cause.code, cause.message);
  }
}

export class ScanWalk {
  readonly #store: VersionStore;
  readonly #request: ScanRequest;
  readonly #finish: Finish;
  readonly #iterator: ShardIterator;
  readonly #entries: ScanEntry[] = [];
  #byteCount = 0;
  #hasBegun = false;
  /** From the second step on, because versions may change between two steps. */
  #held: HeldReadPoint | null = null;

  /** Throws HISTORY_GONE, INVALID_ARGUMENT. */
  constructor(store: VersionStore, request: ScanRequest, nowMs: number, finish: Finish) {
    const { bucket, prefix, lower, upper, asOf } = request;
    this.#store = store;
    this.#request = request;
    this.#finish = finish;
    const range = keyRange(bucket, prefix, lower, upper);
    const { lastStamp } = store;
    if (asOf !== null) store.readPoints.check(asOf, lastStamp);
    const at =
      asOf === null ? { stamp: lastStamp, nowMs } : { stamp: asOf, nowMs: stampMilliseconds(asOf.high, asOf.low) };
    this.#iterator = new ShardIterator(store, range, at, () => this.#held?.release(), PASSED_MAX);
  }

  /**
   * One bounded step. Returns the answer, another walk that replaces this one, or null if there is more to do. Throws
   * CORRUPTION.
   */
  step(): Result | ScanWalk | null {
    const iterator = this.#iterator;
    try {
      const isWhole = this.#gather();
      if (isWhole === null) {
        if (this.#request.asOf === null) this.#held ??= this.#store.holdReadPoint();
        iterator.rest();
        return null;
      }
      iterator[Symbol.dispose]();
      return this.#finish(this.#entries, !isWhole);
    } catch (cause) {
      iterator[Symbol.dispose]();
      throw cause;
    }
  }

  /** True: no more keys; false: the page is full; null: the step is over. */
  #gather(): boolean | null {
    const { isReverse, keysOnly, entriesMax, bytesMax } = this.#request;
    const iterator = this.#iterator;
    const timer = this.#store.beginStep();
    // A slow page is better than one that fails for lack of a snapshot.
    const mustPause = (): boolean => timer.isOver() && (this.#held !== null || this.#store.readPoints.hasRoom);
    iterator.mustPause = mustPause;
    if (iterator.isPaused) iterator.resume();
    else if (this.#hasBegun) this.#advance();
    else isReverse ? iterator.last() : iterator.first();
    this.#hasBegun = true;
    while (iterator.valid) {
      const value = keysOnly ? EMPTY_BYTES : iterator.value;
      this.#byteCount += iterator.key.length + value.length;
      const isFull = this.#entries.length >= entriesMax || this.#byteCount > bytesMax;
      if (this.#entries.length > 0 && isFull) return false;
      willCopy(iterator.key.length + value.length, bytesMax);
      const entry = { key: iterator.key.slice(), expiryMs: iterator.keyExpiryMs, value: value.slice() };
      this.#entries.push(withKeyType(entry, iterator.keyType));
      if (mustPause()) return null;
      this.#advance();
    }
    return iterator.isPaused ? null : true;
  }

  #advance(): void {
    if (this.#request.isReverse) this.#iterator.previous();
    else this.#iterator.next();
  }
}
