/**
 * Passes the replies of one shard on to main, and holds back a report of applied entries for which nothing waits. Such
 * a report would wake the main thread once more for every entry. It leaves before the shard's next reply, when main
 * asks for it (cluster/link/commit-delay.ts), or after HOLD_MS. Worker thread.
 */
import type { ShardReply, ShardRequest } from "../bridge/shard-protocol.ts";
import type { Clock } from "../env/clock.ts";

/** The next reply usually follows the next sync, which takes several milliseconds on a slow disk. */
const HOLD_MS = 15;

export class HeldReport {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #send: (reply: ShardReply) => void;
  /** Whether main has said that nothing waits. */
  #mayHold = false;
  /** The newest report. It makes earlier ones unnecessary, because its index and its stamp are higher. */
  #report: ShardReply | null = null;
  #dueMs = 0;

  constructor(clock: Pick<Clock, "monotonicMs">, send: (reply: ShardReply) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Milliseconds until `sendIfDue` has work. */
  get dueInMs(): number {
    return this.#report === null ? Number.POSITIVE_INFINITY : Math.max(0, this.#dueMs - this.#clock.monotonicMs());
  }

  /** Call this for every request of main. */
  noteRequest(request: ShardRequest): void {
    if (request.type === "append") this.#mayHold = request.mayHoldReports === true;
    else if (request.type === "commit") this.#mayHold = false;
    if (!this.#mayHold) this.#release();
  }

  readonly reply = (reply: ShardReply): void => {
    if (this.#mayHold && reply.type === "applied" && reply.results.length === 0 && reply.system.length === 0) {
      if (this.#report === null) this.#dueMs = this.#clock.monotonicMs() + HOLD_MS;
      this.#report = reply;
      return;
    }
    this.#release();
    this.#send(reply);
  };

  sendIfDue(): void {
    if (this.dueInMs === 0) this.#release();
  }

  #release(): void {
    const report = this.#report;
    this.#report = null;
    if (report !== null) this.#send(report);
  }
}
