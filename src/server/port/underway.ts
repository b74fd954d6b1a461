/**
 * The memory of the requests that have been taken and have no answer: their bytes, and an estimate of their objects.
 * While it is full, connections wait in turn before they take their next request. So a node holds at most this much
 * and one more request, wherever they wait: for the log, a leader, a lock or a move. Each of these waits ends by
 * itself.
 *
 * Short commands may also be slow, and would time out behind each other long before their memory matters. So while more
 * are open than the node has recently answered in PACE_MS, pipelines become shallow. Main thread only.
 */
import type { Clock, Timer } from "../../env/clock.ts";

/** The objects of one argument, of one operation of a batch, and of one command in a running EXEC. */
export const ARGUMENT_BYTES = 96;
export const OPERATION_BYTES = 1024;
export const EXECUTED_COMMAND_BYTES = 2048;
/** Shorter requests are not counted one by one: each counts like the last one of its connection. */
const LONG_BYTES_MIN = 2048;
/** Some requests may stay open for any time, such as WAIT. So the queue advances at least this often. */
const STALL_MS = 10_000;
const PACE_MS = 500;
/** So many commands may always be open. */
const PACED_COUNT_MIN = 2048;

/** A connection or call that may have to wait before it takes a request. */
export interface Taker {
  /** It has only a few short requests. */
  readonly isQuiet?: boolean;
  /** Takes further requests, or waits again. */
  tryContinue(): void;
}

/** The requests of one connection. */
export class UnderwayAccount {
  bytes = 0;
  readonly #underway: Underway;
  readonly #isOpen: (tag: number) => boolean;
  #long: Map<number, number> | null = null;
  #shortBytes = 0;
  #openCount = 0;

  /** `isOpen` tells whether the request with this tag has no answer yet. */
  constructor(underway: Underway, isOpen: (tag: number) => boolean) {
    this.#underway = underway;
    this.#isOpen = isOpen;
  }

  /** A request has been taken. */
  add(tag: number, byteCount: number): void {
    if (byteCount < LONG_BYTES_MIN) this.#shortBytes = byteCount;
    else if (this.#isOpen(tag)) {
      this.#long ??= new Map();
      this.#long.set(tag, (this.#long.get(tag) ?? 0) + byteCount);
      this.#set(this.bytes + byteCount);
    }
  }

  /** Call it after requests were taken or answered. */
  count(openCount: number): void {
    if (openCount !== this.#openCount) this.#underway.changeCount(openCount - this.#openCount);
    this.#openCount = openCount;
    let byteCount = 0;
    const long = this.#long;
    if (long !== null) {
      for (const [tag, bytes] of long) {
        if (this.#isOpen(tag)) byteCount += bytes;
        else long.delete(tag);
      }
      if (long.size === 0) this.#long = null;
    }
    this.#set(byteCount + Math.max(0, openCount - (long?.size ?? 0)) * this.#shortBytes);
  }

  close(): void {
    this.#long = null;
    this.count(0);
  }

  #set(byteCount: number): void {
    if (byteCount === this.bytes) return;
    this.#underway.change(byteCount - this.bytes);
    this.bytes = byteCount;
  }
}

export class Underway {
  bytes = 0;
  capacityBytes = Number.POSITIVE_INFINITY;
  /** Whether a further request must wait. */
  isFull = false;
  /** Whether more commands are open than the node will answer soon. */
  isBehind = false;
  #openCount = 0;
  /** The commands that were answered since `#pacedMs`, and in the PACE_MS before that. */
  #answeredCount = 0;
  #earlierCount = 0;
  #pacedMs = 0;
  /** The part of the capacity that may be used at present. */
  #bytesMax = Number.POSITIVE_INFINITY;
  readonly #clock: Pick<Clock, "monotonicMs" | "after" | "soon">;
  /** In the order of arrival. */
  readonly #waiting = new Set<Taker>();
  #isServing = false;
  #isServeDue = false;
  #timer: Timer | null = null;

  constructor(clock: Pick<Clock, "monotonicMs" | "after" | "soon">) {
    this.#clock = clock;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  resize(capacityBytes: number, share: number): void {
    this.capacityBytes = capacityBytes;
    this.#bytesMax = capacityBytes * share;
    this.change(0);
  }

  change(byteCount: number): void {
    this.bytes += byteCount;
    const hasRoom = this.bytes < this.#bytesMax;
    const hasQueue = this.#waiting.size > 0 && !this.#isServing;
    this.isFull = !hasRoom || hasQueue;
    if (!hasRoom || !hasQueue || this.#isServeDue) return;
    this.#isServeDue = true;
    this.#clock.soon(() => {
      this.#isServeDue = false;
      this.#serve(this.#bytesMax);
    });
  }

  changeCount(count: number): void {
    this.#openCount += count;
    if (count < 0) this.#answeredCount -= count;
    this.isBehind = this.#openCount >= PACED_COUNT_MIN && this.#openCount >= this.#pace();
  }

  #pace(): number {
    const elapsedMs = this.#clock.monotonicMs() - this.#pacedMs;
    if (elapsedMs >= PACE_MS) {
      this.#earlierCount = (this.#answeredCount * PACE_MS) / elapsedMs;
      this.#answeredCount = 0;
      this.#pacedMs += elapsedMs;
    }
    return Math.max(this.#earlierCount, this.#answeredCount);
  }

  /** `tryContinue` is called when it is the taker's turn. */
  wait(taker: Taker): void {
    this.#waiting.add(taker);
    if (this.#timer === null) this.#watch();
  }

  forget(taker: Taker): void {
    if (!this.#waiting.delete(taker)) return;
    this.change(0);
    if (this.#waiting.size === 0) this.#watch();
  }

  #serve(bytesMax: number): void {
    const usualBytesMax = this.#bytesMax;
    this.#bytesMax = bytesMax;
    this.#isServing = true;
    this.change(0);
    for (const taker of this.#waiting) {
      if (this.isFull) break;
      this.#waiting.delete(taker);
      taker.tryContinue();
    }
    this.#bytesMax = usualBytesMax;
    this.#isServing = false;
    this.change(0);
    this.#watch();
  }

  #watch(): void {
    this.#timer?.cancel();
    this.#timer = this.#waiting.size === 0 ? null : this.#clock.after(STALL_MS, () => this.#serve(this.bytes + 1));
  }
}
