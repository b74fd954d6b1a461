/**
 * The bytes of a message in a ring:
 *
 *   shard u16 · type u8 · the fields in the order of their declaration
 *
 * Indexes, terms and request numbers are u64, because they are never reused. Ids and counts are u32 (node ids u16),
 * flags u8. Byte strings and texts follow their u32 length, lists their u32 count. Little-endian. A message that cannot
 * be decoded is a defect: the reader throws.
 *
 * Here are the frequent messages; the others follow from the tables in shard-messages.ts. Byte fields of a decoded
 * message are views of the reader's bytes. The long fields of `append` and `values` come last, after all their lengths,
 * so that they can be *attached* to the message (ring-buffer.ts) instead of being copied into its writer.
 */
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { logIndex, nodeId, type ShardId, shardId, term } from "../core/ids.ts";
import { decodeResult, encodeResult } from "../record/result-format.ts";
import { decodeRead, encodeRead } from "./read-request-format.ts";
import { RARE_REPLIES, RARE_REQUESTS, SYSTEM } from "./shard-messages.ts";
import type { CommandResult, ShardReply, ShardRequest } from "./shard-protocol.ts";

/** Below the codes of the tables. */
const REQUEST = { append: 1, commit: 2, saveHardState: 3, read: 4 } as const;
const REPLY = { persisted: 1, hardStateSaved: 2, applied: 3, readResult: 4, entriesRead: 5, values: 6 } as const;

const COMMAND_RESULT_BYTES_MIN = 13;

/** Adds bytes to the end of the message. Without it they are copied into the writer. */
type Attach = (bytes: Uint8Array) => void;

/** Whether the reply at `start` is one whose receiver keeps none of its bytes. */
export function isLentReply(bytes: Uint8Array, start: number): boolean {
  return bytes[start + 2] === REPLY.values;
}

/** A request that has only the number of a shard tells a running worker to open it. */
export function encodeShard(shard: ShardId, into: ByteWriter): void {
  into.u16(shard);
}

/** The shard of a message; `decodeRequest` or `decodeReply` reads the rest. */
export function decodeShard(from: ByteReader): ShardId {
  return shardId(from.u16());
}

export function encodeRequest(
  shard: ShardId,
  request: ShardRequest,
  into: ByteWriter,
  attach: Attach = (bytes) => into.raw(bytes),
): void {
  encodeShard(shard, into);
  switch (request.type) {
    case "append":
      into.u8(REQUEST.append);
      into.u64(request.commitIndex);
      into.u64(request.applyThrough);
      into.u8(request.wantResults ? 1 : 0);
      into.u32(request.entries.length);
      for (const entry of request.entries) into.u32(entry.length);
      for (const entry of request.entries) attach(entry);
      break;
    case "commit":
      into.u8(REQUEST.commit);
      into.u64(request.commitIndex);
      break;
    case "saveHardState":
      into.u8(REQUEST.saveHardState);
      into.u64(request.term);
      into.u16(request.vote);
      break;
    case "read":
      into.u8(REQUEST.read);
      into.u64(request.requestId);
      into.u64(request.minIndex);
      into.u64(request.nowMs ?? 0);
      into.u32(request.reservationBytes);
      encodeRead(request.read, into);
      break;
    default:
      RARE_REQUESTS.write(request, into);
  }
}

export function decodeRequest(from: ByteReader): ShardRequest {
  const code = from.u8();
  switch (code) {
    case REQUEST.append:
      return {
        type: "append",
        commitIndex: logIndex(from.u64()),
        applyThrough: logIndex(from.u64()),
        wantResults: from.flag(),
        entries: decodeEntries(from),
      };
    case REQUEST.commit:
      return { type: "commit", commitIndex: logIndex(from.u64()) };
    case REQUEST.saveHardState:
      return { type: "saveHardState", term: term(from.u64()), vote: nodeId(from.u16()) };
    case REQUEST.read: {
      const [requestId, minIndex, nowMs] = [from.u64(), logIndex(from.u64()), from.u64()];
      return { type: "read", requestId, minIndex, nowMs, reservationBytes: from.u32(), read: decodeRead(from) };
    }
    default: {
      const request = RARE_REQUESTS.readVariant(code, from);
      if (request === null) throw from.invalid(`a request of unknown type ${code}`);
      return request;
    }
  }
}

export function encodeReply(
  shard: ShardId,
  reply: ShardReply,
  into: ByteWriter,
  attach: Attach = (bytes) => into.raw(bytes),
): void {
  into.u16(shard);
  switch (reply.type) {
    case "persisted":
      into.u8(REPLY.persisted);
      into.u64(reply.lastIndex);
      into.u64(reply.lastTerm);
      break;
    case "hardStateSaved":
      into.u8(REPLY.hardStateSaved);
      into.u64(reply.term);
      into.u16(reply.vote);
      break;
    case "applied":
      into.u8(REPLY.applied);
      into.u64(reply.appliedIndex);
      into.u32(reply.stampHigh);
      into.u32(reply.stampLow);
      encodeResults(reply.results, into);
      SYSTEM.write(reply.system, into);
      break;
    case "readResult":
      into.u8(REPLY.readResult);
      into.u64(reply.requestId);
      encodeResult(reply.result, into);
      break;
    case "entriesRead":
      into.u8(REPLY.entriesRead);
      into.u64(reply.from);
      into.blobs(reply.entries);
      break;
    case "values":
      into.u8(REPLY.values);
      into.u64(reply.requestId);
      into.u8(reply.isLast ? 1 : 0);
      into.u32(reply.bytes.length);
      into.u32(reply.tail.length);
      attach(reply.bytes);
      attach(reply.tail);
      break;
    default:
      RARE_REPLIES.write(reply, into);
  }
}

export function decodeReply(from: ByteReader): ShardReply {
  const code = from.u8();
  switch (code) {
    case REPLY.persisted:
      return { type: "persisted", lastIndex: logIndex(from.u64()), lastTerm: term(from.u64()) };
    case REPLY.hardStateSaved:
      return { type: "hardStateSaved", term: term(from.u64()), vote: nodeId(from.u16()) };
    case REPLY.applied:
      return {
        type: "applied",
        appliedIndex: logIndex(from.u64()),
        stampHigh: from.u32(),
        stampLow: from.u32(),
        results: decodeResults(from),
        system: SYSTEM.read(from),
      };
    case REPLY.readResult:
      return { type: "readResult", requestId: from.u64(), result: decodeResult(from) };
    case REPLY.entriesRead:
      return { type: "entriesRead", from: logIndex(from.u64()), entries: from.blobs() };
    case REPLY.values: {
      const [requestId, isLast, byteCount, tailBytes] = [from.u64(), from.flag(), from.u32(), from.u32()];
      return { type: "values", requestId, isLast, bytes: from.raw(byteCount), tail: from.raw(tailBytes) };
    }
    default: {
      const reply = RARE_REPLIES.readVariant(code, from);
      if (reply === null) throw from.invalid(`a reply of unknown type ${code}`);
      return reply;
    }
  }
}

function decodeEntries(from: ByteReader): Uint8Array[] {
  const lengths: number[] = [];
  for (let left = from.count(4); left > 0; left--) lengths.push(from.u32());
  return lengths.map((length) => from.raw(length));
}

function encodeResults(results: readonly CommandResult[], into: ByteWriter): void {
  into.u32(results.length);
  for (const { index, ordinal, result } of results) {
    into.u64(index);
    into.u32(ordinal);
    encodeResult(result, into);
  }
}

function decodeResults(from: ByteReader): CommandResult[] {
  const results: CommandResult[] = [];
  for (let left = from.count(COMMAND_RESULT_BYTES_MIN); left > 0; left--) {
    results.push({ index: logIndex(from.u64()), ordinal: from.u32(), result: decodeResult(from) });
  }
  return results;
}
