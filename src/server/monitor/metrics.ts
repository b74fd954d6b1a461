/**
 * The metrics of a node: the name and meaning of each, and its place in the figures. The manual does not list them, so
 * the help text must explain each.
 */
import type { BucketRef } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { type CacheLimit, fillLimitOf } from "../../core/bucket-settings.ts";
import { runAll, type Waiting } from "../../core/waiting.ts";
import {
  type ClusterReport,
  type NodeFigures,
  type OperationFigures,
  type ShardFigures,
  type StoreFigures,
  storesOf,
  type ThreadFigures,
} from "../../core/reports/node-figures.ts";
import { hintTotals, type QuorumStatus } from "../../core/reports/quorum-report.ts";
import type { Family, Labels, Sample, Value } from "./metrics-format.ts";
import { addLatencies, NO_LATENCIES } from "../../core/reports/histogram.ts";
import { Right } from "../../record/system/access-format.ts";
import type { Principal } from "../access/principal.ts";

/** `read` gives one value, several with labels, or nothing. */
type Metric<Source> = readonly [
  name: string,
  help: string,
  read: (source: Source) => Value | readonly Sample[] | null | undefined,
];

const PREFIX = "envelopedb_";

/** Under the names that all Prometheus clients use. */
// biome-ignore format: one line for each metric
const OF_PROCESS: readonly Metric<NodeFigures>[] = [
  ["cpu_seconds_total", "Processor time of all threads.", (n) => n.cpuMs / 1000],
  ["resident_memory_bytes", "Resident memory, with mapped tables.", (n) => n.residentBytes],
  ["start_time_seconds", "Start of the process, since 1970.", () => Math.floor(performance.timeOrigin / 1000)],
  ["open_fds", "Open file descriptors.", (n) => n.openFiles],
  ["max_fds", "Limit of file descriptors.", (n) => n.openFilesMax],
];

// biome-ignore format: one line for each metric
const OF_NODE: readonly Metric<NodeFigures>[] = [
  ["build_info", "The release.", (n) => [[{ version: n.version, bun: n.bunVersion }, 1]]],
  ["mapped_files", "Tables and value files that are mapped into memory.", (n) => n.mappedFiles],
  ["mapped_files_max", "Limit of mapped files: three quarters of vm.max_map_count.", (n) => n.mappedFilesMax],
  ["operations_total", "Answered operations.", (n) => n.operations.map(({ latencies, ...labels }) => [labels, latencies.count])],
  ["operation_duration_seconds", "Time from request to reply.", (n) => n.operations.map(({ latencies, ...labels }) => [labels, latencies])],
  ["errors_total", "Error replies.", (n) => by("code", { TRYAGAIN: 0, UNKNOWN: 0, ...n.errors })],
  ["slow_operations_total", "Operations that took slowLogMicros or longer.", (n) => n.slowCount],
  ["traced_operations_total", "Operations with a sampled trace context.", (n) => by("outcome", n.spans)],
  ["waiting_requests", "Entries and reads that wait here, and operations that wait for another node.", figures("place", { local: "pending_requests", forwarded: "forwarded_requests" })],
  ["key_reads_total", "Reads of single keys, by what answered them.", figures("source", { memtable: "reads_from_memory", shard: "reads_from_shard" })],
  ["transactions_total", "Transactions with locks that this node has coordinated.", figures("outcome", { committed: "transactions_committed", failed: "transactions_failed" })],
  ["transactions_drafts_total", "Transactions that this node has committed with one request, by the newest version that they read.", figures("read", { applied: "transactions_drafts", pending: "transactions_drafts_pending" })],
  ["transactions_one_step_total", "Commits on several buckets that this node has sent as one command.", figures("outcome", { committed: "transactions_one_step", failed: "transactions_one_step_failed" })],
  ["transaction_retries_total", "Repeated attempts of transactions with locks.", (n) => n.figures["transactions_repeated"]],
  ["transactions_merged_total", "Transactions that shared their commit with others.", (n) => n.figures["transactions_merged"]],
  ["transactions_open", "Transactions with locks that this node is coordinating.", (n) => n.figures["transactions_open"]],
  ["transaction_locks", "Locks in the replicas of this node.", (n) => n.figures["transaction_locks"]],
  ["transaction_lock_waiters", "Operations that wait for a lock.", (n) => n.figures["transaction_lock_waiters"]],
  ["moves_total", "Moves of buckets that this node has ended.", figures("outcome", { finished: "moves_finished", abandoned: "moves_abandoned" })],
  ["moves_under_way", "1 while a bucket is being moved.", (n) => n.figures["moves_under_way"]],
  ["outcomes_recovered_total", "Writes whose lost answer this node has learned from their receipts.", (n) => n.figures["outcomes_recovered"]],
  ["outcomes_unknown_total", "Writes to Raft shards whose outcome this node has not learned.", (n) => n.figures["outcomes_unknown"]],
  ["receipt_gaps_total", "Writes whose outcome is unknown because the new leader lacked receipts.", (n) => n.figures["receipt_gaps"]],
  ["operations_resent_total", "Operations that a lost leader had not executed, and that were sent again.", (n) => n.figures["operations_resent"]],
  ["scripts_run_by_leader_total", "Scripts of this node's clients that another node has executed.", (n) => n.figures["scripts_run_by_leader"]],
  ["function_calls_total", "FCALL and FCALL_RO commands of this node's clients.", (n) => n.figures["function_calls"]],
  ["script_lanes_scattered_total", "How often a client has had to leave a shared queue of scripts.", (n) => n.figures["script_lanes_scattered"]],
  ["schema_refusals_total", "Writes that this node has refused because of a schema.", (n) => n.figures["schema_refusals"]],
  ["compared_bytes_total", "Keys and values whose replicas this node has had compared.", (n) => n.figures["compared_bytes"]],
  ["compared_shards_total", "Background comparisons of a whole shard that this node has finished.", (n) => n.figures["compared_shards"]],
  ["replica_differences_total", "Ranges of keys in which this node has found that replicas differ.", (n) => n.figures["replica_differences"]],
  ["index_builds_unfinished", "Buckets in the replicas of this node whose indexes are being built or removed.", (n) => n.figures["index_builds_unfinished"]],
  ["index_build_steps_total", "Steps of building or removing indexes that this node has logged.", (n) => n.figures["index_build_steps"]],
  ["index_reads_total", "Steps of queries and checks that this node has asked of shards.", (n) => n.figures["index_reads"]],
  ["query_restarts_total", "Queries that began again, because a write or a failover came between their steps.", (n) => n.figures["query_restarts"]],
  ["query_snapshots_total", "Snapshots that this node has taken for queries.", (n) => n.figures["query_snapshots"]],
  ["keys_evicted_total", "Keys of caches that this node has evicted as a leader.", (n) => n.figures["keys_evicted"]],
  ["cache_waits_total", "Rounds of eviction for which writes have waited.", (n) => n.figures["cache_waits"]],
  ["pages_collected_total", "Pages of deleted or trimmed collections that this node has freed as a leader.", (n) => n.figures["pages_collected"]],
  ["page_collector_passes_total", "Searches of a whole shard for pages of deleted or trimmed collections.", (n) => n.figures["page_collector_passes"]],
  ["keys", "Estimated keys of a bucket in the whole cluster.", (n) => n.keys.map(({ bucket, keys }) => [{ bucket }, keys])],
  ["keys_expiring", "Estimated keys of a bucket that have an expiry.", (n) => n.keys.map(({ bucket, expiring }) => [{ bucket }, expiring])],
  ["turns_total", "Rounds of the main thread.", (n) => n.figures["turns"]],
  ["connections", "Open connections of clients.", ({ connections: c }) => by("protocol", { resp: c.open - c.binary, binary: c.binary, http: c.http })],
  ["blocked_clients", "Clients that wait in a blocking command.", (n) => n.figures["blocked_commands"]],
  ["connections_max", "Limit of connections.", (n) => n.connections.max],
  ["connections_accepted_total", "Accepted connections.", (n) => n.connections.accepted],
  ["connections_refused_total", "Connections refused at the limit.", (n) => n.connections.refused],
  ["connections_evicted_total", "Connections closed for their memory or unread replies.", (n) => n.connections.evicted],
  ["logins_refused_total", "Failed logins.", (n) => n.connections.refusedLogins],
  ["client_bytes_total", "Traffic of clients.", ({ connections: c }) => by("direction", { in: c.receivedBytes, out: c.sentBytes })],
  ["memory_bytes", "Memory by purpose.", (n) => by("purpose", n.memoryBytes)],
  ["memory_anonymous_bytes", "Resident memory without files.", (n) => n.memoryUse.anonymousBytes],
  ["memory_planned_bytes", "The memory that the node plans for; 0 without a plan.", (n) => n.memoryUse.plannedBytes],
  ["pool_bytes", "Capacity of the pool for replies.", (n) => n.memoryUse.poolBytes],
  ["pool_granted_bytes", "Part of the pool that is in use.", (n) => n.memoryUse.poolGrantedBytes],
  ["pool_waiting_readers", "Readers that wait for room in the pool.", (n) => n.memoryUse.poolWaitingCount],
  ["disk_free_bytes", "Free space of the file system with the data.", (n) => n.disk?.freeBytes],
  ["disk_size_bytes", "Size of the file system with the data.", (n) => n.disk?.totalBytes],
  ["peer_connected", "1 if the member is connected to this node.", (n) => n.peers.map(({ name, connected }) => [{ peer: name }, Number(connected)])],
  ["peer_stuck", "1 while the member does not catch up. The cause is room, disk, restarts, copy, bandwidth, mtu or leader.", (n) => n.lagging?.flatMap(({ name, cause }) => (cause === undefined ? [] : [[{ peer: name, cause }, 1] as const]))],
  ["peer_round_trip_seconds", "The round trip from this node to the member.", (n) => n.peers.flatMap(({ name, roundTripMs }) => (roundTripMs === undefined ? [] : [[{ peer: name }, roundTripMs / 1000] as const]))],
  ["clock_behind_seconds", "How far the wall clock is behind the time of the cluster.", (n) => (n.figures["clock_behind_ms"] ?? 0) / 1000],
  ["certificate_expiry_timestamp_seconds", "The earliest end of a certificate that the node depends on, since 1970.", (n) => n.certificateExpiryMs && n.certificateExpiryMs / 1000],
  ["certificate_expiry_info", "The certificate with that end.", ({ expiringCertificate: c }) => c && [[{ kind: c.kind, subject: c.subject, path: c.path }, 1]]],
  ["figure", "The figures of /status.", (n) => by("name", n.figures)],
];

// biome-ignore format: one line for each metric
const OF_THREAD: readonly Metric<ThreadFigures>[] = [
  ["block_cache_hits_total", "Blocks found in the cache.", (t) => t.blockCacheHits],
  ["block_cache_misses_total", "Blocks that had to be read or unpacked.", (t) => t.blockCacheMisses],
  ["ring_fill_ratio", "Unread part of a ring between the main thread and a worker.", ({ rings: r }) => r && by("ring", { requests: r.requestBytes / r.capacityBytes, replies: r.replyBytes / r.capacityBytes })],
];

// biome-ignore format: one line for each metric
const OF_SHARD: readonly Metric<ShardFigures>[] = [
  ["shard_readable", "1 if reads are answered through this node.", (s) => Number(s.readable)],
  ["shard_writable", "1 if writes are accepted through this node.", (s) => Number(s.writable)],
  ["raft_is_leader", "1 if this node leads the shard.", (s) => Number(s.role === "leader")],
  ["raft_term", "The current term.", (s) => s.term],
  ["raft_elections_total", "Terms in which this node was a candidate.", (s) => s.elections],
  ["raft_leader_changes_total", "Terms in which this node saw a leader.", (s) => s.leaderChanges],
  ["raft_commit_index", "The last committed entry.", (s) => s.commitIndex],
  ["raft_applied_index", "The last entry applied here.", (s) => s.appliedIndex],
  ["raft_lag_entries", "Committed entries that a replica has not confirmed to this leader.", (s) => s.lags.map(({ name, entries }) => [{ peer: name }, entries])],
  ["raft_commit_duration_seconds", "Time from the proposal of an entry to its commit.", (s) => s.commitTimes],
  ["state_keys", "Keys in the tries of the state buckets.", (s) => s.storage.stateKeys],
  ["states_rebuilding", "State buckets that have no root here at present.", (s) => s.storage.statesRebuilding],
  ["graph_vectors", "Vectors in the graphs of vector indexes.", (s) => s.storage.vectorCount],
  ["graph_backlog_vectors", "Vectors that are not linked yet, and that every search compares.", (s) => s.storage.vectorBacklog],
  ["graphs_full", "Vector fields that do not fit into vectorBytes.", (s) => s.storage.vectorGraphsFull],
  ["differing_replicas", "Replicas that differ from others and are not repaired.", (s) => s.differing.length],
];

// biome-ignore format: one line for each metric
const OF_STORE: readonly Metric<StoreFigures>[] = [
  ["log_write_duration_seconds", "Time to write a group of entries.", (s) => s.writeTimes],
  ["log_sync_duration_seconds", "Time to sync the log.", (s) => s.syncTimes],
  ["disk_full", "1 while the disk has no room for more writes.", (s) => Number(s.disk === "full")],
  ["disk_hung", "1 while the thread of the shard hangs in a wait for the disk.", (s) => Number(s.disk === "hung")],
  ["memtable_fill_ratio", "Used part of the active memtable.", ({ storage: s }) => s.memtableBytes / s.memtableBytesMax],
  ["memtables_in_use", "Active, frozen and still readable memtables.", (s) => s.storage.arenasInUse],
  ["level_tables", "Tables of a level.", (s) => s.levels.map(({ tables }, level) => [{ level }, tables])],
  ["level_bytes", "Size of the tables of a level.", (s) => s.levels.map(({ bytes }, level) => [{ level }, bytes])],
  ["bloom_checks_total", "Look-ups that asked a bloom filter.", (s) => s.storage.bloomChecks],
  ["bloom_rejections_total", "Look-ups that a bloom filter spared a block.", (s) => s.storage.bloomRejections],
  ["flushes_total", "Memtables written to tables.", (s) => s.storage.flushCount],
  ["compactions_total", "Finished compactions.", (s) => s.storage.compactionCount],
  ["compaction_debt_bytes", "Bytes that compaction still has to rewrite.", (s) => s.storage.debtBytes],
  ["dead_bytes", "Estimated bytes of deleted, expired and overwritten data on disk.", (s) => s.storage.deadBytes],
  ["held_bytes", "The part of the dead bytes that cannot be freed yet.", ({ storage: s }) => by("holder", { snapshot: s.snapshotHeldBytes, history: s.historyHeldBytes, purge: s.purgeHeldBytes })],
  ["write_delay_seconds", "How long a MiB of writes is held back for compaction.", (s) => s.storage.writeDelayMicros / 1e6],
  ["write_stalls_total", "Times that no memtable was free.", (s) => s.storage.stallCount],
  ["disk_used_bytes", "Size of the files of a shard.", ({ storage: s }) => by("purpose", { log: s.segmentBytes, tables: s.tableBytes, values: s.valueFileBytes })],
  ["disk_written_bytes_total", "Bytes written.", ({ storage: s }) => by("purpose", { log: s.logBytes, flush: s.flushBytes, compaction: s.compactionBytes })],
  ["quarantined_files", "Files that are known to be damaged.", (s) => s.quarantined],
];

// biome-ignore format: one line for each metric
const OF_QUORUM: readonly Metric<QuorumStatus>[] = [
  ["operations_total", "Operations on keys that this node has coordinated.", ({ counts: c }) => by("kind", { read: c.reads, write: c.writes })],
  ["refusals_total", "Requests that did not reach their level.", (q) => q.counts.refusals],
  ["hedged_reads_total", "Reads that asked further owners because one was slow.", (q) => q.counts.hedges],
  ["read_repairs_total", "Repairs of owners by reads.", (q) => q.counts.readRepairs],
  ["restamps_total", "Writes that were repeated with a later stamp.", (q) => q.counts.restamps],
  ["sent_bytes_total", "Requests and answers sent to other nodes.", (q) => q.sentBytes],
  ["hints_total", "Writes that an owner has missed.", ({ counts: c }) => by("outcome", { stored: c.hintsStored, delivered: c.hintsDelivered, dropped: c.hintsDropped })],
  ["hints_waiting", "Hints that this node keeps for a member; a key that was written twice counts twice.", (q) => q.hints.map(({ node, count }) => [{ peer: node }, count])],
  ["hint_bytes", "Size of the hints on this node.", (q) => hintTotals(q).bytes],
  ["hint_bytes_max", "The setting hintBytes.", (q) => q.hintBytesMax],
  ["sweep_keys_total", "Keys that sweeps have handled.", ({ counts: c }) => by("action", { examined: c.sweptKeys, sent: c.sentKeys, cleaned: c.cleanedKeys, purged: c.purgedKeys })],
  ["sweep_progress_keys", "Keys that the running sweep has examined.", (q) => q.sweeps.keyCount],
  ["sweep_age_seconds", "Time since the last sweep that missed no member, or since the start.", (q) => q.sweeps.wholeAgeMs / 1000],
  ["sweep_interval_seconds", "The setting sweepIntervalMs.", (q) => q.sweeps.intervalMs / 1000],
  ["phase", "1 for the phase of the ring.", (q) => by("phase", { settled: 0, moving: 0, cleaning: 0, [q.layout.phase]: 1 })],
  ["move_pending", "1 while this node has not done its part in the phase of a move.", (q) => Number(q.layout.phase !== "settled" && q.sweptLayout !== q.layout.number)],
  ["hosts", "Nodes that own keys.", (q) => q.layout.hosts.length],
  ["replicas_max", "The most replicas that a bucket asks for.", (q) => q.placements.at(-1)?.replicas],
  ["lacking_buckets", "Buckets in which this node has lost data and counts for no level.", (q) => q.damage.lacking.length],
];

interface CacheFill {
  readonly bucket: string;
  readonly byteCount: number;
  readonly ratio: number;
}

// biome-ignore format: one line for each metric
const OF_CACHE: readonly Metric<CacheFill>[] = [
  ["cache_used_bytes", "Keys and values of a bucket with evict or maxmemory, in the whole cluster.", (c) => c.byteCount],
  ["cache_fill_ratio", "Used part of the tightest limit of a bucket with evict or maxmemory.", (c) => c.ratio],
];

/** The metrics that a module gathers for each scrape. It must not wait long, and shows only what the user may know. */
export interface ModuleMetrics {
  families(principal: Principal): Promise<readonly Family[]>;
}

/** Whether the user may know how much a bucket holds. */
export function seesFiguresOf(principal: Principal, bucket: string): boolean {
  return principal.mayEverywhere(Right.cluster) || principal.may(Right.read, bucket, null);
}

/** Measures the caches whose size the user may know. */
export function cacheFills({ buckets, cacheSizes }: Coordinator, principal: Principal): Waiting<readonly CacheFill[]> {
  function* fillOf(bucket: BucketRef, { bytes, keys }: Omit<CacheLimit, "evict">): Waiting<CacheFill> {
    const { byteCount, keyCount } = yield* cacheSizes.of(bucket);
    return { bucket: bucket.name, byteCount, ratio: Math.max(bytes && byteCount / bytes, keys && keyCount / keys) };
  }
  const fills = buckets.list().flatMap((bucket) => {
    const limit = fillLimitOf(bucket.settings);
    return limit !== null && seesFiguresOf(principal, bucket.name) ? [fillOf(bucket, limit)] : [];
  });
  return runAll(fills);
}

export function metricsOf(node: NodeFigures, caches: readonly CacheFill[] = []): readonly Family[] {
  const { shards, quorum } = node;
  return [
    ...families("process_", OF_PROCESS, [node], () => ({})),
    ...families(PREFIX, OF_NODE, [node], () => ({})),
    ...families(PREFIX, OF_CACHE, caches, (place) => ({ bucket: caches[place]!.bucket })),
    ...families(PREFIX, OF_THREAD, node.threads, (thread) => ({ thread })),
    ...families(PREFIX, OF_SHARD, shards, (shard) => ({ shard })),
    ...families(PREFIX, OF_STORE, storesOf(node), (place) => ({ shard: place < shards.length ? place : "local" })),
    ...families(`${PREFIX}quorum_`, OF_QUORUM, quorum === undefined ? [] : [quorum], () => ({})),
  ];
}

function families<Source>(
  prefix: string,
  metrics: readonly Metric<Source>[],
  sources: readonly Source[],
  labelsOf: (place: number) => Labels,
): readonly Family[] {
  return metrics.map(([name, help, read]) => {
    const samples = sources.flatMap((source, place) => {
      const found = read(source) ?? [];
      const own: readonly Sample[] = typeof found === "number" || "counts" in found ? [[{}, found]] : found;
      return own.map(([labels, value]): Sample => [{ ...labelsOf(place), ...labels }, value]);
    });
    return { name: prefix + name, help, samples };
  });
}

function by(label: string, values: Readonly<Record<string, number>>): readonly Sample[] {
  return Object.entries(values).map(([name, value]) => [{ [label]: name }, value]);
}

/** `names`: the name of a figure of /status for each value of the label. */
function figures(label: string, names: Readonly<Record<string, string>>): (node: NodeFigures) => readonly Sample[] {
  return (node) => Object.entries(names).map(([value, name]) => [{ [label]: value }, node.figures[name] ?? 0]);
}

// Hides the names of other users' buckets in figures.

/** Operations in buckets that the user cannot see count as operations without a bucket. */
export function visibleFigures(figures: NodeFigures, principal: Principal): NodeFigures {
  if (principal.mayEverywhere(Right.cluster)) return figures;
  const merged = new Map<string, OperationFigures>();
  for (const series of figures.operations) {
    const bucket = principal.sees(series.bucket) ? series.bucket : "";
    const name = `${series.protocol} ${series.command} ${bucket}`;
    const latencies = addLatencies(merged.get(name)?.latencies ?? NO_LATENCIES, series.latencies);
    merged.set(name, { ...series, bucket, latencies });
  }
  const keys = figures.keys.filter(({ bucket }) => principal.may(Right.read, bucket, null));
  const unconfirmedDrops = figures.unconfirmedDrops?.filter(({ bucket }) => principal.sees(bucket));
  const places = figures.places?.filter(({ bucket }) => principal.sees(bucket));
  const optional = { ...(unconfirmedDrops && { unconfirmedDrops }), ...(places && { places }) };
  const visible = { ...figures, operations: [...merged.values()], keys, ...optional };
  const { quorum } = figures;
  if (quorum === undefined) return visible;
  const buckets = quorum.buckets.filter(({ name }) => principal.sees(name));
  const lacking = quorum.damage.lacking.map((name) => (principal.sees(name) ? name : ""));
  return { ...visible, quorum: { ...quorum, buckets, damage: { ...quorum.damage, lacking } } };
}

export function visibleClusterFigures(
  all: ClusterReport<NodeFigures>,
  principal: Principal,
): ClusterReport<NodeFigures> {
  const nodes = all.nodes.map((node) => ({ ...node, report: node.report && visibleFigures(node.report, principal) }));
  return { ...all, nodes };
}
