/**
 * Compares the roots of ledgers and states, which travel in the reports of gossip. A root covers a whole bucket, so a
 * difference shows within a second or two. Comparing the bucket's keys then locates and repairs it.
 *
 *   roots   u32 count, then for each: u32 bucket, u64 index, u64 size (ledger), stamp (state), blob root
 *
 * The leader logs a `prove` for each state that has changed, because only such a command fixes a root on all replicas.
 * A replica that has rebuilt its trie asks for one with an empty root. A report has few roots: changed states first,
 * and all other buckets in turn. So two nodes may report different buckets. The leader checks every root that it hears
 * against its own replica. A follower checks the leader's, and reports its own root at once if it differs. Main thread
 * only.
 */
import { isState, supports } from "../../core/bucket-kinds.ts";
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import {
  blob,
  decodeWhole,
  encodeWhole,
  list,
  record,
  u32,
  u64,
  type ValueOf,
} from "../../core/bytes/message-fields.ts";
import { companionIdsOf, companionKindOf } from "../../core/companions.ts";
import { type NodeId, SYSTEM_BUCKET } from "../../core/ids.ts";
import { stampField, stampNumber, ZERO_STAMP } from "../../core/stamp.ts";
import { run, type Waiting } from "../../core/waiting.ts";
import { isError } from "../../record/result.ts";
import { comparePlaces, startOfBucket } from "../../record/system/compare-format.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { CheckParts } from "./database-check.ts";
import { logComparedProve } from "./replica-roots.ts";

/** 2 KiB in a report. Half of them are for changed states, which also bounds the `prove` commands of a second. */
const ROOTS_MAX = 32;
/** The least time between two comparisons of the keys of a bucket whose roots stay different. */
const AGAIN_MS = 60_000;

const ROOT = record({ bucket: u32, index: u64, size: u64, stamp: stampField, root: blob });
const ROOTS = list(ROOT, 32);
type Root = ValueOf<typeof ROOT>;

/** A bucket with integrity of which this node has one of several replicas. */
interface Watched {
  readonly id: number;
  readonly name: string;
  readonly isState: boolean;
  readonly group: ShardGroup;
}

/** A bucket whose roots differ, at its leader. */
interface Suspect {
  readonly shard: number;
  readonly nodes: Set<NodeId>;
  /** Infinite until its keys have been compared. */
  againMs: number;
}

export class RootWatch {
  readonly #parts: CheckParts;
  #watched = new Map<number, Watched>();
  /** The roots of this node's report. */
  readonly #reported = new Map<number, Root>();
  readonly #suspects = new Map<number, Suspect>();
  /** The buckets whose keys wait to be compared. */
  readonly #due = new Set<Watched>();
  /** By bucket: roots from before this index may precede a repair. */
  readonly #comparedIndexes = new Map<number, number>();
  #lookCount = 0;

  constructor(parts: CheckParts) {
    this.#parts = parts;
  }

  /** Undefined if there are none. */
  get encoded(): Uint8Array | undefined {
    return this.#reported.size === 0 ? undefined : encodeWhole(ROOTS, [...this.#reported.values()]);
  }

  /** Roots that still differ after their keys have been compared. */
  get differing(): readonly { readonly shard: number; readonly nodes: readonly NodeId[] }[] {
    const lasting = [...this.#suspects.values()].filter(({ againMs }) => Number.isFinite(againMs));
    return lasting.map(({ shard, nodes }) => ({ shard, nodes: [...nodes] }));
  }

  get hasDue(): boolean {
    return this.#due.size > 0;
  }

  /** Renews the reported roots. Runs once a second. */
  *tick(): Waiting {
    const { node, replicas } = this.#parts;
    this.#findWatched();
    const all = [...this.#watched.values()];
    const changed: Watched[] = [];
    for (const { shard } of new Set(all.filter(({ isState }) => isState).map(({ group }) => group))) {
      const ids = yield* replicas.own({ shard, bucket: SYSTEM_BUCKET, minIndex: 0, query: { kind: "changedStates" } });
      for (const id of ids?.buckets ?? [])
        if (this.#watched.get(id)?.group.shard === shard) changed.push(this.#watched.get(id)!);
    }
    this.#lookCount += 1;
    this.#reported.clear();
    const first = this.#inTurn(changed);
    for (const bucket of new Set([...first, ...this.#inTurn(all)])) {
      if (first.includes(bucket) && bucket.group.accepting) run(this.#prove(bucket));
      else if (this.#report(yield* this.#ownRoot(bucket, null))?.root.length === 0) node.health.hasNews = true;
    }
  }

  /** Takes the roots in a report of another node. */
  heard(from: NodeId, encoded: Uint8Array): void {
    for (const theirs of decodeWhole(ROOTS, new Uint8Array(encoded))?.slice(0, ROOTS_MAX) ?? []) {
      const bucket = this.#watched.get(theirs.bucket);
      if (bucket === undefined || !(bucket.group.accepting || bucket.group.leader === from)) continue;
      if (theirs.root.length > 0) run(this.#compare(bucket, from, theirs));
      else if (bucket.group.accepting) run(this.#prove(bucket));
    }
  }

  /** Compares all keys of the buckets whose roots differ, and of their data companions. */
  *compareDue(): Waiting {
    const { node, walk } = this.#parts;
    for (const bucket of this.#due) {
      const { id, group } = bucket;
      for (const space of [id, ...companionIdsOf(id).filter((one) => companionKindOf(one)?.isData)]) {
        const end = startOfBucket(space + 1);
        for (let from = startOfBucket(space), unknown: readonly NodeId[] = []; comparePlaces(from, end) < 0; ) {
          const page = yield* walk.page(group.shard, from, end, unknown);
          if (isError(page)) break;
          ({ next: from, unknown } = page);
          // The roots are compared anew after a repair.
          if (page.repaired.length > 0) this.#suspects.get(id)?.nodes.clear();
        }
      }
      this.#due.delete(bucket);
      this.#comparedIndexes.set(id, group.commitIndex);
      const suspect = this.#suspects.get(id);
      if (suspect === undefined || suspect.nodes.size === 0) this.#suspects.delete(id);
      else suspect.againMs = node.time.monotonicMs() + AGAIN_MS;
      if (bucket.isState) yield* this.#prove(bucket);
    }
  }

  #findWatched(): void {
    const { catalog, lanes } = this.#parts.node;
    const watched = new Map<number, Watched>();
    for (const { id, name, shard, settings } of catalog.withShardSettings()) {
      const group = shard === null || !supports(settings, "proofs") ? undefined : lanes[shard]?.group;
      if (group?.isMember !== true || group.configuration.voters.length + group.configuration.learners.length < 2)
        continue;
      watched.set(id, this.#watched.get(id) ?? { id, name, isState: isState(settings), group });
    }
    this.#watched = watched;
    for (const id of this.#comparedIndexes.keys()) if (!watched.has(id)) this.#comparedIndexes.delete(id);
    for (const id of this.#suspects.keys()) if (watched.get(id)?.group.isLeading !== true) this.#suspects.delete(id);
  }

  /** The buckets whose turn it is. */
  #inTurn(buckets: readonly Watched[]): readonly Watched[] {
    const count = ROOTS_MAX / 2;
    const start = buckets.length <= count ? 0 : (this.#lookCount * count) % buckets.length;
    return [...buckets.slice(start, start + count), ...buckets.slice(0, start)].slice(0, count);
  }

  #report(root: Root | null): Root | null {
    if (root === null) return null;
    this.#reported.delete(root.bucket);
    if (this.#reported.size >= ROOTS_MAX) this.#reported.delete(this.#reported.keys().next().value!);
    this.#reported.set(root.bucket, root);
    return root;
  }

  *#prove({ id, group }: Watched): Waiting {
    const head = yield* logComparedProve(this.#parts.dispatcher, group.shard, id);
    if (head === null) return;
    this.#report({ bucket: id, index: head.index, size: 0, stamp: head.stamp, root: head.root });
    this.#parts.node.health.hasNews = true;
  }

  /** This replica's root at the position of another root, or its latest one. Null: unknown. */
  *#ownRoot({ id: bucket, isState, group: { shard } }: Watched, at: Root | null): Waiting<Root | null> {
    const { replicas } = this.#parts;
    const place = { shard, bucket, minIndex: at?.index ?? 0 };
    if (!isState) {
      let top = yield* replicas.own({ ...place, query: { kind: "ledgerHead", size: null } });
      // A ledger that is shorter than it must be keeps its own root, which differs.
      if (top !== null && at !== null && top.size > at.size)
        top = yield* replicas.own({ ...place, query: { kind: "ledgerHead", size: at.size } });
      return top === null ? null : { ...top, bucket, stamp: ZERO_STAMP };
    }
    const status = (yield* replicas.own({ ...place, query: { kind: "stateStatus" } }))?.buckets[0];
    if (status?.condition !== "ready") return null;
    const head = status.comparedHeads.findLast(
      ({ stamp }) => at === null || stampNumber(stamp) === stampNumber(at.stamp),
    );
    if (head !== undefined) return { ...head, bucket, size: 0 };
    return at === null ? { bucket, index: 0, size: 0, stamp: ZERO_STAMP, root: EMPTY_BYTES } : null;
  }

  *#compare(bucket: Watched, from: NodeId, theirs: Root): Waiting {
    const { node, replicas } = this.#parts;
    const { id, name, group } = bucket;
    const own = yield* this.#ownRoot(bucket, theirs);
    if (own === null) return;
    const isEqual = equalBytes(own.root, theirs.root);
    if (!group.accepting) {
      const isReported = equalBytes(this.#reported.get(id)?.root ?? EMPTY_BYTES, own.root);
      if (!isEqual || this.#reported.has(id)) this.#report(own);
      if (!isEqual && !isReported) node.health.hasNews = true;
      return;
    }
    if (theirs.index < (this.#comparedIndexes.get(id) ?? 0)) return;
    const suspect = this.#suspects.get(id) ?? { shard: group.shard, nodes: new Set(), againMs: 0 };
    if (isEqual) suspect.nodes.delete(from);
    else suspect.nodes.add(from);
    if (suspect.nodes.size === 0) return void this.#suspects.delete(id);
    this.#suspects.set(id, suspect);
    if (isEqual || node.time.monotonicMs() < suspect.againMs) return;
    if (suspect.againMs === 0) suspect.againMs = Number.POSITIVE_INFINITY;
    else suspect.againMs = node.time.monotonicMs() + AGAIN_MS;
    this.#due.add(bucket);
    const fields = { shard: group.shard, bucket: name, peer: replicas.nameOf(from), index: theirs.index };
    node.environment.log.error("the roots of two replicas differ, so their keys are compared", fields);
  }
}
