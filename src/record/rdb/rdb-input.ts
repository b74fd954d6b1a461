/**
 * The lengths and strings of Redis's RDB format, which its files and the payloads of DUMP share. The facts are from
 * the format's description by Jan-Erik Rediger (rdb.fnordig.de), and from files of Redis and Valkey.
 *
 *   length   00 and 6 bits;  01 and 14 bits;  0x80 and u32;  0x81 and u64. Big-endian
 *   string   a length and the bytes;  0xc0, 0xc1, 0xc2: an integer of 1, 2 or 4 bytes, little-endian;
 *            0xc3: the compressed length, the plain length, and LZF
 *
 * Strings have one character for each byte. Any thread.
 */
import { byteString } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";

const LZF = 0xc3;
/** Three bytes of LZF stand for at most 264. */
const LZF_GROWTH_MAX = 88;

export class RdbInput {
  offset = 0;
  /** How many more bytes the compressed strings may have together, when they are unpacked. */
  unpackedBytesLeft = Number.POSITIVE_INFINITY;
  readonly #size: number;
  readonly #read: (offset: number, byteCount: number) => Uint8Array;
  readonly #name: string;
  readonly #stringBytesMax: number;

  /** `read` returns fewer bytes at the end of the `size` bytes. `name` is for errors. */
  constructor(
    read: (offset: number, byteCount: number) => Uint8Array,
    size: number,
    name: string,
    stringBytesMax: number,
  ) {
    this.#size = size;
    this.#read = read;
    this.#name = name;
    this.#stringBytesMax = stringBytesMax;
  }

  damaged(what: string): EnvelopeError {
    return new EnvelopeError("CORRUPTION", `${this.#name} is damaged at offset ${this.offset}: ${what}`);
  }

  /** Valid until the next call. */
  bytes(byteCount: number): Buffer {
    const bytes = this.#read(this.offset, this.#bounded(byteCount));
    if (bytes.length < byteCount) throw this.damaged(`it ends ${byteCount - bytes.length} bytes too early`);
    this.offset += byteCount;
    return Buffer.from(bytes.buffer, bytes.byteOffset, byteCount);
  }

  u8(): number {
    return this.bytes(1)[0]!;
  }

  /** Milliseconds since 1970. */
  time(): number {
    return Number(this.bytes(8).readBigInt64LE());
  }

  length(first = this.u8()): number {
    return first < 0x40 ? first : Number(this.longLength(first));
  }

  longLength(first = this.u8()): bigint {
    if (first < 0x80) return BigInt(first < 0x40 ? first : ((first & 0x3f) << 8) | this.u8());
    if (first > 0x81) throw this.damaged("a length has an unknown encoding");
    return first === 0x80 ? BigInt(this.bytes(4).readUInt32BE()) : this.bytes(8).readBigUInt64BE();
  }

  string(): string {
    return byteString(this.stringBytes());
  }

  /** Valid until the next call. */
  stringBytes(): Buffer {
    const first = this.u8();
    if (first < 0xc0 || first > LZF) return this.bytes(this.length(first));
    if (first < LZF) return Buffer.from(String(this.bytes(1 << (first - 0xc0)).readIntLE(0, 1 << (first - 0xc0))));
    const [packedBytes, plainBytes] = [this.length(), this.#bounded(this.length())];
    this.unpackedBytesLeft -= plainBytes;
    if (this.unpackedBytesLeft < 0)
      throw new EnvelopeError("TOO_LARGE", `${this.#name} unpacks to too many bytes at offset ${this.offset}`);
    const plain = plainBytes > LZF_GROWTH_MAX * packedBytes ? null : unpackLzf(this.bytes(packedBytes), plainBytes);
    if (plain === null) throw this.damaged("a compressed string is invalid");
    return plain;
  }

  /** Reads only the head of the next string, and returns its unpacked length. */
  skipString(): number {
    const first = this.u8();
    const storedBytes =
      first === LZF ? this.length() : first >= 0xc0 && first < LZF ? 1 << (first - 0xc0) : this.length(first);
    const plainBytes = first === LZF ? this.length() : storedBytes;
    const end = this.offset + storedBytes;
    if (end > this.#size) throw this.damaged(`it ends ${end - this.#size} bytes too early`);
    this.offset = end;
    return plainBytes;
  }

  #bounded(byteCount: number): number {
    if (byteCount <= this.#stringBytesMax) return byteCount;
    const what = `a string of ${byteCount} bytes at offset ${this.offset}, and the limit is ${this.#stringBytesMax}`;
    throw new EnvelopeError("TOO_LARGE", `${this.#name} has ${what}`);
  }
}

/** A control byte below 32 starts a run of literals. Any other has the length and distance of a repetition. */
function unpackLzf(packed: Buffer, byteCount: number): Buffer | null {
  const plain = Buffer.allocUnsafe(byteCount);
  let [from, to] = [0, 0];
  while (from < packed.length) {
    const control = packed[from++]!;
    const isLiteral = control < 32;
    let count = isLiteral ? control + 1 : (control >> 5) + (control >= 0xe0 ? packed[from++]! : 0) + 2;
    let source = isLiteral ? 0 : to - ((control & 31) << 8) - packed[from++]! - 1;
    if (!(source >= 0 && to + count <= byteCount)) return null;
    while (count-- > 0) plain[to++] = isLiteral ? packed[from++]! : plain[source++]!;
  }
  return from === packed.length && to === byteCount ? plain : null;
}

/** CRC-64 with Jones's polynomial, reflected, in two halves. */
export class Crc64 {
  static #table: Int32Array | null = null;
  #low = 0;
  #high = 0;

  add(bytes: Uint8Array): this {
    Crc64.#table ??= crcTable();
    const table = Crc64.#table;
    let [low, high] = [this.#low, this.#high];
    for (let i = 0; i < bytes.length; i++) {
      const at = 2 * ((low ^ bytes[i]!) & 255);
      low = ((low >>> 8) | (high << 24)) ^ table[at]!;
      high = (high >>> 8) ^ table[at + 1]!;
    }
    [this.#low, this.#high] = [low, high];
    return this;
  }

  get value(): bigint {
    return (BigInt(this.#high >>> 0) << 32n) | BigInt(this.#low >>> 0);
  }
}

function crcTable(): Int32Array {
  const table = BigUint64Array.from({ length: 256 }, (_, byte) => {
    let crc = BigInt(byte);
    for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ (crc & 1n ? 0x95ac9329ac4bc9b5n : 0n);
    return crc;
  });
  return new Int32Array(table.buffer);
}
