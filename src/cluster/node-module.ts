/** A module's entry for the main thread, and what the core asks of its part. node/modules.ts lists them. */
import type { ShardLocks } from "./interactive/shard-locks.ts";
import type { KeyUse } from "./key-use/key-use.ts";
import type { NodeParts } from "./node-parts.ts";
import type { Dispatcher } from "./routing/dispatcher.ts";
import type { Subsystem } from "./subsystem.ts";
import type { Gate } from "./group/group-state.ts";
import type { ShardGroup } from "./group/shard-group.ts";
import type { Keys } from "./coordinator.ts";
import type { Operation } from "./api/operation.ts";
import type { BucketRef } from "./api/request.ts";
import type { Result } from "../record/result.ts";
import type { MemberRecord } from "../record/system/member-format.ts";
import type { QuorumLimits } from "../core/levels.ts";
import type { QuorumStatus, RepairStart, UnconfirmedDrop } from "../core/reports/quorum-report.ts";
import type { Waiting } from "../core/waiting.ts";

export interface NodeModule {
  /** Makes the module's part of a node, before the first tick, frame or event. */
  start(host: ModuleHost): NodePart;
}

export interface ModuleHost {
  readonly node: NodeParts;
  readonly dispatcher: Dispatcher;
  readonly keyUse: KeyUse;
  /** The locks of interactive transactions in a shard that this node leads. */
  readonly interactive: { locksIn(shard: number): ShardLocks | undefined };
}

export interface NodePart extends Subsystem {
  /** Makes the module's rule for the leader of a shard. Called once for each shard, before its first operation. */
  gate?(group: ShardGroup): Gate;
  readonly inRing?: RingBuckets;
  readonly signing?: Signing;
}

/** The members' keys that sign the heads of buckets. */
export interface Signing {
  readonly keyLists: CatalogKeeper;
  /** The first parts of origins: the present one, then those from before recoveries and forks. */
  clusters(): Waiting<readonly string[]>;
}

/** Keeps a record of the catalog in line with the members. */
interface CatalogKeeper {
  /** Called regularly on the leader of shard 0. */
  tick(): void;
  /** Whether a leaving member must stay, because the record still needs it. */
  awaits(member: MemberRecord): boolean;
}

/** The buckets that the ring places (members/known-ring.ts). They are served without Raft. */
export interface RingBuckets {
  readonly keys: Keys & {
    /** Gets an operation that has waited for the look-up of its bucket. */
    takeOver(operation: Operation, bucket: BucketRef): void;
  };
  readonly keeper: CatalogKeeper & {
    /** Creates the ring if there is none. */
    found(): Waiting;
    /** Waits until all connected members serve the change of a bucket. An error is returned, not thrown. */
    spread(bucket: string, discardsKeys: boolean): Waiting<Result>;
  };
  limits: QuorumLimits;
  /** Whether operations are under way. A stop waits for them. */
  readonly isBusy: boolean;
  readonly unconfirmedDrops: readonly UnconfirmedDrop[];
  /** The node is complete, so the local shard can be opened. Throws as opening any shard does. */
  open(): void;
  repair(): Waiting<RepairStart>;
  /** Null without such a bucket. */
  status(): QuorumStatus | null;
}
