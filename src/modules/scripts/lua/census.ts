/**
 * Measures the memory that a program can still reach, so that its garbage does not count against its limit. Strings
 * have no identity in the host, so each reference to one counts.
 */
import { type Frame, LuaFrame, NO_VALUES } from "./functions.ts";
import { OBJECT_BYTES, SLOT_BYTES, STRING_BYTES, spend, spendOnBytes } from "./meter.ts";
import { LuaObject, type Value } from "./values.ts";

let lastMark = 0;

/** A frame and its callers, as an object that a census can follow. */
export class Stack extends LuaObject {
  readonly type = "stack";
  readonly #top: Frame;

  constructor(top: Frame) {
    super();
    this.#top = top;
  }

  get ownBytes(): number {
    return OBJECT_BYTES + (this.#top instanceof LuaFrame ? 0 : this.#top.heldBytes);
  }

  references(): readonly (readonly Value[])[] {
    const top = this.#top;
    const below = top.caller && new Stack(top.caller);
    if (top instanceof LuaFrame) return [top.registers, top.varargs, top.open, [top.prototype.source, below]];
    return [top.args ?? NO_VALUES, Array.isArray(top.input) ? top.input : NO_VALUES, [below]];
  }
}

/** Yields where the machine may pause. Stops counting at `bytesMax`. */
export function* census(roots: LuaObject[], bytesMax: number): Generator<undefined, number> {
  const mark = ++lastMark;
  let bytes = 0;
  for (let object = roots.pop(); object !== undefined; object = roots.pop()) {
    bytes += object.ownBytes;
    for (const values of object.references()) {
      bytes += values.length * SLOT_BYTES;
      for (const value of values) {
        if (typeof value === "string") bytes += flatBytes(value);
        else if (typeof value === "object" && value.mark !== mark) {
          value.mark = mark;
          roots.push(value);
        }
        if (bytes >= bytesMax) return bytesMax;
        if (spend(2)) yield;
      }
    }
  }
  return bytes;
}

/** Reading a character makes the host join a concatenation, whose tree of pieces can be many times its length. */
function flatBytes(text: string): number {
  spendOnBytes(text.length);
  return text.charCodeAt(text.length >>> 1) >= 0 ? STRING_BYTES + text.length : 0;
}
