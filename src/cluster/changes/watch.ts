/**
 * One watch. In each shard it is either *current*, and gets its changes from notices, or *behind*, and reads them from
 * the feed. It falls behind when it resumes from a token, when notices were lost, and when its reader is slow. So it
 * never queues changes.
 *
 * Invariant, for each shard: all matching changes up to `position` have been delivered, and none matches between
 * `wanted` and the tail's position unless it has been delivered. Main thread only.
 */
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import { withKeyType } from "../../core/key-types.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import type { FeedPage, NumberedChange } from "../../record/feed-format.ts";
import { expiryBy } from "../routing/own-times.ts";
import type { FeedRead, FeedTail } from "./feed-tail.ts";
import { tokenField, tokenTime } from "./token-format.ts";
import type { RunningWatch, WatchedChange, WatchQuery, WatchSink } from "./watching.ts";

interface Cursor {
  readonly tail: FeedTail;
  position: number;
  /** The watch is behind while its position is below this. */
  wanted: number;
  read: FeedRead | null;
}

export interface WatchTime {
  /** See `ClusterTime`. */
  readonly aheadMs: number;
  /** No change that this node knows of is later. */
  latestMs(): number;
}

/** Converts a stamp without arithmetic on big integers. */
const STAMP = new DataView(new ArrayBuffer(8));

export class Watch implements RunningWatch {
  readonly prefix: Uint8Array;
  readonly isExact: boolean;
  readonly withPrevious: boolean;
  isStopped = false;
  readonly #sink: WatchSink;
  readonly #time: WatchTime;
  readonly #onStop: () => void;
  /** One for each shard of the bucket, from `#firstShard` on. */
  #cursors: readonly Cursor[] = [];
  #firstShard = 0;
  #tokenPrefix = "";
  /** The token of the last page that had no changes; empty before the first page. */
  #lastToken = "";
  #nextCursor = 0;
  /** The time of the newest change that was delivered. This node's replicas may not have it. */
  #changedMs = 0;
  /** The watch's changes in the batch of notices that is being read. */
  #offered: NumberedChange[] | null = null;

  constructor(query: WatchQuery, sink: WatchSink, time: WatchTime, onStop: () => void) {
    this.prefix = query.key;
    this.isExact = !query.isPrefix;
    this.withPrevious = query.withPrevious;
    this.#sink = sink;
    this.#time = time;
    this.#onStop = onStop;
  }

  begin(
    tokenPrefix: string,
    tails: readonly FeedTail[],
    positions: readonly number[],
    heads: readonly FeedPage[],
  ): void {
    this.#tokenPrefix = tokenPrefix;
    this.#firstShard = tails[0]!.shard;
    this.#cursors = tails.map((tail, at) => {
      return { tail, position: positions[at]!, wanted: Math.max(tail.position, heads[at]!.head), read: null };
    });
    this.resume();
  }

  resume(): void {
    if (this.#cursors.length === 0) return;
    if (this.#lastToken === "") this.reportProgress();
    // If the reader has few credits, only the first answer is delivered. So the shards take turns at being first.
    const { length } = this.#cursors;
    const first = this.#nextCursor;
    for (let i = 0; i < length; i++) this.#catchUp(this.#cursors[(first + i) % length]!);
  }

  stop(): void {
    if (this.isStopped) return;
    this.isStopped = true;
    for (const { tail, read } of this.#cursors) if (read !== null) tail.cancel(read);
    this.#onStop();
  }

  fail(code: ErrorCode, message: string): void {
    if (this.isStopped) return;
    this.stop();
    this.#sink.failed(code, message);
  }

  /** Returns true for the first change of a batch. The caller must then call `takeOffered`. */
  offer(shard: number, change: NumberedChange): boolean {
    if (change.sequence <= this.#cursors[shard - this.#firstShard]!.position) return false;
    if (this.#offered === null) this.#offered = [change];
    else this.#offered.push(change);
    return this.#offered.length === 1;
  }

  /** Delivers the offered changes, or falls behind. The tail has not passed them yet. */
  takeOffered(shard: number): void {
    const cursor = this.#cursors[shard - this.#firstShard]!;
    const changes = this.#offered!;
    const last = changes[changes.length - 1]!.sequence;
    this.#offered = null;
    if (cursor.position >= cursor.wanted && this.#mayDeliver(changes)) this.#deliver(cursor, changes, last);
    else this.missed(shard, last);
  }

  /** Notes that changes between the tail's position and this sequence may match, and must be read. */
  missed(shard: number, sequence: number): void {
    const cursor = this.#cursors[shard - this.#firstShard]!;
    cursor.position = positionOf(cursor);
    cursor.wanted = Math.max(cursor.wanted, sequence);
    this.#catchUp(cursor);
  }

  /** Sends a newer token, so that the last one of a quiet watch does not become too old. */
  reportProgress(): void {
    const token = this.#tokenPrefix + this.#fields(0, this.#cursors.length);
    if (token === this.#lastToken || this.isStopped || !this.#sink.mayLeave(0)) return;
    this.#lastToken = token;
    this.#sink.page([], token + this.#presentEnd());
  }

  #mayDeliver(changes: readonly NumberedChange[] = []): boolean {
    let valueBytes = 0;
    for (const { change } of changes)
      valueBytes += (change.value?.length ?? 0) + (this.withPrevious ? (change.previous?.length ?? 0) : 0);
    return !this.isStopped && this.#lastToken !== "" && this.#sink.mayLeave(valueBytes);
  }

  #catchUp(cursor: Cursor): void {
    if (cursor.position >= cursor.wanted || cursor.read !== null || !this.#mayDeliver()) return;
    const { prefix, isExact, withPrevious } = this;
    const query = { after: cursor.position, prefix, isExact, withPrevious };
    cursor.read = { query, done: (page) => this.#pageRead(cursor, page) };
    cursor.tail.read(cursor.read);
  }

  #pageRead(cursor: Cursor, page: FeedPage | EnvelopeError): void {
    cursor.read = null;
    if (page instanceof EnvelopeError) return this.fail(page.code, page.message);
    if (page.changes.length === 0) cursor.position = page.through;
    else if (this.#mayDeliver(page.changes)) this.#deliver(cursor, page.changes, page.through);
    this.#catchUp(cursor);
  }

  #deliver(cursor: Cursor, changes: readonly NumberedChange[], through: number): void {
    const at = cursor.tail.shard - this.#firstShard;
    const before = this.#tokenPrefix + this.#fields(0, at);
    const after = this.#fields(at + 1, this.#cursors.length);
    const last = changes.at(-1)!.change;
    this.#changedMs = Math.max(this.#changedMs, stampMilliseconds(last.stampHigh, last.stampLow));
    // In a single shard, all watches give a change the same token.
    const now = this.#cursors.length > 1 ? this.#presentEnd() : null;
    const page = changes.map((one) => {
      const end = now ?? tokenTime(stampMilliseconds(one.change.stampHigh, one.change.stampLow));
      return this.#shown(one, before + tokenField(one.sequence) + after + end);
    });
    cursor.position = through;
    this.#nextCursor = at + 1;
    this.#sink.page(page, page[page.length - 1]!.token);
  }

  #presentEnd(): string {
    return tokenTime(Math.max(this.#changedMs, this.#time.latestMs()));
  }

  #shown({ change }: NumberedChange, token: string): WatchedChange {
    const { type, key, value } = change;
    const previous = this.withPrevious ? change.previous : null;
    const expiryMs = expiryBy(change.expiryMs, -this.#time.aheadMs);
    STAMP.setUint32(0, change.stampHigh);
    STAMP.setUint32(4, change.stampLow);
    return withKeyType({ type, key, value, previous, expiryMs, version: STAMP.getBigUint64(0), token }, change.keyType);
  }

  #fields(first: number, end: number): string {
    let fields = "";
    for (let at = first; at < end; at++) fields += tokenField(positionOf(this.#cursors[at]!));
    return fields;
  }
}

/** A current watch has the tail's position, so it needs no update when the tail moves. */
function positionOf({ position, wanted, tail }: Cursor): number {
  return position < wanted ? position : Math.max(position, tail.position);
}
