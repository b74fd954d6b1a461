/**
 * Matches the patterns of schemas in linear time. JavaScript's own engine backtracks, so it only tests single
 * characters here. A pattern becomes an automaton whose states advance together (Thompson's construction). RE2 does the
 * same, but it repeats at most 1,000 times and does not report its work, which the budget of a check needs. Any thread.
 */
import { unreachable } from "../core/assert.ts";
import { messageOf } from "../core/errors.ts";
import { type Expression, parsePattern } from "./pattern-syntax.ts";
import type { CheckRun } from "./run.ts";

/** A check pays one step for so many visits of states. */
const VISITS_PER_STEP = 8;
const KEPT_RUNS_MAX = 16;
const ASCII_END = 0x80;

/** The instructions of all patterns of a schema. */
export const INSTRUCTIONS_MAX = 50_000;
export const TOO_MANY_INSTRUCTIONS = `the patterns need more than ${INSTRUCTIONS_MAX} instructions`;

/** A set of characters, or an assertion such as `^`. */
class Leaf {
  readonly #native: RegExp;
  /** By character: 1 if it is in the set, -1 if not, and 0 before its first test. */
  readonly #ascii = new Int8Array(ASCII_END);

  constructor(source: string, flags: string) {
    this.#native = new RegExp(source, `${flags}uy`);
  }

  holdsAt(text: string, at: number): boolean {
    this.#native.lastIndex = at;
    return this.#native.test(text);
  }

  hasCharacterAt(text: string, at: number): boolean {
    const code = text.charCodeAt(at);
    if (code >= ASCII_END) return this.holdsAt(text, at);
    if (this.#ascii[code] === 0) this.#ascii[code] = this.holdsAt(text, at) ? 1 : -1;
    return this.#ascii[code] === 1;
  }
}

/**
 * One state for a repeated character, such as `[a-z]{1,2000}`, whatever its bounds. All runs in the state read the same
 * characters, so it is enough to know when each has entered. Times count characters.
 */
class Counter {
  readonly min: number;
  readonly #max: number;
  #entered: number[] = [];
  #oldest = 0;
  #end = 0;

  constructor(min: number, max: number) {
    this.min = min;
    this.#max = max;
  }

  get hasRuns(): boolean {
    return this.#oldest < this.#end;
  }

  enter(time: number): void {
    this.#entered[this.#end++] = time;
  }

  /** Counts a character. Returns whether a run may leave the state now. */
  advance(time: number): boolean {
    const count = time - this.#entered[this.#oldest]!;
    if (count === this.#max && ++this.#oldest === this.#end) this.clear();
    return count >= this.min;
  }

  clear(): void {
    if (this.#end > KEPT_RUNS_MAX) this.#entered = [];
    this.#end = 0;
    this.#oldest = 0;
  }
}

/** `time` is that of the last visit. */
type State = { time: number } & (
  | { readonly kind: "match" }
  | { readonly kind: "fork"; readonly targets: State[] }
  | { readonly kind: "end"; readonly next: State }
  | { readonly kind: "assertion"; readonly leaf: Leaf; readonly next: State }
  | Reading
);
interface Reading {
  readonly kind: "reading";
  readonly leaf: Leaf;
  readonly counter: Counter | null;
  readonly next: State;
}

/** The pattern, or the reason why it is refused. */
export function compilePattern(source: string): Pattern | string {
  try {
    return new Pattern(parsePattern(source));
  } catch (cause) {
    if (cause instanceof SyntaxError) return messageOf(cause);
    throw cause;
  }
}

export class Pattern {
  instructionCount = 0;
  readonly #leaves = new Map<string, Leaf>();
  readonly #start: State;
  readonly #isAnchored: boolean;
  /** It never starts again, so no visit of an earlier test has to be erased. */
  #time = 0;

  constructor(expression: Expression) {
    this.#start = this.#compile(expression, { time: 0, kind: "match" });
    this.#isAnchored = isAnchored(expression);
  }

  /** Whether the pattern matches anywhere in the text. */
  test(text: string, run: CheckRun): boolean {
    const reached = [this.#start];
    const reading: Reading[] = [];
    this.#time += 1;
    run.spend(1);
    try {
      for (let at = 0; ; at += text.codePointAt(at)! > 0xffff ? 2 : 1) {
        if (this.#follow(reached, reading, text, at, run)) return true;
        if (at === text.length || (this.#isAnchored && reading.length === 0)) return false;
        this.#read(reading, reached, text, at);
        if (!this.#isAnchored) reached.push(this.#start);
      }
    } finally {
      for (const { counter } of reading) counter?.clear();
    }
  }

  /** Follows the reached states to those that read a character. Returns whether one is the match. */
  #follow(reached: State[], reading: Reading[], text: string, at: number, run: CheckRun): boolean {
    let visitCount = reading.length;
    let isMatch = false;
    while (reached.length > 0) {
      const state = reached.pop()!;
      visitCount += 1;
      if (state.time === this.#time) continue;
      state.time = this.#time;
      switch (state.kind) {
        case "reading":
          if (state.counter?.hasRuns !== true) reading.push(state);
          state.counter?.enter(this.#time);
          if (state.counter?.min === 0) reached.push(state.next);
          break;
        case "fork":
          for (const target of state.targets) reached.push(target);
          break;
        case "end":
          if (at === text.length) reached.push(state.next);
          break;
        case "assertion":
          if (state.leaf.holdsAt(text, at)) reached.push(state.next);
          break;
        case "match":
          isMatch = true;
          break;
        default:
          unreachable(state);
      }
    }
    run.spend(visitCount / VISITS_PER_STEP);
    return isMatch;
  }

  /** Reads one character. Only the counters with unfinished runs stay in `reading`. */
  #read(reading: Reading[], reached: State[], text: string, at: number): void {
    this.#time += 1;
    let keptCount = 0;
    for (const state of reading) {
      const { leaf, counter, next } = state;
      if (!leaf.hasCharacterAt(text, at)) counter?.clear();
      else if (counter === null || counter.advance(this.#time)) reached.push(next);
      if (counter?.hasRuns === true) reading[keptCount++] = state;
    }
    while (reading.length > keptCount) reading.pop();
  }

  /** The first state of the expression, which continues with `next`. */
  #compile(expression: Expression, next: State): State {
    if (++this.instructionCount > INSTRUCTIONS_MAX) throw new SyntaxError(TOO_MANY_INSTRUCTIONS);
    switch (expression.kind) {
      case "character":
        return { time: 0, kind: "reading", leaf: this.#leafOf(expression), counter: null, next };
      case "assertion":
        if (isTextEdge(expression, "$")) return { time: 0, kind: "end", next };
        return { time: 0, kind: "assertion", leaf: this.#leafOf(expression), next };
      case "sequence":
        return expression.of.reduceRight((after, one) => this.#compile(one, after), next);
      case "choice":
        return { time: 0, kind: "fork", targets: expression.of.map((one) => this.#compile(one, next)) };
      case "repeat":
        return this.#repeat(expression, next);
      default:
        return unreachable(expression);
    }
  }

  #repeat({ of, min, max }: Extract<Expression, { kind: "repeat" }>, next: State): State {
    if (of.kind === "character" && (max === Infinity ? min : max) > 1)
      return { time: 0, kind: "reading", leaf: this.#leafOf(of), counter: new Counter(min, max), next };
    let first = next;
    let requiredCount = min;
    if (max === Infinity) {
      const loop: State = { time: 0, kind: "fork", targets: [next] };
      const body = this.#compile(of, loop);
      loop.targets.push(body);
      first = min === 0 ? loop : body;
      requiredCount -= 1;
    } else {
      for (let i = min; i < max; i++) first = { time: 0, kind: "fork", targets: [this.#compile(of, first), next] };
    }
    for (let i = 0; i < requiredCount; i++) first = this.#compile(of, first);
    return first;
  }

  #leafOf({ source, flags }: { readonly source: string; readonly flags: string }): Leaf {
    return this.#leaves.getOrInsertComputed(`${flags}/${source}`, () => new Leaf(source, flags));
  }
}

function isTextEdge(expression: Expression, edge: "^" | "$"): boolean {
  return expression.kind === "assertion" && expression.source === edge && !expression.flags.includes("m");
}

/** Whether a match can begin only at the start of the text. */
function isAnchored(expression: Expression): boolean {
  if (expression.kind === "choice") return expression.of.every(isAnchored);
  if (expression.kind === "sequence") return expression.of.slice(0, 1).some(isAnchored);
  return isTextEdge(expression, "^");
}
