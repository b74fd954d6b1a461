/** The levels of log lines, and their readable form. */
import { visibleLines } from "./visible-text.ts";
import { parseIfJson } from "./exact-json.ts";

// The least severity that each module logs. It lies in shared memory, so a change reaches all threads at once.

const LOG_LEVELS = ["debug", "info", "warn", "error", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export const LOG_MODULES = ["node", "cluster", "raft", "storage", "clients", "access"] as const;
export type LogModule = (typeof LOG_MODULES)[number];

/** Parses `raft=debug,storage=warn`; null if it is anything else. */
export function parseModuleLevels(text: string): ReadonlyMap<LogModule, LogLevel> | null {
  const levels = new Map<LogModule, LogLevel>();
  for (const pair of text === "" ? [] : text.split(",", LOG_MODULES.length + 1)) {
    const [, name, value] = /^ ?(\w+)=(\w+)$/.exec(pair) ?? [];
    const module = LOG_MODULES.find((known) => known === name);
    const level = LOG_LEVELS.find((known) => known === value);
    if (module === undefined || level === undefined || levels.has(module)) return null;
    levels.set(module, level);
  }
  return levels;
}

export class LogLevels {
  readonly memory: SharedArrayBuffer;
  readonly #ranks: Uint8Array;

  /** `from`: one level for all modules, or the memory of another thread's object. */
  constructor(from: LogLevel | SharedArrayBuffer) {
    this.memory = typeof from === "string" ? new SharedArrayBuffer(LOG_MODULES.length) : from;
    this.#ranks = new Uint8Array(this.memory);
    if (typeof from === "string") this.set(from, "");
  }

  /** `modules`: the exceptions from `level`, as `parseModuleLevels` takes them. */
  set(level: LogLevel, modules: string): void {
    const exceptions = parseModuleLevels(modules);
    for (const [place, module] of LOG_MODULES.entries()) {
      Atomics.store(this.#ranks, place, LOG_LEVELS.indexOf(exceptions?.get(module) ?? level));
    }
  }

  allows(module: LogModule, level: LogLevel): boolean {
    return LOG_LEVELS.indexOf(level) >= Atomics.load(this.#ranks, LOG_MODULES.indexOf(module));
  }
}

export const LOG_WARN = 40;
const LEVEL_NAMES: Readonly<Record<number, string>> = {
  10: "trace",
  20: "debug",
  30: "info",
  40: "WARN",
  50: "ERROR",
  60: "FATAL",
};
/** Fields that are shown in another form, or that readers do not need. */
const HIDDEN: ReadonlySet<string> = new Set(["level", "time", "pid", "hostname", "node", "module", "msg"]);

export interface LogEntry {
  readonly level: number;
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Null if this is no log line. */
export function parseLogLine(line: string): LogEntry | null {
  const fields = (line.startsWith("{") ? parseIfJson(line) : undefined) as LogEntry["fields"] | undefined;
  if (fields === undefined) return null;
  const { level, time } = fields;
  return { level: typeof level === "number" ? level : LOG_WARN, time: typeof time === "number" ? time : 0, fields };
}

/** `WARN the message field=value`. */
export function readableEntry({ level, fields }: LogEntry): string {
  const shown = Object.entries(fields)
    .filter(([name]) => !HIDDEN.has(name))
    .map(([name, value]) => ` ${name}=${typeof value === "string" ? value : JSON.stringify(value)}`);
  return visibleLines(`${LEVEL_NAMES[level] ?? level} ${String(fields["msg"])}${shown.join("")}`);
}

/** The whole line with its time of day, in UTC. */
export function readableLine(line: string): string {
  const entry = parseLogLine(line);
  if (entry === null) return line;
  return `${new Date(entry.time).toISOString().slice(11, 23)} ${readableEntry(entry)}\n`;
}
