/** The longest time between two writes, or between the restart and the first one. */
export class Gap {
  longestMs = 0;
  #lastAt = performance.now();

  note(): void {
    const now = performance.now();
    this.longestMs = Math.max(this.longestMs, now - this.#lastAt);
    this.#lastAt = now;
  }

  restart(): void {
    this.longestMs = 0;
    this.#lastAt = performance.now();
  }
}
