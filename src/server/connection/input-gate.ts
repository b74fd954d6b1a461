/**
 * Decides whether a client's socket is read while its requests wait. Usually it is not, so that the client has to wait
 * for the node. But many clients write a whole pipeline before they read the first reply. When their replies fill the
 * socket, such a client would wait for ever. So its further requests are kept:
 *
 *   requests wait, and the socket accepts replies           not read
 *   the socket is full                                      read until `aheadBytesMax` are kept
 *   the socket has been full for STILL_MS without progress  read; only client-memory.ts limits it
 *
 * The second limit is for clients that read slowly while they write: they are delayed, not disconnected. Main thread
 * only.
 */
import type { Clock, Timer } from "../../env/clock.ts";
import type { Connection } from "../../env/network.ts";

const STILL_MS = 500;

export class InputGate {
  readonly #connection: Connection;
  readonly #clock: Clock;
  #isShut = false;
  #isHeld = false;
  /** Whether as much is kept as a client that reads slowly may send ahead. */
  #isAhead = false;
  /** When the socket became full or last accepted bytes, on the monotonic clock; 0 if it is not full. */
  #fullSinceMs = 0;
  #timer: Timer | null = null;

  constructor(connection: Connection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  /** Replies were written to the socket; `isFull`: it did not accept all. */
  replied(isFull: boolean): void {
    this.#fullSinceMs = isFull ? this.#clock.monotonicMs() : 0;
    if (this.#isShut) this.#look();
  }

  /** More has arrived while requests wait; `keptBytes` are kept now. */
  kept(keptBytes: number, aheadBytesMax: number): void {
    this.#isAhead = keptBytes >= aheadBytesMax;
    if (this.#isShut || this.#readsOn()) return;
    this.shut();
    this.#look();
  }

  /** Requests wait. */
  shut(): void {
    this.#set(true, this.#isHeld);
  }

  /** The port has no room for its bytes (port/arrivals.ts), or has room again. */
  hold(isHeld: boolean): void {
    this.#set(this.#isShut, isHeld);
  }

  /** No requests wait any more. */
  open(): void {
    this.#set(false, this.#isHeld);
  }

  /** The connection has ended. */
  end(): void {
    this.#isShut = false;
    this.#timer?.cancel();
  }

  #set(isShut: boolean, isHeld: boolean): void {
    const wasPaused = this.#isShut || this.#isHeld;
    this.#isShut = isShut;
    this.#isHeld = isHeld;
    if (wasPaused === (isShut || isHeld)) return;
    if (wasPaused) this.#connection.resume();
    else this.#connection.pause();
  }

  #readsOn(): boolean {
    if (this.#fullSinceMs === 0) return false;
    return !this.#isAhead || this.#clock.monotonicMs() - this.#fullSinceMs >= STILL_MS;
  }

  #look(): void {
    if (!this.#isShut || this.#fullSinceMs === 0) return;
    if (this.#readsOn()) this.open();
    else this.#timer ??= this.#clock.after(STILL_MS, this.#lookAgain);
  }

  readonly #lookAgain = (): void => {
    this.#timer = null;
    this.#look();
  };
}
