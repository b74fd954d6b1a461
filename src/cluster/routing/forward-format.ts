/**
 * Operations on their way to the leader of a shard, and their results: the bodies of `forward` and `forwardReply`
 * frames.
 *
 *   forward       u32 session of the asking process, u32 round, u64 term, then operations. The term is the one in which
 *                 the asking node follows the receiver. If it is 0, the request does not confirm the leader.
 *   operation     u32 request id, u8 kind, u8 after own write, then by kind:
 *                   1  write: u32 length and the command, unstamped
 *                   2  read: the read request (bridge/read-request-format.ts)
 *                   3  read on a lease: as 2
 *                   4  read index: nothing; the result is an integer
 *                   5  write with the result `written` (Feature.versionsOfWrites): as 1
 *                   6  leader call (Feature.twoPhaseCommit): u8 type, blob body
 *                 With Feature.twoPhaseCommit, 128 may be added to any kind. Then the u32 id of the client's connection
 *                 follows the flag.
 *   forwardReply  u32 session it answers, then for each operation:
 *                 u32 request id, u8 outcome (1 result, 2 not the leader: not executed), 1: the result
 *
 * A receiver that refuses an operation refuses all later ones of the same round (forwarder.ts).
 */
import { decodeRead, encodeRead } from "../../bridge/read-request-format.ts";
import type { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { isInPlace } from "../../keys/command-table.ts";
import { type CommandReader, writeCommandBlob } from "../../record/command-format.ts";
import { checkCommitStep, decodeLock } from "../../record/system/commit-format.ts";
import type { Result } from "../../record/result.ts";
import { decodeResult, encodeResult } from "../../record/result-format.ts";
import { CallType, type Operation, type Work } from "../api/operation.ts";
import type { Proof, ReadMode } from "../api/request.ts";
import { PROOF_OF } from "../reads/pending-reads.ts";
import { Write } from "../api/write.ts";

const KIND_WRITE = 1;
const KIND_READ = 2;
const KIND_LEASE_READ = 3;
const KIND_INDEX = 4;
const KIND_VERSIONED_WRITE = 5;
const KIND_CALL = 6;
const WITH_CONNECTION = 128;
const OUTCOME_RESULT = 1;
const OUTCOME_NOT_LEADER = 2;

export function encodeForwarded(
  requestId: number,
  { work, afterOwnWrite, readMode }: Pick<Operation, "work" | "afterOwnWrite" | "readMode">,
  into: ByteWriter,
  connection = 0,
): void {
  into.u32(requestId);
  into.u8(kindOf(work, readMode) | (connection === 0 ? 0 : WITH_CONNECTION));
  into.u8(afterOwnWrite ? 1 : 0);
  if (connection !== 0) into.u32(connection);
  if (work.kind === "write") writeCommandBlob(work, into);
  else if (work.kind === "read") encodeRead(work.read, into);
  else if (work.kind === "call") {
    into.u8(work.type);
    into.blob(work.body);
  }
}

function kindOf(work: Work, readMode: ReadMode): number {
  if (work.kind === "write") return work.isVersioned ? KIND_VERSIONED_WRITE : KIND_WRITE;
  if (work.kind === "index") return KIND_INDEX;
  if (work.kind === "call") return KIND_CALL;
  return PROOF_OF[readMode] === "lease" ? KIND_LEASE_READ : KIND_READ;
}

export interface Forwarded {
  readonly requestId: number;
  readonly work: Work;
  readonly afterOwnWrite: boolean;
  readonly proof: Proof;
  /** The id of the client's connection; 0 if the peer has not sent one. */
  readonly connection: number;
}

/** Decodes one operation. A read owns its bytes; a write points into the frame. Throws PROTOCOL if it is invalid. */
export function decodeForwarded(reader: ByteReader, command: CommandReader): Forwarded {
  const requestId = reader.u32();
  const code = reader.u8();
  const kind = code & ~WITH_CONNECTION;
  const afterOwnWrite = reader.flag();
  const connection = code === kind ? 0 : reader.u32();
  const proof = kind === KIND_LEASE_READ ? "lease" : "round";
  return { requestId, work: decodeWork(kind, reader, command), afterOwnWrite, proof, connection };
}

function decodeWork(kind: number, reader: ByteReader, command: CommandReader): Work {
  if (kind === KIND_READ || kind === KIND_LEASE_READ) return { kind: "read", read: decodeRead(reader) };
  if (kind === KIND_INDEX) return { kind: "index" };
  if (kind === KIND_CALL) return decodeCall(reader);
  const isVersioned = kind === KIND_VERSIONED_WRITE;
  if (kind !== KIND_WRITE && !isVersioned) throw reader.invalid("a forwarded operation of unknown kind");
  const start = reader.skip(reader.u32());
  if (command.over(reader.bytes).read(start, reader.offset) !== reader.offset)
    throw reader.invalid("a forwarded command that does not parse");
  if (!isInPlace(command.type, command.bucket)) throw reader.invalid("a forwarded command out of its place");
  if (command.bucket === SYSTEM_BUCKET) checkCommitStep(command.type, command.key(), command.value());
  return Write.of(command.command(), isVersioned);
}

function decodeCall(reader: ByteReader): Work {
  const call = { kind: "call", type: reader.u8(), body: new Uint8Array(reader.blob()) } as const;
  if (call.type === CallType.hold) decodeLock(call.body);
  return call;
}

/** A null `result` means that this node does not lead the shard and has done nothing. */
export function encodeForwardOutcome(requestId: number, result: Result | null, into: ByteWriter): void {
  into.u32(requestId);
  into.u8(result === null ? OUTCOME_NOT_LEADER : OUTCOME_RESULT);
  if (result !== null) encodeResult(result, into);
}

export function decodeForwardOutcome(reader: ByteReader): { requestId: number; result: Result | null } {
  const requestId = reader.u32();
  const outcome = reader.u8();
  if (outcome === OUTCOME_NOT_LEADER) return { requestId, result: null };
  if (outcome !== OUTCOME_RESULT) throw reader.invalid("a forwarded outcome of unknown kind");
  return { requestId, result: decodeResult(reader) };
}
