/** Lua's values. Nil is `undefined`, and a string has one character for each byte. */
import { byteString, writeLatin1 } from "../../../core/bytes/bytes.ts";
import { allocate, STRING_BYTES } from "./meter.ts";

export type Value = undefined | boolean | number | string | LuaObject;

/** Everything that has an identity, and that a census (census.ts) must follow. */
export abstract class LuaObject {
  /** The last census that counted it. */
  mark = 0;
  abstract get type(): string;
  /** Its memory besides the slots of `references`. */
  abstract get ownBytes(): number;
  abstract references(): readonly (readonly Value[])[];
}

export function typeOf(value: Value): string {
  if (value === undefined) return "nil";
  return typeof value === "object" ? value.type : typeof value;
}

export function isTrue(value: Value): boolean {
  return value !== undefined && value !== false;
}

/** A slice of a longer string is copied, because it would keep the whole string alive. */
const SHARED_BYTES_MAX = 128;
const SCRATCH = new Uint8Array(64);

export function substring(text: string, start: number, end: number): string {
  const piece = text.slice(start, end);
  allocate(STRING_BYTES + piece.length);
  if (text.length <= SHARED_BYTES_MAX || piece.length <= 1 || piece.length === text.length) return piece;
  if (piece.length > SCRATCH.length) return Buffer.from(piece, "latin1").toString("latin1");
  writeLatin1(piece, SCRATCH, 0);
  return byteString(SCRATCH, 0, piece.length);
}

const PIECES_MAX = 1024;

/** Builds a string of many pieces, and charges for it. */
export class StringBuilder {
  length = 0;
  #joined = "";
  #pieces: string[] = [];

  add(piece: string): void {
    allocate(piece.length);
    this.length += piece.length;
    if (this.#pieces.push(piece) === PIECES_MAX) this.finish();
  }

  finish(): string {
    allocate(STRING_BYTES);
    this.#joined += this.#pieces.join("");
    this.#pieces = [];
    return this.#joined;
  }
}
