/**
 * Checks whether a history of concurrent operations on one object is linearizable. This is the search of Wing and Gong
 * ("Testing and Verifying Concurrent Objects", 1993) with Lowe's memory of tried configurations ("Testing for
 * Linearizability", 2017), over an undoable list of calls and returns. Histories of independent objects are checked
 * separately (P-compositionality: Horn and Kroening, "Faster Linearizability Checking via P-Compositionality", 2015):
 * the caller splits them by key.
 *
 * An operation with an unknown outcome has no return: it may take effect at any time after its call, or never. Such
 * operations make a search long. These rules shorten it without changing the result:
 *
 *   - they are tried last, when no returned operation can come next
 *   - one without an effect is not tried, nor one before its twin: the same operation, called earlier
 *   - a configuration is skipped if one with the same state and returned operations has been tried that used no unknown
 *     operation beyond those used here: every continuation of this one is also one of that one
 *
 * One more rule: a returned read that can come next is taken now and never later, unless an operation with an unknown
 * outcome may only come before it. Every later order with the read also exists with the read here.
 *
 * In addition to real time the caller may require an order, such as that of one connection's operations: pairs (a, b)
 * in which a may not take effect after b.
 */

/** The operation took effect before `returnedAt`. */
export interface Outcome<Output> {
  /** Null: any output of the model fits. */
  readonly output: Output | null;
  readonly returnedAt: number;
}

export interface Operation<Input, Output> {
  readonly input: Input;
  readonly calledAt: number;
  /** Null if the outcome is unknown. */
  readonly outcome: Outcome<Output> | null;
}

export interface Model<State, Input, Output> {
  readonly initial: State;
  /**
   * The state after the operation, or undefined if this output is impossible. A null output is unknown and always fits.
   */
  step(state: State, input: Input, output: Output | null): State | undefined;
  /** Different states have different texts. */
  describe(state: State): string;
  /** Whether the operation never changes a state. */
  isRead(input: Input): boolean;
}

/** Positions in the history: the first operation may not take effect after the second. */
export type OrderedPair = readonly [first: number, second: number];

export type Verdict = "linearizable" | "not linearizable" | "undecided";

/** `stepsMax` limits the search, which may be exponential. */
export function checkLinearizable<State, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  order: readonly OrderedPair[],
  stepsMax: number,
): Verdict {
  return new Search(model, history, order).run(stepsMax);
}

/** A call or a return of a returned operation. */
interface Point {
  readonly operation: number;
  readonly isCall: boolean;
  readonly at: number;
  /** The return that belongs to a call; null for a return. */
  readonly match: Point | null;
  previous: Point;
  next: Point | null;
}

/** A step of the search, with the data to undo it and to try the next choice. */
interface Step<State> {
  readonly stateBefore: State;
  /** The call of a returned operation, or the return at which unknown operations were tried. */
  readonly point: Point;
  /** Which unknown operation; -1 for a returned one. */
  readonly unknown: number;
  /** A read: if there is no order with it here, there is none at all. */
  readonly isForced: boolean;
}

class Search<State, Input, Output> {
  readonly #model: Model<State, Input, Output>;
  readonly #history: readonly Operation<Input, Output>[];
  readonly #head: Point;
  /** Operations without a return, in the order of their calls. */
  readonly #unknown: readonly number[];
  /** For each unknown operation: the previous identical one that is not ordered otherwise, or -1. */
  readonly #twins: readonly number[];
  /** The unknown operations that have been used, one bit each. */
  #used = 0n;
  readonly #done: Uint8Array;
  readonly #before: readonly number[][];
  readonly #behind: readonly number[][];
  /** For each operation: whether an unknown one must not come after it. */
  readonly #followsUnknown: Uint8Array;
  /** By state and returned operations: the sets of unknown operations that had been used when it was tried. */
  readonly #tried = new Map<string, bigint[]>();
  readonly #path: Step<State>[] = [];
  #state: State;

  constructor(
    model: Model<State, Input, Output>,
    history: readonly Operation<Input, Output>[],
    order: readonly OrderedPair[],
  ) {
    this.#model = model;
    this.#history = history;
    this.#state = model.initial;
    this.#done = new Uint8Array(history.length);
    this.#head = buildList(history);
    this.#before = history.map(() => []);
    this.#behind = history.map(() => []);
    this.#followsUnknown = new Uint8Array(history.length);
    for (const [first, second] of order) {
      if (history[first]!.outcome === null) this.#followsUnknown[second] = 1;
      this.#behind[first]!.push(second);
      if (history[first]!.outcome !== null) this.#before[second]!.push(first);
    }
    this.#unknown = [...history.keys()]
      .filter((operation) => history[operation]!.outcome === null)
      .sort((a, b) => history[a]!.calledAt - history[b]!.calledAt);
    this.#twins = this.#findTwins();
  }

  run(stepsMax: number): Verdict {
    let point = this.#head.next;
    let unknown = 0;
    for (let steps = 0; point !== null; steps++) {
      if (steps > stepsMax) return "undecided";
      if (point.isCall) {
        if (this.#take(point)) point = this.#head.next;
        else point = point.next;
        unknown = 0;
        continue;
      }
      // The return of an operation without an effect so far: only an unknown one can come before it.
      if (unknown < this.#unknown.length && this.#history[this.#unknown[unknown]!]!.calledAt <= point.at) {
        if (this.#takeUnknown(unknown, point)) {
          point = this.#head.next;
          unknown = 0;
        } else unknown += 1;
        continue;
      }
      const last = this.#lastChoice();
      if (last === undefined) return "not linearizable";
      point = last.unknown < 0 ? last.point.next : last.point;
      unknown = last.unknown + 1;
    }
    return "linearizable";
  }

  /** Undoes all steps back to the last one with another choice; undefined if there is none. */
  #lastChoice(): Step<State> | undefined {
    for (;;) {
      const last = this.#path.pop();
      if (last !== undefined) this.#takeBack(last);
      if (last?.isForced !== true) return last;
    }
  }

  /** Lets a returned operation take effect now. False if that is impossible or was tried before. */
  #take(call: Point): boolean {
    const { input, outcome } = this.#history[call.operation]!;
    if (!this.#isInOrder(call.operation)) return false;
    const after = this.#model.step(this.#state, input, outcome === null ? null : outcome.output);
    if (after === undefined) return false;
    const isForced = this.#model.isRead(input) && this.#followsUnknown[call.operation] === 0;
    const step = { stateBefore: this.#state, point: call, unknown: -1, isForced };
    this.#done[call.operation] = 1;
    lift(call);
    return this.#enter(after, step);
  }

  #takeUnknown(unknown: number, blockedAt: Point): boolean {
    const operation = this.#unknown[unknown]!;
    const twin = this.#twins[unknown]!;
    if (this.#done[operation] === 1 || (twin >= 0 && this.#done[twin] === 0)) return false;
    if (!this.#isInOrder(operation)) return false;
    const after = this.#model.step(this.#state, this.#history[operation]!.input, null);
    if (after === undefined || this.#model.describe(after) === this.#model.describe(this.#state)) return false;
    const step = { stateBefore: this.#state, point: blockedAt, unknown, isForced: false };
    this.#done[operation] = 1;
    this.#used |= 1n << BigInt(unknown);
    return this.#enter(after, step);
  }

  #enter(after: State, step: Step<State>): boolean {
    this.#state = after;
    if (this.#isNew()) {
      this.#path.push(step);
      return true;
    }
    this.#takeBack(step);
    return false;
  }

  #takeBack({ stateBefore, point, unknown }: Step<State>): void {
    this.#state = stateBefore;
    if (unknown < 0) {
      this.#done[point.operation] = 0;
      unlift(point);
    } else {
      this.#done[this.#unknown[unknown]!] = 0;
      this.#used &= ~(1n << BigInt(unknown));
    }
  }

  #isInOrder(operation: number): boolean {
    for (const first of this.#before[operation]!) if (this.#done[first] === 0) return false;
    for (const second of this.#behind[operation]!) if (this.#done[second] === 1) return false;
    return true;
  }

  #isNew(): boolean {
    const configuration = `${this.#remaining()} ${this.#model.describe(this.#state)}`;
    const tried = this.#tried.get(configuration);
    if (tried === undefined) {
      this.#tried.set(configuration, [this.#used]);
      return true;
    }
    for (const used of tried) if ((used & this.#used) === used) return false;
    tried.push(this.#used);
    return true;
  }

  /**
   * Identifies the returned operations that still have to take effect: the first return in the list and the calls
   * before it. All later calls still have to, and all others are done.
   */
  #remaining(): string {
    let names = "";
    let point = this.#head.next;
    for (; point?.isCall === true; point = point.next) names += `${point.operation},`;
    return `${names}${point?.operation ?? ""}`;
  }

  #findTwins(): number[] {
    const latest = new Map<string, number>();
    return this.#unknown.map((operation) => {
      const input = Object.values(this.#history[operation]!.input as object).join(" ");
      const twin = latest.get(input) ?? -1;
      if (this.#behind[operation]!.length === 0) latest.set(input, operation);
      return twin;
    });
  }
}

function buildList<Input, Output>(history: readonly Operation<Input, Output>[]): Point {
  const ends: { readonly at: number; readonly operation: number; readonly isCall: boolean }[] = [];
  for (const [operation, { calledAt, outcome }] of history.entries()) {
    if (outcome === null) continue;
    ends.push({ at: calledAt, operation, isCall: true }, { at: outcome.returnedAt, operation, isCall: false });
  }
  // At equal times a call comes before a return, so that the operations overlap, which permits more orders.
  ends.sort((a, b) => a.at - b.at || Number(b.isCall) - Number(a.isCall));
  const returns = new Map<number, Point>();
  let next: Point | null = null;
  const nowhere = undefined as unknown as Point;
  const head: Point = { operation: -1, isCall: false, at: 0, match: null, previous: nowhere, next: null };
  for (const end of ends.reverse()) {
    const match: Point | null = end.isCall ? (returns.get(end.operation) ?? null) : null;
    const point: Point = { ...end, match, previous: head, next };
    if (next !== null) next.previous = point;
    if (!end.isCall) returns.set(end.operation, point);
    next = point;
  }
  head.next = next;
  return head;
}

/** Removes a call and its return from the list; they keep their links for `unlift`. */
function lift(call: Point): void {
  call.previous.next = call.next;
  if (call.next !== null) call.next.previous = call.previous;
  const { match } = call;
  if (match === null) return;
  match.previous.next = match.next;
  if (match.next !== null) match.next.previous = match.previous;
}

function unlift(call: Point): void {
  const { match } = call;
  if (match !== null) {
    match.previous.next = match;
    if (match.next !== null) match.next.previous = match;
  }
  call.previous.next = call;
  if (call.next !== null) call.next.previous = call;
}
