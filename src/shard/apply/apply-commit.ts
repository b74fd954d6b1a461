/**
 * Applies the steps of a two-phase commit (record/system/commit-format.ts). What a step writes depends only on the
 * command and on the records in the system bucket, never on a user's key. So damage on one replica cannot change an
 * outcome. Conflicts between locks are not checked here: the leader proposes none (cluster/locks/lock-gate.ts).
 *
 *   no record ──lockPart──► lock ──finishPart, resolveCommit──► no record
 *                            └──decideCommit──► decision ──forgetCommit, or the stream's next lockPart──►
 *
 * Each function returns null if there is no room, and then has written nothing. Shard thread.
 */
import { KEYS_AHEAD_MAX, KeysAhead } from "../../engine/memtable/memtable.ts";
import { byteString, readU32 } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import { MAX_STAMP, type Stamp, stampOf } from "../../core/stamp.ts";
import { PAGE_KEY_BYTES } from "../../record/collections/page-format.ts";
import { isPatch, measurePatch } from "../../record/collections/patch-format.ts";
import { type ByteRange, CommandType, FLAG_SESSION } from "../../record/command-format.ts";
import {
  decodeDecision,
  decodeFinish,
  decodeLock,
  EPOCH_KEY,
  encodeDecision,
  isAtLocks,
  isCommitKey,
  isLock,
  KEEPS_ARCHIVE,
  type Lock,
  type LockedMove,
  lockAnswerResult,
  type LockPlaces,
  lockPlaces,
  readLockHead,
  sequenceOf,
  streamPrefix,
  WaitPolicy,
  Wanted,
} from "../../record/system/commit-format.ts";
import { type EncodedList, writePlaces } from "../../record/system/commit-lists-format.ts";
import { errorResult, integerResult, NIL, OK, type Result, writtenResult } from "../../record/result.ts";
import { fence } from "./apply-catalog.ts";
import { bytesOfWrites, type CatalogWrites, switchWrites } from "./apply-moves.ts";
import { endArchivePins, roomToEndArchivePins } from "./apply-pins.ts";
import { keepOutcome, knownOutcome, OUTCOME_BYTES_MAX, OUTCOME_VERSIONS_MAX } from "./apply-session.ts";
import type { CommandContext } from "../command-context.ts";
import { ShardIterator } from "../reads/shard-iterator.ts";
import { keyRange } from "../store/key-range.ts";
import { readLocked } from "./locked-reads.ts";
import { longResultBytes } from "../../record/system/session-format.ts";
import { encodeWhole, u32 } from "../../core/bytes/message-fields.ts";

const EPOCH_BYTES = 4;
/** One for the thread. */
const AHEAD = new KeysAhead();
const OUT_OF_PLACE = errorResult("INVALID_ARGUMENT", "a step of a commit belongs to a record of the system bucket");

const STEPS = {
  [CommandType.lockPart]: applyLockPart,
  [CommandType.stagePart]: applyStagePart,
  [CommandType.decideCommit]: applyDecideCommit,
  [CommandType.finishPart]: applyFinishPart,
  [CommandType.resolveCommit]: applyResolveCommit,
  [CommandType.forgetCommit]: applyForgetCommit,
};

/** Each step decodes its value before it writes, so an invalid one changes nothing. */
export function applyCommitStep(context: CommandContext): Result | null {
  const { command } = context;
  if (command.bucket !== SYSTEM_BUCKET || !isCommitKey(command.key())) return OUT_OF_PLACE;
  try {
    return STEPS[command.type as keyof typeof STEPS](context);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError) || cause.code !== "PROTOCOL") throw cause;
    return errorResult("INVALID_ARGUMENT", cause.message);
  }
}

/**
 * If the command's session has executed the transaction already, the result is the first outcome, as `written`, or its
 * error.
 */
function applyLockPart(context: CommandContext): Result | null {
  const { command } = context;
  const { part, keys, rangeCount, move } = lockPlaces(command.value());
  if (!setRecord(context, command.value())) return null;
  if (!context.wantsResults) return OK;
  const known = (command.flags & FLAG_SESSION) === 0 ? null : knownOutcome(context, keys[0]?.bucket);
  if (known !== null) return known;
  const stamp = stampOf(command);
  const { withUnique } = context.store.settings;
  const epoch = part === 0 ? epochOf(context) : 0;
  if (move !== undefined) return lockAnswerResult({ stamp, epoch, found: [] });
  if (withUnique.size === 0 && rangeCount === 0 && keys.every(({ wanted }) => wanted === Wanted.nothing))
    return lockAnswerResult({ stamp, epoch, found: keys.map(() => NIL) });
  const lock = decodeLock(command.value());
  const needsCheck = withUnique.size > 0 && lock.keys.some((key) => key.isExclusive && withUnique.has(key.bucket));
  const found = needsCheck ? [...readLocked(context, lock), OK] : readLocked(context, lock);
  return lockAnswerResult({ stamp, epoch, found });
}

/** The locks in this shard of the attempt that the command names. Only a leader needs them. */
export function locksOfAttempt(context: CommandContext): readonly Lock[] {
  return Array.from(lockRecords(context), (record) => decodeLock(slabCopy(record)));
}

/** Each is valid until the next one. */
function* lockRecords({ command, store, wantsResults }: CommandContext): Generator<Uint8Array> {
  if (!wantsResults || !isCommitKey(command.key())) return;
  const range = keyRange(SYSTEM_BUCKET, streamPrefix(command.key()), null, null);
  using records = new ShardIterator(store, range, { stamp: MAX_STAMP, nowMs: 0 }, () => undefined);
  for (records.first(); records.valid; records.next()) {
    const record = records.value;
    if (isLock(record) && sequenceOf(record) === sequenceOf(command.value())) yield record;
  }
}

function applyStagePart(context: CommandContext): Result | null {
  lockPlaces(context.command.value());
  if (lockOf(context) === null) return NIL;
  return setRecord(context, context.command.value()) ? OK : null;
}

/** The commit point. It fixes the stamp of all versions of the transaction. */
function applyDecideCommit(context: CommandContext): Result | null {
  const { command } = context;
  const lock = lockOf(context);
  if (lock === null) return NIL;
  const { sequence, stream, parts, outcome, stamp: lastLock } = decodeDecision(command.value());
  const stamp = isAtLocks(command) ? lastLock : stampOf(command);
  const others = parts.map((part, number) => (number === 0 ? { shard: part.shard, writes: [] } : part));
  const record = parts.length > 1 ? encodeDecision({ sequence, stream, stamp, parts: others }, null) : null;
  if (lock.move !== undefined) {
    const writes = switchWrites(context, lock.move);
    if (writes === null) return NIL;
    const endsArchive = outcome?.kind !== KEEPS_ARCHIVE.kind;
    return endMoveLock(context, lock.move, record, writes, endsArchive) ? writtenResult(stamp) : null;
  }
  // The coordinator has limited the outcome.
  if (outcome !== null) context.longResultBytes = longResultBytes(outcome, Number.POSITIVE_INFINITY);
  if (!writePart(context, lock, parts[0]?.writes ?? null, stamp, record)) return null;
  if (outcome !== null && (command.flags & FLAG_SESSION) !== 0) keepOutcome(context, outcome);
  return writtenResult(stamp);
}

function applyFinishPart(context: CommandContext): Result | null {
  const lock = lockOf(context);
  if (lock === null) return OK;
  const { stamp, writes } = decodeFinish(context.command.value());
  if (stamp !== null && lock.move !== undefined) return endMoveLock(context, lock.move, null, [], false) ? OK : null;
  const isDone = stamp === null ? setRecord(context, null) : writePart(context, lock, writes, stamp, null);
  return isDone ? OK : null;
}

/** Replaces the lock of a move and fences the old id in one step, so that no write comes between the two. */
function endMoveLock(
  context: CommandContext,
  { oldId }: LockedMove,
  record: Uint8Array | null,
  catalogWrites: CatalogWrites,
  endsArchive: boolean,
): boolean {
  const recordKey = context.command.key();
  const pins = roomToEndArchivePins(context);
  const byteCount = recordKey.length + (record?.length ?? 0) + bytesOfWrites(catalogWrites) + pins.byteCount;
  if (!fence(context, oldId, { byteCount, versionCount: catalogWrites.length + 1 + pins.versionCount })) return false;
  // The archive would miss the copied rows, whose stamps are old.
  if (endsArchive) endArchivePins(context);
  for (const [key, value] of catalogWrites) context.setSystem(key, value);
  context.setSystem(recordKey, record);
  return true;
}

/**
 * Tells the decision, or makes one impossible. Without a record the home's lock may still be on its way. Then the epoch
 * rises, and a coordinator does not decide an attempt during which that has happened.
 */
function applyResolveCommit(context: CommandContext): Result | null {
  const record = recordOf(context);
  if (record !== null && !isLock(record)) return writtenResult(decodeDecision(record).stamp);
  if (record !== null) return setRecord(context, null) ? integerResult(0) : null;
  if (!context.hasRoom(EPOCH_KEY.length + EPOCH_BYTES, 1)) return null;
  context.setSystem(EPOCH_KEY, encodeWhole(u32, (epochOf(context) + 1) >>> 0));
  return NIL;
}

function applyForgetCommit(context: CommandContext): Result | null {
  return recordOf(context) === null || setRecord(context, null) ? OK : null;
}

/** Writes the versions of a part and replaces its lock. Leaves room for the outcome of a session. */
function writePart(
  context: CommandContext,
  lock: LockPlaces,
  encoded: EncodedList | null,
  stamp: Stamp,
  record: Uint8Array | null,
): boolean {
  const recordKey = context.command.key();
  const sent = encoded === null ? [] : writePlaces(encoded);
  const writes = (sent.length > 0 ? sent : writePlaces(lock.staged)).filter(({ position }) => {
    const locked = lock.keys[position];
    // A moment before the fence must see the whole transaction. Replicas may differ here, but only such a pin reads the
    // bucket.
    return (
      locked !== undefined && (!context.fences.has(locked.bucket) || context.store.pins.holdsFenced(locked.bucket))
    );
  });
  let byteCount = recordKey.length + (record?.length ?? 0) + OUTCOME_BYTES_MAX + context.longResultBytes;
  let pageCount = 0;
  for (const { position, value, cause } of writes) {
    byteCount += lengthOf(lock.keys[position]!) + lengthOf(value);
    if (value !== null && isPatch(cause)) pageCount += measurePatch(value).pageCount;
  }
  const versionCount = writes.length + pageCount + 1 + OUTCOME_VERSIONS_MAX;
  if (!context.hasRoom(byteCount + pageCount * PAGE_KEY_BYTES, versionCount)) return false;
  for (let first = 0; first < writes.length; first += KEYS_AHEAD_MAX) {
    AHEAD.count = Math.min(KEYS_AHEAD_MAX, writes.length - first);
    AHEAD.valueBytes = lengthOf(writes[first]!.value);
    for (let i = 0; i < AHEAD.count; i++) {
      const { bucket, bytes, start, end } = lock.keys[writes[first + i]!.position]!;
      AHEAD.hashes[i] = murmur3(bytes, start, end, bucket);
    }
    context.store.active.warm(AHEAD);
    for (let i = 0; i < AHEAD.count; i++) {
      const write = writes[first + i]!;
      context.setAt(stamp, lock.keys[write.position]!, AHEAD.hashes[i]!, write);
    }
  }
  context.setSystem(recordKey, record);
  if (lock.waitPolicy === WaitPolicy.first || lock.waitPolicy === WaitPolicy.following) notePart(context, lock.part);
  return true;
}

/** A query that was admitted before the first lock may be read between two parts. */
function notePart(context: CommandContext, part: number): void {
  const { command, store } = context;
  const attempt = `${byteString(streamPrefix(command.key()))}${sequenceOf(command.value())}`;
  if (lockRecords(context).some((other) => readLockHead(other).part !== part)) store.moments.partlyWritten.add(attempt);
  else store.moments.partlyWritten.delete(attempt);
}

function lengthOf(range: ByteRange | null): number {
  return range === null ? 0 : range.end - range.start;
}

/** The record of the command's attempt, or null. */
function recordOf(context: CommandContext): Uint8Array | null {
  const { command, store } = context;
  if (!context.isPresent()) return null;
  const record = slabCopy(store.valueBytes.subarray(store.valueStart, store.valueEnd));
  return sequenceOf(record) === sequenceOf(command.value()) ? record : null;
}

function lockOf(context: CommandContext): LockPlaces | null {
  const record = recordOf(context);
  return record !== null && isLock(record) ? lockPlaces(record) : null;
}

function setRecord(context: CommandContext, record: Uint8Array | null): boolean {
  return record === null ? context.remove() : context.put(record, 0, record.length, 0);
}

function epochOf(context: CommandContext): number {
  const value = context.systemValue(EPOCH_KEY);
  return value === null ? 0 : readU32(value, 0);
}
