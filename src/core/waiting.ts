/**
 * The ways to wait for work that answers through callbacks. Promises would not do, because the simulator and
 * synchronous embedded reads run turns without the event loop. Any thread.
 */

/** Starts something and calls back when it has ended, possibly during the call. */
export type Wait = (resume: () => void) => void;
/** Work of several turns, written as a generator. `run` executes it. */
export type Waiting<Outcome = void> = Generator<Wait, Outcome, unknown>;

/**
 * Executes a generator. `start` begins each request that it yields, and passes the answer back. An answer that comes
 * during `start` continues in a loop, so any number of them need no deeper stack.
 */
export function drive<Request, Answer>(
  work: Generator<Request, unknown, Answer>,
  start: (request: Request, resume: (answer: Answer) => void) => void,
  answer?: Answer,
): void {
  for (let isAnswered = true; isAnswered; ) {
    const step = work.next(answer!);
    if (step.done === true) return;
    let hasReturned = false;
    isAnswered = false;
    start(step.value, (given) => {
      if (hasReturned) return drive(work, start, given);
      answer = given;
      isAnswered = true;
    });
    hasReturned = true;
  }
}

/** Executes the work, and passes its outcome to `done`. */
export function run<Outcome>(work: Waiting<Outcome>, done?: (outcome: Outcome) => void): void {
  drive<Wait, void>(done === undefined ? work : thenCall(work, done), (wait, resume) => wait(resume));
}

export function* thenCall<Request, Outcome, Answer>(
  work: Generator<Request, Outcome, Answer>,
  done: (outcome: Outcome) => void,
): Generator<Request, void, Answer> {
  done(yield* work);
}

/** Waits for the value of a callback. */
export function* awaited<Value>(start: (done: (value: Value) => void) => void): Waiting<Value> {
  let value: Value | undefined;
  yield (resume) =>
    start((given) => {
      value = given;
      resume();
    });
  return value!;
}

/** Starts `count` requests at once, and calls `done` with their values in order when all have answered. */
export function gather<Value = void>(
  count: number,
  start: (place: number, answer: (value: Value) => void) => void,
  done: (values: Value[]) => void,
): void {
  const values = new Array<Value>(count);
  let missingCount = count;
  if (count === 0) return done(values);
  for (let place = 0; place < count; place++) {
    start(place, (value) => {
      values[place] = value;
      if (--missingCount === 0) done(values);
    });
  }
}

/** Starts a request for each item at once, and waits for their values. */
export function awaitedAll<Item, Value>(
  items: readonly Item[],
  start: (item: Item, answer: (value: Value) => void) => void,
): Waiting<Value[]> {
  return awaited((done) => gather<Value>(items.length, (place, answer) => start(items[place]!, answer), done));
}

/**
 * Work that serves every caller that asked before it began, for example a scan of the catalog. One run is under way at
 * a time. Callers that come meanwhile share the next run: the one under way may have looked too early for them.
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
