/**
 * The ways to wait for work that answers through callbacks. Promises would not do, because the simulator and
 * synchronous embedded reads run turns without the event loop. Any thread.
 */
import { EnvelopeError, type ErrorCode } from "./errors.ts";

/** Starts something and calls back when it has ended, possibly during the call. */
export type Wait = (resume: (answer?: unknown) => void) => void;
/**
 * Work of several turns, written as a generator. It fails by throwing an EnvelopeError. It does nothing until it is
 * passed to `yield*`, `run`, `runCatching` or `promised`.
 */
export type Waiting<Value = void> = Generator<Wait, Value, unknown>;

/** Executes work that does not fail, and passes its value to `done`. */
export function run<Value>(work: Waiting<Value>, done?: (value: Value) => void): void {
  drive(work, done, undefined);
}

/** Executes the work, and passes its value or its error to `done`. */
export function runCatching<Value>(work: Waiting<Value>, done?: (outcome: Value | EnvelopeError) => void): void {
  run(catching(work), done);
}

/** Executes the work for a caller that awaits promises. The promise rejects with the work's error. */
export function promised<Value>(work: Waiting<Value>): Promise<Value> {
  return new Promise((resolve, reject) =>
    runCatching(work, (outcome) => (outcome instanceof EnvelopeError ? reject(outcome) : resolve(outcome))),
  );
}

interface Driven<Value> {
  readonly work: Waiting<Value>;
  readonly done: ((value: Value) => void) | undefined;
}

/**
 * An answer that comes during the call continues in a loop, so any number of them need no deeper stack.
 *
 * A used callback lets go of the work. Dead tables of a Map keep their callbacks until the next full collection, and
 * each of those would keep all objects of its request.
 */
function drive<Value>(work: Waiting<Value>, done: Driven<Value>["done"], first: unknown): void {
  let answer = first;
  for (let isAnswered = true; isAnswered; ) {
    const step = work.next(answer);
    if (step.done === true) return done?.(step.value);
    let waiting: Driven<Value> | null = null;
    isAnswered = false;
    step.value((given) => {
      answer = given;
      isAnswered = true;
      const driven = waiting;
      waiting = null;
      if (driven !== null) drive(driven.work, driven.done, given);
    });
    if (!isAnswered) waiting = { work, done };
  }
}

/** Returns the work's EnvelopeError instead of throwing it. With `code`, errors of other codes are still thrown. */
export function* catching<Value>(work: Waiting<Value>, code?: ErrorCode): Waiting<Value | EnvelopeError> {
  try {
    return yield* work;
  } catch (cause) {
    if (cause instanceof EnvelopeError && (code === undefined || cause.code === code)) return cause;
    throw cause;
  }
}

/** Throws `error` in place of any EnvelopeError of the work. */
export function* failingAs(error: EnvelopeError, work: Waiting<unknown>): Waiting {
  if ((yield* catching(work)) instanceof EnvelopeError) throw error;
}

/** Waits for the value of a callback. The work may continue after the callback has returned. */
export function* awaited<Value>(start: (done: (value: Value) => void) => void): Waiting<Value> {
  return (yield start) as Value;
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

/** Runs all works at once, and throws the first error when all have ended, even one that a work has returned. */
export function* runAll<Value>(works: readonly Waiting<Value>[]): Waiting<Value[]> {
  const outcomes = works.length === 1 ? [yield* works[0]!] : yield* awaitedAll(works, runCatching<Value>);
  for (const outcome of outcomes) if (outcome instanceof EnvelopeError) throw outcome;
  return outcomes as Value[];
}

/**
 * Work that serves every caller that asked before it began, for example a scan of the catalog. One run is under way at
 * a time. Callers that come meanwhile share the next run: the one under way may have looked too early for them.
 */
export class SharedRun<Value = void> {
  readonly #work: () => Waiting<Value>;
  #isUnderway = false;
  #waiting: ((outcome: Value | EnvelopeError) => void)[] = [];

  constructor(work: () => Waiting<Value>) {
    this.#work = work;
  }

  /** Whether no caller waits for it. */
  get isIdle(): boolean {
    return !this.#isUnderway && this.#waiting.length === 0;
  }

  *join(): Waiting<Value> {
    const outcome = yield* awaited<Value | EnvelopeError>((done) => {
      this.#waiting.push(done);
      if (!this.#isUnderway) this.#next();
    });
    if (outcome instanceof EnvelopeError) throw outcome;
    return outcome;
  }

  #next(): void {
    const served = this.#waiting;
    this.#waiting = [];
    this.#isUnderway = true;
    runCatching(this.#work(), (outcome) => {
      this.#isUnderway = false;
      if (this.#waiting.length > 0) this.#next();
      for (const done of served) done(outcome);
    });
  }
}
