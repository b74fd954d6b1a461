/**
 * Parses the requests of Redis clients incrementally:
 *
 *   *<count>\r\n  then <count> times  $<bytes>\r\n<payload>\r\n        or any other line: an inline command
 *
 * A frame that is complete in a received chunk is read in place. Only an incomplete frame is *held*: its bytes are
 * copied to a separate array, which grows with the bytes that arrive, never by an announced length, and which contains
 * nothing after the frame's end. The result does not depend on how the stream was divided into chunks.
 *
 * A frame above a configured limit (arguments, bytes of one argument, bytes of a frame) is skipped to its end and
 * *refused*, and the connection continues. After invalid framing the stream is *broken*: the error has Redis's words,
 * and nothing more can be read.
 *
 * Unusual lengths are parsed again by `parseI64`, which is strict.
 */
import { assert } from "../core/assert.ts";
import { copyWithRoom, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { freeBytes, grownBytes } from "../core/bytes/slab-bytes.ts";
import { ChunkQueue } from "./chunk-queue.ts";
import { splitInline } from "./inline.ts";
import { RequestArguments } from "./request-arguments.ts";
import { CR, DOLLAR, LF, NINE, readWholeFrame, type RespLimits, STAR, ZERO } from "./resp-frame.ts";
import { parseI64 } from "../core/text/integer.ts";

/** Redis's own limits: larger lengths are invalid. */
const MULTIBULK_COUNT_MAX = 1024 * 1024;
const BULK_BYTES_MAX = 512 * 1024 * 1024;
/** The limits before the login. */
const RESTRICTED_COUNT_MAX = 10;
const RESTRICTED_BULK_BYTES_MAX = 16 * 1024;

const FAST_DIGITS_MAX = 9;
const HELD_BYTES_AT_FIRST = 512;
/** A held array of at most this size is kept for the next incomplete frame. */
const HELD_BYTES_KEPT = 16 * 1024;
/** The offsets of up to 1024 arguments are kept for the next request. */
const OFFSET_BYTES_KEPT = 1024 * 8;

export const ParseStatus = {
  /** All chunks have been read. */
  needMore: 0,
  /** `request` holds a command. */
  command: 1,
  /** A frame above a configured limit was skipped; `errorText` has the reason. */
  refused: 2,
  /** The framing is invalid; `errorText` has the reason. Nothing more can be read. */
  broken: 3,
} as const;
export type ParseStatus = (typeof ParseStatus)[keyof typeof ParseStatus];

/** Results of `#readLength` that are not lengths. */
const LENGTH_CUT = -1;
const LENGTH_INVALID = -2;
const LENGTH_TOO_BIG = -3;
const LENGTH_NEGATIVE = -4;

export class RespParser {
  readonly request = new RequestArguments();
  errorText = "";
  /** True before the login: then the limits are low. */
  isRestricted = false;

  readonly #limits: RespLimits;
  /** The bytes being read: the chunk itself, or the held frame. */
  #bytes: Uint8Array = EMPTY_BYTES;
  #cursor = 0;
  #limit = 0;
  #frameStart = 0;
  /** The current line has no end before this offset. */
  #scanned = 0;

  #holding = false;
  #held: Uint8Array = EMPTY_BYTES;
  #chunk: Uint8Array = EMPTY_BYTES;
  #chunkCursor = 0;
  readonly #chunks = new ChunkQueue();

  /** Arguments that the current frame still needs; 0 between frames. */
  #expected = 0;
  /** Payload bytes of the current argument; −1 if its length has not arrived. */
  #bulkBytes = -1;
  #frameBytes = 0;
  #refusal: string | null = null;
  #afterLine = 0;

  constructor(limits: RespLimits) {
    this.#limits = limits;
  }

  /** Adds a chunk, which now belongs to the parser. Chunks are read in order. */
  feed(chunk: Uint8Array): void {
    // Usually everything before it has been read, and the chunk need not be queued.
    if (this.#limit > 0 || this.#holding || this.#chunks.byteCount > 0) return this.#chunks.push(chunk);
    this.#chunk = chunk;
    this.#read(chunk, 0);
  }

  /** Memory of received bytes that have not been read. */
  get heldBytes(): number {
    const { offsetBytes } = this.request;
    const bytes = this.#chunks.byteCount + this.#chunk.length + this.#held.length;
    return offsetBytes > OFFSET_BYTES_KEPT ? bytes + offsetBytes : bytes;
  }

  /** The part of that memory which is not only kept for later requests. */
  get pendingBytes(): number {
    return this.#holding ? this.heldBytes : this.#chunks.byteCount + this.#chunk.length;
  }

  /** After `needMore`: the bytes of the frame up to the end of the argument that is arriving. */
  get announcedBytes(): number {
    if (this.#expected === 0 || this.#refusal !== null) return 0;
    return this.#cursor + (this.#bulkBytes > 0 ? this.#bulkBytes + 2 : 0);
  }

  /** Frees memory that is kept for later requests. Call it between two requests. */
  giveBack(): void {
    if (this.insideFrame || this.#chunks.byteCount > 0) return;
    this.#held = EMPTY_BYTES;
    this.request.clear();
  }

  /** After `needMore`: whether a part of a frame has arrived. */
  get insideFrame(): boolean {
    return this.#expected > 0 || this.#limit > this.#frameStart;
  }

  /** After a command: whether further bytes have arrived. */
  get hasMore(): boolean {
    if (this.#cursor < this.#limit || this.#chunks.byteCount > 0) return true;
    return this.#holding && this.#chunkCursor < this.#chunk.length;
  }

  next(): ParseStatus {
    for (;;) {
      const isAtEnd = this.#expected === 0 && this.#cursor >= this.#limit;
      if (this.#expected === 0) {
        this.#frameStart = this.#cursor;
        const isUsual = !isAtEnd && !this.isRestricted && this.request.offsetBytes <= OFFSET_BYTES_KEPT;
        const end = isUsual ? readWholeFrame(this.#bytes, this.#cursor, this.#limit, this.#limits, this.request) : -1;
        if (end >= 0) {
          this.#cursor = end;
          return ParseStatus.command;
        }
      }
      const status = isAtEnd ? ParseStatus.needMore : this.#advance();
      if (status !== ParseStatus.needMore) return status;
      if (!this.#refill()) return ParseStatus.needMore;
    }
  }

  #advance(): ParseStatus {
    for (;;) {
      if (this.#expected === 0) {
        this.#frameStart = this.#cursor;
        if (this.#cursor >= this.#limit) return ParseStatus.needMore;
        const isMultibulk = this.#bytes[this.#cursor] === STAR;
        const status = isMultibulk ? this.#readHeader() : this.#readInline();
        if (status !== ParseStatus.command || !isMultibulk) {
          if (status === ParseStatus.command && this.request.count === 0) continue;
          return status;
        }
        if (this.#expected === 0) continue;
      }
      return this.#readArguments();
    }
  }

  /** Reads `*<count>\r\n` and sets `#expected`. A count of zero or less is an empty request. */
  #readHeader(): ParseStatus {
    const count = this.#readLength(this.#cursor + 1);
    if (count === LENGTH_CUT) return ParseStatus.needMore;
    if (count === LENGTH_TOO_BIG) return this.#break("too big mbulk count string");
    if (count === LENGTH_INVALID || count > MULTIBULK_COUNT_MAX) return this.#break("invalid multibulk length");
    if (this.isRestricted && count > RESTRICTED_COUNT_MAX) return this.#break("unauthenticated multibulk length");
    this.#cursor = this.#afterLine;
    if (count <= 0) return ParseStatus.command;
    this.#expected = count;
    this.#bulkBytes = -1;
    this.#frameBytes = 0;
    if (this.request.offsetBytes > OFFSET_BYTES_KEPT) this.request.clear();
    this.request.count = 0;
    this.#refusal =
      count > this.#limits.argumentsMax
        ? `ERR too many arguments: ${count}, the limit is ${this.#limits.argumentsMax}`
        : null;
    return ParseStatus.command;
  }

  #readArguments(): ParseStatus {
    const bytes = this.#bytes;
    const limit = this.#limit;
    const request = this.request;
    while (this.#expected > 0) {
      if (this.#bulkBytes < 0) {
        const status = this.#readBulkLength();
        if (status !== ParseStatus.command) return status;
      }
      if (this.#refusal !== null && !this.#skipPayload()) return ParseStatus.needMore;
      const start = this.#cursor;
      const end = start + this.#bulkBytes;
      if (end + 2 > limit) return ParseStatus.needMore;
      if (bytes[end] !== CR || bytes[end + 1] !== LF) return this.#break("expected CRLF after a bulk payload");
      if (this.#refusal === null) request.push(start, end);
      this.#cursor = end + 2;
      this.#bulkBytes = -1;
      this.#expected -= 1;
    }
    if (this.#refusal !== null) {
      this.errorText = this.#refusal;
      this.#refusal = null;
      return ParseStatus.refused;
    }
    request.bytes = bytes;
    return ParseStatus.command;
  }

  #readBulkLength(): ParseStatus {
    if (this.#refusal !== null) this.#frameStart = this.#cursor;
    if (this.#cursor >= this.#limit) return ParseStatus.needMore;
    const first = this.#bytes[this.#cursor]!;
    if (first !== DOLLAR) return this.#break(`expected '$', got '${String.fromCharCode(first)}'`);
    const length = this.#readLength(this.#cursor + 1);
    if (length === LENGTH_CUT) return ParseStatus.needMore;
    if (length === LENGTH_TOO_BIG) return this.#break("too big bulk count string");
    if (length < 0 || length > BULK_BYTES_MAX) return this.#break("invalid bulk length");
    if (this.isRestricted && length > RESTRICTED_BULK_BYTES_MAX) return this.#break("unauthenticated bulk length");
    this.#cursor = this.#afterLine;
    this.#bulkBytes = length;
    this.#frameBytes += length;
    if (this.#refusal === null) this.#refusal = this.#refusalFor(length);
    return ParseStatus.command;
  }

  #refusalFor(length: number): string | null {
    const { valueBytesMax, frameBytesMax } = this.#limits;
    if (length > valueBytesMax) return `ERR argument of ${length} bytes is too large, the limit is ${valueBytesMax}`;
    if (this.#frameBytes > frameBytesMax) return `ERR request is too large, the limit is ${frameBytesMax} bytes`;
    return null;
  }

  /** Skips the payload of a refused frame as it arrives. True when only its CRLF is left. */
  #skipPayload(): boolean {
    const skipped = Math.min(this.#bulkBytes, this.#limit - this.#cursor);
    this.#cursor += skipped;
    this.#bulkBytes -= skipped;
    this.#frameStart = this.#cursor;
    return this.#bulkBytes === 0;
  }

  /** The number in the line at `start`; sets `#afterLine` to the start of the next line. */
  #readLength(start: number): number {
    const bytes = this.#bytes;
    const limit = this.#limit;
    let value = 0;
    let cursor = start;
    let byte = 0;
    while (cursor < limit) {
      byte = bytes[cursor]!;
      if (byte < ZERO || byte > NINE) break;
      value = value * 10 + (byte - ZERO);
      cursor += 1;
    }
    const digits = cursor - start;
    const isPlain = digits === 1 || (digits > 1 && digits <= FAST_DIGITS_MAX && bytes[start] !== ZERO);
    if (isPlain && cursor + 1 < limit && byte === CR && bytes[cursor + 1] === LF) {
      this.#afterLine = cursor + 2;
      return value;
    }
    return this.#readLengthStrictly(start);
  }

  #readLengthStrictly(start: number): number {
    const lineEnd = this.#findLineEnd(start - 1);
    if (lineEnd < 0) return lineEnd;
    this.#afterLine = lineEnd + 1;
    if (this.#bytes[lineEnd - 1] !== CR) return LENGTH_INVALID;
    const value = parseI64(this.#bytes, start, lineEnd - 1);
    if (value === null) return LENGTH_INVALID;
    if (value < 0n) return LENGTH_NEGATIVE;
    return Number(value);
  }

  /** Offset of the LF that ends the line at `start`, or LENGTH_CUT, or LENGTH_TOO_BIG. */
  #findLineEnd(start: number): number {
    const lineEnd = this.#bytes.indexOf(LF, Math.max(start, this.#scanned));
    const found = lineEnd >= 0 && lineEnd < this.#limit;
    const lineBytes = (found ? lineEnd : this.#limit) - start;
    if (lineBytes > this.#limits.lineBytesMax) return LENGTH_TOO_BIG;
    this.#scanned = found ? 0 : this.#limit;
    return found ? lineEnd : LENGTH_CUT;
  }

  #readInline(): ParseStatus {
    const start = this.#cursor;
    const lineEnd = this.#findLineEnd(start);
    if (lineEnd === LENGTH_CUT) return ParseStatus.needMore;
    if (lineEnd === LENGTH_TOO_BIG) return this.#break("too big inline request");
    const bytes = this.#bytes;
    const end = lineEnd > start && bytes[lineEnd - 1] === CR ? lineEnd - 1 : lineEnd;
    this.#cursor = lineEnd + 1;
    if (!splitInline(bytes, start, end, this.request)) return this.#break("unbalanced quotes in request");
    if (this.request.count <= this.#limits.argumentsMax) return ParseStatus.command;
    this.errorText = `ERR too many arguments: ${this.request.count}, the limit is ${this.#limits.argumentsMax}`;
    return ParseStatus.refused;
  }

  #break(what: string): ParseStatus {
    this.errorText = `ERR Protocol error: ${what}`;
    return ParseStatus.broken;
  }

  /** Adds more bytes after the present ones. False if there is no chunk. */
  #refill(): boolean {
    if (!this.#holding) {
      if (this.#limit > this.#frameStart) this.#hold();
      else this.#read(EMPTY_BYTES, 0);
      this.#chunk = EMPTY_BYTES;
      this.#chunkCursor = 0;
    }
    if (this.#chunkCursor === this.#chunk.length) {
      const chunk = this.#chunks.shift();
      this.#chunk = chunk ?? EMPTY_BYTES;
      this.#chunkCursor = 0;
      if (chunk === null) {
        if (this.#holding && this.#frameStart === this.#limit) this.#letGo();
        // An idle connection must not keep its last request in memory.
        if (!this.#holding) this.request.bytes = EMPTY_BYTES;
        return false;
      }
    }
    if (this.#holding && this.#frameStart < this.#limit) this.#appendWanted();
    else this.#letGo();
    return true;
  }

  /** Returns to reading from the chunk and drops the held bytes. */
  #letGo(): void {
    this.#holding = false;
    if (this.#held.length > HELD_BYTES_KEPT) {
      // Free large offset arrays at once. A command on many keys has copied them.
      if (this.request.offsetBytes > OFFSET_BYTES_KEPT) freeBytes(this.#held);
      this.#held = EMPTY_BYTES;
    }
    this.#read(this.#chunk, this.#chunkCursor);
  }

  #read(bytes: Uint8Array, cursor: number): void {
    this.#bytes = bytes;
    this.#cursor = cursor;
    this.#frameStart = cursor;
    this.#limit = bytes.length;
    this.#scanned = 0;
  }

  /** Copies the incomplete frame out of its chunk and moves all offsets. */
  #hold(): void {
    const from = this.#frameStart;
    const heldBytes = this.#limit - from;
    if (this.#held.length < heldBytes) this.#held = new Uint8Array(Math.max(HELD_BYTES_AT_FIRST, heldBytes));
    this.#held.set(this.#bytes.subarray(from, this.#limit));
    this.request.shift(-from);
    this.#cursor -= from;
    this.#scanned = Math.max(0, this.#scanned - from);
    this.#frameStart = 0;
    this.#limit = heldBytes;
    this.#bytes = this.#held;
    this.#holding = true;
  }

  /** Copies the bytes that the frame needs next, and no more: the rest of a payload, or of a line. */
  #appendWanted(): void {
    const available = this.#chunk.length - this.#chunkCursor;
    let wanted = available;
    let known = 0;
    if (this.#expected > 0 && this.#bulkBytes >= 0) {
      known = this.#cursor + this.#bulkBytes + 2;
      wanted = Math.min(available, known - this.#limit);
    } else {
      const lineEnd = this.#chunk.indexOf(LF, this.#chunkCursor);
      if (lineEnd >= 0) wanted = lineEnd + 1 - this.#chunkCursor;
    }
    assert(wanted > 0, "a frame that is not whole wants bytes");
    this.#makeRoom(this.#limit + wanted, known);
    this.#held.set(this.#chunk.subarray(this.#chunkCursor, this.#chunkCursor + wanted), this.#limit);
    this.#limit += wanted;
    this.#chunkCursor += wanted;
  }

  /** Doubles the array, but not beyond the known end. */
  #makeRoom(needed: number, known: number): void {
    if (needed <= this.#held.length) return;
    const doubled = Math.max(HELD_BYTES_AT_FIRST, this.#held.length * 2);
    const bounded = known > 0 ? Math.min(doubled, known) : doubled;
    const byteCount = Math.max(needed, bounded);
    if (this.#held.length > HELD_BYTES_KEPT) this.#held = grownBytes(this.#held, byteCount);
    else this.#held = copyWithRoom(this.#held.subarray(0, this.#limit), byteCount);
    this.#bytes = this.#held;
  }
}
