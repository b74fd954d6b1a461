/**
 * Work that serves every caller that asked before it began, for example a scan of the catalog. One run is under way at a
 * time. Callers that come meanwhile share the next run: the one under way may have looked too early for them.
 */
export class SharedRun<Answer> {
  readonly #begin: (done: (answer: Answer) => void) => void;
  #isUnderway = false;
  #waiting: ((answer: Answer) => void)[] = [];

  /** `begin` calls `done` once, during the call or later. */
  constructor(begin: (done: (answer: Answer) => void) => void) {
    this.#begin = begin;
  }

  /** Whether no caller waits for it. */
  get isIdle(): boolean {
    return !this.#isUnderway && this.#waiting.length === 0;
  }

  join(done: (answer: Answer) => void): void {
    this.#waiting.push(done);
    if (!this.#isUnderway) this.#next();
  }

  #next(): void {
    const served = this.#waiting;
    this.#waiting = [];
    this.#isUnderway = true;
    this.#begin((answer) => {
      this.#isUnderway = false;
      if (this.#waiting.length > 0) this.#next();
      for (const done of served) done(answer);
    });
  }
}
