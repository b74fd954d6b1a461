/**
 * Merges the small transactions of a turn into one two-phase commit (merged-steps.ts, packed-puts.ts), so that they
 * share its locks, log commands and records.
 *
 *   add ──► earlier ones that write its keys ──► next turn ──► merged commit ──► answer
 *                        └─ may not merge ──────────────────► alone ◄──┘ refused: nothing was done
 *
 * A transaction first waits for this node's earlier ones that write the same keys. That is cheaper than a conflict at a
 * leader, and it keeps the written keys of a commit's members distinct. Only transactions on the same buckets are
 * merged. If a merged commit is refused, each member runs again alone and so gets its own answer. Main thread only.
 */
import { assert } from "../../core/assert.ts";
import { hasSizeQuota } from "../../core/bucket-settings.ts";
import { isLedger } from "../../core/bucket-kinds.ts";
import { KEY_OVERHEAD_BYTES } from "../../keys/transaction-context.ts";
import { NO_NODE } from "../../core/ids.ts";
import { type Done, errorResult, type Result } from "../../record/result.ts";
import { inHashOrder, type KeyOrder, orderHash } from "../api/key-order.ts";
import { ABANDONED, type ConnectionOrdering } from "../api/operation.ts";
import type { BucketRef } from "../api/request.ts";
import type { RoutingParts } from "../routing/dispatcher.ts";
import type { CommitJob } from "./job.ts";
import { DECISION_BYTES_MAX } from "./job-steps.ts";
import { LEFT_OUT, type Member } from "./merged-steps.ts";
import { PackedPuts } from "./packed-puts.ts";

/** More shards would keep the keys of all members locked for too many waves. */
const MERGED_SHARDS_MAX = 16;
/**
 * A commit counts as stalled after this share of `requestTimeoutMs`. Then later ones do not wait for it any more, and
 * its members make their further attempts alone.
 */
const STALL_SHARE = 0.1;
/**
 * Each commit has a fixed cost. So while more than a few transactions are running, the next commit waits until it has
 * as many, or GATHERED_MAX.
 */
const GATHERED_MAX = 64;
const FEW_RUNNING = 4;
/** Groups without transactions are forgotten when there are more than this many. */
const GROUPS_MAX = 256;

const WAITED_TOO_LONG = errorResult("UNAVAILABLE", "earlier transactions still use its keys; nothing was done");

/** Makes the attempts of a commit (commits.ts). */
export interface Committer {
  alone(ordering: ConnectionOrdering, job: CommitJob, done: Done): void;
  /** All members are of one type. No attempt begins after `timeoutMs`. */
  together(members: readonly Member[] | readonly PackedPuts[], timeoutMs: number, done: Done): void;
}

/** The facts by which a transaction is queued. PackedPuts has the same. */
interface Described extends Member {
  /** The `orderHash` of each key that it writes. */
  readonly hashes: readonly number[];
  readonly shards: readonly number[];
  /** The expected bytes, as a transaction counts them. */
  readonly byteCount: number;
}

interface Queued {
  readonly member: Described | PackedPuts;
  readonly ordering: ConnectionOrdering;
  readonly group: Group;
  readonly answer: Done;
  /** Lets later transactions on its keys follow. Null once it has been called. */
  release: (() => void) | null;
}

/** The transactions on one set of buckets. */
interface Group {
  keyOrder: KeyOrder | null;
  readonly ready: Queued[];
  /** The launched transactions that could be merged, and have neither ended nor stalled. */
  runningCount: number;
  awaitsTurn: boolean;
}

export class MergeQueue {
  /** Transactions that have been committed together with others. */
  mergedCount = 0;
  readonly #node: RoutingParts;
  readonly #committer: Committer;
  readonly #groups = new Map<string, Group>();

  constructor(node: RoutingParts, committer: Committer) {
    this.#node = node;
    this.#committer = committer;
  }

  /** A merged commit stays small enough to need one part in each shard, and no staging. */
  get bytesMax(): number {
    return Math.min(DECISION_BYTES_MAX, this.#node.commonValueBytesMax);
  }

  /** `followsOthers`: its locks have to queue behind earlier operations of its connection, so it runs alone. */
  add(ordering: ConnectionOrdering, work: CommitJob | PackedPuts, followsOthers: boolean, answer: Done): void {
    const { time, settings, catalog } = this.#node;
    const member = work instanceof PackedPuts ? work : this.#describe(work);
    const buckets =
      work instanceof PackedPuts ? [work.bucket] : [...work.buckets].sort().map((name) => catalog.ref(name));
    // A leader refuses the whole lock if a mark is gone.
    const hasMark = !(member instanceof PackedPuts) && member.uses.some(({ mark }) => mark !== null);
    const runsAlone = followsOthers || hasMark || buckets.some(judgesEachCommit);
    const group = this.#groupOf(buckets);
    const deadlineMs = time.monotonicMs() + settings.requestTimeoutMs;
    let hasWaited = false;
    inHashOrder(group, member.hashes, (release) => {
      const queued = { member, ordering, group, answer, release };
      if (ordering.hasEnded || (hasWaited && time.monotonicMs() > deadlineMs)) {
        release();
        answer(ordering.hasEnded ? ABANDONED : WAITED_TOO_LONG);
      } else if (runsAlone) this.#launch([queued], false);
      else {
        group.ready.push(queued);
        this.#flushIfDue(group);
      }
    });
    hasWaited = true;
  }

  #describe(job: CommitJob): Described {
    const { catalog, tokens } = this.#node;
    const uses = [...job.uses()];
    const hashes: number[] = [];
    const shards: number[] = [];
    let byteCount = 0;
    for (const { bucket, key, isExclusive, addedBytes } of uses) {
      const shard = tokens.shardOf(catalog.ref(bucket), key, 0, key.length);
      if (!shards.includes(shard)) shards.push(shard);
      if (isExclusive) hashes.push(orderHash(key));
      byteCount += Math.max(key.length, addedBytes) + KEY_OVERHEAD_BYTES;
    }
    return { job, uses, hashes, shards, byteCount };
  }

  #groupOf(buckets: readonly BucketRef[]): Group {
    const name = buckets.length === 1 ? buckets[0]!.name : JSON.stringify(buckets.map(({ name }) => name));
    let group = this.#groups.get(name);
    if (group !== undefined) return group;
    if (this.#groups.size >= GROUPS_MAX)
      for (const [other, { keyOrder }] of this.#groups) if (keyOrder === null) this.#groups.delete(other);
    group = { keyOrder: null, ready: [], runningCount: 0, awaitsTurn: false };
    this.#groups.set(name, group);
    return group;
  }

  /** The locks join the entries of the next turn, so the wait for that turn costs no time. */
  #flushIfDue(group: Group): void {
    const { ready, runningCount } = group;
    const neededCount = runningCount < FEW_RUNNING ? 1 : Math.min(runningCount, GATHERED_MAX);
    if (group.awaitsTurn || ready.length < neededCount) return;
    const { turns } = this.#node;
    group.awaitsTurn = true;
    turns.backlog.onRelief(() => {
      const taken = ready.splice(0);
      group.awaitsTurn = false;
      this.#flush(taken.filter(({ member }) => member instanceof PackedPuts));
      this.#flush(taken.filter(({ member }) => !(member instanceof PackedPuts)));
    });
    turns.wake();
  }

  #flush(ready: readonly Queued[]): void {
    let members: Queued[] = [];
    const shards = new Set<number>();
    const { bytesMax } = this;
    let byteCount = 0;
    for (const queued of ready) {
      const { member } = queued;
      // The others must not wait for a shard without a leader that they do not use.
      if (member.byteCount > bytesMax || member.shards.some((shard) => this.#lacksLeader(shard))) {
        this.#launch([queued], false);
        continue;
      }
      for (const shard of member.shards) shards.add(shard);
      byteCount += member.byteCount;
      if (members.length > 0 && (byteCount > bytesMax || shards.size > MERGED_SHARDS_MAX)) {
        this.#launch(members, true);
        members = [];
        shards.clear();
        for (const shard of member.shards) shards.add(shard);
        byteCount = member.byteCount;
      }
      members.push(queued);
    }
    if (members.length > 0) this.#launch(members, true);
  }

  #lacksLeader(shard: number): boolean {
    const lane = this.#node.lanes[shard]!;
    return !lane.group.accepting && lane.leader === NO_NODE;
  }

  #launch(members: readonly Queued[], mayMerge: boolean): void {
    assert(mayMerge || members.length === 1, "a transaction that may not merge runs alone");
    const stallMs = STALL_SHARE * this.#node.settings.requestTimeoutMs;
    const timer = this.#node.time.after(stallMs, () => {
      for (const queued of members) this.#release(queued, mayMerge);
    });
    if (mayMerge) members[0]!.group.runningCount += members.length;
    let openCount = members.length;
    const answer = (queued: Queued, result: Result): void => {
      if (--openCount === 0) timer.cancel();
      this.#release(queued, mayMerge);
      queued.answer(result);
    };
    const alone = (queued: Queued): void =>
      this.#committer.alone(queued.ordering, queued.member.job, (result) => answer(queued, result));
    // A client may close its connection directly after a request. The request is still executed, like a plain write.
    if (!mayMerge || (members.length === 1 && !members[0]!.ordering.hasEnded)) return alone(members[0]!);
    const merged = members.map(({ member }) => member) as Described[] | PackedPuts[];
    this.#committer.together(merged, stallMs, (outcome) => {
      for (let i = 0; i < members.length; i++) {
        const own = resultOfMember(outcome, i);
        if (own === LEFT_OUT) alone(members[i]!);
        else {
          if (own.kind !== "error" && members.length > 1) this.mergedCount += 1;
          answer(members[i]!, own);
        }
      }
    });
  }

  #release(queued: Queued, isCounted: boolean): void {
    const { release, group } = queued;
    if (release === null) return;
    queued.release = null;
    if (isCounted) group.runningCount -= 1;
    assert(group.runningCount >= 0, "a transaction stops running once");
    release();
    this.#flushIfDue(group);
  }
}

/**
 * Whether the shards judge the writes of a commit as a whole. A merged commit could then pass where its members would
 * fail, or use up a quota without writing.
 */
function judgesEachCommit({ id, settings, indexes }: BucketRef): boolean {
  if (id === 0 || hasSizeQuota(settings) || isLedger(settings)) return true;
  return indexes.some(({ isUnique }) => isUnique);
}

/** LEFT_OUT if nothing was done for this member. */
function resultOfMember(outcome: Result, place: number): Result {
  if (outcome.kind === "error" && outcome.code === "UNKNOWN_OUTCOME") return outcome;
  if (outcome.kind !== "written" || outcome.result.kind !== "results") return LEFT_OUT;
  const result = outcome.result.results[place]!;
  const { stampHigh, stampLow } = outcome;
  return result.kind === "error" ? result : { kind: "written", stampHigh, stampLow, result };
}
