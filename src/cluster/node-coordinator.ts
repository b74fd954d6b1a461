/**
 * The coordinator of a real node (see `coordinator.ts`). Operations on keys are the router's. This class passes the other requests
 * to the parts that serve them: sessions, buckets, members and status. Main thread only.
 */
import type { ShardStats } from "../bridge/shard-protocol.ts";
import { NodeChanges } from "./changes/node-changes.ts";
import { collectLocks } from "./commit/lock-calls.ts";
import type { LockReport } from "./locks/lock-report-format.ts";
import type { BucketKeeps } from "../core/bucket-keeps.ts";
import { OK, type Result } from "../record/result.ts";
import { BackupAdmin } from "./catalog/backup-admin.ts";
import type { BucketChanges, BucketInfo, Coordinator, MemberStatus, ShardStatus, Waiter } from "./api/coordinator.ts";
import { NodeTransactions } from "./interactive/node-transactions.ts";
import { Feature, type Features } from "./api/features.ts";
import type { Retirement } from "../record/system/retirement-format.ts";
import { NodeMoments } from "./moments/node-moments.ts";
import { NOT_UPGRADED } from "./moments/past-routes.ts";
import { KeyUse } from "./key-use/key-use.ts";
import type { NodeParts } from "./node-parts.ts";
import { Router } from "./router.ts";
import { SessionAdmin } from "./catalog/session-admin.ts";

export class NodeCoordinator extends Router implements Coordinator {
  readonly shardCount: number;
  readonly pointsPerShard: number;
  readonly moments: NodeMoments;
  readonly backups = new BackupAdmin(this.dispatcher);
  readonly interactive: NodeTransactions;
  readonly features: Features;
  readonly changes: NodeChanges;
  readonly nodeName: string;
  readonly #node: NodeParts;
  readonly #sessions: SessionAdmin;

  constructor(node: NodeParts) {
    super(node, new KeyUse(node.environment.clock, node.questions, (name) => node.catalog.ref(name).id));
    this.#node = node;
    this.shardCount = node.lanes.length;
    this.pointsPerShard = node.tokens.pointsPerShard;
    this.moments = new NodeMoments(node, this.dispatcher);
    this.interactive = new NodeTransactions({ node, dispatcher: this.dispatcher, coordinator: this }, node.calls);
    this.features = node.features;
    this.changes = new NodeChanges(node, this.dispatcher);
    this.nodeName = node.identity.nodeName;
    this.#sessions = new SessionAdmin(this.shardCount, node.random, (...command) =>
      this.dispatcher.submitOwn(...command),
    );
  }

  get congested(): boolean {
    return this.#node.turns.backlog.isCongested();
  }

  onRelief(run: () => void): void {
    this.#node.turns.backlog.onRelief(run);
    this.#node.turns.wake();
  }

  get isTurnAhead(): boolean {
    return this.#node.turns.isScheduled;
  }

  executeReads(): void {
    this.#node.turns.touched.executeReads();
  }

  locks(done: (reports: readonly LockReport[] | Result) => void): void {
    if (this.features.isAgreed(Feature.twoPhaseCommit)) collectLocks(this.dispatcher, done);
    else done([]);
  }

  openSession(owner: string, ttlMs: number, waiter: Waiter, tag: number): void {
    this.#sessions.open(owner, ttlMs, (result) => waiter.resolve(tag, result));
  }

  closeSession(session: number, waiter: Waiter, tag: number): void {
    this.#sessions.close(session, (result) => waiter.resolve(tag, result));
  }

  buckets(): readonly BucketInfo[] {
    return this.#node.catalog.list();
  }

  refreshBucket(name: string, waiter: Waiter, tag: number): void {
    this.dispatcher.buckets.lookUp(name, (result) => waiter.resolve(tag, result));
  }

  refreshBuckets(waiter: Waiter, tag: number): void {
    this.dispatcher.buckets.refresh((result) => waiter.resolve(tag, result));
  }

  createBucket(
    name: string,
    durability: number | null,
    waiter: Waiter,
    tag: number,
    keeps: Partial<BucketKeeps> = {},
  ): void {
    if (this.#isTooNew(keeps)) return waiter.resolve(tag, NOT_UPGRADED);
    this.dispatcher.buckets.create(name, durability, (result) => waiter.resolve(tag, result), keeps);
  }

  alterBucket(name: string, changes: BucketChanges, waiter: Waiter, tag: number): void {
    if (this.#isTooNew(changes)) return waiter.resolve(tag, NOT_UPGRADED);
    this.dispatcher.buckets.alter(name, changes, (result) => waiter.resolve(tag, result));
  }

  #isTooNew({ historyMs, changesMs }: Partial<BucketKeeps>): boolean {
    return (historyMs ?? changesMs) !== undefined && !this.features.isAgreed(Feature.moments);
  }

  dropBucket(name: string, waiter: Waiter, tag: number, terms: Retirement = {}): void {
    this.dispatcher.buckets.drop(name, (result) => waiter.resolve(tag, result), this.#agreed(terms));
  }

  renewBucket(name: string, waiter: Waiter, tag: number, terms: Retirement = {}): void {
    this.dispatcher.buckets.renew(name, (result) => waiter.resolve(tag, result), this.#agreed(terms));
  }

  /**
   * Replicas of older builds would ignore the terms. Until they are gone, only the caller's earlier check of the id
   * protects a bucket.
   */
  #agreed(terms: Retirement): Retirement {
    return this.features.isAgreed(Feature.tenantShares) ? terms : {};
  }

  // ---- the node --------------------------------------------------------------------------------------------------

  maintain(what: "flush" | "compact", waiter: Waiter, tag: number): void {
    let waiting = this.#node.lanes.length;
    let failure: Result | null = null;
    const begin = (): void => {
      for (const { group } of this.#node.lanes) {
        group.maintain(what, (result) => {
          if (result.kind === "error") failure = result;
          waiting -= 1;
          if (waiting === 0) waiter.resolve(tag, failure ?? OK);
        });
      }
    };
    this.dispatcher.buckets.settings.advance(what === "compact" ? this.#node.catalog.withKeeps() : [], begin);
  }

  shardStats(done: (stats: readonly (ShardStats | null)[]) => void): void {
    const found: (ShardStats | null)[] = this.#node.lanes.map(() => null);
    let waiting = found.length;
    for (const [shard, { group }] of this.#node.lanes.entries()) {
      group.stats((stats) => {
        found[shard] = stats;
        waiting -= 1;
        if (waiting === 0) done(found);
      });
    }
  }

  addMember(name: string, peerAddress: string, waiter: Waiter, tag: number): void {
    this.#node.membership.add(name, peerAddress, (result) => waiter.resolve(tag, result));
  }

  removeMember(name: string, forced: boolean, waiter: Waiter, tag: number): void {
    this.#node.membership.remove(name, forced, (result) => waiter.resolve(tag, result));
  }

  transferShard(shard: number, name: string, waiter: Waiter, tag: number): void {
    this.#node.membership.transfer(shard, name, (result) => waiter.resolve(tag, result));
    this.#node.turns.wake();
  }

  setReplicas(count: number, waiter: Waiter, tag: number): void {
    this.#node.membership.replication.change(count, (result) => waiter.resolve(tag, result));
  }

  shards(): readonly ShardStatus[] {
    return this.#node.lanes.map(({ group }) => ({
      shard: group.shard,
      role: group.role,
      term: group.term,
      ...this.#node.health.groupOf(group.shard),
      commitIndex: group.commitIndex,
      appliedIndex: group.appliedIndex,
      quarantined: group.quarantinedCount,
      disk: group.diskCondition,
    }));
  }

  members(): readonly MemberStatus[] {
    return this.#node.health.members();
  }

  figures(): Readonly<Record<string, number>> {
    return { ...this.#node.health.figures(this.#node.turns.count), ...this.commits.figures() };
  }

  wallMs(): number {
    return this.#node.time.own.wallMs();
  }
}
