/**
 * The time by which keys of quorum buckets expire: the median of the members' wall clocks. So one wrong clock neither
 * shows expired keys nor hides live ones. Unlike the cluster's time (cluster-time.ts), it needs no leader, and it keeps
 * no trace of a clock that has been corrected. An absent member counts with its last reading. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Clock } from "../../env/clock.ts";
import type { NodeParts } from "../node-parts.ts";

/** Every answer carries its sender's clock, also that of a build which does not know the topic. */
const CLOCK_TOPIC = "clock";
const READING_INTERVAL_MS = 1_000;
/** Clocks with a smaller difference count as equal. */
const EQUAL_MS = 100;

type TimeHost = Pick<NodeParts, "environment" | "members" | "transport" | "questions">;

interface Reading {
  /** The peer's wall clock minus this node's. */
  readonly aheadMs: number;
  /** This node's wall clock minus its monotonic clock at that time. */
  readonly baseMs: number;
}

export class MedianTime {
  readonly #node: TimeHost;
  readonly #clock: Clock;
  readonly #tieMsMax: number;
  readonly #readings = new Map<NodeId, Reading>();
  readonly #askedMs = new Map<NodeId, number>();
  /** The median minus this node's wall clock, and the wall-clock time for which it was computed. */
  #aheadMs = 0;
  #computedMs = 0;

  /** Of two middle clocks the later one counts, unless they differ by more than `tieMsMax`. */
  constructor(node: TimeHost, tieMsMax: number) {
    this.#node = node;
    this.#clock = node.environment.clock;
    this.#tieMsMax = tieMsMax;
    node.questions.serve(CLOCK_TOPIC, () => true);
  }

  /** Converts a recent time of this node's wall clock. */
  at(wallMs: number): number {
    if (wallMs !== this.#computedMs) this.#aheadMs = this.#medianAheadMs();
    this.#computedMs = wallMs;
    return wallMs + this.#aheadMs;
  }

  /** Reads the clocks of the connected members whose turn has come. */
  tick(): void {
    const { members, transport } = this.#node;
    const nowMs = this.#clock.monotonicMs();
    for (const id of this.#askedMs.keys()) if (!transport.connected(id)) this.#askedMs.delete(id);
    for (const id of this.#readings.keys()) if (members.get(id) === null) this.#readings.delete(id);
    for (const { id } of members.list()) {
      if (!transport.connected(id) || nowMs - (this.#askedMs.get(id) ?? -Infinity) < READING_INTERVAL_MS) continue;
      this.#askedMs.set(id, nowMs);
      this.#read(id);
    }
  }

  get #baseMs(): number {
    return this.#clock.wallMs() - this.#clock.monotonicMs();
  }

  #read(peer: NodeId): void {
    const baseMs = this.#baseMs;
    this.#node.questions.ask(peer, CLOCK_TOPIC, null, ({ roundTripMs, clockAheadMs }) => {
      // There was no answer, or this node's clock was set meanwhile.
      if (roundTripMs === 0 || Math.abs(this.#baseMs - baseMs) > EQUAL_MS) return;
      const aheadMs = Math.abs(clockAheadMs) <= roundTripMs / 2 + EQUAL_MS ? 0 : clockAheadMs;
      this.#readings.set(peer, { aheadMs, baseMs });
      this.#computedMs = 0;
    });
  }

  #medianAheadMs(): number {
    if (this.#readings.size === 0) return 0;
    // With the monotonic clock read first, a pause between the two readings looks like a harmless step forward.
    const monotonicMs = this.#clock.monotonicMs();
    const baseMs = this.#clock.wallMs() - monotonicMs;
    const offsets = [0, ...this.#readings.values().map((reading) => presentAheadMs(reading, baseMs))];
    offsets.sort((a, b) => a - b);
    const earlier = offsets[(offsets.length - 1) >> 1]!;
    const later = offsets[offsets.length >> 1]!;
    return later - earlier <= this.#tieMsMax || Math.abs(later) < Math.abs(earlier) ? later : earlier;
  }
}

/** A step forward of this node's clock is believed until the next reading, because it may follow a suspension. */
function presentAheadMs(reading: Reading, baseMs: number): number {
  const stepMs = baseMs - reading.baseMs;
  const aheadMs = Math.max(reading.aheadMs - stepMs, Math.min(reading.aheadMs, 0));
  return Math.abs(aheadMs) <= EQUAL_MS ? 0 : Math.round(aheadMs);
}
