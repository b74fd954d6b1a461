/**
 * The members as clients of Redis Cluster see them. In Redis a node is a master of some slots or the replica of one
 * master, and clients take its role from its first mention. So a member that leads any shard of the bucket is only a
 * master here, and each other member is shown as the replica of one master.
 *
 * A bucket without slots is one range, because a slot tells nothing about the shard of its keys. A range whose leader
 * is unknown or lacks the port goes to a stand-in, which forwards as any node does. So every slot always has a master.
 * A node outside its cluster must not show its map: see `exclusion`. Main thread only.
 */
import type { BucketRef } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { MemberStatus } from "../../cluster/health/status.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { firstSlotOf, shardOfSlot, slotOf } from "../../core/token-table.ts";
import { catching, type Waiting } from "../../core/waiting.ts";
import type { Clock, Timer } from "../../env/clock.ts";
import { RecentMap } from "../access/recent-map.ts";
import { type NodePlace, placeOf, type ToldAddress } from "../messages/sentinel-places.ts";

/** An older map is not used even to decide that a command stays on this node. */
const MAP_AGE_MS_MAX = 50;
/** How often the holders of slots compare the map with their last one. */
const REVIEW_MS = 100;
const SCANS_MAX = 4096;

export interface SlotNode {
  readonly member: MemberStatus;
  readonly isSelf: boolean;
  readonly isAlive: boolean;
  /** The master of a replica; null for a master, which may have no slots. */
  master: SlotNode | null;
}

export interface SlotRange {
  readonly first: number;
  readonly last: number;
  readonly shard: number;
  readonly term: number;
  readonly master: SlotNode;
  /** False if the master is a stand-in. */
  readonly isLed: boolean;
  readonly voters: readonly string[];
}

export interface SlotHolder {
  /** Ends the holds whose slots have left this node. Returns false if it holds nothing any more. */
  review(): boolean;
}

export class SlotMap {
  /** The members that have the port. */
  readonly nodes: readonly SlotNode[];
  readonly self: SlotNode;
  /** In ascending order. */
  readonly ranges: readonly SlotRange[];
  /** Whether a majority can tell this node the present place of a bucket. */
  readonly hasCatalog: boolean;
  /** The error reply of a node that is outside its cluster, and so owns no slot; otherwise null. */
  readonly exclusion: string | null;
  /** Two maps with equal layouts give every slot the same owners. */
  readonly layout: string;
  readonly #memberCount: number;
  readonly #own: ToldAddress;

  /** `own` is the address of this node's port, which its report may not contain yet. */
  constructor({ members, status, exclusion }: Coordinator, bucket: BucketRef, own: ToldAddress) {
    const all = members.list();
    const shards = status.shards();
    this.#memberCount = all.length;
    this.#own = own;
    this.self = nodeOf(all.find(({ name }) => name === status.nodeName) ?? formerMember(status.nodeName), true);
    const others = all.filter((one) => one !== this.self.member && hasPort(one)).map((one) => nodeOf(one, false));
    this.nodes = [this.self, ...others].sort((a, b) => a.member.id - b.member.id);
    this.hasCatalog = shards[CATALOG_SHARD]?.readable === true;
    const alive = this.nodes.filter(({ isAlive }) => isAlive);
    const count = bucket.hasSlots ? bucket.width : 1;
    this.ranges = Array.from({ length: count }, (_, index) => {
      const shard = bucket.shard ?? index;
      const { leader = null, voters = [], term = 0 } = shards[shard] ?? {};
      const leading = alive.find(({ member }) => member.name === leader);
      const master = leading ?? alive.find(({ member }) => voters.includes(member.name)) ?? alive[0] ?? this.self;
      const [first, last] = [firstSlotOf(index, count), firstSlotOf(index + 1, count) - 1];
      return { first, last, shard, term, master, isLed: leading !== undefined, voters };
    });
    for (const node of alive) {
      if (this.ranges.some(({ master }) => master === node)) continue;
      node.master = this.ranges.find(({ voters }) => voters.includes(node.member.name))?.master ?? null;
    }
    this.exclusion = exclusion.reason === null ? null : clusterDown(exclusion.reason);
    const masters = this.ranges.map(({ master, isLed }) => (isLed ? master.member.id : -master.member.id));
    this.layout = this.exclusion ?? `${this.hasCatalog} ${this.self.master?.member.id} ${masters.join()}`;
  }

  rangeOf(slot: number): SlotRange {
    return this.ranges[shardOfSlot(slot, this.ranges.length)]!;
  }

  /** The ranges of a master, or those of a replica's master. */
  rangesOf(node: SlotNode): readonly SlotRange[] {
    return this.ranges.filter(({ master }) => master === (node.master ?? node));
  }

  /** Whether this node is the key's master, or a replica of that. */
  isOwn(key: Uint8Array): boolean {
    return this.rangeOf(slotOf(key, 0, key.length)).master === (this.self.master ?? this.self);
  }

  replicasOf(node: SlotNode): readonly SlotNode[] {
    return this.nodes.filter(({ master }) => master === node);
  }

  /** The address of a node for a client that has reached this one at `localHost`. */
  placeOf({ member, isSelf }: SlotNode, localHost: string | undefined): NodePlace {
    const { redisClusterAddress: address = "", redisClusterPort: port = 0 } = member.report ?? {};
    return placeOf(member, isSelf ? this.#own : { address, port }, this.#memberCount <= 1, localHost);
  }
}

/** The maps of one node's port. */
export class SlotMaps {
  own: ToldAddress = { address: "", port: 0 };
  /** The shards of the running scans, by their next cursor (scan/own-shards.ts). */
  readonly scans = new RecentMap<readonly number[]>(SCANS_MAX);
  readonly #coordinator: Coordinator;
  readonly #clock: Clock;
  readonly #recent = new WeakMap<BucketRef, { readonly map: SlotMap; readonly madeMs: number }>();
  readonly #holders = new Set<SlotHolder>();
  #timer: Timer | null = null;

  constructor(coordinator: Coordinator, clock: Clock) {
    this.#coordinator = coordinator;
    this.#clock = clock;
  }

  /** A map that may be a moment old. */
  recent(bucket: BucketRef): SlotMap {
    const known = this.#recent.get(bucket);
    return known !== undefined && this.#clock.monotonicMs() - known.madeMs < MAP_AGE_MS_MAX
      ? known.map
      : this.#make(bucket);
  }

  /**
   * The present map. A node that executes nothing in a bucket may miss its move, and two nodes with different places
   * would send a client back and forth. So the place is read first, if a majority can answer. It never throws.
   */
  *present(bucket: BucketRef): Waiting<SlotMap> {
    yield* this.#coordinator.exclusion.find();
    if (this.recent(bucket).hasCatalog) yield* catching(this.#coordinator.buckets.lookUp(bucket.name));
    return this.#make(bucket);
  }

  watch(holder: SlotHolder): void {
    this.#holders.add(holder);
    this.#timer ??= this.#clock.after(REVIEW_MS, () => this.#review());
  }

  close(): void {
    this.#timer?.cancel();
    this.#holders.clear();
  }

  #review(): void {
    const holders = [...this.#holders];
    this.#timer = null;
    this.#holders.clear();
    for (const holder of holders) if (holder.review()) this.watch(holder);
  }

  #make(bucket: BucketRef): SlotMap {
    const map = new SlotMap(this.#coordinator, bucket, this.own);
    this.#recent.set(bucket, { map, madeMs: this.#clock.monotonicMs() });
    return map;
  }
}

export function clusterDown(reason: string): string {
  return `CLUSTERDOWN The cluster is down: ${reason}`;
}

function hasPort({ report }: MemberStatus): boolean {
  return (report?.redisClusterPort ?? 0) > 0;
}

function nodeOf(member: MemberStatus, isSelf: boolean): SlotNode {
  return { member, isSelf, isAlive: member.connected && member.report?.isStopping !== true, master: null };
}

/** A removed node answers its last clients. */
function formerMember(name: string): MemberStatus {
  const contact = { connected: false, unreachableSince: null, suspicion: 0, report: null };
  return { id: 0, name, peerAddress: "", rack: "", state: "leaving", ...contact };
}
