/**
 * Decides what becomes of the unanswered requests of an epoch that has ended (epoch.ts). It does no I/O.
 *
 *   ask      The present leader closes the epoch, and looks up the receipts of its writes (record/receipt-format.ts).
 *   learn    A write with a receipt gets its result. One without never ran, if the receipts are whole from the index
 *            that was committed when it was made. Otherwise its outcome stays unknown, and it is never sent again.
 *   settle   The rest is sent again, unless that would change the order of its connection. A read that a write of its
 *            connection has passed is repeated in the state before that write.
 *
 * Main thread only.
 */
import { compareBytes } from "../../core/bytes/bytes.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import type { Stamp } from "../../core/stamp.ts";
import { bytesIn, CommandType, rangeOf } from "../../record/command-format.ts";
import type { FoundReceipts } from "../../record/receipt-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { RESULT } from "../../record/result-format.ts";
import { decodeLock, type Lock } from "../../record/system/commit-format.ts";
import { encodeTransaction } from "../../record/transaction-format.ts";
import { bucketOf, CallType, keyOf, type Operation } from "../api/operation.ts";
import { waiterOf } from "../api/request.ts";
import { Write } from "../api/write.ts";
import { type Claim, claimOf, ClaimTable } from "../locks/claims.ts";
import { CLOSING_REQUESTS_MAX } from "./forward-format.ts";
import type { Request } from "./epoch-request.ts";
import { requestsOf, type ForwardEpoch } from "./epoch.ts";

export const LOST = errorResult(
  "UNKNOWN_OUTCOME",
  "the leader was lost before it answered; the write may or may not take effect",
);
export const READ_LOST = errorResult("UNAVAILABLE", "the leader was lost before it answered; it is safe to retry");
export const NOT_EXECUTED = errorResult("UNAVAILABLE", "the leader was lost; the write was not executed");

/** A read that was sent as a write has no unknown outcome, because it is safe to repeat. */
export function asReadResult(result: Result): Result {
  return result.kind === "error" && result.code === "UNKNOWN_OUTCOME" ? READ_LOST : result;
}

/** The writes whose outcome is missing, and those whose stamp an unanswered read needs. */
export function requestsToAsk(epoch: ForwardEpoch): Request[] {
  const unknown = epoch.unanswered().filter(({ isWrite, state }) => isWrite && state !== "returned");
  const passing = epoch.chains
    .filter(({ firstRead }) => firstRead !== null)
    .flatMap(requestsOf)
    .filter(({ state, isAfterRead }) => state === "answered" && isAfterRead);
  return [...unknown, ...passing].filter(({ isAsked }) => !isAsked).slice(0, CLOSING_REQUESTS_MAX);
}

/** Takes the answer to a question. Returns the requests that have run, with their results. */
export function learn(asked: readonly Request[], { wholeFromIndex, outcomes }: FoundReceipts): [Request, Result][] {
  const found: [Request, Result][] = [];
  for (const [place, request] of asked.slice(0, outcomes.length).entries()) {
    const outcome = outcomes[place] ?? null;
    request.isAsked = true;
    request.past = outcome?.past ?? null;
    if (request.state === "answered") continue;
    const isWhole = request.sinceIndex + 1 >= wholeFromIndex;
    // Scripts may commit several times, so one of their notes may be missing.
    const isFinal = isWhole || request.operation!.work.kind === "write";
    const result =
      outcome !== null && outcome.answers.length > 0 && isFinal ? outcome.answers.map(decoded).reduce(merged) : null;
    if (result !== null) found.push([request, result]);
    else if (outcome === null && isWhole) request.state = "returned";
  }
  return found;
}

function decoded(answer: Uint8Array): Result {
  return decodeWhole(RESULT, answer) ?? LOST;
}

/** The replies of scripts from two notes. */
function merged(earlier: Result, later: Result): Result {
  if (earlier.kind !== "results" || later.kind !== "results") return LOST;
  const results = later.results.map((reply, place) =>
    reply.kind === "nil" ? (earlier.results[place] ?? reply) : reply,
  );
  return { kind: "results", results };
}

export interface Settlement {
  readonly failed: [Request, Result][];
  /** Each request with the operation that takes its place. */
  readonly repeated: [Request, Operation][];
}

/** Call it when nothing more can be learned. */
export function settle(epoch: ForwardEpoch): Settlement {
  const settlement: Settlement = { failed: [], repeated: [] };
  const loose = epoch.unanswered().filter(({ chain }) => chain === null);
  for (const requests of [...epoch.chains.map(requestsOf), ...loose.map((request) => [request])])
    settleInOrder(requests, settlement);
  return settlement;
}

/** What has taken effect behind a request of the same connection. */
interface Successors {
  /** Whether a write must not be executed any more. A lock does not count, because it may pass writes of other keys. */
  readonly blockWrite: boolean;
  /** The state in which a read is repeated: the present one, that before a stamp, or none. */
  readonly readAt: "now" | Stamp | "gone";
  /** If `readAt` is due to a lock: that lock, and what has taken effect behind it. */
  readonly passing?: { readonly lock: Lock; readonly later: Successors };
}

function settleInOrder(requests: readonly Request[], { failed, repeated }: Settlement): void {
  const successors = successorsOf(requests);
  const isLockedOut = lockedOutAmong(requests);
  const wholeJoints = wholeJointsOf(requests);
  const joints = Map.groupBy(
    requests.filter(({ state }) => state !== "answered"),
    ({ jointId }) => jointId,
  );
  let repeatsWrite = false;
  for (const [place, request] of requests.entries()) {
    if (request.state === "answered") continue;
    const operation = request.operation!;
    const { blockWrite } = successors[place]!;
    let next: Operation | Result;
    if (!request.isWrite) {
      // A read behind a write that never ran has not run either, so only a lock on other keys can have passed it.
      const reads = request.jointId === 0 ? [request] : joints.get(request.jointId)!;
      const readAt: Successors["readAt"] = repeatsWrite ? "now" : stateFor(reads, successors[place]!);
      next = wholeJoints.has(request.jointId) ? repeatedRead(request, readAt) : READ_LOST;
    } else if (request.state !== "returned") next = LOST;
    else next = !isLock(operation) && (blockWrite || isLockedOut(place)) ? NOT_EXECUTED : operation;
    repeatsWrite ||= request.isWrite && next === operation && !isLock(request.operation);
    if ("kind" in next) failed.push([request, next]);
    else repeated.push([request, next]);
  }
}

/** The joints of which no read has been answered, and 0. The others cannot see one state any more. */
function wholeJointsOf(requests: readonly Request[]): ReadonlySet<number> {
  const joints = new Set([0]);
  for (const request of requests) {
    if (request.jointId === 0) continue;
    if (request.state === "answered") joints.delete(request.jointId);
    else if (request.jointId === request.sequence) joints.add(request.jointId);
  }
  return joints;
}

function successorsOf(requests: readonly Request[]): Successors[] {
  const all = new Array<Successors>(requests.length);
  let later: Successors = { blockWrite: false, readAt: "now" };
  for (let place = requests.length - 1; place >= 0; place--) {
    const request = requests[place]!;
    all[place] = later;
    if (!mayHaveTakenEffect(request)) continue;
    const lock = lockOf(request.operation);
    const blockWrite = later.blockWrite || blocksWrites(request);
    later = { blockWrite, readAt: request.past ?? "gone", ...(lock !== null && { passing: { lock, later } }) };
  }
  return all;
}

function mayHaveTakenEffect({ isWrite, state, mayHaveRun, past }: Request): boolean {
  return (isWrite && (state === "open" || state === "lost")) || mayHaveRun || past !== null;
}

/**
 * Tells whether a later lock has a key of the write at a place. That happens if the leader has refused the write or has
 * never seen it. A repetition would then overwrite the later transaction.
 */
function lockedOutAmong(requests: readonly Request[]): (place: number) => boolean {
  const locks = new ClaimTable<{ readonly claim: Claim; readonly place: number }>();
  for (const [place, request] of requests.entries())
    if (isLock(request.operation) && mayHaveTakenEffect(request))
      locks.add({ claim: claimOf(request.operation!.work)!, place });
  return (place) => {
    const claim = locks.owners.size === 0 ? null : claimOf(requests[place]!.operation!.work);
    return claim !== null && locks.conflict(claim, (lock) => lock.place > place) !== undefined;
  };
}

/**
 * A lock on other keys may have passed a write that waited at the leader, and the read behind it (lock-gate.ts). The
 * state before such a lock lacks that write, so the lock must not decide the state of the read. `reads` are those that
 * must see one state.
 */
function stateFor(reads: readonly Request[], successors: Successors): Successors["readAt"] {
  if (successors.passing === undefined || !reads[0]!.operation!.afterOwnWrite) return successors.readAt;
  const readKeys = reads.map(({ operation }) => keyOf(operation!.work));
  const isRead = (key: Uint8Array): boolean =>
    readKeys.some((read) => read === null || compareBytes(bytesIn(read), key) === 0);
  const mayCover = ({ keys, ranges }: Lock): boolean => ranges.length > 0 || keys.some(({ key }) => isRead(key));
  let first = successors;
  while (first.passing !== undefined && !mayCover(first.passing.lock)) first = first.passing.later;
  return first.readAt;
}

function lockOf(operation: Operation | null): Lock | null {
  return isLock(operation) && operation?.work.kind === "write" ? decodeLock(bytesIn(operation.work.value)) : null;
}

/** A hold reads only after the earlier writes on its keys are committed. Otherwise its answer reports a failure. */
function blocksWrites({ operation }: Request): boolean {
  const isHold = operation?.work.kind === "call" && operation.work.type === CallType.hold;
  return !isHold && !isLock(operation);
}

function repeatedRead({ operation, state }: Request, at: Successors["readAt"]): Operation | Result {
  const { work } = operation!;
  // A call may have changed the memory of its leader, so only its caller can repeat it. A deposed leader also
  // returns a call for a moment that it has begun.
  if (work.kind === "call") return state === "returned" && work.type !== CallType.takeMoment ? operation! : READ_LOST;
  if (at === "now" || work.kind !== "read") return operation!;
  const { read } = work;
  // The other kinds of read belong to no connection that writes, or name their moment themselves.
  if (read.type !== "get" && read.type !== "stamped") return operation!;
  if (at === "gone") return READ_LOST;
  const { bucket, key, metadataOnly } = read;
  const manner =
    read.type === "get"
      ? { isStamped: false, isWatched: false, query: read.query ?? null }
      : { isStamped: true, isWatched: read.isWatched, query: null };
  const before = { type: "before", bucket, stamp: at, key, metadataOnly, ...manner } as const;
  return { ...operation!, work: { kind: "read", read: before } };
}

export function isLock(operation: Operation | null): boolean {
  return operation?.work.kind === "write" && operation.work.type === CommandType.lockPart;
}

/**
 * One transaction in the place of plain reads that must see one state. It answers their waiters. After a fence it is
 * submitted again as a whole, so it stays atomic even if its keys now lie in several shards.
 */
export function jointRead(reads: readonly Operation[]): Operation {
  const first = reads[0]!;
  const operations = reads.map(({ work }) => {
    const { key, metadataOnly } = (work as { read: { key: Uint8Array; metadataOnly: boolean } }).read;
    return { kind: "read", key, metadataOnly } as const;
  });
  const value = encodeTransaction({ conditions: [], operations });
  const work = new Write().set(CommandType.transaction, rangeOf(operations[0]!.key), rangeOf(value));
  work.bucket = bucketOf(first.work);
  const waiter = waiterOf((result) => {
    const failure = asReadResult(result);
    for (const [place, read] of reads.entries())
      read.waiter.resolve(read.tag, result.kind === "results" ? result.results[place]! : failure);
  });
  return { ...first, work, waiter };
}
