/**
 * The reads of one command at a moment of the past, a few at a time. The size of a value is known only when it has been read, and
 * a thousand long ones at once would exhaust the memory. Main thread only.
 */
import { errorResult, type Result } from "../../../record/result.ts";

const OPEN_MAX = 32;

type Done = (result: Result) => void;

export class PacedReads {
  readonly #bytesMax: number;
  readonly #waiting: (() => void)[] = [];
  #openCount = 0;
  #readBytes = 0;
  #isPumping = false;

  /** After `bytesMax` the remaining reads fail without being sent. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(send: (answered: Done) => void, done: Done): void {
    this.#waiting.push(() => this.#start(send, done));
    this.#pump();
  }

  /** A loop, because answers may come during the call. */
  #pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    while (this.#openCount < OPEN_MAX && this.#waiting.length > 0) this.#waiting.shift()!();
    this.#isPumping = false;
  }

  #start(send: (answered: Done) => void, done: Done): void {
    if (this.#readBytes > this.#bytesMax)
      return done(errorResult("TOO_LARGE", `the values take more than ${this.#bytesMax} bytes together`));
    this.#openCount += 1;
    send((result) => {
      this.#openCount -= 1;
      if (result.kind === "stamped") this.#readBytes += result.value.length;
      done(result);
      this.#pump();
    });
  }
}
