/** The settings of a simulated node. Its limits are small, so that a short run reaches them. */
import type { Identity } from "../cluster/members/identity.ts";
import { SYNC } from "../core/durability.ts";
import { leadershipReserveBytes } from "../engine/wal/disk-room.ts";
import { SEGMENT_BYTES, VALUE_BYTES_MAX } from "./sim-shard.ts";
import type { SimClusterShape } from "./weathers.ts";

export const CLUSTER = "simulated";
const PEER_PORT = 9101;
const KIB = 1024;
/** A leader compares its shards four times a second. */
export const COMPARE_BYTES_PER_SECOND = 2 * KIB ** 3;
/** The steps of queries and builds in the lives of a node. Writes and faults come between the short ones. */
export const INDEX_VISITS = [2048, 24, 10];
const POOL_BYTES = 512 * KIB ** 2;
const SMALL_POOL_BYTES = [KIB, 32 * KIB];
const SMALL_POOL_PERIOD = 5;
/** Number of values that a setting takes over a node's lives. */
const SETTINGS_COUNT = 3;

export function addressOf(name: string): string {
  return `${name}:${PEER_PORT}`;
}

export function settingsOf(
  shape: SimClusterShape,
  { nodeName, features, openedShardCount }: Identity,
  lifeCount: number,
) {
  const { memberNames, replicationFactor, heartbeatMs, electionMs, requestTimeoutMs, sizeFactor = 1 } = shape;
  const names = memberNames.includes(nodeName) ? memberNames : [nodeName];
  return {
    logRetainBytes: shape.logRetainBytes ?? 64 * KIB * sizeFactor,
    appendBytesMax: 4 * KIB * sizeFactor,
    inflightBytesMax: 16 * KIB * sizeFactor,
    inflightCountMax: 16,
    tailBytesMax: 32 * KIB * sizeFactor,
    replicationFactor,
    replaceAfterMs: shape.replaceAfterMs,
    leaderPriority: shape.leaderPriorities?.[nodeName],
    heartbeatMs,
    electionMs,
    requestTimeoutMs,
    // When the cluster permits different settings, each life of a node has another one.
    valueBytesMax:
      VALUE_BYTES_MAX * sizeFactor - (features.valueBytesMax === undefined ? 0 : lifeCount % SETTINGS_COUNT) * KIB,
    uncommittedBytesMax: Math.floor(leadershipReserveBytes(SEGMENT_BYTES * sizeFactor) / openedShardCount),
    poolBytes: shape.poolBytes ?? POOL_BYTES,
    clusterName: CLUSTER,
    durability: SYNC,
    syncsAllPins: shape.syncsAllPins ?? true,
    peerAddress: addressOf(nodeName),
    peers: names.map((name) => ({ name, address: addressOf(name) })),
  };
}

/** Two of five seeds have a small pool. */
export function smallPoolOf(seed: number): Pick<SimClusterShape, "poolBytes"> {
  const poolBytes = SMALL_POOL_BYTES[seed % SMALL_POOL_PERIOD];
  return poolBytes === undefined ? {} : { poolBytes };
}
