/**
 * The pinned moments of a shard (record/system/pin-format.ts). The command that pins a moment precedes every version
 * above its stamp, so nothing that the moment needs has been dropped before. Leases count in the time of the log.
 *
 * A pin protects its versions until it is removed, and answers reads only until its lease ends. An expired durable pin
 * is removed once the tables have passed its end, because a restart would bring it back before that. Shard thread.
 */
import { isAbove, type Stamp, stampMs, stampNumber, ZERO_STAMP } from "../../core/stamp.ts";
import type { Clock } from "../../env/clock.ts";
import { isDurable, LEASE_MS_MAX, type Pin } from "../../record/system/pin-format.ts";
import type { ReadPointLimits } from "./read-points.ts";

/** Holders of all moments together. */
const PINS_MAX = 65_536;

interface PinnedMoment {
  readonly stamp: Stamp;
  readonly byHolder: Map<number, Pin>;
}

export class Pins {
  readonly #clock: Clock;
  readonly #limits: ReadPointLimits;
  readonly #changed: () => void;
  readonly #moments = new Map<bigint, PinnedMoment>();
  /** The pins that keep all later versions too. */
  readonly #openEnded = new Set<Pin>();
  /** Buckets that were fenced while moments were pinned, with the stamps of their fences. */
  readonly #fenced = new Map<number, Stamp>();
  #pinCount = 0;
  /** No lease ends before this. */
  #firstEndMs = Number.POSITIVE_INFINITY;
  /** Not below any pinned stamp; zero if there is none. */
  newestStamp: Stamp = ZERO_STAMP;

  /** `changed` is called when the memtable has to keep other versions than before. */
  constructor(clock: Clock, limits: ReadPointLimits, changed: () => void) {
    this.#clock = clock;
    this.#limits = limits;
    this.#changed = changed;
  }

  get momentCount(): number {
    return this.#moments.size;
  }

  /** The age of the oldest pin, for statistics; 0 if there is none. */
  get oldestAgeMs(): number {
    return this.stamps.reduce((ms, stamp) => Math.max(ms, this.#clock.wallMs() - stampMs(stamp)), 0);
  }

  get stamps(): readonly Stamp[] {
    return Array.from(this.#moments.values(), ({ stamp }) => stamp);
  }

  /** Every moment from this stamp on is kept; null: only the pinned ones. */
  get from(): Stamp | null {
    let from: Stamp | null = null;
    for (const { stamp } of this.#openEnded) if (from === null || isAbove(from, stamp)) from = stamp;
    return from;
  }

  get hasDurable(): boolean {
    return this.#all().some(isDurable);
  }

  /** Whether a new moment with so many holders is within the limits. Durable and assured pins are exempt. */
  hasRoomFor(holderCount: number): boolean {
    const { snapshotsMax } = this.#limits;
    const isCounted = ({ byHolder }: PinnedMoment): boolean => byHolder.values().some(({ isOfQuery }) => !isOfQuery);
    const isFull =
      this.#moments.size >= snapshotsMax && [...this.#moments.values()].filter(isCounted).length >= snapshotsMax;
    return !isFull && this.#pinCount + holderCount <= PINS_MAX;
  }

  /** Whether the moment can be read. */
  has(stamp: Stamp, nowMs: number): boolean {
    const pins = this.#moments.get(stampNumber(stamp))?.byHolder.values() ?? [];
    for (const { untilMs } of pins) if (untilMs > nowMs) return true;
    return false;
  }

  /** Whether every moment from this stamp on can be read. */
  keepsFrom(stamp: Stamp, nowMs: number): boolean {
    return [...this.#openEnded].some((pin) => pin.untilMs > nowMs && !isAbove(pin.stamp, stamp));
  }

  /** The pins that keep later versions. Expired ones are left out, because replicas remove them at different times. */
  keepingLater(nowMs: number): readonly Pin[] {
    return [...this.#openEnded].filter(({ untilMs }) => untilMs > nowMs);
  }

  /** Null if there is none or its lease has ended. */
  find(stamp: Stamp, holder: number, nowMs: number): Pin | null {
    const pin = this.#moments.get(stampNumber(stamp))?.byHolder.get(holder);
    return pin !== undefined && pin.untilMs > nowMs ? pin : null;
  }

  /** The pin with a lease that begins now. */
  leased(pin: Omit<Pin, "untilMs">, nowMs: number, leaseMs: number): Pin {
    const { snapshotAgeMs } = this.#limits;
    const lastMs =
      isDurable(pin) || pin.isOfQuery || snapshotAgeMs === 0
        ? Number.POSITIVE_INFINITY
        : stampMs(pin.stamp) + snapshotAgeMs;
    return { ...pin, untilMs: Math.min(nowMs + Math.min(leaseMs, LEASE_MS_MAX), lastMs) };
  }

  /** Adds a pin, or replaces that of the same moment and holder. */
  set(pin: Pin): void {
    const { stamp, holder } = pin;
    const moment = this.#moments.get(stampNumber(stamp)) ?? { stamp, byHolder: new Map<number, Pin>() };
    this.#moments.set(stampNumber(stamp), moment);
    const replaced = moment.byHolder.get(holder);
    if (replaced === undefined) this.#pinCount += 1;
    else this.#openEnded.delete(replaced);
    moment.byHolder.set(holder, pin);
    if (pin.keepsLater) this.#openEnded.add(pin);
    if (isAbove(stamp, this.newestStamp)) this.newestStamp = stamp;
    this.#firstEndMs = Math.min(this.#firstEndMs, pin.untilMs);
    this.#changed();
  }

  remove(pin: Pin): void {
    const { byHolder } = this.#moments.get(stampNumber(pin.stamp))!;
    byHolder.delete(pin.holder);
    this.#openEnded.delete(pin);
    this.#pinCount -= 1;
    if (byHolder.size === 0) this.#moments.delete(stampNumber(pin.stamp));
    if (this.#pinCount === 0) this.newestStamp = ZERO_STAMP;
    this.#changed();
  }

  /** Removes expired pins, by the times of the applied log and of the tables. */
  removeExpired(appliedMs: number, flushedMs: number): void {
    if (appliedMs < this.#firstEndMs) return;
    this.#firstEndMs = Number.POSITIVE_INFINITY;
    for (const pin of this.#all()) {
      if (pin.untilMs <= (isDurable(pin) ? flushedMs : appliedMs)) this.remove(pin);
      else this.#firstEndMs = Math.min(this.#firstEndMs, pin.untilMs);
    }
  }

  /** The pins whose leases last beyond this time. */
  leftAt(ms: number): Pins {
    if (ms < this.#firstEndMs) return this;
    const left = new Pins(this.#clock, this.#limits, () => undefined);
    for (const pin of this.#all()) if (pin.untilMs > ms) left.set(pin);
    for (const [bucket, stamp] of this.#fenced) left.noteFence(bucket, stamp);
    return left;
  }

  /** Keys have come from another replica, which is only known to have had the durable pins. */
  keepOnlyDurable(): void {
    for (const pin of this.#all()) if (!isDurable(pin)) this.remove(pin);
  }

  noteFence(bucket: number, stamp: Stamp): void {
    if (this.#pinCount > 0) this.#fenced.set(bucket, stamp);
  }

  /** Whether the versions of a fenced bucket are still needed, because a moment before the fence is pinned. */
  holdsFenced(bucket: number): boolean {
    const fence = this.#fenced.get(bucket);
    if (fence === undefined) return false;
    for (const { stamp } of this.#moments.values()) if (isAbove(fence, stamp)) return true;
    this.#fenced.delete(bucket);
    return false;
  }

  #all(): readonly Pin[] {
    return [...this.#moments.values()].flatMap(({ byHolder }) => [...byHolder.values()]);
  }
}
