/**
 * All settings of a node: name (with its unit), range, default and description. Each name is the same in all sources. A
 * higher-ranked source overrides a lower one, setting by setting:
 *
 *   1  flag              --heartbeat-ms 150
 *   2  environment       ENVELOPEDB_HEARTBEAT_MS=150
 *   3  TOML file         heartbeatMs = 150
 *   4  default
 *
 * In text, byte settings accept a suffix: 64KiB, 64MiB, 1GiB. A refused value or an unknown name is an EnvelopeError of code
 * CONFIG that names the setting and its source. This file reads nothing itself: the caller passes flags, environment, the text of
 * the file and the number of cores.
 *
 * Length: the settings are one table, followed by the rules between them.
 */
import { z } from "zod";
import { isAddress } from "../core/address.ts";
import { leastArenaBytes } from "../core/arena-bytes.ts";
import { parseByteSize } from "../core/text/byte-size.ts";
import { LOG_MODULES, parseModuleLevels } from "../core/text/log-levels.ts";
import type { SettingScope } from "../core/reports/node-figures.ts";
import { EnvelopeError } from "../core/errors.ts";
import { KEYSPACE_FLAGS } from "../server/messages/keyspace-flags.ts";
import { HTTP_SHAPE } from "./config-http.ts";
import { readToml, type SettingsFile } from "./config-file.ts";
import { TLS_SHAPE, tlsFault } from "./config-tls.ts";
import { defaultShards, type MemoryPlan, planResources, type ResourceWish } from "./resource-plan.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;

/** The longest key the record format can express: 24 bits of length. */
const KEY_BYTES_FORMAT_MAX = 0xff_ffff;

/** Memtables that must hold the largest entry may take this part of memoryBytes. */
const MEMTABLES_SHARE_MAX = 1 / 2;

const PLANNED: readonly (SettingName & keyof MemoryPlan)[] = [
  "memtableBytes",
  "blockCacheBytes",
  "rowCacheBytes",
  "logTailBytes",
];

const name = z
  .string({ error: "must be text" })
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/, { error: "must be 1 to 64 letters, digits, '.', '_' or '-'" });

const address = z
  .string({ error: "must be host:port" })
  .refine(isAddress, { error: "must be host:port with a port from 0 to 65535" });

const count = (min: number, max: number) =>
  z.preprocess(numberFromText, z.int(`must be a whole number from ${min} to ${max}`)).pipe(bounded(min, max));

const bytes = (min: number, max: number) =>
  z
    .preprocess(bytesFromText, z.int("must be a whole number of bytes, or one with KiB, MiB or GiB"))
    .pipe(bounded(min, max));

const flag = z.preprocess(booleanFromText, z.boolean("must be true or false"));

const DURABILITY_FORM = /^(?:sync|os|interval:(?:[1-9][0-9]{0,3}|[1-5][0-9]{4}|60000))$/;
const durability = z
  .string({ error: "must be text" })
  .regex(DURABILITY_FORM, { error: "must be sync, os or interval:<ms> with 1 to 60000 ms" });

const PEERS_FORM = { error: "must be a list like n1=127.0.0.1:9101,n2=127.0.0.1:9102" };
const peers = z.preprocess(
  peersFromText,
  z.array(z.object({ name, address }, PEERS_FORM), PEERS_FORM).max(99, { error: "must name at most 99 nodes" }),
);

/** Marks the settings that can change while the node runs (live-settings.ts). The mark is the last call of a schema. */
const LIVE = z.registry<{ readonly scope: SettingScope }>();
const ON_NODE = { scope: "node" } as const;
const IN_CLUSTER = { scope: "cluster" } as const;

const SHAPE = {
  id: name.default("n1").describe("name of this node, unique in the cluster"),
  cluster: name.default("envelopedb").describe("name of the cluster"),
  client: address.default("127.0.0.1:9001").describe("address for clients"),
  peer: address.optional().describe("address for other nodes (default: this node's in --peers, else 127.0.0.1:9101)"),
  http: address.default("127.0.0.1:9201").describe("address for REST, gRPC and monitoring"),
  ...HTTP_SHAPE,
  httpSessionMs: count(1_000, 2 ** 31 - 1)
    .default(43_200_000)
    .describe("lifetime of a login by cookie"),
  data: z.string("must be a path").min(1, { error: "must not be empty" }).default("./data").describe("data directory"),
  peers: peers
    .default([])
    .describe("initial members of the cluster, including this node: n1=host:port,n2=host:port (default: alone)"),
  join: address
    .optional()
    .describe("peer address of a member whose cluster this node joins; used only while the data directory is empty"),
  joinTimeoutMs: count(100, 3_600_000)
    .default(60_000)
    .describe("how long a joining node waits until a member accepts it"),
  rack: z
    .string("must be text")
    .regex(/^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,63})?$/, { error: "must be up to 64 letters, digits, '.', '_' or '-'" })
    .default("")
    .describe("nodes with the same rack may fail together"),
  replicationFactor: count(1, 9).default(3).describe("replicas of each shard of a new cluster"),
  cores: count(1, 1024).optional().describe("cores that shards and workers are planned for (default: the machine's)"),
  shards: count(1, 1024)
    .optional()
    .describe(
      "number of shards, fixed when the cluster is created (default: for a single node one below the cores, 1 to 4; else 1)",
    ),
  workers: count(0, 256)
    .optional()
    .describe("threads that host shards; 0: on the main thread (default: shards, but below the cores)"),
  compactors: count(0, 64)
    .optional()
    .describe(
      "threads that flush and compact; 0: the shards' threads do (default: none on two cores, else a quarter of them, 1 to 4)",
    ),

  heartbeatMs: count(1, 60_000).default(150).describe("a leader's heartbeat"),
  electionMs: count(10, 600_000).default(300).describe("least election timeout; the actual one is up to twice it"),
  appendBytes: bytes(4 * KIB, 16 * MIB)
    .default(256 * KIB)
    .describe("largest append message to a follower"),
  inflightBytes: bytes(64 * KIB, GIB)
    .default(8 * MIB)
    .describe("unacknowledged bytes on the way to one follower"),
  inflightCount: count(1, 65_536).default(256).describe("unacknowledged appends on the way to one follower"),
  uncommittedBytes: bytes(MIB, 4 * GIB)
    .default(64 * MIB)
    .describe("uncommitted log of a leader, per shard"),
  logTailBytes: bytes(64 * KIB, GIB)
    .default(8 * MIB)
    .describe("newest log entries kept in memory, per shard"),
  requestTimeoutMs: count(1, 600_000).default(5_000).describe("longest wait of a request before it is answered"),

  memoryBytes: bytes(128 * MIB, 1024 * GIB)
    .optional()
    .describe(
      "planned memory: determines memtableBytes, blockCacheBytes, rowCacheBytes and logTailBytes unless they are set (default: their own defaults, lowered to fit the limit of a cgroup)",
    ),
  memtableBytes: bytes(64 * KIB, 2 * GIB)
    .default(64 * MIB)
    .describe("one memtable arena"),
  memtableArenas: count(3, 16).default(3).describe("memtable arenas of a shard: active, frozen, being read"),
  memtableAgeMs: count(0, 2 ** 31 - 1)
    .default(600_000)
    .describe("a memtable older than this is flushed; 0: never"),
  replayBytes: bytes(MIB, 64 * GIB)
    .default(256 * MIB)
    .describe(
      "limit of log that a restart has to replay, per shard, with its padding; a memtable is flushed before that",
    ),
  segmentBytes: bytes(64 * KIB, GIB)
    .default(32 * MIB)
    .describe("one segment of the log"),
  logRetainBytes: bytes(0, 1024 * GIB)
    .default(512 * MIB)
    .describe(
      "log in tables that a shard still keeps for members that are behind; log that all have is deleted earlier",
    ),
  logIo: z
    .enum(["buffered", "direct"], { error: "must be buffered or direct" })
    .default("buffered")
    .describe("how the log is written: through the page cache, or past it where the file system can"),
  snapshotsMax: count(1, 65_536)
    .default(1024)
    .describe("snapshots of a shard at once; each keeps overwritten versions"),
  snapshotAgeMs: count(0, 2 ** 31 - 1)
    .default(600_000)
    .describe("a snapshot older than this is closed; 0: never"),
  blockBytes: bytes(512, MIB)
    .default(4 * KIB)
    .describe("one block of a table, before compression"),
  bloomBitsPerKey: count(0, 32).default(10).describe("bloom filter of a table; 0: none"),
  prefixFilterBytes: count(0, 255)
    .default(0)
    .describe("length of the key prefixes for which tables get a second filter; 0: none"),
  compression: z
    .enum(["none", "zstd"], { error: "must be none or zstd" })
    .default("none")
    .describe("compression of the blocks of new tables"),
  compressionLevel: count(1, 22).default(1).describe("level of zstd"),
  blockCacheBytes: bytes(0, 64 * GIB)
    .default(64 * MIB)
    .describe("cache for unpacked blocks, per worker, and for all blocks with tableIo = direct; 0: none"),
  rowCacheBytes: bytes(0, GIB)
    .default(32 * MIB)
    .describe("cache on the main thread for values from tables, for all shards together; 0: none"),
  blockChecks: z
    .enum(["always", "first", "never"], { error: "must be always, first or never" })
    .default("first")
    .describe("when the checksum of a block is verified"),
  tableIo: z
    .enum(["mmap", "direct"], { error: "must be mmap or direct" })
    .default("mmap")
    .describe("how tables are read: mapped, or past the page cache where the file system can"),
  compaction: z
    .enum(["leveled", "tiered"], { error: "must be leveled or tiered" })
    .default("leveled")
    .describe("leveled: least space, fastest reads; tiered: fewest bytes written"),
  level0Tables: count(1, 64)
    .default(4)
    .describe("runs in level 0 that start a compaction; tiered: twice as many in all"),
  levelBytes: bytes(MIB, 1024 * GIB)
    .default(256 * MIB)
    .describe("size of the uppermost level in use; each deeper one is ten times as large"),
  tableBytes: bytes(64 * KIB, GIB)
    .default(16 * MIB)
    .describe("largest table a compaction writes"),
  debtBytes: bytes(MIB, 1024 * GIB)
    .default(GIB)
    .describe("compaction backlog of a shard above which its writes are delayed"),
  scrubBytesPerSecond: bytes(0, 16 * GIB)
    .default(8 * MIB)
    .describe("rate at which files are checked for damage, per shard; 0: never"),
  scrubIntervalHours: count(1, 8_760).default(24).describe("least time between two complete checks of all files"),
  separateValueBytes: bytes(0, GIB)
    .default(GIB)
    .describe("values of at least this length stay in the log, and tables point to them; above valueBytesMax: none"),
  collectBelowPercent: count(0, 100)
    .default(50)
    .describe("a file of separated values is collected if a smaller part of it is live; 0: never"),
  hotKeyBytes: bytes(0, 64 * GIB)
    .default(0)
    .describe("memory for the places of separated values read last, per shard; 0: none"),
  ringBytes: bytes(64 * KIB, 256 * MIB)
    .default(4 * MIB)
    .describe("each ring between the main thread and a worker"),

  keyBytesMax: bytes(1, KEY_BYTES_FORMAT_MAX)
    .default(64 * KIB)
    .describe("longest key"),
  valueBytesMax: bytes(1, 48 * MIB)
    .default(16 * MIB)
    .describe("longest value"),
  argumentsMax: count(4, 1_048_576).default(1_048_576).describe("arguments of one command"),
  lineBytesMax: bytes(64, MIB)
    .default(64 * KIB)
    .describe("a command typed as a line"),
  outputBytesMax: bytes(64 * KIB, 4 * GIB)
    .default(64 * MIB)
    .describe("unread replies of one connection")
    .register(LIVE, ON_NODE),
  requestsInflightMax: count(1, 65_536)
    .default(1024)
    .describe("unanswered requests of one connection")
    .register(LIVE, ON_NODE),
  connectionsMax: count(1, 1_000_000).default(10_000).describe("client connections").register(LIVE, ON_NODE),
  frameIdleMs: count(100, 3_600_000)
    .default(30_000)
    .describe("how long an incomplete request may make no progress")
    .register(LIVE, ON_NODE),
  durability: durability
    .default("sync")
    .describe("of acknowledged writes on a node without others, in buckets without their own durability"),
  bucketsCreateByUse: flag.default(true).describe("USE of an unknown bucket creates it").register(LIVE, IN_CLUSTER),
  notifyKeyspaceEvents: z
    .string()
    .regex(KEYSPACE_FLAGS, "must be letters of Ag$lshzxetdnKEm")
    .default("")
    .describe("classes of keyspace notifications, as in Redis; KEA is all")
    .register(LIVE, IN_CLUSTER),
  trackedKeysMax: count(0, 1_000_000_000)
    .default(1_000_000)
    .describe("keys that CLIENT TRACKING remembers; 0: as many as fit into 64 MiB")
    .register(LIVE, ON_NODE),
  logLevel: z
    .enum(["debug", "info", "warn", "error", "silent"], { error: "must be debug, info, warn, error or silent" })
    .default("info")
    .describe("least severity that is logged")
    .register(LIVE, ON_NODE),
  logModules: z
    .string("must be text")
    .refine((text) => parseModuleLevels(text) !== null, {
      error: `must be a list like raft=debug,storage=warn, of the modules ${LOG_MODULES.join(", ")}`,
    })
    .default("")
    .describe("modules with another level than logLevel: raft=debug,storage=warn")
    .register(LIVE, ON_NODE),
  slowLogMicros: count(-1, 3_600_000_000)
    .default(10_000)
    .describe("operations that take this long enter the slow-operation log; 0: all, -1: none")
    .register(LIVE, IN_CLUSTER),
  slowLogEntries: count(0, 10_000)
    .default(128)
    .describe("slow operations that each node keeps")
    .register(LIVE, IN_CLUSTER),
  otlpEndpoint: z
    .url({ protocol: /^https?$/, error: "must be an http or https URL" })
    .optional()
    .describe("OpenTelemetry collector that gets the spans of traced requests by OTLP/HTTP (default: none)"),

  // For commands of Redis that exist for tests.
  debugCommands: flag.default(false).describe("enables the command DEBUG"),
  // Access, and the audit log.
  initialUser: z
    .string("must be text")
    .regex(/^(?:[A-Za-z0-9][A-Za-z0-9._@-]{0,63})?$/, {
      error: "must be up to 64 letters, digits, '.', '_', '@' or '-'",
    })
    .default("")
    .describe("user with all rights, created if there is no user yet (default: none)"),
  initialPasswordFile: z
    .string("must be a path")
    .min(1, { error: "must not be empty" })
    .optional()
    .describe("file whose first line is the password of initialUser"),
  insecureOpen: flag
    .default(false)
    .describe("serve all clients that can reach the ports, even from other machines, while there are no users"),
  loginTimeoutMs: count(100, 3_600_000).default(10_000).describe("login timeout").register(LIVE, ON_NODE),
  loginChecks: count(1, 64)
    .default(2)
    .describe("passwords checked at the same time; each takes a core and 19 MiB for a moment"),
  auditFileBytes: bytes(64 * KIB, GIB)
    .default(16 * MIB)
    .describe("size at which the audit log continues in a new file"),
  auditFilesKept: count(1, 10_000).default(16).describe("older files of the audit log that are kept"),
  // TLS
  ...TLS_SHAPE,
  // Limits of clients.
  outputIdleMs: count(0, 3_600_000)
    .default(60_000)
    .describe("how long unread replies may make no progress; 0: no limit")
    .register(LIVE, ON_NODE),
  clientMemoryBytes: bytes(MIB, 1024 * GIB)
    .default(512 * MIB)
    .describe("requests and unread replies of all connections in total; above it those that hold most are closed")
    .register(LIVE, ON_NODE),
  requestsPerSecond: count(0, 10_000_000)
    .default(0)
    .describe("commands per second of a user, or of a bucket if there are no users, without its own rate; 0: no limit")
    .register(LIVE, IN_CLUSTER),
  scriptTimeMs: count(1, 600_000)
    .default(3_000)
    .describe("running time after which a script is stopped")
    .register(LIVE, IN_CLUSTER),
  scriptStallMs: count(1, 1_000)
    .default(50)
    .describe("how long a slow script may delay other clients")
    .register(LIVE, IN_CLUSTER),
  scriptMemoryBytes: bytes(MIB, 256 * MIB)
    .default(64 * MIB)
    .describe("memory above which a script is stopped")
    .register(LIVE, IN_CLUSTER),
  rateDelayMs: count(0, 60_000)
    .default(1_000)
    .describe("limit of the mean wait of commands above the rate; more are refused")
    .register(LIVE, IN_CLUSTER),
} as const;

const SCHEMA = z.object(SHAPE);
type Parsed = z.infer<typeof SCHEMA>;

export type SettingName = keyof typeof SHAPE;

/** Some settings, as a program passes them. */
export type SettingValues = { readonly [Name in SettingName]?: Parsed[Name] };

/** All settings of one node, checked and complete. `peers` always contains this node itself. */
export type NodeSettings = Readonly<
  Omit<Parsed, "peer" | "cores" | "memoryBytes" | "shards" | "workers" | "compactors"> & {
    peer: string;
    shards: number;
    /** Whether the number of shards was set. Otherwise that of an existing directory applies. */
    areShardsSaid: boolean;
    workers: number;
    compactors: number;
    /** The input of the plan for threads and memory. */
    wish: ResourceWish;
  }
>;

interface Machine {
  /** Processor cores. */
  readonly cores: number;
  /** Bytes that the system lets this process use, if it has a limit. */
  readonly memoryLimit?: number | null;
}

export interface SettingSources extends Machine {
  /** The values of the command line, as text, by setting name. */
  readonly flags: Readonly<Record<string, string | undefined>>;
  /** The process environment. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The TOML file, if there is one. */
  readonly file: SettingsFile | null;
}

interface Found {
  readonly value: unknown;
  readonly origin: string;
}

export interface SettingDoc {
  readonly name: SettingName;
  readonly flag: string;
  readonly variable: string;
  readonly description: string;
  /** The default as text; null if it is computed (see the description) or empty. */
  readonly fallback: string | null;
  /** All accepted values; null if it is no enumeration. */
  readonly choices: readonly string[] | null;
}

/** All settings with their names, in order, for help texts and reference pages. */
export function settingDocs(): readonly SettingDoc[] {
  return settingNames().map((key) => {
    const fallback: unknown = SHAPE[key].parse(undefined);
    const isShown = fallback !== undefined && fallback !== "" && !Array.isArray(fallback);
    const shown = isShown ? String(fallback) : null;
    return {
      name: key,
      flag: flagName(key),
      variable: variableName(key),
      description: SHAPE[key].description ?? "",
      fallback: shown,
      choices: choicesOf(SHAPE[key]),
    };
  });
}

function choicesOf(schema: z.core.$ZodType): readonly string[] | null {
  if (schema instanceof z.ZodDefault || schema instanceof z.ZodOptional) return choicesOf(schema.unwrap());
  if (schema instanceof z.ZodPipe) return schema.out instanceof z.ZodBoolean ? ["true", "false"] : null;
  return schema instanceof z.ZodEnum ? schema.options.map(String) : null;
}

export function isSetting(key: string): key is SettingName {
  return Object.hasOwn(SHAPE, key);
}

/** Where a change at run time applies; null if only a restart changes the setting, or it does not exist. */
export function scopeOf(key: string): SettingScope | null {
  return isSetting(key) ? (LIVE.get(SHAPE[key])?.scope ?? null) : null;
}

/** Parses one setting from its text. Returns the value, or the problem. */
export function parseSetting(key: string, text: string): { readonly value: unknown } | { readonly problem: string } {
  if (!isSetting(key)) return { problem: "is not a setting" };
  const parsed = SHAPE[key].safeParse(text);
  return parsed.success ? { value: parsed.data } : { problem: firstMessage(parsed.error) };
}

/** Merges the sources into the settings of one node. Throws EnvelopeError CONFIG. */
export function resolveSettings(sources: SettingSources): NodeSettings {
  const file = sources.file === null ? {} : readSettings(sources.file);
  return resolved((key) => pick(key, sources, file), sources);
}

/**
 * The settings of one node from a program's values. Error messages contain `origin`. Throws EnvelopeError CONFIG.
 */
export function settingsFrom(
  given: SettingValues,
  origin: string,
  cores: number,
  memoryLimit: number | null = null,
): NodeSettings {
  for (const key of Object.keys(given)) {
    if (!isSetting(key)) throw new EnvelopeError("CONFIG", `${key} (from ${origin}) is not a setting`);
  }
  return resolved((key) => (given[key] === undefined ? null : { value: given[key], origin }), { cores, memoryLimit });
}

function resolved(find: (key: SettingName) => Found | null, machine: Machine): NodeSettings {
  const origins = new Map<SettingName, string>();
  const values: Record<string, unknown> = {};
  for (const key of settingNames()) {
    const found = find(key);
    if (found !== null) origins.set(key, found.origin);
    const parsed = SHAPE[key].safeParse(found?.value);
    if (!parsed.success) throw refused(key, found?.origin ?? "default", found?.value, firstMessage(parsed.error));
    values[key] = parsed.data;
  }
  // Each value has been parsed by its own schema.
  return complete(values as Parsed, origins, machine);
}

/** Checks the rules between settings and fills in computed defaults. */
function complete(written: Parsed, origins: ReadonlyMap<SettingName, string>, machine: Machine): NodeSettings {
  const wish = resourceWish(written, origins, machine);
  // The founders of a cluster must choose the same number, whatever their cores.
  const isAlone = written.peers.length <= 1 && written.join === undefined;
  const shards =
    written.shards ?? (isAlone ? defaultShards(wish, leastArenaBytes(written.keyBytesMax, written.valueBytesMax)) : 1);
  const parsed = { ...written, ...planResources(wish, shards) };
  const origin = (key: SettingName): string => origins.get(key) ?? "default";
  const own = parsed.peers.find((peer) => peer.name === parsed.id);
  const names = new Set(parsed.peers.map((peer) => peer.name));
  const addresses = new Set(parsed.peers.map((peer) => peer.address));
  if (parsed.peers.length > 0 && own === undefined) {
    throw refused(
      "peers",
      origin("peers"),
      undefined,
      `must name this node too (id ${parsed.id}, from ${origin("id")})`,
    );
  }
  if (names.size < parsed.peers.length) throw refused("peers", origin("peers"), undefined, "names a node twice");
  if (addresses.size < parsed.peers.length) throw refused("peers", origin("peers"), undefined, "has an address twice");
  if (parsed.electionMs < 2 * parsed.heartbeatMs) {
    const least = `must be at least twice heartbeatMs (${parsed.heartbeatMs}, from ${origin("heartbeatMs")})`;
    throw refused("electionMs", origin("electionMs"), parsed.electionMs, least);
  }
  const fault = tlsFault(parsed);
  if (fault !== null) throw refused(fault.setting, origin(fault.setting), undefined, fault.why);
  const memtableBytes = fittingMemtable(parsed, origins);
  const peer = parsed.peer ?? own?.address ?? "127.0.0.1:9101";
  const members = parsed.peers.length > 0 ? parsed.peers : [{ name: parsed.id, address: peer }];
  const { cores: _cores, memoryBytes: _memoryBytes, ...rest } = parsed;
  return { ...rest, memtableBytes, wish, areShardsSaid: written.shards !== undefined, peer, peers: members };
}

/**
 * A planned memtable grows until it holds the largest entry. Throws CONFIG if memtableBytes or memoryBytes forbids
 * that.
 */
function fittingMemtable(parsed: Parsed & { shards: number }, origins: ReadonlyMap<SettingName, string>): number {
  const { memtableBytes, memtableArenas, memoryBytes, shards, keyBytesMax, valueBytesMax } = parsed;
  const arenaBytes = leastArenaBytes(keyBytesMax, valueBytesMax);
  if (memtableBytes >= arenaBytes) return memtableBytes;
  if (origins.has("memtableBytes")) {
    const least = `must hold the largest entry: at least ${arenaBytes} bytes (16/15 of keyBytesMax + valueBytesMax + 8 KiB)`;
    throw refused("memtableBytes", origins.get("memtableBytes")!, memtableBytes, least);
  }
  const leastMiB = Math.ceil((arenaBytes * memtableArenas * shards) / MEMTABLES_SHARE_MAX / MIB);
  if (memoryBytes === undefined || memoryBytes >= leastMiB * MIB) return arenaBytes;
  const why = `must be at least ${leastMiB}MiB for ${shards} shards (a lower valueBytesMax or fewer shards need less)`;
  throw refused("memoryBytes", origins.get("memoryBytes")!, memoryBytes, why);
}

/**
 * The settings for a directory with this number of shards. If memoryBytes is too small for them, each still gets the smallest
 * memtables that work, because a node with data must start.
 */
export function settingsForShards(settings: NodeSettings, shards: number): NodeSettings {
  const planned = { ...settings, ...planResources(settings.wish, shards) };
  return {
    ...planned,
    memtableBytes: Math.max(planned.memtableBytes, leastArenaBytes(settings.keyBytesMax, settings.valueBytesMax)),
  };
}

/** A limit of the machine only lowers the defaults, because other processes may share it. */
function resourceWish(parsed: Parsed, origins: ReadonlyMap<SettingName, string>, machine: Machine): ResourceWish {
  const { cores, workers, compactors, memtableArenas, tableIo, replayBytes } = parsed;
  const memoryBytes = parsed.memoryBytes ?? machine.memoryLimit ?? null;
  const follows = PLANNED.filter((key) => !origins.has(key));
  const ceiling = parsed.memoryBytes === undefined ? Object.fromEntries(follows.map((key) => [key, parsed[key]])) : {};
  const memory = memoryBytes === null ? null : { memoryBytes, memtableArenas, tableIo, replayBytes, follows, ceiling };
  return { cores: cores ?? machine.cores, workers, compactors, memory };
}

function pick(key: SettingName, sources: SettingSources, file: Readonly<Record<string, unknown>>): Found | null {
  const flagged = sources.flags[key];
  if (flagged !== undefined) return { value: flagged, origin: flagName(key) };
  const variable = sources.environment[variableName(key)];
  const isUnset = variable === undefined || (variable === "" && !SHAPE[key].safeParse("").success);
  if (!isUnset) return { value: variable, origin: variableName(key) };
  const written = Object.hasOwn(file, key) ? file[key] : undefined;
  if (written !== undefined) return { value: written, origin: sources.file?.path ?? "file" };
  return null;
}

function readSettings(file: SettingsFile): Record<string, unknown> {
  const table = readToml(file);
  const key = Object.keys(table).find((one) => !isSetting(one));
  if (key === undefined) return table;
  throw new EnvelopeError("CONFIG", `${key} (from ${file.path}) is not a setting`);
}

function refused(key: SettingName, origin: string, value: unknown, why: string): EnvelopeError {
  const shown = value === undefined ? "" : `, but is ${JSON.stringify(value)}`;
  return new EnvelopeError("CONFIG", `${key} (from ${origin}) ${why}${shown}`);
}

function firstMessage(error: z.ZodError): string {
  return error.issues[0]?.message ?? "is refused";
}

function settingNames(): SettingName[] {
  return Object.keys(SHAPE) as SettingName[];
}

export function flagName(key: string): string {
  return `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function variableName(key: string): string {
  return `ENVELOPEDB_${key.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;
}

function bounded(min: number, max: number) {
  const message = { error: `must be from ${min} to ${max}` };
  return z.number().min(min, message).max(max, message);
}

function numberFromText(value: unknown): unknown {
  return typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value;
}

function bytesFromText(value: unknown): unknown {
  return typeof value === "string" ? (parseByteSize(value) ?? value) : value;
}

function booleanFromText(value: unknown): unknown {
  if (value === "true") return true;
  return value === "false" ? false : value;
}

/** Converts "n1=a,n2=b", ["n1=a", "n2=b"] or { n1 = "a" } to [{ name, address }]. The schema refuses anything else. */
function peersFromText(value: unknown): unknown {
  if (typeof value === "string") return value === "" ? [] : peersFromText(value.split(","));
  if (Array.isArray(value)) {
    return value.map((item: unknown) => {
      if (typeof item !== "string") return item;
      const equals = item.indexOf("=");
      return equals < 0 ? item : { name: item.slice(0, equals).trim(), address: item.slice(equals + 1).trim() };
    });
  }
  if (value !== null && typeof value === "object") {
    return Object.entries(value).map(([key, item]) => ({ name: key, address: item as unknown }));
  }
  return value;
}
