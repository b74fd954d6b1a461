/**
 * One attempt at a two-phase commit. The node of the client coordinates it and stores nothing: every state is in a Raft log.
 *
 *   lock       each part logs its lock, and answers with the versions of its keys
 *   evaluate   the coordinator computes results and plain writes (keys/workspace.ts)
 *   stage      only for large transactions: each part logs its writes
 *   decide     the home shard logs the decision with the writes of all parts, if its lock still stands. This is the commit, and
 *              the client is answered
 *   finish     the other parts log their writes, with the stamp of the decision, and drop their locks
 *
 * Invariant: a part drops its lock without writing only after a decision has become impossible (recovery.ts). So at the decision
 * all locks stand, and the transaction takes effect at that instant.
 *
 * A transaction that only reads takes holds instead (lock-calls.ts). If all have lasted until their release, they stood together.
 * Main thread only.
 */
import { assert } from "../../core/assert.ts";
import { retryOf } from "../../core/errors.ts";
import { HybridClock, type Stamp, stampMilliseconds } from "../../core/stamp.ts";
import { CONFLICT, TOO_LARGE } from "../../keys/evaluation.ts";
import { Workspace } from "../../keys/workspace.ts";
import { CommandType, type Once } from "../../record/command-format.ts";
import {
  type AttemptId,
  type Decision,
  encodeDecision,
  encodeLock,
  lockAnswerIn,
  Manner,
  type PartWrite,
  Wanted,
} from "../../record/commit-format.ts";
import { errorResult, NIL, type Result } from "../../record/result.ts";
import { keptForm, NOT_KEPT_TEXT } from "../../record/session-format.ts";
import { CallType } from "../call-type.ts";
import type { RoutingParts } from "../dispatcher.ts";
import type { ConnectionOrdering } from "../operation.ts";
import { expiryBy } from "../own-times.ts";
import type { CommitJob } from "./job.ts";
import { type Part, partBytes, type Plan } from "./plan.ts";
import { BULK_READ_BYTES_MAX, TOO_MUCH_READ } from "./read-results.ts";
import { abortOf, finishesOf, resolve, type ShardWork, stepCommand, type Steps } from "./steps.ts";

/** Larger transactions are staged. */
const DECISION_BYTES_MAX = 256 * 1024;
/** Of a part in a decision. */
const PART_ENTRY_BYTES = 6;
/** What every memtable has room for beyond a key, a value and the outcome of a session (core/arena-bytes.ts). */
const SPARE_BYTES = 2048;
/** Keys that are worked on before other clients get a turn. */
export const KEYS_PER_TURN = 2048;

const UNDECIDED = errorResult(
  "UNKNOWN_OUTCOME",
  "the commit was not confirmed; the transaction took effect as a whole or not at all",
);
const OUTLIVED = errorResult("UNAVAILABLE", "the transaction could not keep its locks; nothing was done");

/** `again`: nothing was done, and another attempt may succeed. `fencedIn`: a shard that has refused the id of a bucket. */
export type Ending =
  | { readonly kind: "done"; readonly result: Result }
  | { readonly kind: "again"; readonly cause: Result; readonly fencedIn?: number };

export interface AttemptTerms {
  readonly node: RoutingParts;
  readonly ordering: ConnectionOrdering;
  readonly job: CommitJob;
  readonly plan: Plan;
  readonly id: AttemptId;
  readonly leaseMs: number;
  readonly valueBytesMax: number;
  /** It takes its locks one after the other and waits for them. Otherwise it asks for all at once, and gives up at a conflict. */
  readonly isPatient: boolean;
  /** The last known epoch of each shard. */
  readonly epochs: number[];
}

const AGAIN: Ending = { kind: "again", cause: OUTLIVED };

export class Attempt {
  /** What releases its locks. The caller delivers it. */
  closing: readonly ShardWork[] = [];
  /** False: a request may still arrive or a lock may be left, so the stream must not be used again. */
  isClean = true;
  readonly #terms: AttemptTerms;
  readonly #parts: readonly Part[];
  readonly #home: number;
  /** As known before the first lock was sent. */
  readonly #epoch: number;
  readonly #once: Once | undefined;
  /** Parts that may have a lock. */
  #locked: Part[] = [];
  readonly #found: Result[][] = [];
  readonly #newest = new HybridClock();
  #readBytes = 0;

  constructor(terms: AttemptTerms) {
    this.#terms = terms;
    this.#parts = terms.plan.parts;
    this.#home = this.#parts[0]!.shard;
    this.#epoch = terms.epochs[this.#home] ?? 0;
    this.#once = terms.job.isUnlogged ? undefined : terms.job.options?.once;
    // A client's retry must wait for its first request, to find that one's outcome.
    const first = this.#parts[0]!.keys[0];
    if (this.#once !== undefined && first !== undefined) first.isExclusive = true;
  }

  *run(): Steps<Ending> {
    if (!this.#fits([])) return done(TOO_LARGE);
    const ending = (yield* this.#lock()) ?? (yield* this.#terms.job.isUnlogged ? this.#read() : this.#commit());
    if (this.#locked.length > 0) this.closing = this.#releases();
    return ending;
  }

  /** Null if all locks are taken. */
  *#lock(): Steps<Ending | null> {
    const { isPatient, job } = this.#terms;
    const rounds = isPatient ? this.#parts.toSorted((a, b) => a.shard - b.shard).map((part) => [part]) : [this.#parts];
    for (const parts of rounds) {
      const results = yield parts.map((part) => this.#lockRequest(part));
      const ending = parts.map((part, i) => this.#takeAnswer(part, results[i]!)).find((one) => one !== null);
      if (ending !== undefined) return ending;
      for (const part of parts) {
        const found = this.#found[part.number]!;
        if (job.isUnlogged) yield* this.#readRest(part, found);
        const error =
          this.#readBytes > BULK_READ_BYTES_MAX ? TOO_MUCH_READ : found.find(({ kind }) => kind === "error");
        if (error !== undefined) return this.#refused(part, error);
      }
    }
    return null;
  }

  #lockRequest(part: Part): ShardWork {
    const { id, job, ordering } = this.#terms;
    const { shard, number } = part;
    const body = this.#encoded(part, []);
    if (job.isUnlogged) return { shard, ordering, work: { kind: "call", type: CallType.hold, body } };
    return {
      shard,
      ordering,
      work: stepCommand(CommandType.lockPart, id.stream, number, body, number === 0 ? this.#once : undefined),
    };
  }

  #encoded({ number: part, keys, ranges, manner }: Part, staged: readonly PartWrite[]): Uint8Array {
    const {
      id: { stream, sequence },
      leaseMs,
      isPatient,
    } = this.#terms;
    return encodeLock({
      sequence,
      stream,
      part,
      home: this.#home,
      leaseMs,
      manner: isPatient ? manner : Manner.impatient,
      keys,
      ranges,
      staged,
    });
  }

  #takeAnswer(part: Part, result: Result): Ending | null {
    if (result.kind === "nil") return AGAIN;
    this.#locked.push(part);
    if (result.kind === "error") return this.#refused(part, result);
    const answer = lockAnswerIn(result.kind === "written" ? result.result : result);
    // The session has executed the transaction before.
    if (answer === null) return done(result);
    this.#found[part.number] = [...answer.found];
    for (const one of answer.found) if (one.kind === "stamped") this.#readBytes += one.value.length;
    this.#newest.observe(answer.stamp.high, answer.stamp.low);
    if (part.number !== 0 || this.#terms.job.isUnlogged || answer.epoch === this.#epoch) return null;
    // Another part may have been aborted before the home's lock arrived.
    this.#terms.epochs[this.#home] = answer.epoch;
    return AGAIN;
  }

  #refused({ shard }: Part, cause: Result): Ending {
    this.isClean = false;
    if (cause.kind !== "error") return AGAIN;
    if (cause.code === "FENCED") return { kind: "again", cause, fencedIn: shard };
    if (cause.code === "UNAVAILABLE") return { kind: "again", cause };
    // A lock changes nothing, whether it has arrived or not.
    return cause.code === "UNKNOWN_OUTCOME" && cause.message !== NOT_KEPT_TEXT ? AGAIN : done(cause);
  }

  /** Reads the values for which the answer to a hold had no room. */
  *#readRest({ shard, keys, manner }: Part, found: Result[]): Steps<void> {
    const isLeft = (one: Result): boolean => one.kind === "error" && one.code === "TOO_LARGE";
    if (manner === Manner.sole && !found.some(isLeft)) this.#locked = [];
    for (const { bucket, key, wanted, position } of keys) {
      if (!isLeft(found[position]!) || this.#readBytes > BULK_READ_BYTES_MAX) continue;
      const read = { type: "stamped", bucket, key, metadataOnly: wanted !== Wanted.value, isWatched: false } as const;
      const [result = NIL] = yield [{ shard, work: { kind: "read", read } }];
      found[position] = result;
      if (result.kind === "stamped") this.#readBytes += result.value.length;
    }
  }

  *#read(): Steps<Ending> {
    const released = yield this.#releases();
    const failed = released.find(({ kind }) => kind !== "integer");
    if (failed !== undefined) return this.#refused(this.#parts[0]!, failed);
    return done((yield* this.#evaluate(this.#terms.node.time.wallMs())).result);
  }

  *#commit(): Steps<Ending> {
    const {
      id: { stream, sequence },
      valueBytesMax,
    } = this.#terms;
    const { result, writes } = yield* this.#evaluate(stampMilliseconds(this.#newest.high, this.#newest.low));
    if (!this.#fits(writes)) return done(TOO_LARGE);
    const byteCount = this.#parts.reduce((sum, part) => sum + partBytes(part, writes[part.number]!), 0);
    const isStaged = this.#parts.length > 1 && byteCount > Math.min(DECISION_BYTES_MAX, valueBytesMax);
    for (const part of isStaged ? this.#parts : []) {
      const staged = writes[part.number]!.splice(0);
      if (staged.length === 0) continue;
      const [answer = NIL] = yield [
        {
          shard: part.shard,
          work: stepCommand(CommandType.stagePart, stream, part.number, this.#encoded(part, staged)),
        },
      ];
      if (answer.kind !== "ok") return this.#refused(part, answer);
    }
    const parts = this.#parts.map(({ shard, number }) => ({ shard, writes: writes[number]! }));
    return yield* this.#decide({ sequence, stream, stamp: this.#newest, parts }, result);
  }

  *#decide(decision: Decision, result: Result): Steps<Ending> {
    const value = encodeDecision(decision, this.#once === undefined ? null : keptForm(result));
    const [answer = NIL] = yield [
      { shard: this.#home, work: stepCommand(CommandType.decideCommit, decision.stream, 0, value, this.#once) },
    ];
    if (answer.kind === "written" && answer.result.kind === "ok")
      return this.#committed(decision, { high: answer.stampHigh, low: answer.stampLow }, result);
    if (answer.kind !== "error" || retryOf(answer.code) === "safe") return this.#refused(this.#parts[0]!, answer);
    this.isClean = false;
    const verdict = yield* resolve(this.#home, decision);
    if (typeof verdict !== "string") return this.#committed(decision, verdict, result);
    // The locks must stay while a commit is possible.
    if (verdict === "unanswered") this.#locked = [];
    return verdict === "aborted" ? AGAIN : done(UNDECIDED);
  }

  #committed(decision: Decision, stamp: Stamp, result: Result): Ending {
    this.#locked = [];
    this.closing = finishesOf(decision, stamp);
    return done(
      result.kind === "error" ? result : { kind: "written", stampHigh: stamp.high, stampLow: stamp.low, result },
    );
  }

  /** The job works with this node's times, like its client. */
  *#evaluate(nowMs: number): Steps<{ readonly result: Result; readonly writes: readonly PartWrite[][] }> {
    const { node, job, plan, valueBytesMax } = this.#terms;
    const { aheadMs } = node.time;
    const writes = this.#parts.map((): PartWrite[] => []);
    if (!job.ranges.every(({ count }, i) => this.#countOf(i) === count)) return { result: CONFLICT, writes };
    const workspace = new Workspace(nowMs - aheadMs, valueBytesMax);
    const nextTurn = (resume: () => void): void => node.later(resume);
    let count = 0;
    for (const { keys, number } of this.#parts) {
      for (const { ref, key, wanted, position } of keys) {
        if (wanted === Wanted.nothing) continue;
        const found = this.#found[number]![position]!;
        workspace.load(
          ref.name,
          key,
          found.kind === "stamped" ? { ...found, expiryMs: expiryBy(found.expiryMs, -aheadMs) } : null,
        );
        if (++count % KEYS_PER_TURN === 0) yield nextTurn;
      }
    }
    const evaluation = job.evaluate(workspace);
    let step = evaluation.next();
    for (; step.done !== true; step = evaluation.next()) if (++count % KEYS_PER_TURN === 0) yield nextTurn;
    for (const { bucket, key, value, expiryMs, cause } of step.value.kind === "error" ? [] : workspace.writes()) {
      const planned = plan.find(bucket, key);
      assert(planned?.isExclusive === true, "a transaction writes only keys that it has locked exclusively");
      writes[planned.part]!.push({ position: planned.position, cause, expiryMs: expiryBy(expiryMs, aheadMs), value });
      if (++count % KEYS_PER_TURN === 0) yield nextTurn;
    }
    return { result: step.value, writes };
  }

  /** The keys in a range, over all shards. */
  #countOf(range: number): number {
    const counts = this.#parts.map(({ number, keys }) => this.#found[number]![keys.length + range]);
    return counts.reduce((sum, one) => sum + (one?.kind === "integer" ? Number(one.value) : 0), 0);
  }

  /** A command that no memtable can take would stop its shard. */
  #fits(writes: readonly (readonly PartWrite[])[]): boolean {
    const bytesMax = this.#terms.valueBytesMax + SPARE_BYTES;
    const listBytes = this.#parts.length * PART_ENTRY_BYTES;
    return (
      this.#terms.job.isUnlogged ||
      this.#parts.every(
        (part) => partBytes(part, writes[part.number] ?? []) + (part.number === 0 ? listBytes : 0) <= bytesMax,
      )
    );
  }

  /** The requests that end its locks without writing. */
  #releases(): readonly ShardWork[] {
    return this.#locked.splice(0).map((part) => {
      if (!this.#terms.job.isUnlogged) return abortOf(part.shard, this.#terms.id, part.number);
      return {
        shard: part.shard,
        work: { kind: "call", type: CallType.release, body: this.#encoded({ ...part, keys: [] }, []) },
      };
    });
  }
}

function done(result: Result): Ending {
  return { kind: "done", result };
}
