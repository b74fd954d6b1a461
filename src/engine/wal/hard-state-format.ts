/**
 * One copy of a shard's hard state (`hard-state.0.meta`, `hard-state.1.meta`): the durable state of Raft besides the
 * log.
 *
 *   offset  bytes
 *        0      4  magic "EVPM"
 *        4      4  CRC-32 of bytes 8–4095
 *        8      2  format version, u16
 *       10      2  shard, u16
 *       12      4  zero
 *       16     16  cluster id
 *       32      8  generation, u64: counts saves, from 1; the larger of two good copies is the newer one
 *       40      8  term, u64
 *       48      8  node voted for in that term, u64; 0: none
 *       56      8  index that the log must reach before this member votes again, u64; 0: it has never given up its log
 *       64     64  close record: the fields of CLOSE_FIELDS, u64 each; zeros unless a clean close saved this state
 *      128         zeros to 4096
 *
 * Version 1 can still be read. It has zeros at 56. Files of earlier releases have zeros in the close record.
 */
import { equalBytes, getU64, setU64, viewOf } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import { type LogIndex, logIndex, type NodeId, nodeId, shardId, type Term, term } from "../../core/ids.ts";
import type { LogIdentity } from "./log-options.ts";

const HARD_STATE_BYTES = 4096;
const HARD_STATE_MAGIC = 0x4d50_5645;
const HARD_STATE_VERSION = 2;
const CLUSTER_ID_OFFSET = 16;
const CLUSTER_ID_BYTES = 16;
const CLOSE_OFFSET = 64;
const CLOSE_FIELDS = [
  "manifest",
  "dataGeneration",
  "flushedIndex",
  "lastTable",
  "tablesChecksum",
  "firstSegment",
  "lastIndex",
  "birthShardCount",
] as const;

/** The files that a shard had at a clean close. engine/lsm/close-record.ts tells whether it still has them. */
export interface CloseRecord {
  /** The number of the manifest, which is never 0. */
  readonly manifest: number;
  readonly dataGeneration: number;
  readonly flushedIndex: number;
  /** The highest number of a live table, and the checksum of all their numbers. */
  readonly lastTable: number;
  readonly tablesChecksum: number;
  /** The log began with this segment, and ended with this entry. */
  readonly firstSegment: number;
  readonly lastIndex: number;
  /** The number of shards with which the database was created; 0 if it is unknown. */
  readonly birthShardCount: number;
}

export interface HardState {
  readonly generation: number;
  readonly term: Term;
  readonly vote: NodeId;
  readonly votesFrom: LogIndex;
  readonly closed?: CloseRecord;
}

export function encodeHardState(state: HardState, identity: LogIdentity): Uint8Array {
  const bytes = new Uint8Array(HARD_STATE_BYTES);
  const view = viewOf(bytes);
  view.setUint32(0, HARD_STATE_MAGIC, true);
  view.setUint16(8, HARD_STATE_VERSION, true);
  view.setUint16(10, identity.shard, true);
  bytes.set(identity.clusterId, CLUSTER_ID_OFFSET);
  setU64(view, 32, state.generation);
  setU64(view, 40, state.term);
  setU64(view, 48, state.vote);
  setU64(view, 56, state.votesFrom);
  for (const [at, field] of CLOSE_FIELDS.entries()) setU64(view, CLOSE_OFFSET + 8 * at, state.closed?.[field] ?? 0);
  view.setUint32(4, crc32(bytes.subarray(8)), true);
  return bytes;
}

/**
 * CORRUPTION if damaged, FOREIGN_DIRECTORY if it belongs to another shard or cluster (not checked with a null
 * identity), NEWER_FORMAT.
 */
export function decodeHardState(
  bytes: Uint8Array,
  identity: LogIdentity | null,
  file: string,
): HardState | EnvelopeError {
  if (bytes.length !== HARD_STATE_BYTES) return corruption(file, bytes.length, "a hard state of the wrong length");
  const view = viewOf(bytes);
  if (view.getUint32(0, true) !== HARD_STATE_MAGIC) return corruption(file, 0, "no hard state");
  if (crc32(bytes.subarray(8)) !== view.getUint32(4, true)) {
    return corruption(file, 4, "a hard state with a wrong checksum");
  }
  const version = view.getUint16(8, true);
  if (version > HARD_STATE_VERSION) {
    const known = `this release knows ${HARD_STATE_VERSION}`;
    return new EnvelopeError("NEWER_FORMAT", `${file} has hard state format ${version}; ${known}`);
  }
  if (identity !== null && !isOf(hardStateIdentity(bytes), identity)) {
    return new EnvelopeError("FOREIGN_DIRECTORY", `${file} belongs to another shard or cluster`);
  }
  const closed = {} as Record<keyof CloseRecord, number>;
  for (const [at, field] of CLOSE_FIELDS.entries()) closed[field] = getU64(view, CLOSE_OFFSET + 8 * at);
  return {
    generation: getU64(view, 32),
    term: term(getU64(view, 40)),
    vote: nodeId(getU64(view, 48)),
    votesFrom: logIndex(version === 1 ? 0 : getU64(view, 56)),
    ...(version > 1 && closed.manifest > 0 && { closed }),
  };
}

/** The owner of a hard state whose bytes have been decoded without an error. */
export function hardStateIdentity(bytes: Uint8Array): LogIdentity {
  return {
    shard: shardId(viewOf(bytes).getUint16(10, true)),
    clusterId: bytes.slice(CLUSTER_ID_OFFSET, CLUSTER_ID_OFFSET + CLUSTER_ID_BYTES),
  };
}

function isOf(found: LogIdentity, wanted: LogIdentity): boolean {
  return found.shard === wanted.shard && equalBytes(found.clusterId, wanted.clusterId);
}
