/**
 * The requests that a client connection can make to its node. The coordinator finds the shard, stamps and proposes the operation
 * at the leader or forwards it there, and resolves each operation exactly once: during the call (a read from memory) or later.
 * Main thread only.
 */
import type { Interest } from "../../record/notice-format.ts";
import type { Publication } from "../changes/changes-frame-format.ts";
import type { NoticeListener } from "../changes/notice-streams.ts";
import type { RunningWatch, WatchQuery, WatchSink } from "../changes/watching.ts";
import type { BucketWork, Bulk, LockedWork } from "../commit/job.ts";
import type { LockReport } from "../locks/lock-report-format.ts";
import type { BucketKeeps } from "../../core/bucket-keeps.ts";
import type { Features } from "./features.ts";
import type { ReadRequest, ScanRequest, ShardStats } from "../../bridge/shard-protocol.ts";
import type { ByteRange } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { Interactive } from "../interactive/interactive.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import type { BackupAdmin } from "../catalog/backup-admin.ts";
import type { DiskCondition } from "../link/disk-latency.ts";
import type { Retirement } from "../../record/system/retirement-format.ts";
import type { Moments } from "../moments/moments.ts";
import type { KeyUse } from "../key-use/key-use.ts";
import type { NodeReport } from "../health/node-report-format.ts";
import type { Write, WriteOptions } from "./write.ts";

export type { ShardStats } from "../../bridge/shard-protocol.ts";

/** What a bucket may hold and how fast it may be used; 0: without a limit. */
export interface BucketQuota {
  /** Of keys and values. */
  readonly bytes: number;
  readonly keys: number;
  /** Commands per second, for clients without a login. */
  readonly rate: number;
}

/** A bucket by name; the id behind the name may change (FLUSHDB), so connections hold this and never the id. */
export interface BucketRef {
  readonly name: string;
  /** 0 while the name is not known to exist. */
  readonly id: number;
  /** Decides in which shard a key is (core/token-table.ts); it stays when the bucket is emptied. */
  readonly seed: number;
  /** The durability of its writes (core/durability.ts), if the shard has a single voter. */
  readonly durability: number;
  readonly quota: BucketQuota;
  /** With the revision of the catalog's entry; undefined if they were never set. */
  readonly keeps?: (BucketKeeps & { readonly revision: number }) | undefined;
  /** Of a numbered bucket: the one that SELECT of the number chooses in its place. */
  readonly selects?: string | undefined;
}

/** What may be changed of a bucket. */
export interface BucketChanges extends Partial<BucketQuota>, Partial<BucketKeeps> {
  /** Of a numbered bucket; its own name: itself. */
  readonly selects?: string;
}

/** Gets the result of the operation it tagged. Views in the result are valid only during the call. */
export interface Waiter {
  resolve(tag: number, result: Result): void;
}

/**
 * The order of one connection: operations submitted with the same one take effect in that order, per shard, and on one
 * bucket also while its id changes.
 */
export interface Ordering {
  readonly __ordering: never;
}

/**
 * The consistency of a read.
 *
 *   linearizable  the leader answers, after a round that confirms it
 *   lease         the same without a round while its lease holds, which takes it for granted that the clocks of two
 *                 nodes run at rates less than a quarter apart
 *   follower      linearizable: the leader only says from which index on a replica is up to date, and the node that was
 *                 asked answers
 *   stale         what was current at some moment since a given time before the read arrived; the node that was asked
 *                 answers, if it knows that it can
 */
export type ReadMode = "linearizable" | "lease" | "follower" | "stale";

/** One page of a walk over keys and values, see ScanRequest. */
export type ShardScan = Omit<ScanRequest, "type" | "bucket" | "asOf">;

/** One page of a walk over keys, see ReadRequest. */
export type ShardPage = Omit<Extract<ReadRequest, { type: "page" }>, "type" | "bucket" | "bytesMax">;

export interface BucketInfo {
  readonly name: string;
  readonly id: number;
}

export interface ShardStatus {
  readonly shard: number;
  readonly role: "leader" | "follower" | "candidate" | "preCandidate";
  readonly term: number;
  /** Name of the leader, or null while there is none that this node knows to be there. */
  readonly leader: string | null;
  /** Whether reads that come to this node are answered. */
  readonly readable: boolean;
  /** Whether writes are taken: the disks of the leader and of a majority have room. */
  readonly writable: boolean;
  /** This node's own disk: full, or slower lately than an election may wait. */
  readonly disk: DiskCondition;
  /** Names of the group's members, as far as this node knows. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Files of the shard on this node that are known to be damaged. */
  readonly quarantined: number;
}

/** A node and the addresses it told its peers. */
export interface MemberStatus {
  readonly id: number;
  readonly name: string;
  readonly peerAddress: string;
  readonly rack: string;
  readonly state: "member" | "leaving";
  readonly connected: boolean;
  /** When this node lost it, or looked for it first, ISO 8601; null: it is connected. */
  readonly unreachableSince: string | null;
  /** φ: how unlikely it is that this node lives and no news of it has come for so long; from 8 on it counts as gone. */
  readonly suspicion: number;
  /** Its latest report; null if none has arrived. */
  readonly report: NodeReport | null;
}

/** News from the whole cluster (changes/node-changes.ts). The caller checks rights. */
export interface Changes {
  /** Every committed change of some keys, once and in the order of each key. */
  watch(bucket: BucketRef, query: WatchQuery, sink: WatchSink): RunningWatch;
  /** Sets the notices of writes that a listener gets; null removes it. */
  listen(listener: NoticeListener, interest: Interest | null): void;
  /** Sends a message to all other nodes, at most once. */
  publish(message: Publication): void;
  /** Gets the messages of other nodes. Their bytes are valid during the call. */
  onPublished: (message: Publication) => void;
}

export interface Coordinator {
  newOrdering(): Ordering;
  /**
   * How reads of single keys of this connection are answered from now on; linearizable at first. `staleMs`: in the mode
   * `stale`, how old what they show may be.
   */
  setReadMode(ordering: Ordering, mode: ReadMode, staleMs: number): void;
  /** The connection has ended: of its operations those that still wait for a leader are dropped, not executed later. */
  endOrdering(ordering: Ordering): void;

  /** Never fails: an unknown name gives a ref with id 0. */
  bucket(name: string): BucketRef;
  /** Looks up one name. Linearizable: `resolve` gets `ok` once `bucket(name)` is up to date, or NO_BUCKET. */
  refreshBucket(name: string, waiter: Waiter, tag: number): void;
  /** The live buckets, sorted by name. Linearizable: `resolve` gets `ok` once `buckets()` is up to date. */
  refreshBuckets(waiter: Waiter, tag: number): void;
  buckets(): readonly BucketInfo[];
  /** Creates a bucket whose name the caller has checked; ok, or BUCKET_EXISTS. `durability` null: as the node has it. */
  createBucket(
    name: string,
    durability: number | null,
    waiter: Waiter,
    tag: number,
    keeps?: Partial<BucketKeeps>,
  ): void;
  /** Changes the given settings of a bucket; ok, or NO_BUCKET. */
  alterBucket(name: string, changes: BucketChanges, waiter: Waiter, tag: number): void;
  /** Drops a bucket; ok, or NO_BUCKET. */
  dropBucket(name: string, waiter: Waiter, tag: number, terms?: Retirement): void;
  /** Empties a bucket (FLUSHDB); ok once no node sees its old keys. */
  renewBucket(name: string, waiter: Waiter, tag: number, terms?: Retirement): void;

  /** Proposes a command on one key. The caller may reuse `write` and its bytes after the call. */
  write(ordering: Ordering, bucket: BucketRef, write: Write, waiter: Waiter, tag: number): void;
  /**
   * Several operations on keys of any shards and buckets: all or none, with nothing between them. Result: `results`, one for each
   * operation in order, where one that fails has its error in its place and undoes nothing; CONFLICT when a condition does not
   * hold, and nothing is done. Takes what it needs of the transaction's bytes before it returns. Later operations of the
   * connection on the same keys wait for it. The caller checks the rights to all buckets.
   */
  transact(
    ordering: Ordering,
    bucket: BucketRef,
    transaction: Transaction,
    waiter: Waiter,
    tag: number,
    options?: WriteOptions,
  ): void;
  /** As `transact`, for a command on any number of keys. The connection must have no other operation under way. */
  transactBulk(ordering: Ordering, bucket: BucketRef, bulk: Bulk, waiter: Waiter, tag: number): void;
  /** Locks keys or whole buckets, runs a function and commits its writes. Result: that of the function, or an error. */
  transactLocked(ordering: Ordering, work: LockedWork | BucketWork, waiter: Waiter, tag: number): void;
  readonly interactive: Interactive;
  /** The locks of two-phase commits in all shards and the operations that wait for them, or the error of a shard. */
  locks(done: (reports: readonly LockReport[] | Result) => void): void;
  /**
   * Opens a session that ends when it has not been used for `ttlMs`; integer: its number for the client. The other
   * methods take the number that combines it with the owner (core/session-owner.ts).
   */
  openSession(owner: string, ttlMs: number, waiter: Waiter, tag: number): void;
  /** Ends a session; ok. */
  closeSession(session: number, waiter: Waiter, tag: number): void;
  /** Reads one key as the connection's mode has it: version or nil. It may wait for more of its kind until `executeReads`. */
  read(ordering: Ordering, bucket: BucketRef, key: ByteRange, metadataOnly: boolean, waiter: Waiter, tag: number): void;
  /** Reads one key as the leader has it, whatever the connection's mode, with the stamp of its version: stamped or nil. */
  readStamped(
    ordering: Ordering,
    bucket: BucketRef,
    key: ByteRange,
    metadataOnly: boolean,
    waiter: Waiter,
    tag: number,
  ): void;
  /**
   * Reads the stamp of a key for a transaction that depends on it: stamped, or for an absent key the mark of the condition
   * `untouched` as an integer. Nil while some member of the cluster does not know that condition.
   */
  watch(ordering: Ordering, bucket: BucketRef, key: Uint8Array, waiter: Waiter, tag: number): void;
  /** Executes the gathered reads; those that memory can answer are answered now. */
  executeReads(): void;
  /** One page of the keys of one shard (0 ≤ shard < shardCount), see ReadRequest. */
  page(bucket: BucketRef, shard: number, page: ShardPage, waiter: Waiter, tag: number): void;
  /** One page of the keys and values of one shard: entries. */
  scan(bucket: BucketRef, shard: number, scan: ShardScan, waiter: Waiter, tag: number): void;
  /** Snapshots over all shards, and the histories of buckets. */
  readonly moments: Moments;
  readonly backups: BackupAdmin;
  /** Some key of one shard: bytes or nil. */
  sample(bucket: BucketRef, shard: number, waiter: Waiter, tag: number): void;
  /** On this node, every shard: memtables to tables (`flush`), or everything compacted (`compact`). Result: ok. */
  maintain(what: "flush" | "compact", waiter: Waiter, tag: number): void;
  /** Figures of the storage of every shard on this node, in order; null: the shard has failed. */
  shardStats(done: (stats: readonly (ShardStats | null)[]) => void): void;

  /** Reserves a name for a node that will join; ok, or MEMBER_EXISTS. */
  addMember(name: string, peerAddress: string, waiter: Waiter, tag: number): void;
  /**
   * Moves the replicas of a member to others, then removes it; ok as soon as that is committed. NO_QUORUM if a shard would lose
   * its quorum, unless `forced`; NO_MEMBER.
   */
  removeMember(name: string, forced: boolean, waiter: Waiter, tag: number): void;
  /** Has a voter lead a shard; ok once it does. */
  transferShard(shard: number, name: string, waiter: Waiter, tag: number): void;
  /** Each shard is to have so many replicas; ok as soon as that is decided. */
  setReplicas(count: number, waiter: Waiter, tag: number): void;

  readonly shardCount: number;
  /** Of each shard, on the ring that places keys. */
  readonly pointsPerShard: number;
  readonly nodeName: string;
  readonly changes: Changes;
  /** The hottest keys of buckets. */
  readonly keyUse: Pick<KeyUse, "report">;
  /** What every member understands, so that it may be proposed. */
  readonly features: Features;
  /** Whether clients that write must be paused now; `onRelief` callbacks are called once when that ends. */
  readonly congested: boolean;
  onRelief(run: () => void): void;
  /** Whether a turn is scheduled. */
  readonly isTurnAhead: boolean;
  shards(): readonly ShardStatus[];
  members(): readonly MemberStatus[];
  /** Plain figures for INFO: name → number. */
  figures(): Readonly<Record<string, number>>;
  wallMs(): number;
  /**
   * What time it is for a key: that of the wall clock, or of the newest stamp that this node has seen in the key's shard if
   * that is later. Keys expire by it, so it is what a time to live is counted from.
   */
  timeOf(bucket: BucketRef, key: ByteRange): number;
}
