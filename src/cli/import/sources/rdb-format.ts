/**
 * An RDB file of Redis 5 to 8.8 or Valkey. record/rdb/ has its lengths, strings and values.
 *
 *   file     "REDIS" and 4 digits, or "VALKEY" and 3; items; 0xff; u64 CRC-64 of all before, or 0
 *   item     an opcode and its operands; or a type, a key and a value
 */
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { readDocument } from "../../../record/rdb/document-format.ts";
import { KEY_META, MODULE, skipForeignValue, skipKeyMeta, skipModule } from "../../../record/rdb/foreign-format.ts";
import { Crc64, RdbInput } from "../../../record/rdb/rdb-input.ts";
import { isKnownVersion, isOfRedis8, type RdbPart, readValue } from "../../../record/rdb/value-format.ts";
import { PART_BYTES } from "../../export/collection-parts.ts";
import { VALUE_BYTES_MAX, whyTooLong } from "./key-source.ts";
import { shownLibrary } from "./libraries.ts";
import type { SourceFile } from "./source-file.ts";

export const RDB_HEADER = /^(?:REDIS(\d{4})|VALKEY(\d{3}))/;
export const RDB_HEADER_BYTES = 9;
const WINDOW_BYTES = 256 * 1024;
/** A member of the greatest size in its container. */
const STRING_BYTES_MAX = 49 * 1024 * 1024;
/** These limit the memory of the reader. A node has lower limits, and refuses by those. */
const LIBRARIES_BYTES_MAX = 16 * 1024 * 1024;
const LIBRARIES_MAX = 1_000;
const STRING_HEAD_BYTES = 19;
const CHECKSUM_SINCE_VERSION = 5;
/** `redis-cli --rdb -` leaves the mark of the transfer's end. */
const END_MARK = /^[0-9a-f]{40}$/;

// biome-ignore format: a list
const Code = {
  string: 0, slotImport: 243, slotInfo: 244, function: 245, moduleAux: 247, idle: 248, frequency: 249,
  aux: 250, sizes: 251, expiryMs: 252, expirySeconds: 253, select: 254, end: 255,
} as const;

export interface RdbKey {
  readonly database: number;
  /** Of the key's first opcode. */
  readonly offset: number;
  readonly key: Uint8Array;
  /** Null: never. */
  readonly expiryMs: number | null;
  /** A string or a document, the reason why the key cannot be imported, or parts, which must be read to their end. */
  readonly value: Uint8Array | string | Generator<RdbPart | string, void>;
}

export class RdbReader {
  readonly input: RdbInput;
  /** The texts of the libraries of functions that have been read so far. */
  readonly libraries: string[] = [];
  /** What else the file has besides keys, for the user. */
  readonly omitted = new Set<string>();
  readonly #file: SourceFile;
  readonly #version: number;
  #window: Uint8Array = EMPTY_BYTES;
  #windowStart = 0;
  #libraryBytes = 0;

  /** `name` is for errors. Throws NEWER_FORMAT, and while reading also CORRUPTION and TOO_LARGE. */
  constructor(file: SourceFile, name: string) {
    this.#file = file;
    this.input = new RdbInput(
      (offset, byteCount) => this.#read(offset, byteCount),
      file.size(),
      name,
      STRING_BYTES_MAX,
    );
    const [header, redis, valkey] = RDB_HEADER.exec(this.input.bytes(RDB_HEADER_BYTES).toString("latin1")) ?? [];
    if (header === undefined) throw this.input.damaged("it does not begin as an RDB file");
    this.#version = Number(redis ?? valkey);
    if (isKnownVersion(this.#version)) return;
    const what = `${name} has the header ${header} at offset 0, which is newer than those of Redis 8.8 and Valkey 9`;
    throw new EnvelopeError("NEWER_FORMAT", `${what}; load it into its server, and import from redis://host:port`);
  }

  /** The keys from the input's offset on, which is in `database`. */
  *keys(database = 0): Generator<RdbKey, void> {
    const { input } = this;
    let [offset, expiryMs] = [input.offset, null as number | null];
    for (let code = input.u8(); code !== Code.end; code = input.u8()) {
      if (code === Code.expiryMs) expiryMs = input.time();
      else if (code === Code.expirySeconds) expiryMs = 1000 * input.bytes(4).readInt32LE();
      else if (code === Code.select) [database, offset] = [input.length(), input.offset];
      else if (!this.#skipOperands(code)) {
        const key = new Uint8Array(input.stringBytes());
        yield { database, offset, key, expiryMs, value: this.#value(code) };
        [offset, expiryMs] = [input.offset, null];
      }
    }
  }

  /** Call it after the last key. It yields between its steps, and returns the checksum. */
  *checkEnd(): Generator<void, bigint> {
    const [crc, end] = [new Crc64(), this.input.offset];
    for (let at = 0; at < end; at += WINDOW_BYTES) {
      crc.add(this.#file.read(at, Math.min(WINDOW_BYTES, end - at)));
      yield;
    }
    const stored = this.#version < CHECKSUM_SINCE_VERSION ? 0n : this.input.bytes(8).readBigUInt64LE();
    if (stored !== 0n && stored !== crc.value)
      throw this.input.damaged("the checksum does not fit the bytes before it");
    const rest = Buffer.from(this.#file.read(this.input.offset, 64)).toString("latin1");
    if (rest === "" || END_MARK.test(rest)) return crc.value;
    throw this.input.damaged(
      "bytes follow its end; if it is an append-only file, load it into Redis, and import from there",
    );
  }

  /** False if the code is the type of a value. */
  #skipOperands(code: number): boolean {
    const { input } = this;
    const skipLengths = (count: number): void => {
      for (let left = count; left > 0; left--) input.length();
    };
    if (code === Code.idle) skipLengths(1);
    else if (code === Code.frequency) input.u8();
    else if (code === Code.sizes) skipLengths(2);
    else if (code === Code.slotInfo) skipLengths(3);
    else if (code === KEY_META && isOfRedis8(this.#version)) {
      skipKeyMeta(input);
      this.#omit("the data that modules have attached to keys");
    } else if (code === Code.slotImport) {
      input.skipString();
      skipLengths(2 * input.length());
    } else if (code === Code.aux) for (const _ of ["name", "value"]) input.skipString();
    else if (code === Code.moduleAux) this.#omit(`the data of the module ${skipModule(input)}`);
    else if (code === Code.function) this.#addLibrary(input.string());
    else return false;
    return true;
  }

  #addLibrary(source: string): void {
    if (this.libraries.length === LIBRARIES_MAX || this.#libraryBytes + source.length > LIBRARIES_BYTES_MAX)
      return this.#omit(shownLibrary(source));
    this.libraries.push(source);
    this.#libraryBytes += source.length;
  }

  #omit(what: string): void {
    if (this.omitted.size < 100) this.omitted.add(what);
  }

  #value(type: number): RdbKey["value"] {
    const { input } = this;
    if (type === MODULE) return readDocument(input, VALUE_BYTES_MAX);
    const foreign = skipForeignValue(input, type);
    if (foreign !== null) return `${foreign}, which is not imported`;
    if (type !== Code.string) return this.#parts(type);
    const start = input.offset;
    const tooLong = whyTooLong(input.skipString());
    if (tooLong !== null) return tooLong;
    input.offset = start;
    return new Uint8Array(input.stringBytes());
  }

  *#parts(type: number): Generator<RdbPart | string, void> {
    yield* readValue(this.input, type, this.#version, PART_BYTES);
  }

  /** A new window begins a little early, because `#value` goes back. */
  #read(offset: number, byteCount: number): Uint8Array {
    if (offset < this.#windowStart || offset + byteCount > this.#windowStart + this.#window.length) {
      this.#windowStart = Math.max(0, offset - STRING_HEAD_BYTES);
      this.#window = this.#file.read(this.#windowStart, STRING_HEAD_BYTES + Math.max(byteCount, WINDOW_BYTES));
    }
    return this.#window.subarray(offset - this.#windowStart, offset - this.#windowStart + byteCount);
  }
}
