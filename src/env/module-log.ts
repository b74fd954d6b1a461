/**
 * Gives each module of a node its own log, and passes lines of level info and above to the list of recent events. Any
 * thread.
 */
import type { LogModule } from "../core/text/log-line.ts";
import type { NodeEvent } from "../core/reports/node-figures.ts";
import { PinoLog } from "./pino-log.ts";
import type { Logger } from "./environment.ts";

const FIELD_LENGTH_MAX = 500;

export type LoggedEvent = Omit<NodeEvent, "id">;

/** Returns the log of a module. */
export type ModuleLogs = (module: LogModule) => Logger;

/** `note` gets events whatever the levels are. An application's own log gets every line, and filters by itself. */
export function moduleLogs(log: Logger, note: (event: LoggedEvent) => void): ModuleLogs {
  return (module) => {
    const output = log instanceof PinoLog ? log.of(module) : log;
    const noting =
      (level: NodeEvent["level"]): Logger["info"] =>
      (message, fields) => {
        note({ timeMs: Date.now(), level, module, message, fields: asTexts(fields ?? {}) });
        output[level](message, fields);
      };
    return { debug: output.debug.bind(output), info: noting("info"), warn: noting("warn"), error: noting("error") };
  };
}

function asTexts(fields: Record<string, unknown>): Record<string, string> {
  const texts: Record<string, string> = {};
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    const text = typeof value === "object" ? Bun.inspect(value, { compact: true }) : String(value);
    texts[name] = text.slice(0, FIELD_LENGTH_MAX);
  }
  return texts;
}
