/**
 * How fast flushes and compactions go, so that writers never have to wait for them, and how much writers are slowed
 * when they fall behind all the same. Work is paced by what is written: while a part of the remaining room is filled,
 * the same part of the remaining work is done. So both end together. The work due after a large write is done in
 * instalments, and requests are served between them. Bytes are approximate, and count keys and values.
 */

/** Part of an arena that is not planned with: main may return arenas late, and estimates are rough. */
const ARENA_RESERVE = 0.25;
/** A job reads each byte and writes it again. */
const PASSES = 2;
/** The most that is done at once, in steps. */
const STEPS_MAX = 32;
/** Work of up to this many steps is done at once. */
const INSTALMENT_STEPS = 4;
/** If writers do not wait for it, more is done in about so many instalments, so that they do not get ahead. */
const INSTALMENTS = 8;
/** Where writers are slowed the most: 4 MiB a second. */
const DELAY_MICROS_MAX = 250_000;
/** The most delay comes at so many times the amount at which it begins. */
const STEEPNESS = 4;

export interface Pressure {
  /** Runs beyond those at which a compaction becomes due. */
  readonly excessRuns: number;
  readonly level0Tables: number;
  readonly debtBytes: number;
  /** The debt from which writers are slowed. */
  readonly debtBytesMax: number;
}

/** Bytes of a flush that are due for each byte written, so that it ends before the active arena is full. */
export function flushRatio(
  stepBytes: number,
  frozenBytes: number,
  doneBytes: number,
  room: { readonly leftBytes: number; readonly arenaBytes: number },
): number {
  const left = Math.max(0, frozenBytes * PASSES - doneBytes);
  return left / Math.max(stepBytes, room.leftBytes - room.arenaBytes * ARENA_RESERVE);
}

/**
 * Bytes of compaction that are due for each byte written: the debt is gone before there are so many runs that writers
 * are slowed. 0 while nothing is due.
 */
export function compactionRatio(arenaBytes: number, pressure: Pressure): number {
  const runsLeft = Math.max(0.5, pressure.level0Tables - pressure.excessRuns);
  return (pressure.debtBytes * PASSES) / (runsLeft * arenaBytes);
}

/** Turns what was written into work, one instalment a step. */
export class Instalments {
  readonly #stepBytes: number;
  /** Written, and not yet followed by the work that is due for it. */
  #unpaidBytes = 0;
  /** The part of these bytes whose writers do not wait for the work. */
  #urgentBytes = 0;

  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes;
  }

  /** `longBytes`: of long versions, which wait while the shard is behind. */
  written(urgentBytes: number, longBytes: number): void {
    this.#unpaidBytes += urgentBytes + longBytes;
    this.#urgentBytes += urgentBytes;
  }

  /** Whether more is due than the next instalment. */
  isBehind(ratio: number): boolean {
    return this.#unpaidBytes * ratio > this.#stepBytes * INSTALMENT_STEPS;
  }

  /** Bytes of work to do now, at `ratio` for each byte written. */
  next(ratio: number): number {
    const due = this.#unpaidBytes * ratio;
    const most = Math.max(this.#stepBytes * INSTALMENT_STEPS, (this.#urgentBytes * ratio) / INSTALMENTS);
    const now = Math.min(due, most, this.#stepBytes * STEPS_MAX);
    this.#unpaidBytes = now < due ? this.#unpaidBytes - now / ratio : 0;
    this.#urgentBytes = now < due ? Math.max(0, this.#urgentBytes - now / ratio) : 0;
    return Math.ceil(now);
  }
}

/** Microseconds that a MiB of writes is to wait: none at first, then growing with the square of what is too much. */
export function writeDelayMicros(pressure: Pressure): number {
  const byRuns = excess(pressure.excessRuns, pressure.level0Tables);
  const byDebt = excess(pressure.debtBytes, pressure.debtBytesMax);
  const share = Math.min(1, Math.max(byRuns, byDebt));
  return Math.round(share * share * DELAY_MICROS_MAX);
}

/** 0 up to the limit, 1 at STEEPNESS times it. */
function excess(amount: number, limit: number): number {
  return Math.max(0, (amount - limit) / (limit * (STEEPNESS - 1)));
}
