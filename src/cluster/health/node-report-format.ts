/**
 * Reports of nodes about themselves, which others pass on: the body of a `report` frame, a MessagePack array of
 * NodeReport. They serve display and routing, and warn of users that a node has not read yet. A node that is wrongly
 * reported as leader refuses the operations that it gets.
 */
import { encode } from "@msgpack/msgpack";
import { EnvelopeError } from "../../core/errors.ts";
import { decodePack } from "../../record/decode-pack.ts";
import {
  anyBoolean,
  arrayOf,
  bytesOf,
  ignoringNil,
  mapOf,
  type Shaped,
  textOf,
  verbatim,
  whole,
} from "../../record/shapes.ts";
import { NODE_ID_MAX } from "../../record/system/member-format.ts";

/** More members than any configuration may have. */
const REPORTS_MAX = 1000;
const ADDRESS_LENGTH_MAX = 300;
const CAUSE_LENGTH_MAX = 32;
const AUTHORITY_ID_LENGTH_MAX = 64;
const ROOTS_BYTES_MAX = 16 * 1024;
const count = whole();
const authorityId = textOf(1, AUTHORITY_ID_LENGTH_MAX);
const nodeIds = arrayOf(whole(1, NODE_ID_MAX));

/** A shard that a node leads, and the members of its group. */
const LED_SHARD = mapOf({ shard: count, term: count, voters: nodeIds, learners: nodeIds, commitIndex: count });

/** See `ShardLag`. */
const SHARD_LAG = mapOf(
  { shard: count, node: count, entries: count },
  { fetchedBytes: count, snapshotBytes: count, cause: textOf(1, CAUSE_LENGTH_MAX) },
);

const REPORT = mapOf(
  {
    node: whole(0, NODE_ID_MAX),
    /** Random for each start of the node's process. */
    session: count,
    /** The number of the report. */
    version: count,
    /** The version of its list of members. */
    membersVersion: count,
    leads: arrayOf(LED_SHARD),
    /** Waiting operations. */
    pending: count,
    debtBytes: count,
    /** Files known to be damaged. */
    quarantined: count,
    isWritable: anyBoolean,
    /** Its address for clients; empty if other machines cannot use it. */
    clientAddress: textOf(0, ADDRESS_LENGTH_MAX),
    /** The port for clients, also if it is open on all interfaces; 0 until it is open. */
    clientPort: count,
    /** The first version of the users at which this node requires a login; 0 if it knows of none. */
    loginFrom: count,
    /** Its disk hangs, or has not been prompt since a hand-over (link/own-disk.ts). */
    isHung: anyBoolean,
    isOnProbation: anyBoolean,
    leaderPriority: count,
    /** The versions of the users and of the cluster's settings that it knows (catalog-relay.ts). */
    usersVersion: count,
    settingsRevision: count,
    /** The cluster's time at the report, and its lead over the node's wall clock (cluster-time.ts). */
    timeMs: count,
    aheadMs: whole(Number.MIN_SAFE_INTEGER),
    /** The time in the newest stamp of the shards that it leads. */
    stampMs: count,
    /** Nodes whose wall clock is certainly ahead: their last report arrived before the time that it contains. */
    nodesAhead: nodeIds,
  },
  {
    /** The address and the port for Redis Cluster; absent if it has none. */
    redisClusterAddress: textOf(0, ADDRESS_LENGTH_MAX),
    redisClusterPort: count,
    /** The newest record of the master that it knows, once that is no older than a peer's (master-name.ts). */
    master: mapOf({ epoch: whole(1), node: whole(1, NODE_ID_MAX) }),
    /** It has answered its last clients, and hands over its shards. */
    isStopping: anyBoolean,
    /** The shards whose disk is too full even for the entries of a leader. Absent while it is writable. */
    tightShards: arrayOf(count),
    /** The members whose links are in these states (peers/link-watch.ts). `clogged` is absent if it is empty. */
    doubted: nodeIds,
    impaired: nodeIds,
    clogged: nodeIds,
    /** See `AuthorityIds` in env/credentials.ts; absent without TLS. */
    authorityIds: mapOf({ needed: authorityId, trusted: arrayOf(authorityId) }),
    /** The roots of some buckets with integrity (compare/root-watch.ts). */
    roots: bytesOf(0, ROOTS_BYTES_MAX),
    /** The replicas in which it has found differences that are not repaired yet. */
    differing: arrayOf(mapOf({ shard: count, nodes: nodeIds })),
    /** The pieces of snapshots that it has fetched (health/stall-watch.ts). */
    snapshotPieces: count,
    /** The members that are behind in the shards that it leads. */
    lags: arrayOf(SHARD_LAG),
  },
);
const REPORTS = arrayOf(verbatim(ignoringNil(REPORT)), REPORTS_MAX);

export type LedShard = Shaped<typeof LED_SHARD>;
export type NodeReport = Shaped<typeof REPORT>;

export function encodeReports(reports: readonly NodeReport[]): Uint8Array {
  return encode(reports);
}

/** Throws PROTOCOL. */
export function decodeReports(body: Uint8Array): readonly NodeReport[] {
  // A report is kept, so its byte strings must not be views of the connection's buffer.
  const reports = REPORTS(decodePack(new Uint8Array(body), "a list of reports"));
  if (reports === undefined) throw new EnvelopeError("PROTOCOL", "reports without their fields");
  return reports;
}
