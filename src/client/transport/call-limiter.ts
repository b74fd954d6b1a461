/**
 * Limits the open calls and their bytes. Further calls wait in order until their timeout. The number of waiting calls
 * is limited too; more are refused at once.
 */
import { OverloadedError } from "../errors.ts";
import type { CallDeadline } from "./call-deadline.ts";
import type { Settings } from "../settings.ts";

/** Memory of a call besides its keys and values. */
const CALL_BYTES = 256;
/** Waiting calls may have this many times the bytes of open ones. */
const WAITING_BYTES_FACTOR = 16;

interface Waiter {
  readonly byteCount: number;
  readonly finish: (isAdmitted: true) => void;
}

export class CallLimiter {
  readonly #settings: Settings;
  readonly #waiters = new Set<Waiter>();
  #waitingBytes = 0;
  /** Waiters that are admitted but have not resumed yet. */
  #resumingCount = 0;
  #count = 0;
  #bytes = 0;
  #idle: (() => void) | null = null;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  get isQueueing(): boolean {
    return this.#waiters.size + this.#resumingCount > 0;
  }

  /** Admits a call with this many bytes of keys and values if there is room. False if it has to wait. */
  enters(byteCount: number): boolean {
    if (this.#waiters.size > 0 || !this.#hasRoomFor(byteCount)) return false;
    this.#add(byteCount);
    return true;
  }

  /** True when the call is admitted, false after its timeout. Throws OVERLOADED if too many calls wait. */
  async waits(byteCount: number, deadline: CallDeadline): Promise<boolean> {
    const { waitingMax, pendingBytesMax } = this.#settings;
    const waitingBytes = this.#waitingBytes + byteCount + CALL_BYTES;
    const isTooMuch = this.#waiters.size > 0 && waitingBytes > WAITING_BYTES_FACTOR * pendingBytesMax;
    if (this.#waiters.size >= waitingMax || isTooMuch) {
      throw new OverloadedError(
        `${this.#count} calls of ${this.#bytes} bytes are under way, and ${this.#waiters.size} wait for them`,
      );
    }
    let waiter: Waiter | null = null;
    const admitted = await deadline.until<true>((finish) => {
      waiter = { byteCount, finish };
      this.#waiters.add(waiter);
      this.#waitingBytes = waitingBytes;
    });
    if (admitted === null && waiter !== null) this.#giveUp(waiter);
    if (admitted === true) this.#resumingCount -= 1;
    return admitted === true;
  }

  leave(byteCount: number): void {
    this.#count -= 1;
    this.#bytes -= byteCount + CALL_BYTES;
    if (this.#waiters.size > 0) this.#admitWaiters();
    else if (this.#count === 0) this.#idle?.();
  }

  /** Resolves when no call is open or waiting. */
  async drained(): Promise<void> {
    // A direct write leaves before it enters again as a request.
    while (!this.isIdle) {
      await new Promise<void>((resolve) => {
        this.#idle = resolve;
      });
    }
  }

  get isIdle(): boolean {
    return this.#count === 0 && this.#waiters.size === 0;
  }

  /** A single call may exceed the limit of bytes. */
  #hasRoomFor(byteCount: number): boolean {
    const { pendingMax, pendingBytesMax } = this.#settings;
    if (this.#count >= pendingMax) return false;
    return this.#count === 0 || this.#bytes + byteCount + CALL_BYTES <= pendingBytesMax;
  }

  #add(byteCount: number): void {
    this.#count += 1;
    this.#bytes += byteCount + CALL_BYTES;
  }

  #giveUp(waiter: Waiter): void {
    this.#remove(waiter);
    // The call that left may have blocked others.
    this.#admitWaiters();
  }

  #remove(waiter: Waiter): void {
    if (this.#waiters.delete(waiter)) this.#waitingBytes -= waiter.byteCount + CALL_BYTES;
  }

  #admitWaiters(): void {
    for (const waiter of this.#waiters) {
      if (!this.#hasRoomFor(waiter.byteCount)) break;
      this.#remove(waiter);
      this.#add(waiter.byteCount);
      this.#resumingCount += 1;
      waiter.finish(true);
    }
    if (this.isIdle) this.#idle?.();
  }
}
