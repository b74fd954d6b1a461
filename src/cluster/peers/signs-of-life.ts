/**
 * Tells a peer whose messages wait behind long frames from one that has sent none. Every node puts an `alive` frame
 * into its streams at each heartbeat, so the receiver sees how far a stream has advanced in its sender's time:
 *
 *   alive · heartbeats · alive · heartbeats · alive · a long frame … … …│… … · heartbeats · alive · heartbeats
 *   └──────────────────── the silence that is excused ──────────────────┘ now
 *
 * Arriving bytes are a *sign of life*, which keeps elections away (`Raft.noteSignOfLife`). They do not excuse a group
 * whose silence is older than the last few `alive` frames: its messages would have arrived between those, so the peer
 * has left its role there. One object belongs to one incoming connection. Main thread only.
 */

/** The bytes for one sign of life. A trickle gives too few signs to prevent an election. */
const SIGN_BYTES = 2048;
/** A working group sends a message between the first and the last of so many `alive` frames. */
const BEATS_KEPT = 3;

export class SignsOfLife {
  /** All bytes that have arrived. */
  byteCount = 0;
  #signedBytes = 0;
  #tick = 0;
  /** The ticks at which the last `alive` frames arrived, the oldest first. */
  readonly #beatTicks: number[] = new Array<number>(BEATS_KEPT).fill(0);

  /** An `alive` frame has arrived. */
  beat(): void {
    this.#beatTicks.shift();
    this.#beatTicks.push(this.#tick);
  }

  /** Returns how many ticks of silence the bytes since the last sign of life excuse; 0 if they are too few. */
  tick(): number {
    this.#tick += 1;
    if (this.byteCount < this.#signedBytes + SIGN_BYTES) return 0;
    this.#signedBytes = this.byteCount;
    return this.#tick - this.#beatTicks[0]!;
  }
}
