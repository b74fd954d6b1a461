/**
 * Schedules and answers main's reads. A read waits until its index is applied, and is answered before the next entry,
 * so that it sees no later write. Reads that need several steps take turns in the background. Shard thread.
 */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { encodeIndexAnswer } from "../../bridge/index-read-format.ts";
import type { ShardReply, ShardRequest } from "../../bridge/shard-protocol.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import type { Clock } from "../../env/clock.ts";
import type { NearestQuery } from "../../indexing/index-reads.ts";
import type { ShardIndex } from "../../indexing/upkeep-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { Gets } from "./gets.ts";
import { answerRead, type Walk } from "./reads.ts";
import type { Recovered } from "../recovery.ts";

type Read = Extract<ShardRequest, { type: "read" | "gets" }>;

/** The vector indexes of the shard (vectors/shard-vectors.ts). */
interface Vectors {
  search(bucket: number, query: NearestQuery, nowMs: number, done: (result: Result) => void): void;
  isFull(bucket: number, number: number): boolean;
}

export class ReadRequests {
  readonly #vectors: Vectors;
  #parts: Recovered;
  readonly #clock: Clock;
  readonly #reply: (reply: ShardReply) => void;
  /** Ordered by index, then by arrival. */
  readonly #waiting: Read[] = [];
  readonly #walks: { readonly requestId: number; readonly walk: Walk }[] = [];
  /** Made at its first use, so that an unused shard stays small. */
  #gets: Gets | null = null;

  constructor(parts: Recovered, clock: Clock, reply: (reply: ShardReply) => void, vectors: Vectors) {
    this.#vectors = vectors;
    this.#parts = parts;
    this.#clock = clock;
    this.#reply = reply;
  }

  /** A snapshot has replaced the shard's data. */
  continueOn(parts: Recovered): void {
    this.#parts = parts;
  }

  /** Answers the read now, or when its index is applied. */
  take(read: Read, appliedIndex: number): void {
    if (read.minIndex <= appliedIndex) return this.#answer(read);
    const before = this.#waiting.findLastIndex(({ minIndex }) => minIndex <= read.minIndex);
    this.#waiting.splice(before + 1, 0, read);
  }

  /** Answers the reads that have waited for this index. */
  answerThrough(appliedIndex: number): void {
    const waiting = this.#waiting;
    let count = 0;
    while (count < waiting.length && waiting[count]!.minIndex <= appliedIndex) count += 1;
    if (count === 0) return;
    this.#parts.store.writeOpen();
    for (const read of waiting.splice(0, count)) this.#answer(read);
  }

  /** One step of the long read that has waited longest. True if there is more to do. */
  step(): boolean {
    const next = this.#walks.shift();
    if (next !== undefined) this.#run(next.requestId, () => next.walk.step() ?? next.walk);
    return this.#walks.length > 0;
  }

  #answer(request: Read): void {
    const { requestId } = request;
    const { store } = this.#parts;
    const nowMs = this.#readingMs(request.nowMs ?? 0);
    if (request.type === "read") {
      const { read } = request;
      return read.type === "index"
        ? this.#readIndex(requestId, read, nowMs)
        : this.#run(requestId, () => answerRead(this.#parts, read, nowMs));
    }
    this.#gets ??= new Gets(this.#clock, (cause) => this.#failure(cause));
    this.#gets.answer(store, request.keys, nowMs, (bytes, tail, isLast) =>
      this.#reply({ type: "values", requestId, bytes, tail, isLast }),
    );
  }

  #readIndex(requestId: number, { bucket, query }: ReadOf<"index">, nowMs: number): void {
    if (query.kind === "graph" || query.kind === "walk")
      return this.#vectors.search(bucket, query, nowMs, (result) =>
        this.#reply({ type: "readResult", requestId, result }),
      );
    this.#run(requestId, () => {
      const answer = this.#parts.applier.indexes.answer(bucket, query, nowMs);
      const withRoom = (index: ShardIndex) => ({
        ...index,
        isFull: this.#vectors.isFull(bucket, index.definition.number),
      });
      return encodeIndexAnswer(Array.isArray(answer) ? answer.map(withRoom) : answer);
    });
  }

  #run(requestId: number, read: () => Result | Walk): void {
    let result: Result | Walk;
    try {
      result = read();
    } catch (cause) {
      result = this.#failure(cause);
    }
    if ("step" in result) this.#walks.push({ requestId, walk: result });
    else this.#reply({ type: "readResult", requestId, result });
  }

  /** Damage fails only the read that meets it. */
  #failure(cause: unknown): Result {
    if (!(cause instanceof EnvelopeError)) throw cause;
    this.#parts.quarantine.note(cause);
    return errorResult(cause.code, cause.message);
  }

  /** Never before the last applied stamp. Otherwise a key that a command found expired would reappear. */
  #readingMs(nowMs: number): number {
    const { stampHigh, stampLow } = this.#parts.applier;
    return Math.max(nowMs === 0 ? this.#clock.wallMs() : nowMs, stampMilliseconds(stampHigh, stampLow));
  }
}
