/**
 * Whether the disks of the members have room for the second copy of a bucket. A shard does not know the bytes of one
 * bucket, so they are estimated from its share of the keys. If that is too low, a full disk cancels the move. Main
 * thread only.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { showBytes } from "../../core/text/quantities.ts";
import { liesIn, shardsOf } from "../../core/token-table.ts";
import { gather, type Waiting } from "../../core/waiting.ts";
import type { ShardStats } from "../../bridge/shard-protocol.ts";
import type { BucketRef } from "../api/request.ts";
import type { NodeParts } from "../node-parts.ts";

const TOPIC = "copyRoom";

interface Room {
  readonly freeBytes: number;
  /** By shard; 0 without a replica. */
  readonly storedBytes: readonly number[];
}

export class CopyRoom {
  readonly #node: NodeParts;
  readonly #keyCountOf: (bucket: BucketRef) => number;

  constructor(node: NodeParts, keyCountOf: (bucket: BucketRef) => number) {
    this.#node = node;
    this.#keyCountOf = keyCountOf;
    node.questions.serveLater(TOPIC, (_, answer) =>
      gather<ShardStats | null>(
        node.lanes.length,
        (shard, done) => (node.lanes[shard]!.group.opened ? node.lanes[shard]!.group.stats(done) : done(null)),
        (all) => answer({ freeBytes: node.identity.freeBytes, storedBytes: all.map(storedBytesOf) } satisfies Room),
      ),
    );
  }

  /** Throws DISKFULL. The old copy of one bucket may still be there while the next one moves, so all count. */
  *check(buckets: readonly BucketRef[], targetCount: number): Waiting {
    const { questions, members, settings } = this.#node;
    if (buckets.length === 0) return;
    const nodes = yield* questions.survey<Room>(TOPIC);
    const rooms = nodes.flatMap(({ report }) => report ?? []);
    const copyBytes = buckets.reduce((sum, bucket) => sum + this.#bytesOf(bucket, rooms), 0);
    const factor = members.catalogList.replicationFactor ?? settings.replicationFactor;
    const replicaCount = Math.min(targetCount, Math.ceil((targetCount * factor) / nodes.length));
    const neededBytes = (copyBytes * replicaCount) / targetCount;
    const short = nodes.find(({ report }) => report !== null && report.freeBytes < neededBytes);
    if (short === undefined) return;
    const amounts = `${showBytes(short.report!.freeBytes)} free, and the copies need about ${showBytes(neededBytes)}`;
    throw new EnvelopeError("DISKFULL", `${short.name} has too little disk space: it has ${amounts}`);
  }

  #bytesOf(bucket: BucketRef, rooms: readonly Room[]): number {
    const keysInEach = (one: BucketRef): number => this.#keyCountOf(one) / one.width;
    const all = this.#node.catalog.list();
    return shardsOf(bucket).reduce((sum, shard) => {
      const neighbours = all.filter((one) => liesIn(one, shard));
      const keyCount = neighbours.reduce((count, one) => count + keysInEach(one), 0);
      const storedBytes = Math.max(0, ...rooms.map((room) => room.storedBytes[shard] ?? 0));
      return keyCount === 0 ? sum : sum + (storedBytes * keysInEach(bucket)) / keyCount;
    }, 0);
  }
}

function storedBytesOf(stats: ShardStats | null): number {
  return stats === null ? 0 : stats.tableBytes + stats.valueFileBytes + stats.memtableBytes;
}
