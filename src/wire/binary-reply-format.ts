/**
 * Bodies of replies of the binary protocol. Each is a MessagePack array of the fields of its type, in this order.
 *
 *   welcome    [version, serverVersion str, node str, compression str or nil, limits, topology]
 *              limits: [keyBytesMax, valueBytesMax, frameBytesMax, requestsInflightMax, operationsMax]
 *   pong       []
 *   done       [durability: place in DURABILITIES, from 1, version uint?]
 *   absent     []
 *   value      [value bin, expiryMs, version uint]
 *   metadata   [valueBytes, expiryMs, version uint]
 *   integer    [int, version uint?]
 *   flag       [bool]
 *   results    [[result…]]        result: [type of the reply, its body]
 *   list       as results: the answer of one `call`
 *   page       [isLast bool, [entry…]]        entry: [key bin, expiryMs, value bin], of the past also version uint, place in CHANGES
 *   entries    [isCut bool, [entry…]]
 *   versions   as page
 *   snapshot   [version uint, id, node str]
 *   buckets    [[bucket…]]        bucket: [name str, id, seed, durability str, keyCount, historyMs?, changesMs?, more?,
 *              shard?]
 *              more: [[name str, value str]…], the other settings that are set
 *   session    [session]
 *   topology   [version, shardCount, pointsPerShard, [member…], [leader…]]
 *              member: [name str, clientAddress str, rack str, isLeaving bool, isConnected bool]
 *   status     [node str, [figure…]]        figure: [name str, number]
 *   error      [code str, message str, retry: place in RETRIES, from 1]
 *
 * A `version` is present only if the request has asked for it.
 *
 * Length: the encoder and the decoder of each basic reply stand side by side.
 */
import { unreachable } from "../core/assert.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { isErrorCode, type Retry, retryOf } from "../core/errors.ts";
import { decodeBucket, encodeBuckets } from "./binary-bucket-format.ts";
import { ReplyType } from "./binary-format.ts";
import type {
  BinaryLimits,
  BinaryReply,
  ErrorReply,
  OperationReply,
  ScanReplyEntry,
  Topology,
  TopologyMember,
} from "./binary-messages.ts";
import { closeFields, openFields, placeIn } from "./binary-operation-format.ts";
import { decodeChanges, encodeChanges } from "./binary-watch-format.ts";
import {
  type PackReader,
  packArray,
  packBoolean,
  packBytes,
  packFloat,
  packInteger,
  packNil,
  packText,
  packWide,
} from "./message-pack.ts";

const U32_MAX = 0xffff_ffff;
/** Shard numbers have 16 bits, and one number means none. */
const SHARDS_MAX = 0xffff;
const TEXT_BYTES_MAX = 1024 * 1024;
/** The reader itself refuses more items than there are bytes. */
const ITEMS_MAX = U32_MAX;

const LIST_DEPTH_MAX = 8;

const CHANGES = [null, "added", "changed", "deleted"] as const;
const DURABILITIES = ["sync", "interval", "os"] as const;
/** `decide` is sent as `safe`, because older clients know only these three. The error code distinguishes them. */
const RETRIES = ["safe", "unknown", "never"] as const satisfies readonly Retry[];
const CODE_FOR = { safe: "UNAVAILABLE", unknown: "UNKNOWN_OUTCOME", never: "INVALID_ARGUMENT" } as const;

/** Writes the body of a reply. The type of its frame is `ReplyType[reply.type]`. */
export function encodeReply(reply: BinaryReply, into: ByteWriter): void {
  switch (reply.type) {
    case "welcome":
      encodeWelcome(reply, into);
      return;
    case "changes":
      return encodeChanges(reply, into);
    case "pong":
      packArray(into, 0);
      return;
    case "results":
      return encodeResults(reply.results, into);
    case "snapshot":
      packArray(into, 3);
      packWide(into, reply.version);
      packInteger(into, reply.id);
      packText(into, reply.node);
      return;
    case "versions":
    case "page":
      encodePage(reply.entries, reply.isLast, into);
      return;
    case "entries":
      return encodePage(reply.entries, reply.isCut, into);
    case "buckets":
      encodeBuckets(reply.buckets, into);
      return;
    case "session":
      packArray(into, 1);
      packInteger(into, reply.session);
      return;
    case "topology":
      encodeTopology(reply.topology, into);
      return;
    case "status":
      packArray(into, 2);
      packText(into, reply.node);
      packArray(into, reply.figures.length);
      for (const [name, value] of reply.figures) {
        packArray(into, 2);
        packText(into, name);
        packFloat(into, value);
      }
      return;
    default:
      encodeOperationReply(reply, into);
  }
}

function encodeResults(results: readonly OperationReply[], into: ByteWriter): void {
  packArray(into, 1);
  packArray(into, results.length);
  for (const result of results) {
    packArray(into, 2);
    packInteger(into, ReplyType[result.type]);
    encodeOperationReply(result, into);
  }
}

function encodeOperationReply(reply: OperationReply, into: ByteWriter): void {
  switch (reply.type) {
    case "done":
      packVersioned(into, reply);
      packInteger(into, DURABILITIES.indexOf(reply.durability) + 1);
      if (reply.version !== undefined) packWide(into, reply.version);
      return;
    case "absent":
      packArray(into, 0);
      return;
    case "value":
      packArray(into, 3);
      packBytes(into, reply.value);
      packInteger(into, reply.expiryMs);
      packWide(into, reply.version);
      return;
    case "metadata":
      packArray(into, 3);
      packInteger(into, reply.valueBytes);
      packInteger(into, reply.expiryMs);
      packWide(into, reply.version);
      return;
    case "integer":
      packVersioned(into, reply);
      packWide(into, reply.value);
      if (reply.version !== undefined) packWide(into, reply.version);
      return;
    case "list":
      return encodeResults(reply.items, into);
    case "flag":
      packArray(into, 1);
      packBoolean(into, reply.value);
      return;
    case "error":
      packArray(into, 3);
      packText(into, reply.code);
      packText(into, reply.message);
      packInteger(into, RETRIES.indexOf(reply.retry === "decide" ? "safe" : reply.retry) + 1);
      return;
    default:
      unreachable(reply);
  }
}

/** The head of a body with one field, and with the version if there is one. */
function packVersioned(into: ByteWriter, { version }: { readonly version?: bigint }): void {
  packArray(into, version === undefined ? 1 : 2);
}

/** Decodes the reply in a frame of this type; null for an unknown type. Byte fields are views of the body. Throws PROTOCOL. */
export function decodeReply(type: number, from: PackReader): BinaryReply | null {
  const known = FIELD_COUNTS.get(type);
  if (known === undefined) return null;
  const reply = decodeBody(type, known, from);
  from.finish();
  return reply;
}

const FIELD_COUNTS: ReadonlyMap<number, number> = new Map<number, number>([
  [ReplyType.welcome, 6],
  [ReplyType.pong, 0],
  [ReplyType.changes, 2],
  [ReplyType.done, 1],
  [ReplyType.absent, 0],
  [ReplyType.value, 3],
  [ReplyType.metadata, 3],
  [ReplyType.integer, 1],
  [ReplyType.flag, 1],
  [ReplyType.results, 1],
  [ReplyType.list, 1],
  [ReplyType.page, 2],
  [ReplyType.entries, 2],
  [ReplyType.versions, 2],
  [ReplyType.snapshot, 3],
  [ReplyType.buckets, 1],
  [ReplyType.session, 1],
  [ReplyType.topology, 5],
  [ReplyType.status, 2],
  [ReplyType.error, 3],
]);

function decodeBody(type: number, known: number, from: PackReader): BinaryReply {
  const extra = openFields(from, known);
  return closeReply(decodeFields(type, from), extra, from);
}

/** Reads the version after the known fields, if there is one, and skips the rest. */
function closeReply<Reply extends BinaryReply>(reply: Reply, extra: number, from: PackReader): Reply {
  const mayTell = extra > 0 && (reply.type === "done" || reply.type === "integer");
  const version = mayTell ? from.optionalUnsigned() : null;
  closeFields(from, version === null ? extra : extra - 1);
  return version === null ? reply : { ...reply, version };
}

function decodeFields(type: number, from: PackReader): BinaryReply {
  switch (type) {
    case ReplyType.welcome:
      return decodeWelcome(from);
    case ReplyType.changes:
      return decodeChanges(from);
    case ReplyType.pong:
      return { type: "pong" };
    case ReplyType.results:
      return { type: "results", results: decodeList(from, decodeResult) };
    case ReplyType.page: {
      const isLast = from.boolean();
      return { type: "page", isLast, entries: decodeList(from, decodeEntry) };
    }
    case ReplyType.entries:
      return { type: "entries", isCut: from.boolean(), entries: decodeList(from, decodeEntry) };
    case ReplyType.versions:
      return { type: "versions", isLast: from.boolean(), entries: decodeList(from, decodeEntry) };
    case ReplyType.snapshot:
      return { type: "snapshot", version: from.unsigned(), id: from.count(), node: from.text(TEXT_BYTES_MAX) };
    case ReplyType.buckets:
      return { type: "buckets", buckets: decodeList(from, decodeBucket) };
    case ReplyType.session:
      return { type: "session", session: from.count() };
    case ReplyType.topology:
      return { type: "topology", topology: decodeTopology(from) };
    case ReplyType.status:
      return { type: "status", node: from.text(TEXT_BYTES_MAX), figures: decodeList(from, decodeFigure) };
    default:
      return decodeOperationReply(type, from);
  }
}

function decodeOperationReply(type: number, from: PackReader, depth = 0): OperationReply {
  switch (type) {
    case ReplyType.done:
      return { type: "done", durability: placeIn(DURABILITIES, from) };
    case ReplyType.absent:
      return { type: "absent" };
    case ReplyType.value:
      return { type: "value", value: from.bytes(), expiryMs: from.count(), version: from.unsigned() };
    case ReplyType.metadata:
      return { type: "metadata", valueBytes: from.count(), expiryMs: from.count(), version: from.unsigned() };
    case ReplyType.integer:
      return { type: "integer", value: from.signed() };
    case ReplyType.flag:
      return { type: "flag", value: from.boolean() };
    case ReplyType.list:
      if (depth >= LIST_DEPTH_MAX) throw from.invalid(`lists that are nested more than ${LIST_DEPTH_MAX} deep`);
      return { type: "list", items: decodeList(from, () => decodeResult(from, depth + 1)) };
    case ReplyType.error:
      return decodeError(from);
    default:
      throw from.invalid(`a result of unknown type ${type}`);
  }
}

/** An unknown code of a later version is replaced by one that allows the client the same reaction. */
function decodeError(from: PackReader): ErrorReply {
  const code = from.text(TEXT_BYTES_MAX);
  const message = from.text(TEXT_BYTES_MAX);
  const retry = placeIn(RETRIES, from);
  if (isErrorCode(code)) {
    const mustDecide = retry === "safe" && retryOf(code) === "decide";
    return { type: "error", code, message, retry: mustDecide ? "decide" : retry };
  }
  return { type: "error", code: CODE_FOR[retry], message: `${code}: ${message}`, retry };
}

function decodeResult(from: PackReader, depth = 0): OperationReply {
  const extra = openFields(from, 2);
  const type = from.integer();
  const inner = openFields(from, FIELD_COUNTS.get(type) ?? 0);
  const reply = closeReply(decodeOperationReply(type, from, depth), inner, from);
  closeFields(from, extra);
  return reply;
}

function decodeList<T>(from: PackReader, decode: (from: PackReader) => T): T[] {
  const items: T[] = [];
  for (let left = from.array(ITEMS_MAX); left > 0; left--) items.push(decode(from));
  return items;
}

function encodePage(entries: readonly ScanReplyEntry[], isLast: boolean, into: ByteWriter): void {
  packArray(into, 2);
  packBoolean(into, isLast);
  packArray(into, entries.length);
  for (const { key, expiryMs, value, version, change = null } of entries) {
    packArray(into, version === undefined ? 3 : 5);
    packBytes(into, key);
    packInteger(into, expiryMs);
    packBytes(into, value);
    if (version === undefined) continue;
    packWide(into, version);
    packInteger(into, CHANGES.indexOf(change));
  }
}

function decodeEntry(from: PackReader): ScanReplyEntry {
  const extra = openFields(from, 3);
  const entry = { key: from.bytes(), expiryMs: from.count(), value: from.bytes() };
  const past = extra >= 2 ? { version: from.unsigned(), change: CHANGES[from.count()] ?? null } : null;
  closeFields(from, past === null ? extra : extra - 2);
  return past === null ? entry : { ...entry, ...past };
}

function encodeTopology(topology: Topology, into: ByteWriter): void {
  packArray(into, 5);
  packInteger(into, topology.version);
  packInteger(into, topology.shardCount);
  packInteger(into, topology.pointsPerShard);
  packArray(into, topology.members.length);
  for (const member of topology.members) encodeMember(member, into);
  packArray(into, topology.leaders.length);
  for (const leader of topology.leaders) packInteger(into, leader);
}

function decodeTopology(from: PackReader): Topology {
  const version = from.count();
  const shardCount = from.count(SHARDS_MAX);
  if (shardCount === 0) throw from.invalid("a cluster of no shards");
  const pointsPerShard = from.count(U32_MAX);
  const members = decodeList(from, decodeMember);
  const leaders = decodeList(from, (one) => one.integer());
  return { version, shardCount, pointsPerShard, members, leaders };
}

function encodeMember(member: TopologyMember, into: ByteWriter): void {
  packArray(into, 5);
  packText(into, member.name);
  packText(into, member.clientAddress);
  packText(into, member.rack);
  packBoolean(into, member.isLeaving);
  packBoolean(into, member.isConnected);
}

function decodeMember(from: PackReader): TopologyMember {
  const extra = openFields(from, 5);
  const name = from.text(TEXT_BYTES_MAX);
  const clientAddress = from.text(TEXT_BYTES_MAX);
  const rack = from.text(TEXT_BYTES_MAX);
  const member = { name, clientAddress, rack, isLeaving: from.boolean(), isConnected: from.boolean() };
  closeFields(from, extra);
  return member;
}

type Welcome = Extract<BinaryReply, { readonly type: "welcome" }>;

function encodeWelcome(welcome: Welcome, into: ByteWriter): void {
  packArray(into, 6);
  packInteger(into, welcome.version);
  packText(into, welcome.serverVersion);
  packText(into, welcome.node);
  if (welcome.compression === null) packNil(into);
  else packText(into, welcome.compression);
  const { keyBytesMax, valueBytesMax, frameBytesMax, requestsInflightMax, operationsMax } = welcome.limits;
  packArray(into, 5);
  for (const limit of [keyBytesMax, valueBytesMax, frameBytesMax, requestsInflightMax, operationsMax]) {
    packInteger(into, limit);
  }
  encodeTopology(welcome.topology, into);
}

function decodeWelcome(from: PackReader): Welcome {
  const version = from.count();
  const serverVersion = from.text(TEXT_BYTES_MAX);
  const node = from.text(TEXT_BYTES_MAX);
  const name = from.nil() ? null : from.text(TEXT_BYTES_MAX);
  if (name !== null && name !== "zstd" && name !== "deflate") throw from.invalid(`the compression '${name}'`);
  const limits = decodeLimits(from);
  const extra = openFields(from, 5);
  const topology = decodeTopology(from);
  closeFields(from, extra);
  return { type: "welcome", version, serverVersion, node, compression: name, limits, topology };
}

function decodeLimits(from: PackReader): BinaryLimits {
  const extra = openFields(from, 5);
  const limits = {
    keyBytesMax: from.count(),
    valueBytesMax: from.count(),
    frameBytesMax: from.count(),
    requestsInflightMax: from.count(),
    operationsMax: from.count(),
  };
  closeFields(from, extra);
  return limits;
}

function decodeFigure(from: PackReader): readonly [string, number] {
  const extra = openFields(from, 2);
  const figure = [from.text(TEXT_BYTES_MAX), from.float()] as const;
  closeFields(from, extra);
  return figure;
}
