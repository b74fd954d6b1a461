/**
 * Reads that the shard has deferred because their results exceed their reservations (shard/reads/read-requests.ts).
 * Each waits for room, and is then resumed under the proof that it had. The wait has no deadline: under pressure a
 * client waits. Main thread only.
 */
import type { ShardLink, ShardReply } from "../../bridge/shard-protocol.ts";
import type { Clock } from "../../env/clock.ts";
import type { Result } from "../../record/result.ts";
import { ABANDONED } from "../api/operation.ts";
import { type DeferredRead, LEADER_LOST, type PendingReads } from "./pending-reads.ts";

type Deferral = Extract<ShardReply, { type: "readDeferred" }>;

/**
 * Later operations of the shard wait until a deposed leader has answered its reads (routing/forwarder.ts). So these get
 * only this share of `requestTimeoutMs`, and at most this time.
 */
const DEPOSED_GRACE_SHARE = 0.1;
const DEPOSED_GRACE_MS_MAX = 500;

export class DeferredReads {
  readonly #reads: Pick<PendingReads, "ask">;
  readonly #link: Pick<ShardLink, "send">;
  readonly #clock: Clock;
  readonly #wake: () => void;
  /** By the shard's deferral ids. */
  readonly #waiting = new Map<number, DeferredRead>();

  /** `wake` asks for a turn, in which the link is flushed. */
  constructor(reads: Pick<PendingReads, "ask">, link: Pick<ShardLink, "send">, clock: Clock, wake: () => void) {
    this.#reads = reads;
    this.#link = link;
    this.#clock = clock;
    this.#wake = wake;
  }

  get count(): number {
    return this.#waiting.size;
  }

  /** `read` is null if it has failed before. */
  add({ deferralId, neededBytes }: Deferral, read: DeferredRead | null): void {
    if (read === null) return this.#resume(deferralId, 0, 0);
    const { waiter, tag, gate } = read;
    this.#waiting.set(deferralId, read);
    waiter.release();
    if (gate?.state === "failed") return this.#fail(deferralId, LEADER_LOST);
    waiter.account.wait(neededBytes, waiter.sequence, (isReserved) => {
      if (!isReserved) return this.#fail(deferralId, ABANDONED);
      if (!this.#waiting.delete(deferralId)) return waiter.account.release(neededBytes);
      waiter.reservedBytes = neededBytes;
      this.#resume(deferralId, this.#reads.ask(waiter, tag, gate, false, this.#clock.monotonicMs(), 0), neededBytes);
    });
  }

  /** The leader's reads that find no room soon fail, and are repeated at the next leader. The others keep waiting. */
  leaderLost(requestTimeoutMs: number): void {
    const deferralIds = [...this.#waiting].flatMap(([deferralId, { isOfLeader }]) => (isOfLeader ? deferralId : []));
    if (deferralIds.length === 0) return;
    this.#clock.after(Math.min(DEPOSED_GRACE_MS_MAX, DEPOSED_GRACE_SHARE * requestTimeoutMs), () => {
      for (const deferralId of deferralIds) this.#fail(deferralId, LEADER_LOST);
    });
  }

  /** The shard has failed, or has other data now. */
  failAll(failure: Result): void {
    for (const deferralId of [...this.#waiting.keys()]) this.#fail(deferralId, failure);
  }

  #fail(deferralId: number, failure: Result): void {
    const read = this.#waiting.get(deferralId);
    if (read === undefined) return;
    this.#waiting.delete(deferralId);
    this.#resume(deferralId, 0, 0);
    read.waiter.resolve(read.tag, failure);
  }

  #resume(deferralId: number, requestId: number, reservationBytes: number): void {
    this.#link.send({ type: "resumeRead", deferralId, requestId, reservationBytes });
    this.#wake();
  }
}
