/**
 * Schedules and answers main's reads. A read waits until its index is applied, and is answered before the next entry,
 * so that it sees no later write. Reads that need several steps take turns in the background.
 *
 * Every result passes `#finish`, which sends none beyond its reservation. Such a read is *deferred*: main learns the
 * size that it needs, and resumes it with a larger reservation. A read of one key then sees the state in which it
 * arrived, so it keeps its place in the order of its connection. Other reads have no such place, and see the present.
 * Shard thread.
 */
import type { WantedKey } from "../../bridge/gets-format.ts";
import { outlivesFence, type ReadOf, type ReadRequest } from "../../bridge/read-request-format.ts";
import type { ShardReply, ShardRequest } from "../../bridge/shard-protocol.ts";
import { owningBucket } from "../../core/companions.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { BeyondReservation, metered } from "../../core/read-meter.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import type { Clock } from "../../env/clock.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { resultBytes } from "../../record/result-bytes.ts";
import { Gets } from "./gets.ts";
import { answerDeferred, answerRead, type Walk } from "./reads.ts";
import type { Recovered } from "../recovery.ts";
import type { ReadState } from "../store/read-points.ts";
import type { ModuleRead, ModuleReads } from "../module-parts.ts";
import { encodeAnswer } from "../../bridge/integrity-read-format.ts";

type Read = Extract<ShardRequest, { type: "read" | "gets" }>;

/** A resumed read with a larger reservation runs in a background step, so that new requests pass it. */
const AT_ONCE_BYTES_MAX = 256 * 1024;
const DROPPED = errorResult("FENCED", "the bucket was emptied, dropped or moved during the read");
const NO_MODULE = errorResult("INVALID_ARGUMENT", "this node was built without the module of the read");

interface Task {
  requestId: number;
  reservationBytes: number;
  readonly read: ReadRequest;
  readonly nowMs: number;
  /** Set once a read of one key has been deferred. */
  state: ReadState | null;
}

export class ReadRequests {
  readonly #ofServices: Partial<ModuleReads>;
  #parts: Recovered;
  readonly #clock: Clock;
  readonly #reply: (reply: ShardReply) => void;
  /** Ordered by index, then by arrival. */
  readonly #waiting: Read[] = [];
  readonly #walks: { readonly task: Task; readonly walk: Walk | null }[] = [];
  /** By their deferral ids. */
  readonly #deferred = new Map<number, Task>();
  #lastDeferralId = 0;
  /** Made at its first use, so that an unused shard stays small. */
  #gets: Gets | null = null;

  constructor(parts: Recovered, clock: Clock, reply: (reply: ShardReply) => void, ofServices: Partial<ModuleReads>) {
    this.#ofServices = ofServices;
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

  resume({ deferralId, requestId, reservationBytes }: Extract<ShardRequest, { type: "resumeRead" }>): void {
    const task = this.#deferred.get(deferralId)!;
    this.#deferred.delete(deferralId);
    task.requestId = requestId;
    task.reservationBytes = reservationBytes;
    if (reservationBytes === 0) task.state?.release();
    else if (reservationBytes <= AT_ONCE_BYTES_MAX) this.#repeat(task);
    else this.#walks.push({ task, walk: null });
  }

  /** One step of the long read that has waited longest. True if there is more to do. */
  step(): boolean {
    const next = this.#walks.shift();
    if (next === undefined) return false;
    const { task, walk } = next;
    if (walk === null) this.#repeat(task);
    else this.#run(task, () => walk.step() ?? walk);
    return this.#walks.length > 0;
  }

  #answer(request: Read): void {
    const { requestId } = request;
    const nowMs = this.#readingMs(request.nowMs ?? 0);
    if (request.type === "read") {
      const task = { requestId, reservationBytes: request.reservationBytes, read: request.read, nowMs, state: null };
      // Otherwise the pages of a slow walk could follow each other within one turn.
      if (this.#parts.store.wasStepSlow && mayWait(task.read)) this.#walks.push({ task, walk: null });
      else this.#begin(task, nowMs);
      return;
    }
    const { keys } = request;
    this.#gets ??= new Gets((cause) => this.#failure(cause));
    this.#gets.answer(this.#parts.store, keys, nowMs, {
      send: (bytes, tail, isLast) => this.#reply({ type: "values", requestId, bytes, tail, isLast }),
      defer: (place, wanted, neededBytes) =>
        this.#defer(
          { requestId, reservationBytes: 0, read: readOf(wanted, keys), nowMs, state: null },
          neededBytes,
          place,
        ),
    });
  }

  #begin(task: Task, nowMs: number): void {
    const { read } = task;
    if (read.type === "integrity" && read.query.kind === "hashedPage") {
      const { index, id } = read.query;
      this.#run(task, () => encodeAnswer(this.#parts.applier.pages.find(index, id)));
    } else if (read.type === "index" || read.type === "integrity" || read.type === "cache" || read.type === "queues")
      this.#askModule(task, read.type, read, nowMs);
    else this.#run(task, () => answerRead(this.#parts, read, nowMs));
  }

  #repeat(task: Task): void {
    const { read, state, nowMs } = task;
    if (isOfOneKey(read)) this.#run(task, () => answerDeferred(this.#parts, read, state!, nowMs));
    else if (!outlivesFence(read) && this.#parts.context.fences.has(owningBucket(read.bucket)))
      this.#finish(task, DROPPED);
    else this.#begin(task, this.#readingMs(nowMs));
  }

  #askModule<Type extends ModuleRead["type"]>(task: Task, type: Type, read: ReadOf<Type>, nowMs: number): void {
    const answer: ModuleReads[Type] | undefined = this.#parts.applier.modules.reads[type] ?? this.#ofServices[type];
    if (answer === undefined) return this.#finish(task, NO_MODULE);
    answer(read, nowMs, { run: (compute) => this.#run(task, compute), finish: (result) => this.#finish(task, result) });
  }

  #run(task: Task, read: () => Result | Walk): void {
    let outcome: Result | Walk | BeyondReservation;
    try {
      outcome = metered(task.reservationBytes, read);
    } catch (cause) {
      outcome = this.#failure(cause);
    }
    if (outcome instanceof BeyondReservation) this.#defer(task, outcome.neededBytes);
    else if ("step" in outcome) this.#walks.push({ task, walk: outcome });
    else this.#finish(task, outcome);
  }

  #finish(task: Task, result: Result): void {
    const byteCount = resultBytes(result);
    // A read that is repeated in the present may find a longer result, so it asks for twice as much.
    if (byteCount > task.reservationBytes) return this.#defer(task, isOfOneKey(task.read) ? byteCount : 2 * byteCount);
    task.state?.release();
    this.#reply({ type: "readResult", requestId: task.requestId, result });
  }

  #defer(task: Task, neededBytes: number, place = 0): void {
    const { store } = this.#parts;
    const { read, requestId, nowMs } = task;
    if (isOfOneKey(read)) task.state ??= store.readPoints.keepState(read.bucket, store.lastStamp, nowMs);
    const deferralId = ++this.#lastDeferralId;
    this.#deferred.set(deferralId, task);
    this.#reply({ type: "readDeferred", requestId, place, deferralId, neededBytes });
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

function isOfOneKey(read: ReadRequest): read is ReadOf<"get" | "stamped"> {
  return read.type === "get" || read.type === "stamped";
}

/** Whether the read is a page of a walk whose result may be computed after later writes. */
function mayWait(read: ReadRequest): boolean {
  if (read.type === "past") return read.query.kind === "scan" || read.query.kind === "count";
  return read.type === "backup" || (read.type === "page" && read.after !== null);
}

function readOf({ bucket, metadataOnly, isStamped, start, end }: WantedKey, keys: Uint8Array): ReadRequest {
  const key = keys.slice(start, end);
  return isStamped
    ? { type: "stamped", bucket, key, metadataOnly, isWatched: false }
    : { type: "get", bucket, key, metadataOnly };
}
