/**
 * Long values in replies of HTTP. Many clients may wait for the same one, and each encoder would copy it several times.
 * So the port keeps one copy of equal values, and routes and encoders get a short random *stand-in* in its place:
 *
 *   value ─▶ hold ─▶ stand-in ─▶ route ─▶ JSON or protobuf ─▶ splice ─▶ pieces: encoded bytes, shared value, …
 *
 * A shared value counts once as memory of clients, until its last holder has sent it. Main thread only.
 */
import { EMPTY_BYTES, plainBytes } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { type ClientMemory, LONG_REPLY_BYTES } from "../../port/client-memory.ts";

/** A multiple of 3, so that its base64 has no padding. */
const STAND_IN_BYTES = 24;
/** The bytes at each end of a value by which an equal one is looked up. */
const SAMPLE_BYTES = 1024;

/**
 * How an encoder writes bytes. `text` is a JSON string, which json-values.ts marks with the stand-in in hexadecimal.
 */
export type ValueForm = "raw" | "text" | "base64";

const OF_STAND_IN = new WeakMap<Uint8Array, LongValue>();

export class LongValue {
  readonly standIn = crypto.getRandomValues(new Uint8Array(STAND_IN_BYTES));
  readonly name: string;
  bytes: Uint8Array;
  holderCount = 0;
  /** The counted memory. It includes room for one encoded form, which is reserved before it is made. */
  countedBytes: number;
  /** Null until json-values.ts has checked the bytes. */
  isText: boolean | null = null;
  readonly #encoded = new Map<ValueForm, Uint8Array>();

  /** The value that these bytes stand in for, if any. */
  static of(standIn: Uint8Array): LongValue | undefined {
    return standIn.length === STAND_IN_BYTES ? OF_STAND_IN.get(standIn) : undefined;
  }

  constructor(name: string, bytes: Uint8Array, memory: ClientMemory) {
    this.name = name;
    this.countedBytes = 2 * bytes.length;
    memory.addSharedValue(bytes.length, this.countedBytes);
    this.bytes = new Uint8Array(bytes);
    OF_STAND_IN.set(this.standIn, this);
  }

  /** The stand-in as an encoder writes it. */
  markIn(form: ValueForm): Uint8Array {
    return form === "raw"
      ? this.standIn
      : plainBytes(Buffer.from(form === "text" ? this.standIn.toHex() : this.standIn.toBase64()));
  }

  bytesIn(form: ValueForm, memory: ClientMemory): Uint8Array {
    const known = form === "raw" ? this.bytes : this.#encoded.get(form);
    if (known !== undefined) return known;
    const encoded = plainBytes(
      form === "text"
        ? Buffer.from(JSON.stringify(viewOf(this.bytes).toString())).subarray(1, -1)
        : Buffer.from(this.bytes.toBase64()),
    );
    const moreBytes = encoded.length - (this.#encoded.size === 0 ? this.bytes.length : 0);
    this.#encoded.set(form, encoded);
    this.countedBytes += moreBytes;
    memory.addSharedValue(this.bytes.length, moreBytes);
    return encoded;
  }

  /** A suspended route may still have the stand-in, which must not keep the bytes alive. */
  free(memory: ClientMemory): void {
    memory.addSharedValue(this.bytes.length, -this.countedBytes);
    this.bytes = EMPTY_BYTES;
    this.#encoded.clear();
  }
}

/** The position of a stand-in in encoded bytes, and the bytes that replace it. */
export interface Splice {
  readonly start: number;
  readonly end: number;
  readonly bytes: Uint8Array;
}

/** The long values of one exchange. */
export class LongValues {
  /** The length of those that it holds. */
  byteCount = 0;
  readonly #shared: Map<string, LongValue>;
  readonly #memory: ClientMemory;
  /** One entry for each stand-in that was given out and not found again yet. */
  readonly #waiting: LongValue[] = [];
  /** The values that are being sent, each with its encoded bytes. */
  readonly #sending: { readonly value: LongValue; readonly bytes: Uint8Array }[] = [];

  /** `shared`: those of the whole port, by name. */
  constructor(shared: Map<string, LongValue>, memory: ClientMemory) {
    this.#shared = shared;
    this.#memory = memory;
  }

  /** A copy of a short value, or a stand-in for a long one. */
  hold(bytes: Uint8Array): Uint8Array {
    if (bytes.length <= LONG_REPLY_BYTES) return new Uint8Array(bytes);
    const name = `${bytes.length} ${crc32(bytes.subarray(-SAMPLE_BYTES), crc32(bytes.subarray(0, SAMPLE_BYTES)))}`;
    let value = this.#shared.get(name);
    if (value === undefined || !viewOf(bytes).equals(value.bytes)) value = new LongValue(name, bytes, this.#memory);
    this.#shared.set(name, value);
    this.#waiting.push(value);
    value.holderCount += 1;
    this.byteCount += bytes.length;
    return value.standIn;
  }

  /** The stand-ins in encoded bytes, in order. Their values are held until `sent`. */
  find(encoded: Uint8Array, forms: readonly ValueForm[]): readonly Splice[] {
    if (this.#waiting.length === 0) return [];
    const splices: Splice[] = [];
    const view = viewOf(encoded);
    for (const value of new Set(this.#waiting)) {
      for (const form of forms) {
        const mark = value.markIn(form);
        for (let start = view.indexOf(mark); start >= 0; start = view.indexOf(mark, start + mark.length)) {
          const bytes = value.bytesIn(form, this.#memory);
          splices.push({ start, end: start + mark.length, bytes });
          this.#waiting.splice(this.#waiting.indexOf(value), 1);
          this.#sending.push({ value, bytes });
        }
      }
    }
    return splices.sort((a, b) => a.start - b.start);
  }

  /** The length of the shared bytes among those that are being sent. */
  get sendingBytes(): number {
    return this.#sending.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** Releases the values that `find` has returned, after they have been sent. */
  sent(): void {
    for (const { value } of this.#sending.splice(0)) this.#release(value);
  }

  /** Nothing more is sent. */
  end(): void {
    this.sent();
    for (const value of this.#waiting.splice(0)) this.#release(value);
  }

  #release(value: LongValue): void {
    this.byteCount -= value.bytes.length;
    if (--value.holderCount > 0) return;
    if (this.#shared.get(value.name) === value) this.#shared.delete(value.name);
    value.free(this.#memory);
  }
}

/** The bytes from `start` to `end` with the values in the places of their stand-ins, for a format without lengths. */
export function spliced(
  encoded: Uint8Array,
  splices: readonly Splice[],
  start = 0,
  end = encoded.length,
): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let from = start;
  for (const splice of splices) {
    pieces.push(encoded.subarray(from, splice.start), splice.bytes);
    from = splice.end;
  }
  return [...pieces, encoded.subarray(from, end)];
}

export function lengthOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

function viewOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
