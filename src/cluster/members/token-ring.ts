/**
 * One epoch of the ring (record/system/ring-format.ts), prepared for look-ups: which nodes own a key, and which answers
 * satisfy a level. A key belongs to one of 64 partitions, and partitions are placed on nodes and racks as shards are.
 * Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { DEFAULT_REPLICAS, type Level, PARTITION_COUNT } from "../../core/levels.ts";
import { HybridClock } from "../../core/stamp.ts";
import { type BucketPlace, TokenTable } from "../../core/token-table.ts";
import { majorityOf } from "../../raft/quorum.ts";
import { decodeBucketEntry } from "../../record/system/catalog-format.ts";
import type { Host, Layout, RingRecord } from "../../record/system/ring-format.ts";
import { placement } from "./placement.ts";

/**
 * The owners of one partition in one layout, as ascending places in `Quorum.nodes`, and how many of them must answer.
 */
export interface OwnerSet {
  readonly places: readonly number[];
  readonly neededCount: number;
}

/** A request has its level when enough nodes of every set have answered. */
export interface Quorum {
  readonly level: Level;
  /** All owners, also those that do not count for the level. This node comes first, and then those in its rack. */
  readonly nodes: readonly NodeId[];
  readonly sets: readonly OwnerSet[];
  readonly needsOnlySelf: boolean;
}

/** The partition of a request that concerns all of them. */
export const ALL_PARTITIONS = PARTITION_COUNT;

const PARTITIONS = new TokenTable();

export class RingBucket {
  readonly name: string;
  readonly id: number;
  readonly owners: Owners;
  /** Stamps this node's writes. Each bucket has its own, so that a stamp that is ahead affects no other bucket. */
  readonly clock: HybridClock;
  readonly #place: BucketPlace;

  constructor(name: string, id: number, seed: number, owners: Owners, clock: HybridClock) {
    this.clock = clock;
    this.name = name;
    this.id = id;
    this.owners = owners;
    this.#place = { seed, shard: null, width: PARTITION_COUNT, hasSlots: false };
  }

  partitionOf(key: Uint8Array): number {
    return PARTITIONS.shardOf(this.#place, key, 0, key.length);
  }

  /** Whether the answer of this node alone gives a read of the key its level. */
  isSatisfiedBySelf(key: Uint8Array, level: Level): boolean {
    return this.commonQuorum(key, level).needsOnlySelf;
  }

  /** The quorum of a key, for a request to which the order of the other owners does not matter. */
  commonQuorum(key: Uint8Array, level: Level): Quorum {
    return this.owners.quorum(this.owners.areSameForAll ? 0 : this.partitionOf(key), level);
  }

  ownersOf(key: Uint8Array): readonly NodeId[] {
    return this.owners.present[this.partitionOf(key)]!;
  }
}

/** The owners of all partitions in buckets with the same number of replicas. */
class Owners {
  readonly replicas: number;
  /** By partition, in ascending order. */
  readonly present: readonly (readonly NodeId[])[];
  /** The owners before the move that are still there. They are empty unless the layout is moving. */
  readonly former: readonly (readonly NodeId[])[];
  /** Every host owns every key, so a key need not be hashed. */
  readonly areSameForAll: boolean;
  readonly #layout: Layout;
  readonly #self: NodeId;
  readonly #rack: string;
  readonly #quorums: Record<Level, Quorum[]> = { one: [], quorum: [], local_quorum: [], all: [] };

  constructor(layout: Layout, replicas: number, self: Host) {
    this.replicas = replicas;
    this.areSameForAll = Math.max(layout.hosts.length, layout.formerHosts.length) <= replicas;
    this.#layout = layout;
    this.#self = self.id;
    this.#rack = self.rack;
    this.present = placed(layout.hosts, replicas);
    this.former = placed(layout.formerHosts, replicas).map((ids) => ids.filter((id) => layout.holders.includes(id)));
  }

  /** Whether a node owns the partition, or did so before the move. */
  includes(partition: number, node: NodeId): boolean {
    return this.present[partition]!.includes(node) || this.former[partition]!.includes(node);
  }

  quorum(partition: number, level: Level): Quorum {
    this.#quorums[level][partition] ??= this.#newQuorum(partition, level);
    return this.#quorums[level][partition];
  }

  #newQuorum(partition: number, level: Level): Quorum {
    const { hosts, formerHosts } = this.#layout;
    const near = new Set([...formerHosts, ...hosts].filter(({ rack }) => rack === this.#rack).map(({ id }) => id));
    const chosen = <One>(all: readonly One[]) => (partition === ALL_PARTITIONS ? all : [all[partition]!]);
    const wanted = [
      ...chosen(this.present).map((owners) => ({ owners, fullCount: owners.length })),
      ...chosen(this.former).map((owners) => ({ owners, fullCount: Math.min(this.replicas, formerHosts.length) })),
    ];
    const distance = (id: NodeId): number => (id === this.#self ? 0 : near.has(id) ? 1 : 2);
    // Among equally near owners the partition decides, which spreads the reads.
    const turn = (id: NodeId): number => Math.imul(id ^ partition, 0x9e37_79b1) >>> 0;
    const nodes = [...new Set(wanted.flatMap(({ owners }) => owners))];
    nodes.sort((a, b) => distance(a) - distance(b) || turn(a) - turn(b));
    const sets = wanted.map(({ owners, fullCount }): OwnerSet => {
      const local = level === "local_quorum" ? owners.filter((id) => near.has(id)) : [];
      const places = (local.length > 0 ? local : owners).map((id) => nodes.indexOf(id)).sort((a, b) => a - b);
      // An owner that is gone does not lower the majority, or a read could miss a write that this owner acknowledged.
      const majority = majorityOf(local.length > 0 ? local.length : fullCount);
      return {
        places,
        neededCount: Math.min(places.length, level === "one" ? 1 : level === "all" ? Infinity : majority),
      };
    });
    const needsOnlySelf =
      nodes[0] === this.#self &&
      sets.every(({ places, neededCount }) => neededCount === 0 || (neededCount === 1 && places[0] === 0));
    return { level, nodes, needsOnlySelf, sets: [...new Map(sets.map((set) => [set.places.join(), set])).values()] };
  }
}

export class Ring {
  readonly record: RingRecord;
  readonly epoch: number;
  readonly layout: Layout;
  /** By id. */
  readonly buckets = new Map<number, RingBucket>();
  readonly #owners: Map<number, Owners>;

  /** The placements of `previous` are kept if the layout is the same. */
  constructor(record: RingRecord, self: Host, previous: Ring | null) {
    const { epoch, layout } = record;
    this.record = record;
    this.epoch = epoch;
    this.layout = layout;
    this.#owners = previous?.layout.number === layout.number ? previous.#owners : new Map();
    for (const { name, entry } of record.buckets) {
      const { id, seed, profile } = decodeBucketEntry(name, entry)!;
      const replicas = profile.replicas ?? DEFAULT_REPLICAS;
      const owners = this.#owners.getOrInsertComputed(replicas, () => new Owners(layout, replicas, self));
      const clock = previous?.buckets.get(id)?.clock ?? new HybridClock();
      this.buckets.set(id, new RingBucket(name, id, seed, owners, clock));
    }
  }
}

function placed(hosts: readonly Host[], replicas: number): readonly (readonly NodeId[])[] {
  return placement(
    hosts.map((host) => ({ ...host, state: "member" })),
    replicas,
    PARTITION_COUNT,
  );
}
