/**
 * JSON values that are not on one line each: the elements of an array, the members of an object, or consecutive
 * indented objects. A value is found by its brackets and quotes; whether it is valid JSON is checked later, record by
 * record. Line breaks within a value are removed.
 */
import { EMPTY_BYTES, plainBytes, utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { isJson } from "../../core/text/exact-json.ts";
import { textIn } from "../../core/text/shown-bytes.ts";
import { NOT_UTF8 } from "../text-encoding.ts";
import {
  type InputRecord,
  type InputRecords,
  RECORD_BYTES_MAX,
  splitRecords,
  type Splitter,
  TOO_LONG,
} from "./input-record.ts";
import {
  BACKSLASH,
  CLOSE_BRACE,
  CLOSE_BRACKET,
  COMMA,
  OPEN_BRACE,
  OPEN_BRACKET,
  QUOTE,
} from "../../core/bytes/json-text.ts";

const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;
const MEMBER_NAME = /^"[^"\\]*(?:\\.[^"\\]*)*"(?=:)/;
const STRUCTURE = utf8('{}[]:,"');

export function jsonValues(chunks: AsyncGenerator<Uint8Array>): InputRecords {
  return splitRecords(chunks, new ValueSplitter(OPEN_BRACKET, CLOSE_BRACKET));
}

/** Each record has its key or a problem. Throws INVALID_ARGUMENT if the input is not an object, or several of them. */
export async function* jsonMembers(chunks: AsyncGenerator<Uint8Array>): InputRecords {
  for await (const members of splitRecords(chunks, new ValueSplitter(OPEN_BRACE, CLOSE_BRACE)))
    yield members.map(recordOfMember);
}

function recordOfMember(member: InputRecord): InputRecord {
  const refused = (problem: string): InputRecord => ({ ...member, problem });
  const text = textIn(member.bytes);
  if (member.problem !== null || text === null) return refused(member.problem ?? NOT_UTF8);
  const name = MEMBER_NAME.exec(text)?.[0] ?? "";
  const value = text.slice(name.length + 1);
  if (!isJson(name) || !isJson(value)) return refused("not JSON: a member is a name in quotes, a colon and a value");
  const key: string = JSON.parse(name);
  if (key === "") return refused("the key is empty");
  return key.isWellFormed() ? { ...member, key, bytes: utf8(value) } : refused("the name holds half of a character");
}

class ValueSplitter implements Splitter {
  readonly #opening: number;
  readonly #closing: number;
  readonly #output = Buffer.allocUnsafe(64 * 1024);
  #pieces: Uint8Array[] = [];
  #outputBytes = 0;
  #heldBytes = 0;
  #line = 1;
  #beganAt = 0;
  /** Number of open brackets in the value. */
  #depth = 0;
  #isInList = false;
  #isQuoted = false;
  #isEscaped = false;
  #isAfterCr = false;
  /** A blank came after the last byte. It is kept between two words: `1 2` must not become 12. */
  #isAfterBlank = false;
  #lastByte = 0;

  /** The two bytes enclose the list of values. */
  constructor(opening: number, closing: number) {
    this.#opening = opening;
    this.#closing = closing;
  }

  push(chunk: Uint8Array): InputRecord[] {
    const records: InputRecord[] = [];
    for (const byte of chunk) {
      this.#countLine(byte);
      if (this.#isQuoted) this.#quoted(byte);
      else if (byte > SPACE) this.#structural(byte, records);
      else this.#isAfterBlank = true;
    }
    return records;
  }

  end(): InputRecord | null {
    // A cut element of an array is reported as invalid JSON. A cut member may be a shorter, valid number.
    if (this.#isInList && (this.#beganAt === 0 || this.#opening === OPEN_BRACE)) {
      const problem = `the input ends before its closing ${String.fromCharCode(this.#closing)}`;
      return { line: this.#beganAt || this.#line, bytes: EMPTY_BYTES, problem };
    }
    return this.#beganAt === 0 ? null : this.#take();
  }

  #countLine(byte: number): void {
    if (byte === CR || (byte === LF && !this.#isAfterCr)) this.#line += 1;
    this.#isAfterCr = byte === CR;
  }

  #quoted(byte: number): void {
    this.#keep(byte);
    if (this.#isEscaped) this.#isEscaped = false;
    else if (byte === BACKSLASH) this.#isEscaped = true;
    else if (byte === QUOTE) this.#isQuoted = false;
  }

  #structural(byte: number, records: InputRecord[]): void {
    if (this.#depth === 0) {
      if (byte === this.#opening && !this.#isInList && this.#beganAt === 0) {
        this.#isInList = true;
        return;
      }
      if (!this.#isInList && this.#opening === OPEN_BRACE)
        throw new EnvelopeError(
          "INVALID_ARGUMENT",
          `--keyed needs a JSON object, but line ${this.#line} is outside one`,
        );
      if (byte === COMMA || (byte === this.#closing && this.#isInList)) {
        if (this.#beganAt > 0) records.push(this.#take());
        if (byte === this.#closing) this.#isInList = false;
        return;
      }
    }
    if (this.#isAfterBlank && this.#beganAt > 0 && isOfWord(byte) && isOfWord(this.#lastByte)) this.#keep(SPACE);
    this.#keep(byte);
    if (byte === QUOTE) this.#isQuoted = true;
    else if (byte === OPEN_BRACE || byte === OPEN_BRACKET) this.#depth += 1;
    else if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET) {
      this.#depth -= 1;
      if (this.#depth <= 0) records.push(this.#take());
    }
  }

  #keep(byte: number): void {
    if (this.#beganAt === 0) this.#beganAt = this.#line;
    this.#isAfterBlank = false;
    this.#lastByte = byte;
    this.#heldBytes += 1;
    if (this.#heldBytes > RECORD_BYTES_MAX) return;
    if (this.#outputBytes === this.#output.length) this.#spill();
    this.#output[this.#outputBytes++] = byte;
  }

  #spill(): void {
    this.#pieces.push(plainBytes(Buffer.from(this.#output.subarray(0, this.#outputBytes))));
    this.#outputBytes = 0;
  }

  #take(): InputRecord {
    this.#spill();
    const isTooLong = this.#heldBytes > RECORD_BYTES_MAX;
    const bytes = isTooLong ? EMPTY_BYTES : plainBytes(Buffer.concat(this.#pieces));
    const record = { line: this.#beganAt, bytes, problem: isTooLong ? TOO_LONG : null };
    this.#pieces = [];
    this.#heldBytes = 0;
    this.#beganAt = 0;
    this.#depth = 0;
    return record;
  }
}

/** Whether a byte outside of strings belongs to a number or a name. */
function isOfWord(byte: number): boolean {
  return !STRUCTURE.includes(byte);
}
