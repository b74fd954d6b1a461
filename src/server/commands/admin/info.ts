/**
 * INFO: Redis's sections, as far as they mean something here, and two of our own. Many clients ask for it at every
 * connect, so keys are counted (section keyspace) and shards asked (section shards) only if the request names the section.
 */
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { MemberStatus } from "../../../cluster/health/status.ts";
import type { ShardStats } from "../../../cluster/coordinator.ts";
import { Right } from "../../../record/system/access-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN } from "../../command/command-rights.ts";
import type { CommandPort, ConnectedClient } from "../../command/command-client.ts";
import { command, type CommandEntry } from "../../command/command-table.ts";
import { REDIS_VERSION } from "../connection/connection.ts";
import { portOf } from "./live-settings.ts";
import { countBucket, numberedBucket } from "../../admin/bucket-steps.ts";
import { reply, verbatim } from "../../command/replies.ts";

// biome-ignore format: a table
export const INFO_COMMANDS: readonly CommandEntry[] = [
  command("info [<section> ...]", -1, "The state of the node; counts keys when asked for keyspace", info,
    { rights: LOGIN, flags: "loading stale @dangerous", afterBegin: true, hasNoSecrets: true, docs: "server 1.0.0 O(1)",
      tips: "nondeterministic_output request_policy:all_shards response_policy:special" }),
];

type Fields = readonly (readonly [string, string | number])[];

const SECTIONS: ReadonlyMap<
  string,
  readonly [title: string, fields: (port: CommandPort, bucket: BucketRef) => Fields]
> = new Map([
  ["server", ["Server", serverFields]],
  ["clients", ["Clients", clientsFields]],
  ["memory", ["Memory", memoryFields]],
  ["persistence", ["Persistence", persistenceFields]],
  ["stats", ["Stats", statsFields]],
  ["replication", ["Replication", replicationFields]],
  ["cpu", ["CPU", cpuFields]],
  ["errorstats", ["Errorstats", errorFields]],
  ["cluster", ["Cluster", () => [["cluster_enabled", 0]]]],
  ["keyspace", ["Keyspace", () => []]],
  ["envelopedb", ["EnvelopeDB", envelopeFields]],
]);
/** Sections that need answers from the shards. */
const SLOW_SECTIONS: ReadonlyMap<
  string,
  readonly [title: string, find: (client: ConnectedClient, done: (fields: Fields) => void) => void]
> = new Map([
  ["keyspace", ["Keyspace", countKeys]],
  ["shards", ["Shards", askShards]],
]);
const WIDE = new Set(["all", "everything", "default"]);

function info(client: ConnectedClient, request: RequestArguments): void {
  const asked = new Set<string>();
  for (let i = 1; i < request.count; i++) asked.add(request.word(i));
  const isWide = asked.size === 0 || [...asked].some((word) => WIDE.has(word));
  const slow = [...SLOW_SECTIONS].filter(([name]) => asked.has(name));
  const pieces: string[] = [];
  for (const [name, [title, fields]] of SECTIONS) {
    const comesLater = slow.some(([other]) => other === name);
    if ((isWide || asked.has(name)) && !comesLater)
      pieces.push(section(title, fields(client.port, client.session.bucket)));
  }
  if (slow.length === 0) return reply(client, verbatim(pieces.join("\r\n")));
  const slot = client.defer();
  const next = (): void => {
    const one = slow.shift();
    if (one === undefined) return client.answer(slot, (to) => to.verbatim(pieces.join("\r\n")));
    const [, [title, find]] = one;
    find(client, (fields) => {
      pieces.push(section(title, fields));
      next();
    });
  };
  next();
}

function section(title: string, fields: Fields): string {
  return `# ${title}\r\n${fields.map(([name, value]) => `${name}:${value}\r\n`).join("")}`;
}

function serverFields(port: CommandPort): Fields {
  const uptimeSeconds = Math.floor((port.clock.monotonicMs() - port.startedMs) / 1000);
  return [
    ["redis_version", REDIS_VERSION],
    ["redis_mode", "standalone"],
    ["server_name", "envelopedb"],
    ["envelopedb_version", port.settings.version],
    ["bun_version", Bun.version],
    ["arch_bits", 64],
    ["process_id", process.pid],
    ["tcp_port", portOf(port.address)],
    ["uptime_in_seconds", uptimeSeconds],
    ["uptime_in_days", Math.floor(uptimeSeconds / 86_400)],
  ];
}

function clientsFields(port: CommandPort): Fields {
  return [
    ["connected_clients", port.connectionCount],
    ["binary_clients", port.binaryCount],
    ["maxclients", port.settings.connectionsMax],
    ["blocked_clients", 0],
    ["tracking_clients", port.tracking.trackers.size],
    ["clients_memory_bytes", port.memory.bytes],
  ];
}

function memoryFields(port: CommandPort): Fields {
  const { rss, heapUsed } = process.memoryUsage();
  const peak = Math.max(rss, process.resourceUsage().maxRSS * 1024);
  return [
    ["used_memory", rss],
    ["used_memory_human", sizeText(rss)],
    ["used_memory_rss", rss],
    ["used_memory_rss_human", sizeText(rss)],
    ["used_memory_peak", peak],
    ["used_memory_peak_human", sizeText(peak)],
    ["used_memory_heap", heapUsed],
    ["used_memory_scripts", port.scripts.cache.byteCount],
    ["number_of_cached_scripts", port.scripts.cache.count],
    ["maxmemory", port.maxMemoryBytes],
    ["maxmemory_human", sizeText(port.maxMemoryBytes)],
    ["maxmemory_policy", "noeviction"],
  ];
}

/** As Redis writes sizes for people: 512B, 1.50K, 20.00M. */
function sizeText(byteCount: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(byteCount, 1)) / 10), 4);
  return power === 0 ? `${byteCount}B` : `${(byteCount / 1024 ** power).toFixed(2)}${"KMGT"[power - 1]}`;
}

/** Every answered write is saved. */
function persistenceFields(port: CommandPort): Fields {
  return [
    ["loading", 0],
    ["rdb_changes_since_last_save", 0],
    ["rdb_bgsave_in_progress", 0],
    ["rdb_last_save_time", Math.floor(port.coordinator.wallMs() / 1000)],
    ["rdb_last_bgsave_status", "ok"],
    ["aof_enabled", 1],
    ["aof_rewrite_in_progress", 0],
    ["aof_last_bgrewrite_status", "ok"],
    ["aof_last_write_status", "ok"],
  ];
}

function statsFields(port: CommandPort): Fields {
  return [
    ["total_connections_received", port.traffic.acceptedCount],
    ["rejected_connections", port.traffic.refusedCount],
    ["evicted_clients", port.memory.cutOffCount],
    ["evicted_keys", 0],
    ["pubsub_channels", port.channels.topics.channel.size],
    ["pubsub_patterns", port.channels.topics.pattern.size],
    ["pubsubshard_channels", port.channels.topics.sharded.size],
    ["tracking_total_keys", port.tracking.keys.count],
    ["tracking_total_items", port.tracking.keys.itemCount],
    ["tracking_total_prefixes", port.tracking.prefixCount],
    ["slow_readers_closed", port.traffic.slowReaderCount],
    ["total_commands_processed", port.commandCount],
    ["refused_logins", port.access.refusedCount],
    ["audit_lines_lost", port.access.audit?.lostCount ?? 0],
    ["total_error_replies", port.traffic.errorCount],
    ["total_net_input_bytes", port.traffic.receivedBytes],
    ["total_net_output_bytes", port.traffic.sentBytes],
  ];
}

/** Every node takes every command, so to a Redis client each looks like a primary. */
function replicationFields({ coordinator }: CommandPort): Fields {
  const others = coordinator.members
    .list()
    .filter(({ name, connected }) => connected && name !== coordinator.status.nodeName);
  return [
    ["role", "master"],
    ["connected_slaves", others.length],
    // Grows with every write, as in Redis, but in entries of the logs.
    ["master_repl_offset", coordinator.status.shards().reduce((sum, { commitIndex }) => sum + commitIndex, 0)],
  ];
}

function errorFields({ traffic }: CommandPort): Fields {
  return [...traffic.errors].map(([word, count]) => [`errorstat_${word}`, `count=${count}`] as const);
}

function cpuFields(): Fields {
  const { user, system } = process.cpuUsage();
  return [
    ["used_cpu_sys", (system / 1e6).toFixed(6)],
    ["used_cpu_user", (user / 1e6).toFixed(6)],
    ["used_cpu_sys_children", "0.000000"],
    ["used_cpu_user_children", "0.000000"],
  ];
}

function envelopeFields(port: CommandPort, bucket: BucketRef): Fields {
  const { coordinator } = port;
  const shards = coordinator.status
    .shards()
    .map(
      (status) =>
        [
          `shard${status.shard}`,
          `role=${status.role},term=${status.term},leader=${status.leader ?? ""},commit=${status.commitIndex},applied=${status.appliedIndex},quarantined=${status.quarantined},readable=${status.readable},writable=${status.writable},disk=${status.disk}`,
        ] as const,
    );
  const members = coordinator.members
    .list()
    .map(
      (member, place) =>
        [
          `member${place}`,
          `name=${member.name},peer=${member.peerAddress},connected=${member.connected},suspicion=${member.suspicion}${sinceWhen(member)}`,
        ] as const,
    );
  return [
    ["node", coordinator.status.nodeName],
    ["database_id", port.control.databaseId()],
    ["bucket_id", bucket.id],
    ["congested", coordinator.clients.congested ? 1 : 0],
    ...Object.entries(coordinator.status.figures()),
    ...shards,
    ...members,
  ];
}

function sinceWhen({ unreachableSince }: MemberStatus): string {
  return unreachableSince === null ? "" : `,unreachable_since=${unreachableSince}`;
}

/** A line for each numbered bucket that has keys, as far as they may be read. */
function countKeys(client: ConnectedClient, done: (fields: Fields) => void): void {
  const fields: (readonly [string, string])[] = [];
  const countFrom = (number: number): void => {
    if (number === NUMBERED_BUCKETS.length) return done(fields);
    const bucket = numberedBucket(client.coordinator, String(number));
    if (!client.login.principal.may(Right.read, bucket.name, null)) return countFrom(number + 1);
    countBucket(client, bucket, (error, total) => {
      if (error === null && total > 0) fields.push([`db${number}`, `keys=${total},expires=0,avg_ttl=0`]);
      countFrom(number + 1);
    });
  };
  countFrom(0);
}

/** A line for each shard of this node; one that has failed has none. */
function askShards(client: ConnectedClient, done: (fields: Fields) => void): void {
  client.coordinator.status.shardStats((all) => {
    done(all.flatMap((stats, shard) => (stats === null ? [] : [[`shard${shard}`, statsText(stats)] as const])));
  });
}

/** `oldestSnapshotAgeMs: 5` becomes `oldest_snapshot_age_ms=5`; lists have slashes between their numbers. */
function statsText(stats: ShardStats): string {
  return Object.entries(stats)
    .map(([name, value]) => {
      const word = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      return `${word}=${Array.isArray(value) ? value.join("/") : String(value)}`;
    })
    .join(",");
}
