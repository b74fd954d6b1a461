/**
 * The compact containers inside the strings of an RDB value. Integers are little-endian, and are returned as text.
 *
 *   intset     u32 bytes of each, u32 count, the integers
 *   ziplist    10 bytes of header, entries, 0xff. Entry: length of the previous one (1 byte, or 0xfe and 4), then
 *              00 and 6 bits | 01 and 14 bits | 0x80 and u32: a string's length, big-endian
 *              0xfe, 0xc0, 0xf0, 0xd0, 0xe0: an integer of 1, 2, 3, 4, 8 bytes | 0xf1 to 0xfd: 0 to 12
 *   listpack   u32 bytes, u16 count, entries, 0xff. Entry: its content, then the content's length, 7 bits in a byte
 *              0 and 7 bits | 110 and 13 bits: an integer | 0xf1 to 0xf4: one of 2, 3, 4, 8 bytes
 *              10 and 6 bits | 1110 and 12 bits | 0xf0 and u32: a string's length
 *
 * The decoders throw RangeError for invalid bytes. Any thread.
 */
const END = 0xff;
const ZIPLIST_HEADER_BYTES = 10;
const LISTPACK_HEADER_BYTES = 6;
const ZIPLIST_INTEGER_BYTES: Readonly<Record<number, number>> = { 254: 1, 192: 2, 240: 3, 208: 4, 224: 8 };
const LISTPACK_INTEGER_BYTES: Readonly<Record<number, number>> = { 241: 2, 242: 3, 243: 4, 244: 8 };
const UNKNOWN_COUNT = 0xffff;

function integerAt(bytes: Buffer, at: number, byteCount: number | undefined): string {
  if (byteCount === undefined) throw new RangeError("unknown encoding");
  return String(byteCount === 8 ? bytes.readBigInt64LE(at) : bytes.readIntLE(at, byteCount));
}

export function decodeIntset(bytes: Buffer): string[] {
  const [size, count] = [bytes.readUInt32LE(0), bytes.readUInt32LE(4)];
  if (![2, 4, 8].includes(size) || 8 + size * count !== bytes.length) throw new RangeError("wrong length");
  return Array.from({ length: count }, (_, i) => integerAt(bytes, 8 + size * i, size));
}

export function decodeZiplist(bytes: Buffer): string[] {
  const words: string[] = [];
  for (let at = ZIPLIST_HEADER_BYTES; bytes.readUInt8(at) !== END; ) {
    at += bytes[at] === 0xfe ? 5 : 1;
    const first = bytes.readUInt8(at++);
    if (first > 0xf0 && first < 0xfe) words.push(String(first - 0xf1));
    else if (first > 0x80) {
      words.push(integerAt(bytes, at, ZIPLIST_INTEGER_BYTES[first]));
      at += ZIPLIST_INTEGER_BYTES[first]!;
    } else {
      const start = at + (first < 0x40 ? 0 : first < 0x80 ? 1 : 4);
      at = start + (first < 0x40 ? first : first < 0x80 ? bytes.readUInt16BE(at - 1) & 0x3fff : bytes.readUInt32BE(at));
      words.push(bytes.toString("latin1", start, at));
    }
  }
  return words;
}

export function decodeListpack(bytes: Buffer): string[] {
  const words: string[] = [];
  for (let at = LISTPACK_HEADER_BYTES; bytes.readUInt8(at) !== END; ) {
    const first = bytes[at]!;
    let end = at + 1;
    if (first < 0x80) words.push(String(first));
    else if (first >= 0xc0 && first < 0xe0) {
      words.push(String((bytes.readUInt16BE(at) << 19) >> 19));
      end += 1;
    } else if (first > 0xf0) {
      words.push(integerAt(bytes, end, LISTPACK_INTEGER_BYTES[first]));
      end += LISTPACK_INTEGER_BYTES[first]!;
    } else {
      const start = end + (first < 0xc0 ? 0 : first < 0xf0 ? 1 : 4);
      end =
        start + (first < 0xc0 ? first & 63 : first < 0xf0 ? bytes.readUInt16BE(at) & 0xfff : bytes.readUInt32LE(end));
      words.push(bytes.toString("latin1", start, end));
    }
    at = end + backLength(end - at).length;
  }
  return words;
}

/** A string with one character for each byte. Redis expects the counts and ids of a stream's nodes as integers. */
export function encodeListpack(items: readonly (string | number | bigint)[]): string {
  let entries = "";
  for (const item of items) {
    const entry = listpackEntry(item);
    entries += entry + backLength(entry.length);
  }
  const byteCount = LISTPACK_HEADER_BYTES + entries.length + 1;
  return `${littleEndian(byteCount, 4)}${littleEndian(Math.min(items.length, UNKNOWN_COUNT), 2)}${entries}\xff`;
}

function listpackEntry(item: string | number | bigint): string {
  if (typeof item !== "string")
    return item >= 0 && item < 128 ? String.fromCharCode(Number(item)) : `\xf4${littleEndian(item, 8)}`;
  return (item.length < 64 ? String.fromCharCode(0x80 | item.length) : `\xf0${littleEndian(item.length, 4)}`) + item;
}

/** Redis takes one more byte for a length just below 2^14, 2^21 and 2^28. */
function backLength(length: number): string {
  const count = length < 128 ? 1 : length < 16_383 ? 2 : length < 2_097_151 ? 3 : length < 268_435_455 ? 4 : 5;
  let text = String.fromCharCode(length >>> (7 * (count - 1)));
  for (let i = count - 2; i >= 0; i--) text += String.fromCharCode(((length >>> (7 * i)) & 127) | 128);
  return text;
}

export function littleEndian(value: number | bigint, byteCount: number): string {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigUInt64LE(BigInt.asUintN(64, BigInt(value)));
  return bytes.toString("latin1", 0, byteCount);
}
