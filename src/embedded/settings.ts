/**
 * Converts the options of `open` and `serve` to the settings of a node and of a client. The table of settings says
 * which ones they accept. Defaults that differ from a server's are here. Part of the composition root.
 */
import { availableParallelism } from "node:os";
import { resolve } from "node:path";
import { InvalidArgumentError } from "../client/errors.ts";
import { checkOptions } from "../client/known-options.ts";
import { type ConnectOptions, type Settings, settingsOf } from "../client/settings.ts";
import { IDENTITY_FILE } from "../cluster/members/identity-format.ts";
import { leastArenaBytes } from "../core/arena-bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import { SETTING_NAMES, SETTINGS, type SettingName } from "../core/settings/setting-table.ts";
import { RealDisk } from "../env/disk/real-disk.ts";
import { memoryLimit } from "../env/system-figures.ts";
import { type NodeSettings, type SettingValues, settingsFrom } from "../node/config.ts";
import type { DatabaseOptions, ServeOptions } from "./options.ts";

/** The `path` of a database without files, whose data is lost when it is closed. */
export const IN_MEMORY = ":memory:";
const USE_CONNECT = "reach a server with connect";

type OptionOf<Taker> = {
  [Name in SettingName]: (typeof SETTINGS)[Name]["option"] extends Taker ? Name : never;
}[SettingName];

/** These annotations do not compile if a row of the table names an option that options.ts does not declare. */
const OPEN_SETTINGS: readonly (SettingName & keyof DatabaseOptions)[] = optionsOf("open");
const SERVE_SETTINGS: readonly (SettingName & keyof ServeOptions)[] = optionsOf("serve");

const CLIENT_SETTINGS = [
  "timeoutMs",
  "read",
  "pendingMax",
  "pendingBytesMax",
  "waitingMax",
  "trust",
  "heads",
] as const satisfies readonly (keyof ConnectOptions)[];

/**
 * By default there is one shard (unless the directory has more) on the caller's thread, and only warnings and errors
 * are logged.
 */
const DEFAULTS: SettingValues = { shards: 1, workers: 0, compactors: 0, logLevel: "warn" };
/** With files in memory, blocks need no cache, no check for damage by a disk, and values no separation. */
const MEMORY_DEFAULTS: SettingValues = { blockCacheBytes: 0, scrubBytesPerSecond: 0, separateValueBytes: 2 ** 30 };
/** Memtables of a database in memory are small, but hold the largest entry. */
const MEMORY_MEMTABLE_BYTES_MIN = 4 * 1024 * 1024;
/**
 * These override the options of a read-only database. Its changes are in the memory of one thread, so it has a short
 * log, and flushes and checks nothing by age. It cannot map files (env/disk/overlay-disk.ts).
 */
const READ_ONLY: SettingValues = {
  workers: 0,
  compactors: 0,
  tableIo: "direct",
  logIo: "buffered",
  segmentBytes: 1024 * 1024,
  replayBytes: 16 * 1024 * 1024,
  memtableAgeMs: 0,
  scrubBytesPerSecond: 0,
};
/** No reply can be lost within a process, so no write has to be identified for a retry. */
const CLIENT_DEFAULTS: ConnectOptions = { nodes: ["this process"], exactlyOnce: false, clientName: "embedded" };

/** Throws CONFIG, and INVALID_ARGUMENT if `path` is missing: a server's default does not apply. */
export function nodeSettings(all: DatabaseOptions): NodeSettings {
  const { path, log: _, replace: _replace, encryptionKey, readOnly = false, ...options } = all;
  if (typeof path !== "string")
    throw new InvalidArgumentError(`path is the data directory, not ${typeof path}; ${USE_CONNECT}`);
  refuseUrl(path);
  if (typeof readOnly !== "boolean") throw new EnvelopeError("CONFIG", "readOnly must be true or false");
  if (readOnly && path === IN_MEMORY) throw new EnvelopeError("CONFIG", `readOnly needs a directory, not ${IN_MEMORY}`);
  const given = chosen(options, OPEN_SETTINGS, "open", CLIENT_SETTINGS);
  const defaults = path === IN_MEMORY ? { ...DEFAULTS, ...MEMORY_DEFAULTS } : DEFAULTS;
  // As with the key of a server, memory is planned for tables that are not mapped.
  const reading: SettingValues = encryptionKey === undefined || path === IN_MEMORY ? {} : { tableIo: "direct" };
  const values = { ...defaults, ...given, ...reading, data: path, ...(readOnly && READ_ONLY) };
  const settings = settingsFrom(values, "open", availableParallelism(), memoryLimit());
  const complete = { ...settings, areShardsSaid: given.shards !== undefined };
  if (readOnly) return { ...complete, data: resolve(path), isReadOnly: true };
  return path === IN_MEMORY ? inMemory(complete, given.memtableBytes !== undefined) : complete;
}

/** The error does not quote the URL, which may hold a password. Earlier releases made such directories. */
function refuseUrl(path: string): void {
  if (!/^[\s"']*[a-z][a-z\d+.:-]+:\/\//i.test(path) || new RealDisk().exists(`${path}/${IDENTITY_FILE}`)) return;
  throw new InvalidArgumentError(`open takes the path of a local directory, not a URL; ${USE_CONNECT}`);
}

/** Uses a directory name that no other database of the program has. */
function inMemory(settings: NodeSettings, isMemtableSizeGiven: boolean): NodeSettings {
  const threads = (["workers", "compactors"] as const).find((name) => settings[name] > 0);
  if (threads !== undefined) {
    const why = `a database in memory (${IN_MEMORY}) is on the thread that opens it`;
    throw new EnvelopeError("CONFIG", `${threads} must be 0, but is ${settings[threads]}: ${why}`);
  }
  const { keyBytesMax, valueBytesMax } = settings;
  const least = Math.max(MEMORY_MEMTABLE_BYTES_MIN, leastArenaBytes(keyBytesMax, valueBytesMax));
  const memtableBytes = isMemtableSizeGiven ? settings.memtableBytes : least;
  return { ...settings, memtableBytes, data: `${IN_MEMORY}/${crypto.randomUUID()}` };
}

/** Throws INVALID_ARGUMENT. */
export function clientSettings(options: DatabaseOptions): Settings {
  const settings = settingsOf(checkOptions("connect", { ...CLIENT_DEFAULTS, ...only(options, CLIENT_SETTINGS) }));
  settings.trust.keys ??= "own";
  return settings;
}

/** The settings of an open node, with those of its ports. Throws CONFIG. */
export function servedSettings(open: NodeSettings, options: ServeOptions): NodeSettings {
  const ports = settingsFrom(chosen(options, SERVE_SETTINGS, "serve", []), "serve", availableParallelism());
  return { ...open, ...only(ports, SERVE_SETTINGS) };
}

function optionsOf<Taker extends "open" | "serve">(taker: Taker): OptionOf<Taker>[] {
  return SETTING_NAMES.filter((name): name is OptionOf<Taker> => SETTINGS[name].option === taker);
}

/** The options listed in `names`. Any other except `others` is refused. */
function chosen<Name extends SettingName>(
  options: object,
  names: readonly Name[],
  origin: string,
  others: readonly string[],
): SettingValues {
  const unknown = Object.keys(options).find((key) => !others.includes(key) && !names.some((name) => name === key));
  if (unknown !== undefined) throw new EnvelopeError("CONFIG", `${unknown} is no option of ${origin}`);
  return only(options as SettingValues, names);
}

function only<Values extends object, Name extends keyof Values>(
  values: Values,
  names: readonly Name[],
): Pick<Values, Name> {
  const given = names.filter((name) => values[name] !== undefined);
  return Object.fromEntries(given.map((name) => [name, values[name]])) as Pick<Values, Name>;
}
