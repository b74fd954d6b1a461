/** The logs of a node's modules, their levels, and the recent events of all its threads. Main thread. */
import { LogLevels } from "../core/text/log-line.ts";
import type { NodeEvent } from "../core/reports/node-figures.ts";
import type { Logger } from "../env/environment.ts";
import { type LoggedEvent, type ModuleLogs, moduleLogs } from "../env/module-log.ts";
import { PinoLog } from "../env/pino-log.ts";
import type { NodeSettings } from "./config.ts";

/** The limit applies to each module, so that a flood of closed clients does not displace an election. */
const EVENTS_KEPT = 100;

type LogSettings = Pick<NodeSettings, "logLevel" | "logModules">;

export class NodeLogs {
  readonly of: ModuleLogs;
  readonly levels: LogLevels;
  readonly #output: Logger;
  readonly #events = new Map<string, NodeEvent[]>();
  #settings: LogSettings;
  #lastId = 0;

  /** `output` has the levels of `settings`. */
  constructor(output: Logger, settings: LogSettings) {
    this.#output = output;
    this.#settings = settings;
    this.levels = output instanceof PinoLog ? output.levels : new LogLevels(settings.logLevel);
    this.of = moduleLogs(output, this.note);
  }

  setLevels(settings: LogSettings): void {
    const { logLevel, logModules } = settings;
    if (logLevel === this.#settings.logLevel && logModules === this.#settings.logModules) return;
    this.#settings = settings;
    this.#output.setLevel?.(logLevel);
    this.levels.set(logLevel, logModules);
  }

  readonly note = (event: LoggedEvent): void => {
    const kept = this.#events.get(event.module) ?? [];
    this.#events.set(event.module, kept);
    kept.push({ id: ++this.#lastId, ...event });
    if (kept.length > EVENTS_KEPT) kept.shift();
  };

  /** The newest first. */
  events(): readonly NodeEvent[] {
    return [...this.#events.values()].flat().sort((a, b) => b.id - a.id);
  }
}
