/**
 * A node's part in indexes: it changes their definitions in the catalog, sends reads to the leaders of the shards, and
 * logs the steps of builds in the shards that it leads (indexing/upkeep-format.ts). Main thread only.
 */
import { encode } from "@msgpack/msgpack";
import { decodeIndexAnswer } from "../../bridge/index-read-format.ts";
import { outlivesFence } from "../../bridge/read-request-format.ts";
import { Feature } from "../../cluster/api/features.ts";
import type { BucketRef, Waiter } from "../../cluster/api/request.ts";
import type { ShardGroup } from "../../cluster/group/shard-group.ts";
import { QuerySnapshots } from "../../cluster/moments/query-snapshots.ts";
import type { NodeModule } from "../../cluster/node-module.ts";
import type { Dispatcher, RoutingParts } from "../../cluster/routing/dispatcher.ts";
import { expiryBy } from "../../cluster/routing/own-times.ts";
import type { Subsystem } from "../../cluster/subsystem.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { KeepingAccount } from "../../core/memory-pool.ts";
import { shardsOf } from "../../core/token-table.ts";
import { awaited, catching, run, type Waiting } from "../../core/waiting.ts";
import {
  DEFINITIONS_BYTES_MAX,
  definitionsRoom,
  INDEXES_MAX,
  type IndexDefinition,
} from "../../indexing/definition.ts";
import { type IndexAnswer, type IndexQuery, isUnready } from "../../indexing/index-reads.ts";
import type { ShardMoment } from "../../indexing/query-types.ts";
import { encodeStep, indexesKey } from "../../indexing/upkeep-format.ts";
import { CommandType } from "../../record/command-format.ts";
import { type ErrorResult, isError, orThrow, type Result } from "../../record/result.ts";
import type { Found } from "../../wire/found-format.ts";
import { newAnswer, oldStep } from "./run/previous-release.ts";

/** A change is tried so often while others change the same bucket. */
const CHANGE_TRIES = 64;
const CONTENDED = new EnvelopeError("UNAVAILABLE", "others keep changing the bucket; nothing was done");
/** Every memtable holds the longest value. A move stores the definitions twice in one command, beside a schema. */
const DEFINITIONS_SHARE_OF_VALUE = 1 / 8;

/**
 * Returns the new definitions of a bucket, or its present ones to change nothing. A new index gets the given number.
 * It may throw an EnvelopeError, and may be called again.
 */
export type IndexChange = (bucket: BucketRef, number: number) => readonly IndexDefinition[];

export interface IndexRead<Query> {
  readonly bucket: BucketRef;
  readonly shard: number;
  readonly query: Query;
  readonly account: KeepingAccount;
  readonly awaitsWrites: boolean;
}

export const QUERIES: NodeModule = { start: ({ node, dispatcher }) => new NodeIndexes(node, dispatcher) };

export class NodeIndexes implements Subsystem {
  /** The visits of keys in one step of a query or a build: about two milliseconds. The simulator lowers it. */
  visitsMax = 2048;
  readonly snapshots: QuerySnapshots;
  /** Statistics: the queries that have lost their moment, and begun again. */
  restartCount = 0;
  readonly #node: RoutingParts;
  readonly #dispatcher: Dispatcher;
  /** The shards in which a step is under way. */
  readonly #advancing = new Set<number>();
  #stepCount = 0;
  #readCount = 0;

  constructor(node: RoutingParts, dispatcher: Dispatcher) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    this.snapshots = new QuerySnapshots(node.time);
    for (const { group } of node.lanes) this.addShard(group);
  }

  addShard(group: ShardGroup): void {
    group.indexes.onUnfinished = () => this.#tickSoon();
  }

  figures(): Readonly<Record<string, number>> {
    const unfinished = this.#node.lanes.reduce((sum, { group }) => sum + group.indexes.unfinished.size, 0);
    return {
      index_builds_unfinished: unfinished,
      index_build_steps: this.#stepCount,
      index_reads: this.#readCount,
      query_restarts: this.restartCount,
      query_snapshots: this.snapshots.takenCount,
    };
  }

  /**
   * Returns once every shard has the definitions. `prepare` runs only for a valid change. If it changes the bucket, the
   * definitions are made again.
   */
  *change(bucket: BucketRef, change: IndexChange, prepare?: () => Waiting): Waiting {
    const { buckets } = this.#dispatcher;
    for (let tries = 0; tries < CHANGE_TRIES; tries++) {
      yield* buckets.lookUp(bucket.name);
      const { id: ifId, revision: ifRevision } = bucket;
      const indexes = change(bucket, ifRevision + 1);
      if (indexes === bucket.indexes) return yield* buckets.settings.confirm(bucket);
      if (indexes.length >= bucket.indexes.length) this.#requireRoom(indexes);
      if (prepare !== undefined) yield* prepare();
      const altering = buckets.alter(bucket.name, { indexes, ifId, ifRevision });
      const conflict = yield* catching(altering, "CONFLICT");
      if (conflict === undefined) return;
    }
    throw CONTENDED;
  }

  /** Throws TOO_LARGE. */
  #requireRoom(indexes: readonly IndexDefinition[]): void {
    const roomBytes = Math.floor(DEFINITIONS_SHARE_OF_VALUE * this.#node.commonValueBytesMax);
    const bytesMax = definitionsRoom(roomBytes);
    if (indexes.length <= INDEXES_MAX && encode(indexes).length <= bytesMax) return;
    const limit = `a bucket has at most ${INDEXES_MAX} indexes, whose definitions take at most ${bytesMax} bytes`;
    const condition = "unless every member has a larger valueBytesMax";
    throw new EnvelopeError("TOO_LARGE", bytesMax < DEFINITIONS_BYTES_MAX ? `${limit} ${condition}` : limit);
  }

  /**
   * A linearizable read for a client, whose port has awaited the client's own writes. It waits for no other write, but
   * for the locks of two-phase commits in the bucket, as a scan does. The progress of a build includes its logged
   * steps.
   */
  *read<Query extends IndexQuery>(
    bucket: BucketRef,
    shard: number,
    query: Query,
    account: KeepingAccount,
    awaitsWrites = query.kind === "progress",
  ): Waiting<IndexAnswer<Query, Found>> {
    const answer = yield* awaited<IndexAnswer<Query, Found> | ErrorResult>((done) =>
      this.submit({ bucket, shard, query, account, awaitsWrites }, done),
    );
    const found = orThrow<IndexAnswer<Query, Found>>(answer);
    if (found === null || !isUnready(found) || found.unready === "failed") return found;
    if (this.#node.settings.isReadOnly === true) return { ...found, unready: "stopped" };
    // The entry that completes the index may be in the log already, as it is while its bucket is being emptied.
    return awaitsWrites ? found : yield* this.read(bucket, shard, query, account, true);
  }

  /** Sends a read once, and passes on the shard's answer. */
  submit<Query extends IndexQuery>(
    { bucket, shard, query, account, awaitsWrites }: IndexRead<Query>,
    done: (answer: IndexAnswer<Query, Found> | ErrorResult) => void,
  ): void {
    this.#readCount += 1;
    const step = query.kind === "step" && !this.#node.features.isAgreed(Feature.querySteps) ? query.step : null;
    const sent: IndexQuery = step === null ? query : { kind: "query", step: oldStep(step), takesExamined: true };
    const read = { type: "index", bucket: bucket.id, query: sent } as const;
    const waiter: Waiter = {
      resolve(_, result) {
        const answer = decodeIndexAnswer(result, query);
        const isOld = step !== null && answer !== null && "hits" in answer;
        done(isOld ? Object.assign(answer, newAnswer(answer, step)) : answer);
      },
    };
    this.#dispatcher.submit({ kind: "read", read }, shard, {
      // The present id of the name must not replace a past one.
      bucket: outlivesFence(read) ? null : bucket,
      ordering: null,
      account,
      awaitsWrites,
      waiter,
      tag: 0,
    });
  }

  /** Ends a hold in the background. If that fails, its lease ends it. */
  release({ id }: BucketRef, shard: number, moment: ShardMoment): void {
    const read = { type: "index", bucket: id, query: { kind: "release", moment } } as const;
    const origin = { bucket: null, ordering: null, awaitsWrites: false, waiter: { resolve() {} }, tag: 0 };
    this.#dispatcher.submit({ kind: "read", read }, shard, origin);
  }

  /** Whether this node knows of a two-phase commit that is writing to the bucket. */
  isLocked({ id }: BucketRef): boolean {
    return this.#node.lanes.some(({ group: { locks } }) => locks.any && locks.writersOf(id).length > 0);
  }

  /** The end of each log of the bucket in this instant. Null unless this node leads them, and knows of no lock. */
  logEnds(bucket: BucketRef): readonly ShardMoment[] | null {
    const groups = shardsOf(bucket).map((shard) => this.#node.lanes[shard]?.group);
    if (!groups.every((group) => group?.accepting === true) || this.isLocked(bucket)) return null;
    const nowMs = Math.max(...groups.map((group) => group!.admission!.readingMs()));
    return groups.map((group) => ({ stamp: group!.newestStamp, nowMs, hold: 0 }));
  }

  /** Converts the expiries of a page to this node's clock. */
  inOwnTime(found: Found): Found {
    if (this.#node.time.aheadMs === 0) return found;
    const entries = found.entries.map(({ key, value, expiryMs }) => ({
      key,
      value,
      expiryMs: this.ownExpiry(expiryMs),
    }));
    const { cursor, previous, index, examined } = found;
    return { type: "found", entries, cursor, previous, index, examined };
  }

  /** Converts the expiry in an answer to this node's clock. */
  ownExpiry(expiryMs: number): number {
    return expiryBy(expiryMs, -this.#node.time.aheadMs);
  }

  /** Converts an expiry by this node's clock to that of the answers. */
  clusterExpiry(expiryMs: number): number {
    return expiryBy(expiryMs, this.#node.time.aheadMs);
  }

  /** Calls `resume` after the waiting events of the process. */
  soon(resume: () => void): void {
    this.#node.time.soon(resume);
  }

  /** Called regularly. A step that fails is tried again at the next call. */
  tick(): void {
    if (this.#node.settings.isReadOnly === true) return;
    for (const { group } of this.#node.lanes) {
      const { unfinished } = group.indexes;
      // Records vanish without notice when a replica is given up, or is replaced by a snapshot from another member.
      for (const bucket of unfinished)
        if (group.appliedIndex === 0 || (group.fences.has(bucket) && !group.fences.awaits(bucket)))
          unfinished.delete(bucket);
      if (unfinished.size > 0 && group.accepting && !this.#advancing.has(group.shard)) run(this.#advance(group));
    }
  }

  #tickSoon(): void {
    this.soon(() => this.#node.later(() => this.tick()));
  }

  /**
   * The buckets take turns. The read of a step waits for the locks that its bucket has. So a transaction that began
   * before a unique index, and is not checked against it, has ended before the search for duplicates.
   */
  *#advance({ shard, indexes: { unfinished } }: ShardGroup): Waiting {
    const dispatcher = this.#dispatcher;
    this.#advancing.add(shard);
    const query = { kind: "upkeep", visitsMax: this.visitsMax } as const;
    let hasAdvanced = false;
    for (const bucket of [...unfinished]) {
      const work = { kind: "read", read: { type: "index", bucket, query } } as const;
      const step = decodeIndexAnswer<typeof query>(
        yield* awaited((answer) => dispatcher.submitOwn(shard, work, answer)),
      );
      if (step === null || isError(step)) continue;
      const value = encodeStep(step);
      const result = yield* awaited<Result>((answer) =>
        dispatcher.command(shard, CommandType.indexStep, indexesKey(bucket), value, answer),
      );
      hasAdvanced ||= !isError(result);
      this.#stepCount += 1;
    }
    this.#advancing.delete(shard);
    if (hasAdvanced) this.#tickSoon();
  }
}
