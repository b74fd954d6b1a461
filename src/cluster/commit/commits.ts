/**
 * Runs this node's two-phase commits: plans each, and makes attempts (attempt.ts) until one ends it or its time is up. The first
 * attempt asks for all locks at once and never waits. Later ones wait for their locks in the order of the shards. So there is
 * neither deadlock nor starvation, and a client never sees a conflict of locks. Main thread only.
 */
import { EMPTY_BYTES } from "../../core/bytes.ts";
import { type AttemptId, Manner } from "../../record/commit-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { TRANSACTION_KEYS_MAX } from "../../record/transaction-format.ts";
import type { Dispatcher, RoutingParts } from "../dispatcher.ts";
import { Feature } from "../features.ts";
import { ABANDONED, type ConnectionOrdering } from "../operation.ts";
import { Attempt, KEYS_PER_TURN } from "./attempt.ts";
import type { CommitJob } from "./job.ts";
import { Plan } from "./plan.ts";
import { deliver, runSteps, type ShardWork, type Steps } from "./steps.ts";

/** Of `requestTimeoutMs`: operations that meet the locks of a lost coordinator still succeed. */
const LEASE_SHARE = 0.4;
/** Added for each part, and for each MiB. */
const PART_LEASE_MS = 100;
const MIB = 1024 * 1024;
/** From the third attempt on. */
const PAUSE_MS = 10;
const IDLE_STREAMS_MAX = 4096;
const SEQUENCE_MAX = 0xffff_ffff;
/** With more keys in open transactions, further ones wait. */
const OPEN_KEYS_MAX = 2 * TRANSACTION_KEYS_MAX;

const NOT_AGREED = errorResult(
  "CROSS_SHARD",
  "a transaction over several shards or buckets needs all members to run a build that has them; nothing was done",
);

export class Commits {
  readonly #node: RoutingParts;
  readonly #dispatcher: Dispatcher;
  /** The last attempts of streams that may be used again. */
  readonly #idle: AttemptId[] = [];
  readonly #epochs: number[] = [];
  readonly #waitingForRoom: (() => void)[] = [];
  #openKeys = 0;
  readonly #counts = {
    transactions_open: 0,
    transactions_committed: 0,
    transactions_failed: 0,
    transactions_repeated: 0,
  };

  constructor(node: RoutingParts, dispatcher: Dispatcher) {
    this.#node = node;
    this.#dispatcher = dispatcher;
  }

  run(ordering: ConnectionOrdering, job: CommitJob, answer: (result: Result) => void): void {
    if (this.#node.features.isAgreed(Feature.twoPhaseCommit))
      runSteps(this.#dispatcher, this.#run(ordering, job, answer));
    else answer(NOT_AGREED);
  }

  figures(): Readonly<Record<string, number>> {
    const gates = this.#node.lanes.map(({ group }) => group.locks);
    return {
      ...this.#counts,
      transaction_locks: gates.reduce((sum, gate) => sum + gate.current().held.owners.size, 0),
      transaction_decisions: gates.reduce((sum, gate) => sum + gate.current().decisions.size, 0),
      transaction_lock_waiters: gates.reduce((sum, gate) => sum + gate.waitingCount, 0),
    };
  }

  *#run(ordering: ConnectionOrdering, job: CommitJob, answer: (result: Result) => void): Steps<void> {
    if (this.#openKeys >= OPEN_KEYS_MAX) yield (resume) => this.#waitingForRoom.push(resume);
    this.#openKeys += job.keyCount;
    this.#counts.transactions_open += 1;
    const result = yield* this.#attempts(ordering, job);
    this.#openKeys -= job.keyCount;
    this.#counts.transactions_open -= 1;
    this.#counts[result.kind === "error" ? "transactions_failed" : "transactions_committed"] += 1;
    if (this.#waitingForRoom.length > 0) this.#node.later(() => this.#admitWaiting());
    answer(result.kind === "written" && job.options?.isVersioned !== true ? result.result : result);
  }

  #admitWaiting(): void {
    while (this.#openKeys < OPEN_KEYS_MAX && this.#waitingForRoom.length > 0) this.#waitingForRoom.shift()?.();
  }

  *#attempts(ordering: ConnectionOrdering, job: CommitJob): Steps<Result> {
    const node = this.#node;
    const deadlineMs = node.time.monotonicMs() + node.settings.requestTimeoutMs;
    const valueBytesMax = node.commonValueBytesMax;
    for (let tries = 0, fencedIn: number | undefined; !ordering.hasEnded; tries++) {
      let plan = yield* this.#plan(job, valueBytesMax);
      const lookUps = this.#lookUps(plan, ordering, fencedIn);
      if (lookUps.length > 0) {
        const error = (yield lookUps).find(({ kind }) => kind === "error");
        if (error !== undefined) return error;
        plan = yield* this.#plan(job, valueBytesMax);
      }
      if (plan.parts.length === 0) return errorResult("INVALID_ARGUMENT", "a transaction locks at least one key");
      if (plan.lacksBucket)
        return errorResult("NO_BUCKET", "a bucket of the transaction was dropped; nothing was done");
      const id = this.#nextId();
      const isPatient = tries > 0 || plan.parts.some(({ manner }) => manner !== Manner.patient);
      const attempt = new Attempt({
        node,
        ordering,
        job,
        plan,
        id,
        leaseMs: this.#leaseMs(plan),
        valueBytesMax,
        isPatient,
        epochs: this.#epochs,
      });
      const ending = yield* attempt.run();
      runSteps(this.#dispatcher, this.#close(attempt, id));
      if (ending.kind === "done") return ending.result;
      if (node.time.monotonicMs() >= deadlineMs) return ending.cause;
      fencedIn = ending.fencedIn;
      this.#counts.transactions_repeated += 1;
      if (tries > 0) yield (resume) => node.time.after(PAUSE_MS, resume);
    }
    return ABANDONED;
  }

  *#plan(job: CommitJob, valueBytesMax: number): Steps<Plan> {
    const plan = new Plan(this.#node);
    let count = 0;
    for (const use of job.uses()) {
      plan.add(use);
      if (++count % KEYS_PER_TURN === 0) yield (resume) => this.#node.later(resume);
    }
    plan.cut(job.ranges, valueBytesMax);
    return plan;
  }

  /** A read of each bucket whose id is in question. The dispatcher finds the id, after the connection's earlier operations. */
  #lookUps(plan: Plan, ordering: ConnectionOrdering, fencedIn: number | undefined): readonly ShardWork[] {
    const reads: ShardWork[] = [];
    for (const { ref: bucket } of plan.buckets.values()) {
      if (fencedIn === undefined && !plan.lacksBucket && !this.#dispatcher.lookUps.holds(bucket)) continue;
      const read = { type: "get", bucket: bucket.id, key: EMPTY_BYTES, metadataOnly: true } as const;
      reads.push({ shard: fencedIn ?? 0, bucket, ordering, work: { kind: "read", read } });
    }
    return reads;
  }

  #leaseMs({ parts }: Plan): number {
    const size = parts.reduce(
      (sum, { byteCount }) => sum + 1 + Math.min(byteCount, this.#node.settings.valueBytesMax) / MIB,
      0,
    );
    return Math.ceil(LEASE_SHARE * this.#node.settings.requestTimeoutMs + size * PART_LEASE_MS);
  }

  #nextId(): AttemptId {
    const last = this.#idle.pop();
    if (last !== undefined) return { stream: last.stream, sequence: last.sequence + 1 };
    const { random } = this.#node;
    return { stream: (random.u32() >>> 11) * 2 ** 32 + random.u32(), sequence: 1 };
  }

  *#close(attempt: Attempt, id: AttemptId): Steps<void> {
    const isReleased = yield* deliver(attempt.closing);
    if (isReleased && attempt.isClean && id.sequence < SEQUENCE_MAX && this.#idle.length < IDLE_STREAMS_MAX)
      this.#idle.push(id);
  }
}
