/**
 * Merges the settings of a node (core/settings/setting-table.ts) from their sources, and checks the rules between them.
 * A higher-ranked source overrides a lower one, setting by setting:
 *
 *   1  flag              --heartbeat-ms 150
 *   2  environment       ENVELOPEDB_HEARTBEAT_MS=150
 *   3  TOML file         heartbeatMs = 150
 *   4  default
 *
 * A refused value or an unknown name is an EnvelopeError of code CONFIG that names the setting and its source. This
 * file reads nothing itself: the caller passes flags, environment, the text of the file and the number of cores.
 */
import { leastArenaBytes } from "../core/arena-bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import {
  isSetting,
  type ParsedSettings,
  SETTING_NAMES,
  SETTINGS,
  type SettingName,
  TOPICS,
} from "../core/settings/setting-table.ts";
import type { Parsed } from "../core/settings/setting-types.ts";
import { readToml, type SettingsFile } from "./config-file.ts";
import { planWithin, type SettingScope } from "../core/reports/node-figures.ts";
import { defaultShards, type MemoryPlan, planResources, type ResourceRequest } from "./resource-plan.ts";

const MIB = 1024 * 1024;

/** The runtime alone would fill a smaller plan, so that requests would always be slowed. */
const SHARED_PLAN_BYTES_MIN = 128 * MIB;
/** Memtables that must hold the largest entry may take this part of memoryBytes. */
const MEMTABLES_SHARE_MAX = 1 / 2;

const PLANNED: readonly (SettingName & keyof MemoryPlan)[] = [
  "memtableBytes",
  "blockCacheBytes",
  "rowCacheBytes",
  "logTailBytes",
  "uncommittedBytes",
  "inflightBytes",
  "tableBytes",
  "stateBytes",
  "vectorBytes",
  "clientMemoryBytes",
];

const TLS_FILES = ["tlsCertificate", "tlsKey", "tlsAuthority"] as const;
const TLS_PORTS = ["tlsClient", "tlsPeer", "tlsHttp"] as const;

/** Some settings, as a program passes them. */
export type SettingValues = Partial<ParsedSettings>;

/** All settings of one node, checked and complete. `peers` always contains this node itself. */
export type NodeSettings = Readonly<
  Omit<ParsedSettings, "peer" | "cores" | "memoryBytes" | "shards" | "workers" | "compactors"> & {
    peer: string;
    shards: number;
    /** Whether the number of shards was set. Otherwise that of an existing directory applies. */
    areShardsSaid: boolean;
    /** Only in an embedded database (embedded/read-only.ts). */
    isReadOnly?: boolean;
    workers: number;
    compactors: number;
    /** The input of the plan for threads and memory. */
    requested: ResourceRequest;
  }
>;

interface Machine {
  /** Processor cores. */
  readonly cores: number;
  /** Bytes that the system lets this process use, if it has a limit. */
  readonly memoryLimit?: number | null;
  /** The number of nodes that share this limit. */
  readonly memoryShares?: number;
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
  /** Its heading in the help. */
  readonly topic: string;
  /** The default as text; null if it is computed (see the description) or empty. */
  readonly fallback: string | null;
  /** All accepted values; null if it is no enumeration. */
  readonly choices: readonly string[] | null;
  /** The accepted numbers as text; null if it is no number. */
  readonly range: string | null;
}

/** All settings with their names, in order, for help texts and reference pages. */
export function settingDocs(): readonly SettingDoc[] {
  return SETTING_NAMES.map((key) => {
    const unset = SETTINGS[key].type.parse(undefined);
    const fallback = "value" in unset ? unset.value : undefined;
    const isShown = fallback !== undefined && fallback !== "" && !Array.isArray(fallback);
    const shown = isShown ? String(fallback) : null;
    return {
      name: key,
      flag: flagName(key),
      variable: variableName(key),
      description: SETTINGS[key].help,
      topic: TOPICS[SETTINGS[key].topic],
      fallback: shown,
      choices: SETTINGS[key].type.choices,
      range: SETTINGS[key].type.range?.join(" to ") ?? null,
    };
  });
}

/** Where a change at run time applies; null if only a restart changes the setting, or it does not exist. */
export function scopeOf(key: string): SettingScope | null {
  return isSetting(key) ? SETTINGS[key].live : null;
}

/** Parses one setting from its text. Returns the value, or the problem. */
export function parseSetting(key: string, text: string): Parsed<unknown> {
  return isSetting(key) ? SETTINGS[key].type.parse(text) : { problem: "is not a setting" };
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
  for (const key of SETTING_NAMES) {
    const found = find(key);
    if (found !== null) origins.set(key, found.origin);
    const parsed = SETTINGS[key].type.parse(found?.value);
    if ("problem" in parsed) throw refused(key, found?.origin ?? "default", found?.value, parsed.problem);
    values[key] = parsed.value;
  }
  // Each value has been parsed by its own type.
  const parsed = values as ParsedSettings;
  // Encrypted tables cannot be mapped, so they need the memory and the descriptors of tables that are read directly.
  const isEncrypted = (parsed.encryptionKeyFile ?? parsed.encryptionKeyCommand) !== undefined;
  return complete(isEncrypted ? { ...parsed, tableIo: "direct" } : parsed, origins, machine);
}

/** The defaults of these timeouts last at least so many times `electionMs`, so that they outlast a change of leader. */
const OUTLASTING_ELECTIONS = [
  { key: "requestTimeoutMs", elections: 5, msMax: 600_000 },
  { key: "joinTimeoutMs", elections: 10, msMax: 3_600_000 },
] as const;

/** Checks the rules between settings and fills in computed defaults. */
function complete(written: ParsedSettings, origins: ReadonlyMap<SettingName, string>, machine: Machine): NodeSettings {
  const requested = resourceRequest(written, origins, machine);
  // The founders of a cluster must choose the same number, whatever their cores.
  const isAlone = written.peers.length <= 1 && written.join === undefined;
  const shards =
    written.shards ??
    (isAlone ? defaultShards(requested, leastArenaBytes(written.keyBytesMax, written.valueBytesMax)) : 1);
  const parsed = { ...written, ...planResources(requested, shards) };
  // Only the values in tables are compressed.
  if (parsed.compression !== "none" && !origins.has("separateValueBytes")) parsed.separateValueBytes = 2 ** 30;
  for (const { key, elections, msMax } of OUTLASTING_ELECTIONS)
    if (!origins.has(key)) parsed[key] = Math.min(msMax, Math.max(parsed[key], elections * parsed.electionMs));
  const origin = (key: SettingName): string => origins.get(key) ?? "default";
  const { peer, peers } = peersOf(parsed, origin);
  if (parsed.electionMs < 2 * parsed.heartbeatMs) {
    const least = `must be at least twice heartbeatMs (${parsed.heartbeatMs}, from ${origin("heartbeatMs")})`;
    throw refused("electionMs", origin("electionMs"), parsed.electionMs, least);
  }
  if (parsed.announceRedisClusterPort !== undefined && parsed.redisCluster === undefined) {
    const why = "has no effect without redisCluster";
    throw refused("announceRedisClusterPort", origin("announceRedisClusterPort"), undefined, why);
  }
  const fault = tlsFault(parsed);
  if (fault !== null) throw refused(fault.setting, origin(fault.setting), undefined, fault.why);
  const memtableBytes = fittingMemtable(parsed, origins);
  const { cores: _cores, memoryBytes: _memoryBytes, ...rest } = parsed;
  return { ...rest, memtableBytes, requested, areShardsSaid: written.shards !== undefined, peer, peers };
}

/** This node's peer address, and the known nodes with this one. A later member may share the file of the first ones. */
function peersOf(written: ParsedSettings, origin: (key: SettingName) => string): Pick<NodeSettings, "peer" | "peers"> {
  const { id, join } = written;
  const own = written.peers.find(({ name }) => name === id);
  const peer = written.peer ?? own?.address ?? "127.0.0.1:9101";
  if (own === undefined && written.peers.length > 0) {
    const later = "unless it is a later member, which needs the setting join";
    if (join === undefined)
      throw refused(
        "peers",
        origin("peers"),
        undefined,
        `must name this node too (id ${id}, from ${origin("id")}), ${later}`,
      );
    if (written.peer === undefined || written.peers.some(({ address }) => address === peer))
      throw refused("peer", origin("peer"), written.peer, `must be an address of ${id}, which peers does not name`);
  }
  const peers = own === undefined ? [...written.peers, { name: id, address: peer }] : written.peers;
  const isRepeated = (field: "name" | "address"): boolean =>
    new Set(peers.map((one) => one[field])).size < peers.length;
  if (isRepeated("name")) throw refused("peers", origin("peers"), undefined, "names a node twice");
  if (isRepeated("address")) throw refused("peers", origin("peers"), undefined, "has an address twice");
  return { peer, peers };
}

/** The first violated rule of TLS: the wrong setting and the reason; null if there is none. */
function tlsFault(settings: ParsedSettings): { setting: SettingName; why: string } | null {
  const active = TLS_PORTS.find((port) => settings[port] !== "off");
  if (active === undefined) {
    const idle = TLS_FILES.find((file) => settings[file] !== undefined);
    if (idle === undefined) return null;
    return { setting: idle, why: `has no effect while ${TLS_PORTS.join(", ")} are off; set the ports that use TLS` };
  }
  const because = `is needed, because ${active} is ${settings[active]}`;
  const missing = (["tlsCertificate", "tlsKey"] as const).find((file) => settings[file] === undefined);
  if (missing !== undefined) return { setting: missing, why: because };
  const asking = TLS_PORTS.find(
    (port) => settings[port] === "required" || (port === "tlsPeer" && settings[port] === "on"),
  );
  if (asking === undefined || settings.tlsAuthority !== undefined) return null;
  return { setting: "tlsAuthority", why: `is needed, because ${asking} is ${settings[asking]}` };
}

/**
 * A planned memtable grows until it holds the largest entry. Throws CONFIG if memtableBytes or memoryBytes forbids
 * that.
 */
function fittingMemtable(
  parsed: ParsedSettings & { shards: number },
  origins: ReadonlyMap<SettingName, string>,
): number {
  const { memtableBytes, memoryBytes, shards, keyBytesMax, valueBytesMax } = parsed;
  const arenaBytes = leastArenaBytes(keyBytesMax, valueBytesMax);
  if (memtableBytes >= arenaBytes) return memtableBytes;
  if (origins.has("memtableBytes")) {
    const least = `must hold the largest entry: at least ${arenaBytes} bytes (16/15 of keyBytesMax + valueBytesMax + 8 KiB)`;
    throw refused("memtableBytes", origins.get("memtableBytes")!, memtableBytes, least);
  }
  const leastMiB = leastMemoryMiB(parsed);
  if (memoryBytes === undefined || memoryBytes >= leastMiB * MIB) return arenaBytes;
  const why = `must be at least ${leastMiB}MiB for ${shards} shards (a lower valueBytesMax or fewer shards need less)`;
  throw refused("memoryBytes", origins.get("memoryBytes")!, memoryBytes, why);
}

/** The memory that so many shards need, by default with the smallest memtables that work. */
export function leastMemoryMiB(
  settings: Pick<NodeSettings, "shards" | "memtableArenas" | "keyBytesMax" | "valueBytesMax">,
  arenaBytes = leastArenaBytes(settings.keyBytesMax, settings.valueBytesMax),
): number {
  return Math.ceil((arenaBytes * settings.memtableArenas * settings.shards) / MEMTABLES_SHARE_MAX / MIB);
}

/**
 * The settings for a directory with this number of shards. If memoryBytes is too small for them, each still gets the
 * smallest memtables that work, because a node with data must start.
 */
export function settingsForShards(settings: NodeSettings, shards: number): NodeSettings {
  const planned = { ...settings, ...planResources(settings.requested, shards) };
  return {
    ...planned,
    memtableBytes: Math.max(planned.memtableBytes, leastArenaBytes(settings.keyBytesMax, settings.valueBytesMax)),
  };
}

/** A limit of the machine only lowers the defaults, because other processes may share it. */
function resourceRequest(
  parsed: ParsedSettings,
  origins: ReadonlyMap<SettingName, string>,
  machine: Machine,
): ResourceRequest {
  const { cores, workers, compactors, memtableArenas, tableIo, replayBytes } = parsed;
  const threads = { cores: cores ?? machine.cores, workers, compactors };
  const wholeBytes = parsed.memoryBytes ?? machine.memoryLimit ?? null;
  if (wholeBytes === null) return { ...threads, memory: null };
  const shareBytes = Math.max(SHARED_PLAN_BYTES_MIN, Math.floor(planWithin(wholeBytes) / (machine.memoryShares ?? 1)));
  const memoryBytes = parsed.memoryBytes ?? Math.min(planWithin(wholeBytes), shareBytes);
  const follows = PLANNED.filter((key) => !origins.has(key));
  const ceiling = parsed.memoryBytes === undefined ? Object.fromEntries(follows.map((key) => [key, parsed[key]])) : {};
  return { ...threads, memory: { memoryBytes, wholeBytes, memtableArenas, tableIo, replayBytes, follows, ceiling } };
}

function pick(key: SettingName, sources: SettingSources, file: Readonly<Record<string, unknown>>): Found | null {
  const flagged = sources.flags[key];
  if (flagged !== undefined) return { value: flagged, origin: flagName(key) };
  const variable = sources.environment[variableName(key)];
  const isUnset = variable === undefined || (variable === "" && "problem" in SETTINGS[key].type.parse(""));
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

export function flagName(key: string): string {
  return `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function variableName(key: string): string {
  return `ENVELOPEDB_${key.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;
}
