/**
 * Slows the intake of requests when the real memory of the process nears its plan. The runtime also allocates memory
 * that no reservation counts, so the governor measures the process. It then shrinks the rooms for requests, open
 * transactions and scripts (port-intake.ts). Short requests of quiet connections and the links between nodes need no
 * room, and never wait.
 *
 *   memory / plan    up to 3/4    13/16    7/8     15/16 and more
 *   share of room    1            1/4      1/16    1/64
 *
 * Main thread only.
 */
import { collectFully } from "../../core/bytes/allocation.ts";
import type { Timer } from "../../env/clock.ts";
import type { Environment } from "../../env/environment.ts";

const SLOWING_FROM = 3 / 4;
const SLOWEST_FROM = 15 / 16;
const SHARE_MIN = 1 / 64;
const LOOK_MS = 100;
/** The pause between two full collections of this thread. It doubles while the memory stays high. */
const COLLECTION_MS = { min: 500, max: 60_000 };
/** The plan is too small if the memory stays high for this time. */
const TOO_SMALL_MS = 30_000;

export interface Governed {
  /** Null if the system does not tell. */
  anonymousBytes(): number | null;
  setShare(share: number): void;
}

/** `wholeBytes` is the cgroup's limit if the plan follows from that, and otherwise equals `memoryBytes`. */
type Plan = Readonly<Record<"memoryBytes" | "wholeBytes", number>>;

export class Governor {
  /** The share of their room that requests may use. */
  share = 1;
  isPlanTooSmall = false;
  readonly #environment: Pick<Environment, "clock" | "log">;
  readonly #plan: Plan;
  readonly #governed: Governed;
  #timer: Timer;
  /** When the memory was last low, on the monotonic clock. */
  #lowMs: number;
  #collectedMs = Number.NEGATIVE_INFINITY;

  constructor(environment: Pick<Environment, "clock" | "log">, plan: Plan, governed: Governed) {
    this.#environment = environment;
    this.#plan = plan;
    this.#governed = governed;
    if (governed.anonymousBytes() === null)
      environment.log.warn(
        "this system does not report the memory in use, so requests are not slowed near memoryBytes",
        { plannedBytes: plan.memoryBytes },
      );
    this.#lowMs = environment.clock.monotonicMs();
    this.#timer = environment.clock.after(LOOK_MS, this.#look);
  }

  stop(): void {
    this.#timer.cancel();
  }

  readonly #look = (): void => {
    const { clock } = this.#environment;
    const anonymousBytes = this.#governed.anonymousBytes() ?? 0;
    const excess = (anonymousBytes / this.#plan.memoryBytes - SLOWING_FROM) / (SLOWEST_FROM - SLOWING_FROM);
    const share = SHARE_MIN ** Math.min(1, Math.max(0, excess));
    if (share !== this.share) this.#governed.setShare(share);
    this.share = share;
    const nowMs = clock.monotonicMs();
    if (share === 1) this.#lowMs = nowMs;
    else this.#collectIfDue(nowMs);
    const isTooSmall = nowMs - this.#lowMs >= TOO_SMALL_MS;
    if (isTooSmall && !this.isPlanTooSmall) this.#warn(anonymousBytes);
    this.isPlanTooSmall = isTooSmall;
    this.#timer = clock.after(LOOK_MS, this.#look);
  };

  #warn(anonymousBytes: number): void {
    const { log } = this.#environment;
    const { memoryBytes: plannedBytes, wholeBytes: limitBytes } = this.#plan;
    const fields = { anonymousBytes, plannedBytes };
    if (limitBytes === plannedBytes) log.warn("memoryBytes is too small, so requests are slowed", fields);
    else log.warn("the memory limit of the cgroup is too small, so requests are slowed", { ...fields, limitBytes });
  }

  #collectIfDue(nowMs: number): void {
    const pauseMs = Math.min(COLLECTION_MS.max, Math.max(COLLECTION_MS.min, this.#collectedMs - this.#lowMs));
    if (nowMs - this.#collectedMs < pauseMs) return;
    this.#collectedMs = nowMs;
    collectFully();
  }
}
