/**
 * Matches a pattern by backtracking, without recursion. That can take exponential time, so the search is a task and
 * ends with the program's time. Patterns have no alternatives, so a bound of a capture is always set again after a step
 * back.
 */
import { unreachable } from "../../../../core/assert.ts";
import { LuaError } from "../errors.ts";
import type { Task } from "../functions.ts";
import { allocate, OBJECT_BYTES, spend, spendOnBytes } from "../meter.ts";
import { substring, type Value } from "../values.ts";
import { type Item, type Pattern, patternOf } from "./pattern.ts";

const FAILED = -1;

/** An item that can match in another length. It ends at `end` now, and may move that as far as `limit`. */
interface Choice {
  readonly place: number;
  readonly limit: number;
  end: number;
}

export class Matcher {
  readonly pattern: Pattern;
  /** The start of the last match. */
  start = 0;
  end = 0;
  readonly #text: string;
  readonly #bounds: number[] = [];
  readonly #choices: Choice[] = [];

  constructor(text: string, pattern: string) {
    this.#text = text;
    this.pattern = patternOf(pattern);
    allocate(this.pattern.items.length * OBJECT_BYTES);
  }

  /** Finds the first match from this position on. */
  *search(from: number): Task<boolean> {
    const text = this.#text;
    const { items, isAnchored } = this.pattern;
    this.#choices.length = 0;
    for (let start = from, at = from, place = 0; start <= text.length; ) {
      if (spend(2)) yield;
      const item = items[place];
      if (item === undefined) {
        this.start = start;
        this.end = at;
        return true;
      }
      if (item.kind === "bytes") {
        const least = at + item.min;
        const most = item.isLazy ? at : Math.min(text.length, at + item.max);
        for (; at < most && item.set[text.charCodeAt(at)] === 1; at++) if (spend(1)) yield;
        if (item.isLazy || at > least) this.#choices.push({ place, end: at, limit: item.isLazy ? text.length : least });
        if (at < least) at = FAILED;
      } else at = item.kind === "balanced" ? yield* this.#balanced(item, at) : this.#step(item, at);
      place += 1;
      if (at !== FAILED) continue;
      const choice = this.#stepBack();
      if (choice === undefined && isAnchored) break;
      at = choice === undefined ? ++start : choice.end;
      place = choice === undefined ? 0 : choice.place + 1;
    }
    return false;
  }

  /** Where the search for the next match begins. */
  get following(): number {
    return Math.max(this.end, this.start + 1);
  }

  /** Without captures, the whole match is the first. */
  capture(index: number): string | number {
    const kind = this.pattern.captures[index];
    if (kind === "position") return this.#bounds[2 * index]! + 1;
    if (kind === "text") return substring(this.#text, this.#bounds[2 * index]!, this.#bounds[2 * index + 1]!);
    if (index > 0) throw new LuaError("invalid capture index");
    return substring(this.#text, this.start, this.end);
  }

  captures(countMin = 1): Value[] {
    const values: Value[] = [];
    for (let i = 0; i < Math.max(countMin, this.pattern.captures.length); i++) values.push(this.capture(i));
    return values;
  }

  #stepBack(): Choice | undefined {
    for (const choices = this.#choices; choices.length > 0; choices.pop()) {
      const choice = choices[choices.length - 1]!;
      const { isLazy, set } = this.pattern.items[choice.place] as Extract<Item, { kind: "bytes" }>;
      if (choice.end === choice.limit || (isLazy && set[this.#text.charCodeAt(choice.end)] !== 1)) continue;
      choice.end += isLazy ? 1 : -1;
      return choice;
    }
    return undefined;
  }

  #step(item: Exclude<Item, { kind: "bytes" | "balanced" }>, at: number): number {
    const text = this.#text;
    switch (item.kind) {
      case "bound":
        this.#bounds[item.bound] = at;
        return at;
      case "end":
        return at === text.length ? at : FAILED;
      case "frontier":
        return item.set[text.charCodeAt(at - 1) || 0] === 0 && item.set[text.charCodeAt(at) || 0] === 1 ? at : FAILED;
      case "repetition": {
        const earlier = text.slice(this.#bounds[2 * item.capture], this.#bounds[2 * item.capture + 1]);
        spendOnBytes(earlier.length);
        return text.startsWith(earlier, at) ? at + earlier.length : FAILED;
      }
      default:
        return unreachable(item);
    }
  }

  *#balanced({ opening, closing }: Extract<Item, { kind: "balanced" }>, start: number): Task<number> {
    if (this.#text.charCodeAt(start) !== opening) return FAILED;
    for (let at = start + 1, depth = 1; at < this.#text.length; at++) {
      const byte = this.#text.charCodeAt(at);
      if (byte === closing) depth -= 1;
      else if (byte === opening) depth += 1;
      if (depth === 0) return at + 1;
      if (spend(1)) yield;
    }
    return FAILED;
  }
}
