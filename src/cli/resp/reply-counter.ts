/**
 * Counts complete replies in a RESP stream without creating them, for load generators: an object per reply would cost
 * more than the server. Counts nulls separately, and passes on errors with their first word. A reply is complete when
 * no value of an open aggregate is missing.
 */
import { EnvelopeError } from "../../core/errors.ts";

const LF = 10;
const CR = 13;
const MINUS = 0x2d;
const ZERO = 0x30;
const ERROR_TEXT_MAX = 256;

/** `place`: the number of replies that the same bytes have completed before this one. */
type OnError = (code: string, message: string, place: number) => void;

export class ReplyCounter {
  /** Number of null replies. */
  nullCount = 0;
  readonly #onError: OnError;
  /** Payload bytes, with their CRLF, to skip. */
  #skip = 0;
  /** First byte of the current line; 0 between lines. */
  #type = 0;
  #number = 0;
  #isNegative = false;
  /** Values missing in the current reply. */
  #openCount = 0;
  #isNested = false;
  #errorText = "";
  #isErrorBlob = false;

  constructor(onError: OnError) {
    this.#onError = onError;
  }

  /** Returns the number of replies that these bytes complete. Throws PROTOCOL if they are not RESP. */
  push(bytes: Uint8Array): number {
    let replyCount = 0;
    let cursor = 0;
    const end = bytes.length;
    while (cursor < end) {
      if (this.#skip > 0) {
        const step = Math.min(this.#skip, end - cursor);
        if (this.#isErrorBlob) this.#collect(bytes, cursor, cursor + step);
        cursor += step;
        this.#skip -= step;
        if (this.#skip === 0) replyCount += this.#finishBlob(replyCount);
        continue;
      }
      const byte = bytes[cursor]!;
      cursor += 1;
      if (this.#type === 0) {
        this.#type = byte;
        this.#number = 0;
        this.#isNegative = false;
        continue;
      }
      if (byte === LF) {
        replyCount += this.#finishLine(replyCount);
        continue;
      }
      if (this.#type === MINUS) this.#collect(bytes, cursor - 1, cursor);
      else if (byte === MINUS) this.#isNegative = true;
      else if (byte !== CR) this.#number = this.#number * 10 + byte - ZERO;
    }
    return replyCount;
  }

  #collect(bytes: Uint8Array, start: number, end: number): void {
    for (let i = start; i < end && this.#errorText.length < ERROR_TEXT_MAX; i++) {
      const byte = bytes[i]!;
      if (byte !== CR && byte !== LF) this.#errorText += String.fromCharCode(byte);
    }
  }

  #finishLine(place: number): number {
    const type = String.fromCharCode(this.#type);
    this.#type = 0;
    switch (type) {
      case "+":
      case ":":
      case ",":
      case "(":
      case "#":
        return this.#close(false);
      case "_":
        return this.#close(true);
      case "-":
        this.#reportError(place);
        return this.#close(false);
      case "$":
      case "=":
      case "!":
        if (this.#isNegative) return this.#close(true);
        this.#isErrorBlob = type === "!";
        this.#skip = this.#number + 2;
        return 0;
      case "*":
      case "~":
      case ">":
        if (this.#isNegative) return this.#close(true);
        return this.#open(this.#number);
      case "%":
        return this.#open(2 * this.#number);
      default:
        throw new EnvelopeError("PROTOCOL", `the server sent type ${JSON.stringify(type)}, which is not RESP`);
    }
  }

  #finishBlob(place: number): number {
    if (this.#isErrorBlob) this.#reportError(place);
    this.#isErrorBlob = false;
    return this.#close(false);
  }

  #open(itemCount: number): number {
    if (itemCount === 0) return this.#close(false);
    if (this.#openCount === 0) this.#openCount = 1;
    this.#openCount += itemCount - 1;
    this.#isNested = true;
    return 0;
  }

  /** A value is complete. Returns 1 if the reply is too. */
  #close(isNull: boolean): number {
    if (!this.#isNested) {
      if (isNull) this.nullCount += 1;
      return 1;
    }
    this.#openCount -= 1;
    if (this.#openCount > 0) return 0;
    this.#isNested = false;
    return 1;
  }

  #reportError(place: number): void {
    const space = this.#errorText.indexOf(" ");
    const code = space < 0 ? this.#errorText : this.#errorText.slice(0, space);
    this.#onError(code, this.#errorText.slice(code.length + 1), place);
    this.#errorText = "";
  }
}
