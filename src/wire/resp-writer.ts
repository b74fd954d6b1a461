/**
 * Writes replies in RESP2 and RESP3 into one growing array.
 *
 *               RESP2            RESP3
 *   null        $-1              _
 *   null array  *-1              _
 *   map         *<2n>            %<n>
 *   set         *<n>             ~<n>
 *   verbatim    $…               =<n> txt:…
 */
import { concatBytes, copyBytes, EMPTY_BYTES, utf8, writeLatin1 } from "../core/bytes/bytes.ts";
import type { BufferPool } from "./buffer-pool.ts";

export type RespVersion = 2 | 3;

const CR = 0x0d;
const LF = 0x0a;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const COLON = 0x3a;
const DOLLAR = 0x24;
const STAR = 0x2a;
const PERCENT = 0x25;
const TILDE = 0x7e;
const GREATER = 0x3e;
const ZERO = 0x30;

/** A type byte, 20 characters of number, CRLF. */
const NUMBER_LINE_BYTES_MAX = 24;
/** For shorter texts a loop over characters is faster than TextEncoder. */
const SHORT_TEXT = 64;

const OK_LINE = utf8("+OK\r\n");
const NULL_2 = utf8("$-1\r\n");
const NULL_ARRAY_2 = utf8("*-1\r\n");
const NULL_3 = utf8("_\r\n");
const LINE_BREAKS = /[\r\n]/g;
const LAST_LINE_BREAKS = /[\r\n]+$/;
/** A low surrogate without a high one represents the byte in its low eight bits. */
const RAW_BYTE = 0xdc00;
const RAW_BYTES = /(?<![\ud800-\udbff])([\udc80-\udcff])/;

/** Converts bytes to a text from which `error` restores the same bytes, even if they are not UTF-8. */
export function rawText(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte < 0x80 ? byte : RAW_BYTE | byte);
  return text;
}

function bytesOfText(text: string): Uint8Array {
  if (!RAW_BYTES.test(text)) return utf8(text);
  const pieces = text.split(RAW_BYTES);
  return concatBytes(pieces.map((piece, i) => (i % 2 === 0 ? utf8(piece) : Uint8Array.of(piece.charCodeAt(0) & 0xff))));
}

export class RespWriter {
  bytes: Uint8Array = EMPTY_BYTES;
  /** Bytes written. */
  length = 0;
  version: RespVersion = 2;
  readonly #pool: BufferPool;

  constructor(pool: BufferPool) {
    this.#pool = pool;
  }

  /** Clears the content and frees the memory. */
  release(): void {
    if (this.bytes.length > 0) this.#pool.give(this.bytes);
    this.bytes = EMPTY_BYTES;
    this.length = 0;
  }

  /** Removes the first bytes after they have been sent. */
  dropFront(byteCount: number): void {
    this.bytes.copyWithin(0, byteCount, this.length);
    this.length -= byteCount;
  }

  reserve(byteCount: number): void {
    const needed = this.length + byteCount;
    if (needed > this.bytes.length) this.#grow(needed);
  }

  #grow(needed: number): void {
    const larger = this.#pool.take(Math.max(needed, this.bytes.length * 2));
    copyBytes(this.bytes, 0, this.length, larger, 0);
    if (this.bytes.length > 0) this.#pool.give(this.bytes);
    this.bytes = larger;
  }

  /** Adds an encoded reply. */
  encoded(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** Adds all that another writer of the same pool has, and releases that one. A long reply keeps its array. */
  takeFrom(other: RespWriter): void {
    const length = this.length + other.length;
    const suits = length <= other.bytes.length && other.bytes.length <= 2 * length;
    if (suits && length > this.bytes.length) {
      other.bytes.copyWithin(this.length, 0, other.length);
      copyBytes(this.bytes, 0, this.length, other.bytes, 0);
      [this.bytes, other.bytes] = [other.bytes, this.bytes];
    } else {
      this.reserve(other.length);
      copyBytes(other.bytes, 0, other.length, this.bytes, this.length);
    }
    this.length = length;
    other.release();
  }

  ok(): void {
    this.reserve(OK_LINE.length);
    // For so few bytes a loop is faster than `set`.
    for (let i = 0; i < OK_LINE.length; i++) this.bytes[this.length++] = OK_LINE[i]!;
  }

  nil(): void {
    this.encoded(this.version === 3 ? NULL_3 : NULL_2);
  }

  /** Writes the reply for an array that does not exist. */
  nullArray(): void {
    this.encoded(this.version === 3 ? NULL_3 : NULL_ARRAY_2);
  }

  simple(text: string): void {
    this.#line(PLUS, text);
  }

  /**
   * `text` begins with the code word, and may contain the result of `rawText`. Line breaks at its end are removed and
   * others become blanks, so that an error can never contain a second reply.
   */
  error(text: string): void {
    this.#line(MINUS, text.replace(LAST_LINE_BREAKS, "").replace(LINE_BREAKS, " "));
  }

  integer(value: number | bigint): void {
    this.#number(COLON, value);
  }

  bulk(bytes: Uint8Array): void {
    this.bulkRange(bytes, 0, bytes.length);
  }

  /** The same for bytes within a larger array. */
  bulkRange(bytes: Uint8Array, start: number, end: number): void {
    const byteCount = end - start;
    this.#number(DOLLAR, byteCount, byteCount + 2);
    copyBytes(bytes, start, end, this.bytes, this.length);
    this.length += byteCount;
    this.#lineEnd();
  }

  /** A string with one character for each byte. */
  bulkLatin1(characters: string): void {
    this.#number(DOLLAR, characters.length, characters.length + 2);
    writeLatin1(characters, this.bytes, this.length);
    this.length += characters.length;
    this.#lineEnd();
  }

  /** `text` is the number as Redis prints it. */
  double(text: string): void {
    if (this.version === 2) this.bulkLatin1(text);
    else this.#line(COMMA, text);
  }

  bulkText(text: string): void {
    this.bulk(utf8(text));
  }

  /** Text for human readers. */
  verbatim(text: string): void {
    if (this.version === 2) {
      this.bulkText(text);
      return;
    }
    const bytes = utf8(text);
    this.#line(0x3d, `${bytes.length + 4}`);
    this.encoded(utf8("txt:"));
    this.encoded(bytes);
    this.reserve(2);
    this.#lineEnd();
  }

  array(count: number): void {
    this.#number(STAR, count);
  }

  /** `count` pairs follow. */
  map(count: number): void {
    if (this.version === 2) this.#number(STAR, count * 2);
    else this.#number(PERCENT, count);
  }

  /** A message that answers no request. */
  push(count: number): void {
    this.#number(this.version === 2 ? STAR : GREATER, count);
  }

  set(count: number): void {
    this.#number(this.version === 2 ? STAR : TILDE, count);
  }

  #line(kind: number, text: string): void {
    const short = text.length <= SHORT_TEXT && isAscii(text);
    const bytes = short ? EMPTY_BYTES : bytesOfText(text);
    this.reserve(text.length + bytes.length + 3);
    this.bytes[this.length++] = kind;
    if (short) {
      for (let i = 0; i < text.length; i++) this.bytes[this.length++] = text.charCodeAt(i);
    } else {
      this.bytes.set(bytes, this.length);
      this.length += bytes.length;
    }
    this.#lineEnd();
  }

  /** Writes a line with a number, and makes room for `moreBytes` after it. */
  #number(kind: number, value: number | bigint, moreBytes = 0): void {
    this.reserve(NUMBER_LINE_BYTES_MAX + moreBytes);
    if (typeof value !== "number" || value < 0 || value >= 1_000_000) return this.#line(kind, String(value));
    const { bytes, length } = this;
    let end = length + 2;
    for (let bound = 10; value >= bound; bound *= 10) end += 1;
    bytes[length] = kind;
    for (let at = end - 1, rest = value | 0; at > length; at--, rest = (rest / 10) | 0) bytes[at] = ZERO + (rest % 10);
    bytes[end] = CR;
    bytes[end + 1] = LF;
    this.length = end + 2;
  }

  #lineEnd(): void {
    this.bytes[this.length++] = CR;
    this.bytes[this.length++] = LF;
  }
}

function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 0x7f) return false;
  return true;
}
