/**
 * Merges the small transactions of a turn into one two-phase commit (merged-steps.ts), so that they share its locks,
 * log commands and records.
 *
 *   add ──► earlier ones that write its keys ──► next turn ──► merged commit ──► answer
 *                        └─ may not merge ──────────────────► alone ◄──┘ refused: nothing was done
 *
 * A transaction first waits for this node's earlier ones that write the same keys. That is cheaper than a conflict at a
 * leader, and correctness does not depend on it. Only transactions on the same buckets are merged. If a merged commit
 * is refused, each member runs again alone and so gets its own answer. Main thread only.
 */
import { KEY_OVERHEAD_BYTES } from "../../keys/transaction-context.ts";
import { NO_NODE } from "../../core/ids.ts";
import { type Done, errorResult, type Result } from "../../record/result.ts";
import { inKeyOrder, type KeyOrder } from "../api/key-order.ts";
import { ABANDONED, type ConnectionOrdering } from "../api/operation.ts";
import type { BucketRef } from "../api/request.ts";
import type { RoutingParts } from "../routing/dispatcher.ts";
import type { CommitJob } from "./job.ts";
import { DECISION_BYTES_MAX } from "./job-steps.ts";
import { LEFT_OUT, type Member } from "./merged-steps.ts";

/** More shards would keep the keys of all members locked for too many rounds. */
const MERGED_SHARDS_MAX = 16;
/**
 * A commit counts as stalled after this share of `requestTimeoutMs`. Then later ones do not wait for it any more, and
 * its members make their further attempts alone.
 */
const STALL_SHARE = 0.1;
/** Groups without transactions are forgotten when there are more than this many. */
const GROUPS_MAX = 256;

const WAITED_TOO_LONG = errorResult("UNAVAILABLE", "earlier transactions still use its keys; nothing was done");

/** Makes the attempts of a commit (commits.ts). */
export interface Committer {
  alone(ordering: ConnectionOrdering, job: CommitJob, done: Done): void;
  /** No attempt begins after `timeoutMs`. */
  together(members: readonly Member[], timeoutMs: number, done: Done): void;
}

interface Queued extends Member {
  readonly ordering: ConnectionOrdering;
  readonly shards: readonly number[];
  /** The expected bytes, as a transaction counts them. */
  readonly byteCount: number;
  readonly answer: Done;
  /** Lets later transactions on its keys follow. Null once it has been called. */
  release: (() => void) | null;
}

/** The transactions on one set of buckets. */
interface Group {
  keyOrder: KeyOrder | null;
  readonly ready: Queued[];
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

  /** `followsOthers`: its locks have to queue behind earlier operations of its connection, so it runs alone. */
  add(ordering: ConnectionOrdering, job: CommitJob, followsOthers: boolean, answer: Done): void {
    const { time, settings } = this.#node;
    const { queued, written, runsAlone } = this.#describe(ordering, job, answer);
    const group = this.#groupOf(job.buckets);
    const deadlineMs = time.monotonicMs() + settings.requestTimeoutMs;
    inKeyOrder(group, written, (release) => {
      queued.release = release;
      if (ordering.hasEnded) end(queued, ABANDONED);
      else if (time.monotonicMs() > deadlineMs) end(queued, WAITED_TOO_LONG);
      else if (followsOthers || runsAlone || queued.byteCount > this.#bytesMax) this.#launch([queued], false);
      else if (group.ready.push(queued) === 1) this.#flushInNextTurn(group);
    });
  }

  /** A merged commit stays small enough to need one part in each shard, and no staging. */
  get #bytesMax(): number {
    return Math.min(DECISION_BYTES_MAX, this.#node.commonValueBytesMax);
  }

  #describe(ordering: ConnectionOrdering, job: CommitJob, answer: Done) {
    const { catalog, tokens } = this.#node;
    const uses = [...job.uses()];
    const written: Uint8Array[] = [];
    const shards: number[] = [];
    let byteCount = 0;
    let runsAlone = false;
    let ref: BucketRef | undefined;
    for (const { bucket, key, isExclusive, addedBytes, mark } of uses) {
      if (ref?.name !== bucket) {
        ref = catalog.ref(bucket);
        runsAlone ||= judgesEachCommit(ref);
      }
      const shard = tokens.shardOf(ref, key, 0, key.length);
      if (!shards.includes(shard)) shards.push(shard);
      if (isExclusive) written.push(key);
      // A leader refuses the whole lock if a mark is gone.
      runsAlone ||= mark !== null;
      byteCount += Math.max(key.length, addedBytes) + KEY_OVERHEAD_BYTES;
    }
    const queued: Queued = { job, uses, ordering, shards, byteCount, answer, release: null };
    return { queued, written, runsAlone };
  }

  #groupOf(buckets: ReadonlySet<string>): Group {
    const name = buckets.size === 1 ? buckets.values().next().value! : JSON.stringify([...buckets].sort());
    let group = this.#groups.get(name);
    if (group !== undefined) return group;
    if (this.#groups.size >= GROUPS_MAX)
      for (const [other, { keyOrder }] of this.#groups) if (keyOrder === null) this.#groups.delete(other);
    group = { keyOrder: null, ready: [] };
    this.#groups.set(name, group);
    return group;
  }

  /** The locks then join the entries of that turn, so the wait costs no time. */
  #flushInNextTurn(group: Group): void {
    const { turns } = this.#node;
    turns.backlog.onRelief(() => this.#flush(group.ready.splice(0)));
    turns.wake();
  }

  #flush(ready: readonly Queued[]): void {
    let members: Queued[] = [];
    const shards = new Set<number>();
    let byteCount = 0;
    for (const queued of ready) {
      // The others must not wait for a shard that they do not use.
      if (queued.shards.some((shard) => this.#lacksLeader(shard))) {
        this.#launch([queued], false);
        continue;
      }
      for (const shard of queued.shards) shards.add(shard);
      byteCount += queued.byteCount;
      if (members.length > 0 && (byteCount > this.#bytesMax || shards.size > MERGED_SHARDS_MAX)) {
        this.#launch(members, true);
        members = [];
        shards.clear();
        for (const shard of queued.shards) shards.add(shard);
        byteCount = queued.byteCount;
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
    const stallMs = STALL_SHARE * this.#node.settings.requestTimeoutMs;
    const timer = this.#node.time.after(stallMs, () => members.forEach(release));
    let openCount = members.length;
    const answer = (queued: Queued, result: Result): void => {
      if (--openCount === 0) timer.cancel();
      end(queued, result);
    };
    const alone = (queued: Queued): void =>
      this.#committer.alone(queued.ordering, queued.job, (result) => answer(queued, result));
    // A client may close its connection directly after a request. The request is still executed, like a plain write.
    if (!mayMerge || (members.length === 1 && !members[0]!.ordering.hasEnded)) return alone(members[0]!);
    this.#committer.together(members, stallMs, (outcome) => {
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
}

/**
 * Whether the shards judge the writes of a commit as a whole. A merged commit could then pass where its members would
 * fail, or use up a quota without writing.
 */
function judgesEachCommit({ id, settings, indexes }: BucketRef): boolean {
  if (id === 0 || settings.quotaBytes > 0 || settings.quotaKeys > 0 || settings.integrity === "ledger") return true;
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

function end(queued: Queued, result: Result): void {
  release(queued);
  queued.answer(result);
}

function release(queued: Queued): void {
  const run = queued.release;
  queued.release = null;
  run?.();
}
