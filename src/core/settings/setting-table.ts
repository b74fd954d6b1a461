/**
 * The settings of a node, one row for each. Flag, environment variable, settings file, help, CONFIG GET, changes at run
 * time and the types of settings are all derived from this table. A name ends with its unit. node/config.ts merges the
 * sources and checks the rules between settings.
 */
import type { z } from "zod";
import type { SettingScope } from "../reports/node-figures.ts";
import {
  address,
  bytes,
  count,
  durability,
  FILE,
  flag,
  hostList,
  httpUrl,
  keyspaceFlags,
  moduleLevels,
  name,
  oneOf,
  originList,
  path,
  peers,
  rack,
  userName,
} from "./setting-types.ts";

/** The headings of `node --help`, in the order in which an operator needs them. */
export const TOPICS = {
  node: "The node and its addresses",
  cluster: "The cluster",
  access: "Users and certificates",
  clients: "Clients and their limits",
  logs: "Durability, logs and audit",
  machine: "Processor and memory",
  tuning: "Tuning",
} as const;

interface Setting {
  /** Parses the value from text or TOML, and has its range and default. */
  readonly type: z.ZodType;
  readonly topic: keyof typeof TOPICS;
  /** Where a change at run time applies; null: a change needs a restart. */
  readonly live: SettingScope | null;
  /** The function of the library that takes it as an option. embedded/options.ts declares that option. */
  readonly option: "open" | "serve" | null;
  readonly help: string;
}

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
/** The record format has 24 bits for the length of a key. */
const KEY_BYTES_FORMAT_MAX = 0xff_ffff;

// biome-ignore format: a table
export const SETTINGS = {
  id: { type: name.default("n1"), topic: "node", live: null, option: null,
    help: "name of this node, unique in the cluster" },
  cluster: { type: name.default("envelopedb"), topic: "node", live: null, option: null, help: "name of the cluster" },
  client: { type: address.default("127.0.0.1:9001"), topic: "node", live: null, option: "serve",
    help: "address for clients" },
  peer: { type: address.optional(), topic: "node", live: null, option: null,
    help: "address for other nodes (default: this node's in --peers, else 127.0.0.1:9101)" },
  http: { type: address.default("127.0.0.1:9201"), topic: "node", live: null, option: "serve",
    help: "address for REST, gRPC and monitoring" },
  httpHosts: { type: hostList, topic: "access", live: null, option: "serve",
    help: "further host names under which the HTTP port serves data; *: any, if there are users (default: none)" },
  httpCorsOrigins: { type: originList, topic: "access", live: null, option: "serve",
    help: "origins of web pages that may call the HTTP port; *: any, if there are users (default: none)" },
  httpSessionMs: { type: count(1_000, 2 ** 31 - 1).default(43_200_000), topic: "access", live: null, option: "serve",
    help: "lifetime of a login by cookie" },
  data: { type: path.default("./data"), topic: "node", live: null, option: null, help: "data directory" },
  peers: { type: peers.default([]), topic: "cluster", live: null, option: null,
    help: "initial members of the cluster, including this node: n1=host:port,n2=host:port (default: alone)" },
  join: { type: address.optional(), topic: "cluster", live: null, option: null,
    help: "peer address of a member whose cluster this node joins; used only while the data directory is empty" },
  joinTimeoutMs: { type: count(100, 3_600_000).default(60_000), topic: "cluster", live: null, option: null,
    help: "how long a joining node waits until a member accepts it" },
  rack: { type: rack.default(""), topic: "cluster", live: null, option: null,
    help: "nodes with the same rack may fail together" },
  replicationFactor: { type: count(1, 9).default(3), topic: "cluster", live: null, option: null,
    help: "replicas of each shard of a new cluster" },
  cores: { type: count(1, 1024).optional(), topic: "machine", live: null, option: null,
    help: "cores that shards and workers are planned for (default: the machine's)" },
  shards: { type: count(1, 1024).optional(), topic: "cluster", live: null, option: "open",
    help: "number of shards, fixed when the cluster is created (default: for a single node one below the cores, 1 " +
      "to 4; else 1)" },
  workers: { type: count(0, 256).optional(), topic: "machine", live: null, option: "open",
    help: "threads that host shards; 0: on the main thread (default: shards, but below the cores)" },
  compactors: { type: count(0, 64).optional(), topic: "machine", live: null, option: "open",
    help: "threads that flush and compact; 0: the shards' threads do (default: none on two cores, else a quarter " +
      "of them, 1 to 4)" },

  heartbeatMs: { type: count(1, 60_000).default(150), topic: "cluster", live: null, option: null,
    help: "a leader's heartbeat" },
  electionMs: { type: count(10, 600_000).default(300), topic: "cluster", live: null, option: null,
    help: "least election timeout; the actual one is up to twice it" },
  appendBytes: { type: bytes(4 * KIB, 16 * MIB).default(256 * KIB), topic: "tuning", live: null, option: null,
    help: "largest append message to a follower" },
  inflightBytes: { type: bytes(64 * KIB, GIB).default(8 * MIB), topic: "tuning", live: null, option: null,
    help: "unacknowledged bytes on the way to one follower" },
  inflightCount: { type: count(1, 65_536).default(256), topic: "tuning", live: null, option: null,
    help: "unacknowledged appends on the way to one follower" },
  uncommittedBytes: { type: bytes(MIB, 4 * GIB).default(64 * MIB), topic: "tuning", live: null, option: "open",
    help: "uncommitted log of a leader, per shard" },
  logTailBytes: { type: bytes(64 * KIB, GIB).default(8 * MIB), topic: "tuning", live: null, option: "open",
    help: "newest log entries kept in memory, per shard" },
  requestTimeoutMs: { type: count(1, 600_000).default(5_000), topic: "clients", live: null, option: "open",
    help: "longest wait of a request before it is answered" },

  memoryBytes: { type: bytes(128 * MIB, 1024 * GIB).optional(), topic: "machine", live: null, option: "open",
    help: "planned memory: determines memtableBytes, blockCacheBytes, rowCacheBytes and logTailBytes unless they " +
      "are set (default: their own defaults, lowered to fit the limit of a cgroup)" },
  memtableBytes: { type: bytes(64 * KIB, 2 * GIB).default(64 * MIB), topic: "machine", live: null, option: "open",
    help: "one memtable arena" },
  memtableArenas: { type: count(3, 16).default(3), topic: "tuning", live: null, option: "open",
    help: "memtable arenas of a shard: active, frozen, being read" },
  memtableAgeMs: { type: count(0, 2 ** 31 - 1).default(600_000), topic: "tuning", live: null, option: "open",
    help: "a memtable older than this is flushed; 0: never" },
  replayBytes: { type: bytes(MIB, 64 * GIB).default(256 * MIB), topic: "tuning", live: null, option: "open",
    help: "limit of log that a restart has to replay, per shard, with its padding; a memtable is flushed before that" },
  segmentBytes: { type: bytes(64 * KIB, GIB).default(32 * MIB), topic: "tuning", live: null, option: "open",
    help: "one segment of the log" },
  logRetainBytes: { type: bytes(0, 1024 * GIB).default(512 * MIB), topic: "tuning", live: null, option: null,
    help: "log in tables that a shard still keeps for members that are behind; log that all have is deleted earlier" },
  logIo: { type: oneOf("buffered", "direct").default("buffered"), topic: "tuning", live: null, option: "open",
    help: "how the log is written: through the page cache, or past it where the file system can" },
  snapshotsMax: { type: count(1, 65_536).default(1024), topic: "tuning", live: null, option: "open",
    help: "snapshots of a shard at once; each keeps overwritten versions" },
  snapshotAgeMs: { type: count(0, 2 ** 31 - 1).default(600_000), topic: "tuning", live: null, option: "open",
    help: "a snapshot older than this is closed; 0: never" },
  blockBytes: { type: bytes(512, MIB).default(4 * KIB), topic: "tuning", live: null, option: "open",
    help: "one block of a table, before compression" },
  bloomBitsPerKey: { type: count(0, 32).default(10), topic: "tuning", live: null, option: "open",
    help: "bloom filter of a table; 0: none" },
  prefixFilterBytes: { type: count(0, 255).default(0), topic: "tuning", live: null, option: "open",
    help: "length of the key prefixes for which tables get a second filter; 0: none" },
  compression: { type: oneOf("none", "zstd").default("none"), topic: "tuning", live: null, option: "open",
    help: "compression of the blocks of new tables" },
  compressionLevel: { type: count(1, 22).default(1), topic: "tuning", live: null, option: "open",
    help: "level of zstd" },
  blockCacheBytes: { type: bytes(0, 64 * GIB).default(64 * MIB), topic: "machine", live: null, option: "open",
    help: "cache for unpacked blocks, per worker, and for all blocks with tableIo = direct; 0: none" },
  rowCacheBytes: { type: bytes(0, GIB).default(32 * MIB), topic: "machine", live: null, option: null,
    help: "cache on the main thread for values from tables, for all shards together; 0: none" },
  blockChecks: { type: oneOf("always", "first", "never").default("first"), topic: "tuning", live: null, option: "open",
    help: "when the checksum of a block is verified" },
  tableIo: { type: oneOf("mmap", "direct").default("mmap"), topic: "tuning", live: null, option: "open",
    help: "how tables are read: mapped, or past the page cache where the file system can" },
  compaction: { type: oneOf("leveled", "tiered").default("leveled"), topic: "tuning", live: null, option: "open",
    help: "leveled: least space, fastest reads; tiered: fewest bytes written" },
  level0Tables: { type: count(1, 64).default(4), topic: "tuning", live: null, option: "open",
    help: "runs in level 0 that start a compaction; tiered: twice as many in all" },
  levelBytes: { type: bytes(MIB, 1024 * GIB).default(256 * MIB), topic: "tuning", live: null, option: "open",
    help: "size of the uppermost level in use; each deeper one is ten times as large" },
  tableBytes: { type: bytes(64 * KIB, GIB).default(16 * MIB), topic: "tuning", live: null, option: "open",
    help: "largest table a compaction writes" },
  debtBytes: { type: bytes(MIB, 1024 * GIB).default(GIB), topic: "tuning", live: null, option: "open",
    help: "compaction backlog of a shard above which its writes are delayed" },
  scrubBytesPerSecond: { type: bytes(0, 16 * GIB).default(8 * MIB), topic: "tuning", live: null, option: "open",
    help: "rate at which files are checked for damage, per shard; 0: never" },
  scrubIntervalHours: { type: count(1, 8_760).default(24), topic: "tuning", live: null, option: "open",
    help: "least time between two complete checks of all files" },
  separateValueBytes: { type: bytes(0, GIB).default(GIB), topic: "tuning", live: null, option: "open",
    help: "values of at least this length stay in the log, and tables point to them; above valueBytesMax: none" },
  collectBelowPercent: { type: count(0, 100).default(50), topic: "tuning", live: null, option: "open",
    help: "a file of separated values is collected if a smaller part of it is live; 0: never" },
  hotKeyBytes: { type: bytes(0, 64 * GIB).default(0), topic: "tuning", live: null, option: "open",
    help: "memory for the places of separated values read last, per shard; 0: none" },
  ringBytes: { type: bytes(64 * KIB, 256 * MIB).default(4 * MIB), topic: "tuning", live: null, option: "open",
    help: "each ring between the main thread and a worker" },

  keyBytesMax: { type: bytes(1, KEY_BYTES_FORMAT_MAX).default(64 * KIB), topic: "clients", live: null, option: "open",
    help: "longest key" },
  valueBytesMax: { type: bytes(1, 48 * MIB).default(16 * MIB), topic: "clients", live: null, option: "open",
    help: "longest value" },
  argumentsMax: { type: count(4, 1_048_576).default(1_048_576), topic: "clients", live: null, option: "serve",
    help: "arguments of one command" },
  lineBytesMax: { type: bytes(64, MIB).default(64 * KIB), topic: "clients", live: null, option: "serve",
    help: "a command typed as a line" },
  outputBytesMax: { type: bytes(64 * KIB, 4 * GIB).default(64 * MIB), topic: "clients", live: "node", option: "serve",
    help: "unread replies of one connection" },
  requestsInflightMax: { type: count(1, 65_536).default(1024), topic: "clients", live: "node", option: "serve",
    help: "unanswered requests of one connection" },
  connectionsMax: { type: count(1, 1_000_000).default(10_000), topic: "clients", live: "node", option: "serve",
    help: "client connections" },
  frameIdleMs: { type: count(100, 3_600_000).default(30_000), topic: "clients", live: "node", option: "serve",
    help: "how long an incomplete request may make no progress" },
  durability: { type: durability.default("sync"), topic: "logs", live: null, option: "open",
    help: "of acknowledged writes on a node without others, in buckets without their own durability" },
  bucketsCreateByUse: { type: flag.default(true), topic: "clients", live: "cluster", option: "serve",
    help: "USE of an unknown bucket creates it" },
  notifyKeyspaceEvents: { type: keyspaceFlags.default(""), topic: "clients", live: "cluster", option: "serve",
    help: "classes of keyspace notifications, as in Redis; KEA is all" },
  trackedKeysMax: { type: count(0, 1_000_000_000).default(1_000_000), topic: "clients", live: "node", option: "serve",
    help: "keys that CLIENT TRACKING remembers; 0: as many as fit into 64 MiB" },
  logLevel: { type: oneOf("debug", "info", "warn", "error", "silent").default("info"),
    topic: "logs", live: "node", option: "open", help: "least severity that is logged" },
  logModules: { type: moduleLevels.default(""), topic: "logs", live: "node", option: null,
    help: "modules with another level than logLevel: raft=debug,storage=warn" },
  slowLogMicros: { type: count(-1, 3_600_000_000).default(10_000), topic: "logs", live: "cluster", option: "serve",
    help: "operations that take this long enter the slow-operation log; 0: all, -1: none" },
  slowLogEntries: { type: count(0, 10_000).default(128), topic: "logs", live: "cluster", option: "serve",
    help: "slow operations that each node keeps" },
  otlpEndpoint: { type: httpUrl.optional(), topic: "logs", live: null, option: "serve",
    help: "OpenTelemetry collector that gets the spans of traced requests by OTLP/HTTP (default: none)" },

  debugCommands: { type: flag.default(false), topic: "clients", live: null, option: "serve",
    help: "enables the command DEBUG" },
  initialUser: { type: userName.default(""), topic: "access", live: null, option: "serve",
    help: "user with all rights, created if there is no user yet (default: none)" },
  initialPasswordFile: { type: FILE, topic: "access", live: null, option: "serve",
    help: "file whose first line is the password of initialUser" },
  insecureOpen: { type: flag.default(false), topic: "access", live: null, option: "serve",
    help: "serve all clients that can reach the ports, even from other machines, while there are no users" },
  loginTimeoutMs: { type: count(100, 3_600_000).default(10_000), topic: "access", live: "node", option: "serve",
    help: "login timeout" },
  loginChecks: { type: count(1, 64).default(2), topic: "access", live: null, option: "serve",
    help: "passwords checked at the same time; each takes a core and 19 MiB for a moment" },
  auditFileBytes: { type: bytes(64 * KIB, GIB).default(16 * MIB), topic: "logs", live: null, option: "serve",
    help: "size at which the audit log continues in a new file" },
  auditFilesKept: { type: count(1, 10_000).default(16), topic: "logs", live: null, option: "serve",
    help: "older files of the audit log that are kept" },
  tlsCertificate: { type: FILE, topic: "access", live: null, option: "serve",
    help: "PEM file with this node's certificate and its intermediate certificates; read again when it changes" },
  tlsKey: { type: FILE, topic: "access", live: null, option: "serve",
    help: "PEM file with the key of that certificate, not encrypted" },
  tlsAuthority: { type: FILE, topic: "access", live: null, option: "serve",
    help: "PEM file with the trusted authorities" },
  tlsClient: { type: oneOf("off", "on", "required").default("off"), topic: "access", live: null, option: "serve",
    help: "TLS 1.3 on the client port; required: clients must present a certificate of tlsAuthority" },
  tlsPeer: { type: oneOf("off", "on").default("off"), topic: "access", live: null, option: null,
    help: "TLS 1.3 between nodes, which present their certificates to each other; the same on all nodes" },
  tlsHttp: { type: oneOf("off", "on", "required").default("off"), topic: "access", live: null, option: "serve",
    help: "TLS 1.3 on the HTTP port; required: clients must present a certificate of tlsAuthority" },
  outputIdleMs: { type: count(0, 3_600_000).default(60_000), topic: "clients", live: "node", option: "serve",
    help: "how long unread replies may make no progress; 0: no limit" },
  clientMemoryBytes: { type: bytes(MIB, 1024 * GIB).default(512 * MIB), topic: "clients", live: "node", option: "serve",
    help: "requests and unread replies of all connections in total; above it those that hold most are closed" },
  requestsPerSecond: { type: count(0, 10_000_000).default(0), topic: "clients", live: "cluster", option: "serve",
    help: "commands per second of a user, or of a bucket if there are no users, without its own rate; 0: no limit" },
  scriptTimeMs: { type: count(1, 600_000).default(3_000), topic: "clients", live: "cluster", option: "serve",
    help: "running time after which a script is stopped" },
  scriptStallMs: { type: count(1, 1_000).default(50), topic: "clients", live: "cluster", option: "serve",
    help: "how long a slow script may delay other clients" },
  scriptMemoryBytes: { type: bytes(MIB, 256 * MIB).default(64 * MIB),
    topic: "clients", live: "cluster", option: "serve", help: "memory above which a script is stopped" },
  rateDelayMs: { type: count(0, 60_000).default(1_000), topic: "clients", live: "cluster", option: "serve",
    help: "limit of the mean wait of commands above the rate; more are refused" },
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof SETTINGS;

/** The value of every setting, as its type parses it. */
export type ParsedSettings = { readonly [Name in SettingName]: z.output<(typeof SETTINGS)[Name]["type"]> };

export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[];

export function isSetting(key: string): key is SettingName {
  return Object.hasOwn(SETTINGS, key);
}
