/**
 * The settings that clients see and, where that is possible, change while the node runs (CONFIG GET, CONFIG SET): under
 * the names that settings files have, and under Redis's where Redis has one.
 */
import type { CommandPort } from "../../command/command-client.ts";
import { shownFlags } from "../../messages/keyspace-flags.ts";
import { maxMemoryProblem } from "./max-memory.ts";
import { REDIS_TUNING } from "./redis-tuning.ts";

/** A name of Redis for a setting of ours, and how its values are written there. */
interface Alias {
  readonly name: string;
  readonly shown: (value: string) => string;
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
  maxclients: {
    name: "connectionsMax",
    shown: (value) => value,
    meant: (text) => (/^-?\d+$/.test(text) ? text : null),
  },
  "maxmemory-clients": {
    name: "clientMemoryBytes",
    shown: (value) => value,
    meant: (text) => (/^\d+$/.test(text) ? text : null),
  },
  "slowlog-log-slower-than": { name: "slowLogMicros", shown: (value) => value, meant: clamped(-1, 3_600_000_000) },
  "slowlog-max-len": { name: "slowLogEntries", shown: (value) => value, meant: clamped(0, 10_000) },
  "notify-keyspace-events": { name: "notifyKeyspaceEvents", shown: shownFlags, meant: (text) => text },
  "tracking-table-max-keys": { name: "trackedKeysMax", shown: (value) => value, meant: clamped(0, 1_000_000_000) },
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
  ["maxmemory-policy", "noeviction"],
  ["timeout", "0"],
  ["cluster-enabled", "no"],
  ["replicaof", ""],
  ["slaveof", ""],
]);

const NOT_A_NUMBER = "argument couldn't be parsed into an integer";

/** All names and values, in order. */
export function settingTexts(port: CommandPort): readonly (readonly [string, string])[] {
  const own = port.control.settings.texts();
  const aliases = Object.entries(ALIASES).map(([alias, { name, shown }]): [string, string] => {
    return [alias, shown(own.get(name) ?? String(Reflect.get(port.settings, name) ?? ""))];
  });
  const others: readonly [string, string][] = [
    ["maxmemory", String(port.maxMemoryBytes)],
    ["proto-max-bulk-len", String(port.settings.valueBytesMax)],
    ["bind", port.address.slice(0, port.address.lastIndexOf(":")).replace(/[[\]]/g, "")],
    ["port", portOf(port.address)],
  ];
  const tuning = [...REDIS_TUNING].map(([name, usual]) => [name, port.tuning.get(name) ?? usual] as const);
  return [...FIXED, ...aliases, ...others, ...tuning, ...own];
}

/** Of `host:port`. */
export function portOf(address: string): string {
  return address.slice(address.lastIndexOf(":") + 1);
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
  /** Of redis-tuning.ts or max-memory.ts, not a setting of ours. */
  readonly isTuning: boolean;
  readonly name: string;
  readonly text: string;
}

/** The change that sets `name` (lower case) to `text`, or Redis's error text; null: nothing changes. */
export function changeOf(port: CommandPort, name: string, text: string): Change | string | null {
  if (name === "maxmemory") return maxMemoryProblem(text) ?? { isTuning: true, name, text };
  if (REDIS_TUNING.has(name)) return { isTuning: true, name, text };
  const { settings } = port.control;
  const own = liveName(port, name);
  // Other nodes may have started with another value.
  const concernsOthers =
    own !== null && settings.scopeOf(own) === "cluster" && port.coordinator.members.list().length > 1;
  if (settingText(port, name) === text && !concernsOthers) return null;
  if (own === null) return "can't set immutable config";
  const alias = ALIASES[name];
  const meant = alias === undefined ? text : alias.meant(text);
  if (meant === null) return /^(maxclients|slowlog)/.test(name) ? NOT_A_NUMBER : "argument is not understood";
  const problem = settings.problemOf(own, meant);
  return problem === null ? { isTuning: false, name: own, text: meant } : `argument ${problem}`;
}

/** Whether the setting is fixed. Its current value is accepted, because programs write back the result of CONFIG GET. */
export function isRefused(port: CommandPort, name: string, text: string): boolean {
  const isLive = name === "maxmemory" || liveName(port, name) !== null;
  return !isLive && !FIXED.has(name) && !REDIS_TUNING.has(name) && settingText(port, name) !== text;
}
