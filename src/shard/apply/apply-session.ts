/**
 * Commands of client sessions, each executed once however often it is sent. A session is opened in every shard before
 * its use, and expires after its time to live without use, by the stamps of the log. Each command has a sequence
 * number. Its result is kept until the client uses the number SESSION_WINDOW higher, which confirms the receipt. So a
 * client has at most that many commands in flight, and retries none later than the time to live after its first
 * attempt. A retry gets the first result. FENCED is not kept, because the command is sent again with the new id.
 *
 * The command that opens a session says which limit applies, and the stored session says whether its expiries are
 * rounded. So an old log keeps its outcomes.
 *
 * Sessions are ordinary versions in a hidden bucket. Shard thread.
 */

import { compareBytes } from "../../core/bytes/bytes.ts";
import { SESSION_BUCKET } from "../../core/ids.ts";
import { isAbove, stampOf } from "../../core/stamp.ts";
import { writeRow } from "../../keys/command-table.ts";
import { CAUSED } from "../../record/error-cause-format.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import {
  decodeKeptResult,
  decodeSessionTtl,
  encodeKeptResult,
  encodeSession,
  isRoundedSession,
  keptForm,
  keptSequence,
  OPEN_SESSIONS_PREFIX,
  RESULT_BYTES_MAX,
  resultKey,
  SESSION_ROOM_BYTES,
  sessionKey,
  sessionOpening,
} from "../../record/system/session-format.ts";
import { isVisible } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";

/** Open sessions of one shard. With the client's default lifetime, 500 clients a second may end without closing. */
const SESSIONS_MAX = 65_536;
/** The limit for an opening without MODIFIER_ROUNDED. */
const UNROUNDED_SESSIONS_MAX = 4096;
/** A full shard counts its sessions again after each expiry. Rounding makes it do that only once in this time. */
const EXPIRY_STEP_MS = 1000;
/** The command's own version, the result, and the session itself when its time is extended. */
const WRITES_MAX = 3;
/** Most bytes and versions of a stored outcome. */
export const OUTCOME_BYTES_MAX = SESSION_ROOM_BYTES + RESULT_BYTES_MAX;
export const OUTCOME_VERSIONS_MAX = WRITES_MAX - 1;
/** Room for a number, and for the framing of keys and values. */
const SHORT_VALUE_BYTES = 64;

const NO_SUCH_SESSION = errorResult(
  "SESSION_GONE",
  "the session has ended; what it has not heard of may have been carried out",
);
const BUCKET_MOVED = errorResult(
  "SESSION_GONE",
  "the bucket has moved since the session began; what it has not heard of may have been carried out",
);
const TOO_OLD = errorResult("SESSION_GONE", "the command is older than what the session remembers");
const NO_TIME = errorResult("INVALID_ARGUMENT", "a session lives for some milliseconds");

interface OpenSession {
  readonly value: Uint8Array;
  readonly ttlMs: number;
  readonly expiryMs: number;
}

export function applyOpenSession(context: CommandContext): Result | null {
  const { sessionId, modifiers } = context.command;
  const ttlMs = decodeSessionTtl(context.command.value());
  if (ttlMs === 0) return NO_TIME;
  const known = timeOf(context);
  const isNew = known === null;
  const value = encodeSession(modifiers, ttlMs, isNew ? stampOf(context.command) : sessionOpening(known.value));
  const sessionsMax = isRoundedSession(value) ? SESSIONS_MAX : UNROUNDED_SESSIONS_MAX;
  if (isNew && isFull(context, sessionsMax)) return CAUSED.tooManySessions;
  if (!context.hasRoom(SESSION_ROOM_BYTES, 1)) return null;
  const expiryMs = expiryOf(value, context.nowMs + ttlMs);
  context.sessions.opened(isNew, expiryMs);
  context.set(SESSION_BUCKET, sessionKey(sessionId), value, expiryMs);
  return OK;
}

/** Its results expire later. */
export function applyCloseSession(context: CommandContext): Result | null {
  if (!context.hasRoom(SESSION_ROOM_BYTES, 1)) return null;
  if (timeOf(context) !== null) context.sessions.closed();
  context.set(SESSION_BUCKET, sessionKey(context.command.sessionId), null, 0);
  return OK;
}

/**
 * The result of a session's command that was carried out before; null: it was not. The result was kept under the stamp
 * of that first command, so it comes as `written`. A two-phase commit keeps its own stamp with the result.
 * `bucket` has the key that has led the command to this shard. If it has moved, the result may lie in another shard.
 */
export function knownOutcome(context: CommandContext, bucket: number = SESSION_BUCKET): Result | null {
  const { sessionId, sequence } = context.command;
  const session = timeOf(context);
  if (session === null) return NO_SUCH_SESSION;
  const value = context.valueAt(SESSION_BUCKET, resultKey(sessionId, sequence));
  if (value === null || keptSequence(value) < sequence) {
    const movedAt = context.store.settings.of(bucket)?.more.movedAt;
    return movedAt === undefined || isAbove(sessionOpening(session.value), movedAt) ? null : BUCKET_MOVED;
  }
  const kept = decodeKeptResult(value);
  if (kept.sequence > sequence) return TOO_OLD;
  if (kept.result.kind === "error" || kept.result.kind === "written") return kept.result;
  const { stampHigh, stampLow } = context.store;
  return { kind: "written", stampHigh, stampLow, result: kept.result };
}

/**
 * Whether there is room for any write of the command and its outcome. A transaction checks again when it knows its
 * size.
 */
export function hasRoomForOnce(context: CommandContext): boolean {
  const { command } = context;
  const byteCount = command.keyEnd - command.keyStart + longestValue(context) + OUTCOME_BYTES_MAX;
  return context.hasRoom(byteCount, WRITES_MAX);
}

/** Stores the result, and extends the session if half its lifetime is over. The caller has checked the room. */
export function keepOutcome(context: CommandContext, result: Result): void {
  const { sessionId, sequence } = context.command;
  const { nowMs, longResultBytes } = context;
  const time = timeOf(context);
  if (time === null) return;
  const whole = encodeKeptResult({ sequence, result });
  const kept =
    whole.length > RESULT_BYTES_MAX + longResultBytes
      ? encodeKeptResult({ sequence, result: keptForm(result) })
      : whole;
  context.set(SESSION_BUCKET, resultKey(sessionId, sequence), kept, expiryOf(time.value, nowMs + 2 * time.ttlMs));
  if (time.expiryMs - nowMs > time.ttlMs / 2) return;
  context.set(SESSION_BUCKET, sessionKey(sessionId), time.value, expiryOf(time.value, nowMs + time.ttlMs));
}

/** Results are rounded like their session. Otherwise a short session would outlive them, and execute a retry again. */
function expiryOf(sessionValue: Uint8Array, dueMs: number): number {
  return isRoundedSession(sessionValue) ? Math.ceil(dueMs / EXPIRY_STEP_MS) * EXPIRY_STEP_MS : dueMs;
}

function longestValue(context: CommandContext): number {
  const { command, valueBytesMax } = context;
  const copied = writeRow(command.type)?.copied ?? 0;
  if (typeof copied === "number") return Math.max(SHORT_VALUE_BYTES, Math.min(valueBytesMax, copied));
  if (copied === "given") return command.valueEnd - command.valueStart;
  // The present value is written again, and may exceed a limit that was lowered.
  return Math.max(valueBytesMax, context.exists() ? context.store.valueEnd - context.store.valueStart : 0);
}

/** The open session of the command, or null. */
function timeOf(context: CommandContext): OpenSession | null {
  const value = context.valueAt(SESSION_BUCKET, sessionKey(context.command.sessionId));
  return value === null ? null : { value, ttlMs: decodeSessionTtl(value), expiryMs: context.store.expiryMs };
}

/** Whether no more sessions may be open. */
function isFull(context: CommandContext, sessionsMax: number): boolean {
  const { sessions, nowMs } = context;
  if (sessions.atMost >= sessionsMax && nowMs >= sessions.exactUntilMs) countOpen(context);
  return sessions.atMost >= sessionsMax;
}

function countOpen(context: CommandContext): void {
  using cursor = context.store.cursor();
  let count = 0;
  let firstExpiryMs = Number.POSITIVE_INFINITY;
  let last: Uint8Array | null = null;
  for (cursor.seek(SESSION_BUCKET, OPEN_SESSIONS_PREFIX); cursor.valid; cursor.next()) {
    if (cursor.bucket !== SESSION_BUCKET || cursor.key[0] !== OPEN_SESSIONS_PREFIX[0]) break;
    const isOlder = last !== null && compareBytes(last, cursor.key) === 0;
    if (isOlder) continue;
    last = cursor.key.slice();
    if (!isVisible(cursor.kind, cursor.expiryMs, context.nowMs)) continue;
    count += 1;
    firstExpiryMs = Math.min(firstExpiryMs, cursor.expiryMs);
  }
  context.sessions.counted(count, firstExpiryMs);
}
