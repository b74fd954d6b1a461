/**
 * The watches of one client of the binary protocol. Each is an unanswered request until it is cancelled or fails. It
 * does not count as an operation under way, because it must not keep the connection's other requests waiting. Main
 * thread only.
 */
import { kindRefusal } from "../../core/bucket-kinds.ts";
import type { RunningWatch } from "../../cluster/changes/watching.ts";
import type { WatchRequest } from "../../wire/binary-request-format.ts";
import { bucketNameProblem } from "./bucket-requests.ts";
import type { SessionParts } from "./pending-requests.ts";
import { failure, readFailure } from "./replies.ts";

const WATCHES_MAX = 10_000;
/** The limit for the keys of all watches together. */
const KEY_BYTES_MAX = 4 * 1024 * 1024;
const TOO_MANY = failure(
  "OVERLOADED",
  `a connection has at most ${WATCHES_MAX} watches, with ${KEY_BYTES_MAX} bytes of keys together`,
  "never",
);
const ENDING = failure("SHUTTING_DOWN", "this connection is closing; resume the watch on another one", "safe");

interface OpenWatch {
  readonly running: RunningWatch;
  credits: number;
}

export class ClientWatches {
  readonly #session: SessionParts;
  readonly #watches = new Map<number, OpenWatch>();
  /** The watches that wait until the client reads its replies, or the pool has room. */
  readonly #paused = new Set<OpenWatch>();
  #keyBytes = 0;
  #lacksRoom = false;

  constructor(session: SessionParts) {
    this.#session = session;
  }

  start(id: number, asked: WatchRequest, deadlineMs: number): void {
    const isFull = this.#watches.size >= WATCHES_MAX || this.#keyBytes + asked.key.length > KEY_BYTES_MAX;
    const problem = bucketNameProblem(asked.bucket) ?? (isFull ? TOO_MANY : null);
    if (problem !== null) return this.#session.sink.reply(id, problem);
    const bucket = this.#session.coordinator.buckets.ref(asked.bucket);
    const unfit = kindRefusal(bucket.settings, "watches");
    if (unfit !== null) return this.#session.sink.reply(id, failure("INVALID_ARGUMENT", unfit));
    const request = { ...asked, key: asked.key.slice() };
    const running = this.#session.coordinator.changes.watch(bucket, request, {
      mayLeave: (valueBytes) => this.#mayLeave(watch, valueBytes),
      page: (changes, token) => {
        // The user may have lost the right since the watch began.
        const objection = this.#session.guard.objection(request);
        if (objection !== null) return this.#session.pending.fail(id, objection);
        watch.credits -= 1;
        this.#session.sink.reply(id, { type: "changes", token, changes });
      },
      failed: (code, message) => this.#session.pending.fail(id, readFailure({ code, message })),
    });
    const watch: OpenWatch = { running, credits: request.credits };
    this.#watches.set(id, watch);
    this.#keyBytes += request.key.length;
    const pending = this.#session.pending.beginOther(id, deadlineMs, false);
    this.#session.pending.end(pending.tag);
    pending.stop = () => {
      this.#watches.delete(id);
      this.#paused.delete(watch);
      this.#keyBytes -= request.key.length;
      running.stop();
    };
  }

  account(target: number, credits: number): void {
    const watch = this.#watches.get(target);
    if (watch === undefined) return;
    watch.credits += credits;
    watch.running.resume();
  }

  /** The client takes replies again. */
  resume(): void {
    if (this.#paused.size === 0) return;
    const paused = [...this.#paused];
    this.#paused.clear();
    for (const { running } of paused) running.resume();
  }

  /** Ends all watches. Another connection may resume them. */
  stop(): void {
    for (const id of this.#watches.keys()) this.#session.pending.fail(id, ENDING);
  }

  #mayLeave(watch: OpenWatch, valueBytes: number): boolean {
    const { coordinator, sink } = this.#session;
    const { smallBytes, isFull, isDraining } = coordinator.memory;
    if (valueBytes > smallBytes && isFull && isDraining) this.#waitForRoom(valueBytes);
    if (!sink.isFull && !this.#lacksRoom) return watch.credits > 0;
    this.#paused.add(watch);
    return false;
  }

  /**
   * Each connection gets its own copy of a change, so a long one waits for the pool like a read. The reservation is
   * given back at once, because the watch needs room to read the change again.
   */
  #waitForRoom(byteCount: number): void {
    if (this.#lacksRoom) return;
    this.#lacksRoom = true;
    const { readAccount } = this.#session.sink;
    readAccount.wait(byteCount, 0, (isReserved) => {
      this.#lacksRoom = false;
      if (!isReserved) return;
      readAccount.release(byteCount);
      this.resume();
    });
  }
}
