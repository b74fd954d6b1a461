/**
 * The values of TIME, in microseconds. Programs use them as unique names, because Redis runs one command at a time and
 * none takes less than a microsecond. Here a batch of scripts shares one millisecond, by which its keys expire, and
 * several nodes run scripts at once. So the microseconds of each millisecond are handed out in ascending order, and the
 * scripts of each member get only every n-th of them, where n is the number of members. Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";

const MICROS_PER_MS = 1000;
/** The real time is followed up to this microsecond. The rest is room for the scripts of a batch that begins late. */
const REAL_MICROS_MAX = 900;
/** A script may ask for the time long after its batch has begun. */
const REMEMBERED_MS_MAX = 4096;
/** The time of a shard may be a little ahead of this node's clock. Later values follow it by at most so much. */
const LEAD_MS_MAX = 100;

export class MicroClock {
  readonly #node: Pick<Coordinator, "wallMs" | "members">;
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** The first unused microsecond of each recent millisecond. */
  readonly #unused = new Map<number, number>();
  #latestMs = 0;
  /** The wall clock minus the monotonic one, which has the fractions. */
  #offsetMs = 0;

  constructor(node: Pick<Coordinator, "wallMs" | "members">, clock: Pick<Clock, "monotonicMs">) {
    this.#node = node;
    this.#clock = clock;
  }

  /** The present millisecond. It is not before that of an earlier value, unless the clock was put back. */
  get nowMs(): number {
    const wallMs = this.#node.wallMs();
    return this.#latestMs > wallMs + LEAD_MS_MAX ? wallMs : Math.max(wallMs, this.#latestMs);
  }

  /** The next value for the command TIME. */
  next(): number {
    const { nowMs } = this;
    return this.#take(nowMs, this.#realMicros(nowMs), { position: 0, count: 1 });
  }

  /** The next value for a script whose keys expire by this millisecond. */
  nextOfScript(ms: number): number {
    return this.#take(ms, this.#unused.has(ms) ? 0 : this.#realMicros(ms), this.#node.members.ownPlace);
  }

  /** Whether a further script might get a value of a later millisecond. Its batch should end before it. */
  isUsedUp(ms: number): boolean {
    const unused = this.#unused.get(ms);
    return unused !== undefined && unused + this.#node.members.ownPlace.count > MICROS_PER_MS;
  }

  #take(firstMs: number, leastMicros: number, { position, count }: Coordinator["members"]["ownPlace"]): number {
    for (let ms = firstMs; ; ms++) {
      const from = Math.max(ms === firstMs ? leastMicros : 0, this.#unused.get(ms) ?? 0);
      const micros = position + count * Math.ceil((from - position) / count);
      if (micros >= MICROS_PER_MS) continue;
      this.#unused.set(ms, micros + 1);
      if (this.#unused.size > REMEMBERED_MS_MAX) this.#unused.delete(this.#unused.keys().next().value!);
      this.#latestMs = Math.max(this.nowMs, this.isUsedUp(ms) ? ms + 1 : ms);
      return ms * MICROS_PER_MS + micros;
    }
  }

  /** How much of the millisecond has passed, if it is that of the wall clock; otherwise 0. */
  #realMicros(ms: number): number {
    if (ms !== this.#node.wallMs()) return 0;
    const monotonicMs = this.#clock.monotonicMs();
    this.#offsetMs = Math.min(Math.max(this.#offsetMs, ms - monotonicMs), ms + 1 - monotonicMs);
    return Math.min(REAL_MICROS_MAX, Math.floor((monotonicMs + this.#offsetMs - ms) * MICROS_PER_MS));
  }
}

/** The reply of TIME: seconds and microseconds. */
export function timeTexts(micros: number): string[] {
  return [String(Math.floor(micros / 1e6)), String(micros % 1e6)];
}
