/**
 * The settings that clients see and, where that is possible, change while the node runs (CONFIG GET, CONFIG SET): under
 * the names that settings files have, and under Redis's where Redis has one.
 */
import { parseSettings } from "../../../core/bucket-settings.ts";
import type { CommandPort } from "../../command-api/command-client.ts";
import { shownFlags } from "../../messages/keyspace-notifications.ts";
import { hostOf, portOf } from "../../access/access.ts";

/** A name of Redis for a setting of ours, and how its values are written there. */
interface Alias {
  readonly name: string;
  /** Default: as ours. */
  readonly shown?: (value: string) => string;
  readonly meant: (text: string) => string | null;
}

const LEVELS: readonly (readonly [ours: string, redis: string])[] = [
  ["debug", "debug"],
  ["info", "verbose"],
  ["info", "notice"],
  ["warn", "warning"],
  ["error", "warning"],
  ["silent", "nothing"],
];

const ALIASES: Readonly<Record<string, Alias>> = {
  maxclients: { name: "connectionsMax", meant: (text) => (/^-?\d+$/.test(text) ? text : null) },
  "maxmemory-clients": { name: "clientMemoryBytes", meant: (text) => (/^\d+$/.test(text) ? text : null) },
  "slowlog-log-slower-than": { name: "slowLogMicros", meant: clamped(-1, 3_600_000_000) },
  "slowlog-max-len": { name: "slowLogEntries", meant: clamped(0, 10_000) },
  "notify-keyspace-events": { name: "notifyKeyspaceEvents", shown: shownFlags, meant: (text) => text },
  "tracking-table-max-keys": { name: "trackedKeysMax", meant: clamped(0, 1_000_000_000) },
  loglevel: {
    name: "logLevel",
    shown: (value) => LEVELS.findLast(([ours, redis]) => ours === value && redis !== "verbose")?.[1] ?? value,
    // Names are compared without case, so `logLevel` with our own levels arrives here as well.
    meant: (text) => {
      const level = text.toLowerCase();
      return (LEVELS.find(([, redis]) => redis === level) ?? LEVELS.find(([ours]) => ours === level))?.[0] ?? null;
    },
  },
  "client-output-buffer-limit": {
    name: "outputBytesMax",
    shown: (value) => `normal ${value} 0 0`,
    meant: (text) => /^normal (\d+) 0 0$/.exec(text)?.[1] ?? null,
  },
};

/** Redis accepts any integer, so one beyond our range becomes the nearest within it. */
function clamped(least: number, most: number): Alias["meant"] {
  return (text) => (/^-?\d+$/.test(text) ? String(Math.min(most, Math.max(least, Number(text)))) : null);
}

/** Settings of Redis that have one value here. */
const FIXED: ReadonlyMap<string, string> = new Map([
  ["appendonly", "yes"],
  ["appendfsync", "always"],
  ["databases", "16"],
  ["timeout", "0"],
  ["cluster-enabled", "no"],
  ["replicaof", ""],
  ["slaveof", ""],
]);

const MEMORY_NAMES = ["maxmemory", "maxmemory-policy"];
const NOT_A_NUMBER = "argument couldn't be parsed into an integer";

/** All names and values, in order. Two of them depend on the selected bucket. */
export function settingTexts(port: CommandPort, bucket = "0"): readonly (readonly [string, string])[] {
  const own = port.control.settings.texts();
  const aliases = Object.entries(ALIASES).map(([alias, { name, shown = String }]): [string, string] => {
    return [alias, shown(own.get(name) ?? String(Reflect.get(port.settings, name) ?? ""))];
  });
  const { bytes, policy } = memorySettings(port, bucket);
  const others: readonly [string, string][] = [
    ["maxmemory", String(bytes)],
    ["maxmemory-policy", policy],
    ["proto-max-bulk-len", String(port.settings.valueBytesMax)],
    ["bind", hostOf(port.listeners.address).replace(/[[\]]/g, "")],
    ["port", portOf(port.listeners.address)],
  ];
  const tuning = [...REDIS_TUNING].map(([name, usual]) => [name, port.tuning.get(name) ?? usual] as const);
  return [...FIXED, ...aliases, ...others, ...tuning, ...own];
}

/** Null: there is no such setting. */
export function settingText(port: CommandPort, name: string): string | null {
  return settingTexts(port).find(([other]) => other.toLowerCase() === name)?.[1] ?? null;
}

/** Our name of a setting that can change, from either name in lower case; null if there is none. */
export function liveName({ control: { settings } }: CommandPort, name: string): string | null {
  if (Object.hasOwn(ALIASES, name)) return ALIASES[name]!.name;
  return (
    [...settings.texts().keys()].find((own) => own.toLowerCase() === name && settings.scopeOf(own) !== null) ?? null
  );
}

export interface Change {
  /** The port keeps a tiny `maxmemory` and REDIS_TUNING, which are not settings of ours. */
  readonly of: "port" | "node" | "bucket";
  readonly name: string;
  readonly text: string;
}

/** The changes that set `name` (lower case) to `text`, or Redis's error text. */
export function changesOf(port: CommandPort, name: string, text: string): readonly Change[] | string {
  if (MEMORY_NAMES.includes(name)) return memoryChanges(name, text);
  if (REDIS_TUNING.has(name)) return [{ of: "port", name, text }];
  const { settings } = port.control;
  const own = liveName(port, name);
  // Other nodes may have started with another value.
  const concernsOthers =
    own !== null && settings.scopeOf(own) === "cluster" && port.coordinator.members.list().length > 1;
  if (settingText(port, name) === text && !concernsOthers) return [];
  if (own === null) return "can't set immutable config";
  const alias = ALIASES[name];
  const meant = alias === undefined ? text : alias.meant(text);
  if (meant === null) return /^(maxclients|slowlog)/.test(name) ? NOT_A_NUMBER : "argument is not understood";
  const problem = settings.problemOf(own, meant);
  return problem === null ? [{ of: "node", name: own, text: meant }] : `argument ${problem}`;
}

/**
 * Redis's `maxmemory` limits the selected bucket. But a value below this, which every process exceeds, makes commands
 * that add data fail on this node, as in Redis. Programs test their handling of OOM so.
 */
const ALWAYS_EXCEEDED_BYTES = 1024 * 1024;

/** The changes for `maxmemory` or `maxmemory-policy`, or Redis's error text. */
function memoryChanges(name: string, text: string): readonly Change[] | string {
  if (name === "maxmemory-policy") {
    const parsed = parseSettings({ maxmemoryPolicy: text });
    if (typeof parsed === "string") return parsed.replace("maxmemoryPolicy is", "argument must be");
    return [{ of: "bucket", name: "maxmemoryPolicy", text: text.toLowerCase() }];
  }
  const [, digits, prefix = "", isBinary] = /^(\d{1,15})([kmg]?)(b?)$/.exec(text.toLowerCase()) ?? [];
  const bytes = Number(digits) * (isBinary ? 1024 : 1000) ** (prefix === "" ? 0 : 1 + "kmg".indexOf(prefix));
  if (!(bytes < 10 ** 15)) return "argument must be a memory value";
  if (bytes > 0 && bytes < ALWAYS_EXCEEDED_BYTES) return [{ of: "port", name, text: String(bytes) }];
  return [
    { of: "port", name, text: "0" },
    { of: "bucket", name, text: String(bytes) },
  ];
}

/** Redis's `maxmemory` and `maxmemory-policy` for a client in this bucket. */
export function memorySettings(port: CommandPort, bucket: string): { bytes: number; policy: string } {
  const { maxmemory, maxmemoryPolicy, evict } = port.coordinator.buckets.ref(bucket).settings;
  // Job queues refuse to run where keys are evicted, so the policy must not hide `evict`.
  const policy = { none: maxmemoryPolicy, lru: "allkeys-lru", expiring: "volatile-lru" }[evict];
  return {
    bytes: port.maxMemoryBytes || maxmemory,
    policy: maxmemoryPolicy === "noeviction" ? policy : maxmemoryPolicy,
  };
}

/**
 * Whether the setting is fixed. Its current value is accepted, because programs write back the result of CONFIG GET.
 */
export function isRefused(port: CommandPort, name: string, text: string): boolean {
  const isLive = MEMORY_NAMES.includes(name) || liveName(port, name) !== null;
  return !isLive && !FIXED.has(name) && !REDIS_TUNING.has(name) && settingText(port, name) !== text;
}

/**
 * Settings of Redis that tune its storage and memory and change no answer. Programs set them at their start. Any value
 * is accepted, remembered until the node stops, and has no effect here. With their defaults in Redis 7.
 */
const REDIS_TUNING: ReadonlyMap<string, string> = new Map([
  ["activedefrag", "no"],
  ["activerehashing", "yes"],
  ["aof-use-rdb-preamble", "yes"],
  ["auto-aof-rewrite-min-size", "67108864"],
  ["auto-aof-rewrite-percentage", "100"],
  ["busy-reply-threshold", "5000"],
  ["dynamic-hz", "yes"],
  ["hash-max-listpack-entries", "512"],
  ["hash-max-listpack-value", "64"],
  ["hash-max-ziplist-entries", "512"],
  ["hash-max-ziplist-value", "64"],
  ["hll-sparse-max-bytes", "3000"],
  ["hz", "10"],
  ["jemalloc-bg-thread", "yes"],
  ["latency-monitor-threshold", "0"],
  ["latency-tracking", "yes"],
  ["lazyfree-lazy-eviction", "no"],
  ["lazyfree-lazy-expire", "no"],
  ["lazyfree-lazy-server-del", "no"],
  ["lazyfree-lazy-user-del", "no"],
  ["lazyfree-lazy-user-flush", "no"],
  ["list-compress-depth", "0"],
  ["list-max-listpack-size", "-2"],
  ["list-max-ziplist-size", "-2"],
  ["lua-time-limit", "5000"],
  ["maxmemory-samples", "5"],
  ["no-appendfsync-on-rewrite", "no"],
  ["rdbchecksum", "yes"],
  ["rdbcompression", "yes"],
  ["repl-backlog-size", "1048576"],
  ["repl-diskless-load", "disabled"],
  ["repl-diskless-sync", "yes"],
  ["repl-diskless-sync-delay", "5"],
  ["repl-ping-replica-period", "10"],
  ["repl-timeout", "60"],
  ["save", ""],
  ["set-max-intset-entries", "512"],
  ["set-max-listpack-entries", "128"],
  ["set-max-listpack-value", "64"],
  ["stop-writes-on-bgsave-error", "yes"],
  ["stream-node-max-bytes", "4096"],
  ["stream-node-max-entries", "100"],
  ["zset-max-listpack-entries", "128"],
  ["zset-max-listpack-value", "64"],
  ["zset-max-ziplist-entries", "128"],
  ["zset-max-ziplist-value", "64"],
]);
