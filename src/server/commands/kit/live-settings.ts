/**
 * The settings that clients see and, where that is possible, change while the node runs (CONFIG GET, CONFIG SET): under
 * the names that settings files have, and under Redis's where Redis has one. A change lasts until the node stops.
 */
import type { CommandPort } from "../../command-client.ts";
import { REDIS_TUNING } from "./redis-tuning.ts";
import type { ClientPortSettings } from "../../settings.ts";

/** The settings that may change while the node runs. */
const LIVE = [
  "outputBytesMax",
  "outputIdleMs",
  "clientMemoryBytes",
  "requestsPerSecond",
  "rateDelayMs",
  "requestsInflightMax",
  "connectionsMax",
  "frameIdleMs",
  "bucketsCreateByUse",
  "logLevel",
] as const;
type LiveName = (typeof LIVE)[number];

/** A name of Redis for a setting of ours, and how its values are written there. */
interface Alias {
  readonly name: LiveName;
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

/** Settings of Redis that have one value here. */
const FIXED: ReadonlyMap<string, string> = new Map([
  ["appendonly", "yes"],
  ["appendfsync", "always"],
  ["databases", "16"],
  ["maxmemory", "0"],
  ["maxmemory-policy", "noeviction"],
  ["timeout", "0"],
  ["cluster-enabled", "no"],
  ["replicaof", ""],
  ["slaveof", ""],
]);

const NOT_A_NUMBER = "argument couldn't be parsed into an integer";

/** All names and values, in order. */
export function settingTexts(port: CommandPort): readonly (readonly [string, string])[] {
  const own: [string, string][] = [...port.control.settings].map(([name, text]) => [name, current(port, name) ?? text]);
  const aliases = Object.entries(ALIASES).map(([alias, { name, shown }]): [string, string] => {
    return [alias, shown(current(port, name) ?? "")];
  });
  const others: readonly [string, string][] = [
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

export type Change =
  | { readonly name: LiveName; readonly value: unknown }
  | { readonly tuning: string; readonly value: string };

/** The change that sets `name` (lower case) to `text`, or Redis's error text; null: nothing changes. */
export function changeOf(port: CommandPort, name: string, text: string): Change | string | null {
  if (REDIS_TUNING.has(name)) return { tuning: name, value: text };
  const alias = ALIASES[name];
  if (settingText(port, name) === text) return null;
  const own = alias?.name ?? LIVE.find((live) => live.toLowerCase() === name);
  if (own === undefined) return "can't set immutable config";
  const meant = alias === undefined ? text : alias.meant(text);
  if (meant === null) return name === "maxclients" ? NOT_A_NUMBER : "argument is not understood";
  const parsed = port.control.parseSetting(own, meant);
  if ("problem" in parsed) return `argument ${parsed.problem}`;
  return { name: own, value: parsed.value };
}

/** Whether the setting is fixed. Its current value is accepted, because programs write back the result of CONFIG GET. */
export function isRefused(port: CommandPort, name: string, text: string): boolean {
  const isLive = ALIASES[name] !== undefined || LIVE.some((live) => live.toLowerCase() === name);
  return !isLive && !FIXED.has(name) && !REDIS_TUNING.has(name) && settingText(port, name) !== text;
}

export function applyChange(port: CommandPort, change: Change): void {
  if ("tuning" in change) {
    port.tuning.set(change.tuning, change.value);
    return;
  }
  const { name, value } = change;
  if (name !== "logLevel") {
    port.changeSettings({ [name]: value } as Partial<ClientPortSettings>);
    return;
  }
  port.logLevel = String(value);
  port.control.setLogLevel(port.logLevel);
}

function current(port: CommandPort, name: string): string | null {
  const live = LIVE.find((one) => one === name);
  if (live === undefined) return null;
  return live === "logLevel" ? port.logLevel : String(port.settings[live]);
}
