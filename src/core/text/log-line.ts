/** Turns a log line of JSON into a readable one. */
import { visibleLines } from "./visible-text.ts";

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
  if (!line.startsWith("{")) return null;
  try {
    const fields = JSON.parse(line) as Record<string, unknown>;
    const { level, time } = fields;
    return {
      level: typeof level === "number" ? level : LOG_WARN,
      time: typeof time === "number" ? time : 0,
      fields,
    };
  } catch (cause) {
    if (cause instanceof SyntaxError) return null;
    throw cause;
  }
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
