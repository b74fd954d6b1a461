/**
 * The values of Redis 5 to 8.8 and of Valkey, as RDB files and DUMP have them. A value is read in *parts* of bounded
 * size, and each part can be written as a payload of its own.
 *
 *   payload   u8 type, the value, u16 version of the format, u64 CRC-64 of all before. Little-endian
 *
 * rdb-input.ts and packed-format.ts have the smaller pieces, and stream-value-format.ts has streams. Any thread.
 */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { pairsIn } from "../../core/pairs.ts";
import { scoreOfText } from "../../core/text/scores.ts";
import type { Scored } from "../collections/sorted-set-format.ts";
import { KEY_META, skipForeignValue, skipKeyMeta } from "./foreign-format.ts";
import { decodeIntset, decodeListpack, decodeZiplist, littleEndian } from "./packed-format.ts";
import { Crc64, RdbInput } from "./rdb-input.ts";
import {
  asVersion2,
  encodeLength,
  encodeStream,
  encodeString,
  readStream,
  type StreamPart,
  unpacked,
} from "./stream-value-format.ts";

/** The format of Redis 7.0, which payloads get. */
const OWN_VERSION = 10;
/** That of Redis 7.4, for a hash with fields that expire. */
const EXPIRING_VERSION = 12;
const REDIS_VERSION_MAX = 14;
/** The newest format of Redis that replicas accept in the log. All releases must agree on it. */
const LOGGED_VERSION_MAX = 12;
/** The limit for the compressed names of groups and consumers in a payload that is converted. */
const NAME_BYTES_MAX = 16 * 1024 * 1024;
/** Valkey 9 numbers its formats from here. */
const VALKEY_VERSION = 80;
const FOOTER_BYTES = 10;
/** The bytes that a word counts towards the size of a part, besides its own. */
const WORD_BYTES = 16;
const PLAIN_NODE = 1;
/** In a payload of FUNCTION DUMP, this byte and a string stand for each library. */
const LIBRARY = 245;

// biome-ignore format: a list
const Type = {
  string: 0, list: 1, set: 2, zsetOfTexts: 3, hash: 4, zset: 5, listZiplist: 10, intset: 11, zsetZiplist: 12,
  hashZiplist: 13, quicklist: 14, stream: 15, hashListpack: 16, zsetListpack: 17, quicklist2: 18, stream2: 19,
  setListpack: 20, stream3: 21, expiringHashOld: 22, expiringListpackOld: 23, expiringHash: 24, expiringListpack: 25,
  stream4: 26, stream5: 27,
} as const;
const STREAM_TYPES: readonly number[] = [Type.stream, Type.stream2, Type.stream3, Type.stream4, Type.stream5];

export type RdbPart =
  /** A hash has fields and values in turn. `expiries` has the time of each of its fields, 0 for none, or is empty. */
  | { readonly type: "string" | "list" | "set" | "hash"; readonly words: string[]; readonly expiries?: number[] }
  | { readonly type: "zset"; readonly members: Scored[] }
  | StreamPart;

export interface ExpiringPart {
  readonly type: "hash";
  readonly words: string[];
  readonly expiries: number[];
}

export function hasExpiringFields(part: RdbPart): part is ExpiringPart {
  return part.type === "hash" && part.expiries?.some((ms) => ms !== 0) === true;
}

export function isKnownVersion(version: number): boolean {
  return version <= REDIS_VERSION_MAX || version === VALKEY_VERSION;
}

/** Redis 8.6 and later have codes that earlier formats lack, and that mean other things in Valkey. */
export function isOfRedis8(version: number): boolean {
  return version > LOGGED_VERSION_MAX && version <= REDIS_VERSION_MAX;
}

/** The parts of the value whose type byte has been read. Throws CORRUPTION, TOO_LARGE and NEWER_FORMAT. */
export function* readValue(
  input: RdbInput,
  type: number,
  version: number,
  partBytes: number,
): Generator<RdbPart, void> {
  if (STREAM_TYPES.includes(type) && (type < Type.stream4 || isOfRedis8(version)))
    return yield* readStream(input, STREAM_TYPES.indexOf(type) + 1, partBytes);
  const [name, width, words] = wordsOf(input, type, version);
  let [taken, byteCount] = [[] as string[], 0];
  for (const word of words) {
    taken.push(word);
    byteCount += WORD_BYTES + word.length;
    if (byteCount < partBytes || taken.length % width !== 0) continue;
    yield partOf(input, name, width, taken);
    [taken, byteCount] = [[], 0];
  }
  if (taken.length % width !== 0) throw input.damaged("a member lacks its value");
  if (taken.length > 0) yield partOf(input, name, width, taken);
}

type Words = readonly [type: Exclude<RdbPart["type"], "stream">, wordsOfMember: number, words: Iterable<string>];

function wordsOf(input: RdbInput, type: number, version: number): Words {
  const packed = (decode: (bytes: Buffer) => string[]): string[] => unpacked(input, decode);
  const each = function* (read: () => readonly string[]): Generator<string, void> {
    for (let left = input.length(); left > 0; left--) yield* read();
  };
  const strings = (count: number): string[] => Array.from({ length: count }, () => input.string());
  const baseMs = type === Type.expiringHash || type === Type.expiringListpack ? input.time() : 1;
  const expiringField = (): string[] => {
    if (version === VALKEY_VERSION) return [...strings(2), String(Math.max(0, input.time()))];
    const ms = input.length();
    return [...strings(2), String(ms === 0 ? 0 : ms + baseMs - 1)];
  };
  // biome-ignore format: a table
  switch (type) {
    case Type.string: return ["string", 1, strings(1)];
    case Type.list: return ["list", 1, each(() => strings(1))];
    case Type.listZiplist: return ["list", 1, packed(decodeZiplist)];
    case Type.quicklist: return ["list", 1, each(() => packed(decodeZiplist))];
    case Type.quicklist2: return ["list", 1, each(() => (input.length() === PLAIN_NODE ? strings(1) : packed(decodeListpack)))];
    case Type.set: return ["set", 1, each(() => strings(1))];
    case Type.intset: return ["set", 1, packed(decodeIntset)];
    case Type.setListpack: return ["set", 1, packed(decodeListpack)];
    case Type.zsetOfTexts: return ["zset", 2, each(() => [input.string(), scoreText(input)])];
    case Type.zset: return ["zset", 2, each(() => [input.string(), String(input.bytes(8).readDoubleLE())])];
    case Type.zsetZiplist: return ["zset", 2, packed(decodeZiplist)];
    case Type.zsetListpack: return ["zset", 2, packed(decodeListpack)];
    case Type.hash: return ["hash", 2, each(() => strings(2))];
    case Type.hashZiplist: return ["hash", 2, packed(decodeZiplist)];
    case Type.hashListpack: return ["hash", 2, packed(decodeListpack)];
    case Type.expiringHashOld: case Type.expiringHash: return ["hash", 3, each(expiringField)];
    case Type.expiringListpackOld: case Type.expiringListpack: return ["hash", 3, packed(decodeListpack)];
    default:
      throw new EnvelopeError("NEWER_FORMAT", `the value at offset ${input.offset} has type ${type}, of a module or a newer Redis`);
  }
}

/** The lengths 253 to 255 stand for NaN and the two infinities. */
function scoreText(input: RdbInput): string {
  const length = input.u8();
  return ["NaN", "inf", "-inf"][length - 253] ?? input.bytes(length).toString("latin1");
}

function partOf(input: RdbInput, type: Words[0], width: number, words: string[]): RdbPart {
  if (width === 3) {
    const expiries = words.filter((_, i) => i % 3 === 2).map(Number);
    return { type: "hash", words: words.filter((_, i) => i % 3 !== 2), expiries };
  }
  if (type !== "zset") return { type, words };
  const members = pairsIn(words).map(([member, score]) => ({ member, score: scoreOfText(score) }));
  if (members.some(({ score }) => Number.isNaN(score))) throw input.damaged("a score is not a number");
  return { type, members };
}

/** Whether a payload has the right checksum, and a version that may be in the log. */
export function isIntact(payload: Uint8Array): boolean {
  const version = versionOf(payload);
  return isKnownVersion(version) && !isOfRedis8(version) && hasChecksum(payload);
}

/** Infinity if the payload is too short to have one. */
function versionOf(payload: Uint8Array): number {
  const at = payload.length - FOOTER_BYTES;
  return at < 0 ? Number.POSITIVE_INFINITY : payload[at]! | (payload[at + 1]! << 8);
}

function hasChecksum(payload: Uint8Array): boolean {
  return new Crc64().add(payload.subarray(0, -8)).value === Buffer.from(payload.subarray(-8)).readBigUInt64LE();
}

function inputOf(body: Uint8Array, stringBytesMax: number): RdbInput {
  return new RdbInput((at, byteCount) => body.subarray(at, at + byteCount), body.length, "the payload", stringBytesMax);
}

/** The parts of an intact payload. Throws as `readValue`. */
export function* readPayload(payload: Uint8Array, stringBytesMax: number, partBytes: number): Generator<RdbPart, void> {
  const body = payload.subarray(0, -FOOTER_BYTES);
  const input = inputOf(body, stringBytesMax);
  yield* readValue(input, input.u8(), versionOf(payload), partBytes);
  if (input.offset !== body.length) throw input.damaged("bytes follow the value");
}

/**
 * Converts a payload of Redis 8 to a format that the replicas of every release restore alike. Any other payload is
 * returned as it is. Throws as `readValue`.
 */
export function loggedPayload(payload: Uint8Array): Uint8Array {
  if (!isOfRedis8(versionOf(payload)) || !hasChecksum(payload)) return payload;
  const body = payload.subarray(0, -FOOTER_BYTES);
  const input = inputOf(body, Math.max(body.length, NAME_BYTES_MAX));
  input.unpackedBytesLeft = NAME_BYTES_MAX;
  let type = input.u8();
  if (type === KEY_META) {
    skipKeyMeta(input);
    type = input.u8();
  }
  const foreign = skipForeignValue(input, type);
  if (foreign !== null) throw new EnvelopeError("NEWER_FORMAT", `it is ${foreign}, which this database lacks`);
  const start =
    type === Type.stream4 || type === Type.stream5
      ? String.fromCharCode(Type.stream2) + asVersion2(input, STREAM_TYPES.indexOf(type) + 1)
      : String.fromCharCode(type);
  return withFooter(start + byteString(body.subarray(input.offset)), LOGGED_VERSION_MAX);
}

/** The payload that Redis 7.0 and later restore. A hash with fields that expire needs Redis 7.4. */
export function encodePayload(part: RdbPart): Uint8Array {
  if (hasExpiringFields(part)) return withFooter(encodeExpiringHash(part), EXPIRING_VERSION);
  return withFooter(encodeValue(part), OWN_VERSION);
}

/** The payload of FUNCTION DUMP. */
export function encodeLibraries(sources: readonly string[]): Uint8Array {
  return withFooter(sources.map((source) => String.fromCharCode(LIBRARY) + encodeString(source)).join(""), OWN_VERSION);
}

/** The sources in a payload of FUNCTION DUMP. Throws if it is damaged, or if it or they exceed `bytesMax`. */
export function librariesIn(payload: Uint8Array, bytesMax: number): string[] {
  if (payload.length > bytesMax) throw new EnvelopeError("TOO_LARGE", `the payload has more than ${bytesMax} bytes`);
  if (!isKnownVersion(versionOf(payload)) || !hasChecksum(payload))
    throw new EnvelopeError("INVALID_ARGUMENT", "DUMP payload version or checksum are wrong");
  const body = payload.subarray(0, -FOOTER_BYTES);
  const input = inputOf(body, bytesMax);
  input.unpackedBytesLeft = bytesMax;
  const sources: string[] = [];
  while (input.offset < body.length) {
    if (input.u8() !== LIBRARY) throw new EnvelopeError("INVALID_ARGUMENT", "given type is not a function");
    sources.push(input.string());
  }
  return sources;
}

function withFooter(body: string, version: number): Uint8Array {
  const payload = bytesOfString(`${body}${littleEndian(version, 2)}${littleEndian(0, 8)}`);
  new DataView(payload.buffer).setBigUint64(payload.length - 8, new Crc64().add(payload.subarray(0, -8)).value, true);
  return payload;
}

/** The earliest expiry comes first. A field has 0, or its distance from that time plus 1. */
function encodeExpiringHash({ words, expiries }: ExpiringPart): string {
  const baseMs = expiries.reduce((min, ms) => Math.min(min, ms || min), Number.POSITIVE_INFINITY);
  const fields = pairsIn(words).map(([field, value], i) => {
    return encodeLength(expiries[i] === 0 ? 0 : expiries[i]! - baseMs + 1) + encodeString(field) + encodeString(value);
  });
  return (
    String.fromCharCode(Type.expiringHash) + littleEndian(baseMs, 8) + encodeLength(fields.length) + fields.join("")
  );
}

function encodeValue(part: RdbPart): string {
  if (part.type === "stream") return String.fromCharCode(Type.stream2) + encodeStream(part);
  const type = String.fromCharCode(Type[part.type]);
  if (part.type !== "zset") {
    const count = part.type === "string" ? "" : encodeLength(part.words.length / (part.type === "hash" ? 2 : 1));
    return type + count + part.words.map(encodeString).join("");
  }
  const double = Buffer.allocUnsafe(8);
  const members = part.members.map(({ member, score }) => {
    double.writeDoubleLE(score);
    return encodeString(member) + double.toString("latin1");
  });
  return type + encodeLength(members.length) + members.join("");
}
