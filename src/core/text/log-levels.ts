/** The least severity that each module logs. It lies in shared memory, so a change reaches all threads at once. */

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
