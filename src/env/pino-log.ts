/**
 * The log of a real process, to standard error (log-output.ts): JSON lines, or readable ones on a terminal. Any thread.
 * Pino is loaded at the first line, because it takes each thread 3 MB, and most workers and libraries write none.
 */
import type pino from "pino";
import { LOG_WARN, type LogLevel, LogLevels, type LogModule, readableLine } from "../core/text/log-line.ts";
import { visibleJson } from "../core/text/visible-text.ts";
import type { Logger } from "./environment.ts";
import { standardError } from "./log-output.ts";

const STANDARD_ERROR = 2;

type WrittenLevel = Exclude<LogLevel, "silent">;
type WriteLine = (level: WrittenLevel, fields: Record<string, unknown>, message: string) => void;

/** `level`: that of all modules, or the memory of another thread's levels. `fields` are repeated on every line. */
export function pinoLog(level: LogLevel | SharedArrayBuffer, fields: Record<string, unknown>): PinoLog {
  let out: pino.Logger | null = null;
  const write: WriteLine = (level, more, message) => {
    try {
      out ??= loadPino(fields);
    } catch (cause) {
      // The process may have no file descriptor left, which is probably what this line is about.
      const line = { level: LOG_WARN, time: Date.now(), ...fields, ...more, cause, msg: message };
      const texts = (_: string, value: unknown) =>
        typeof value === "bigint" || value === cause ? String(value) : value;
      return standardError().write(visibleJson(`${JSON.stringify(line, texts)}\n`));
    }
    out[level](more, message);
  };
  return new PinoLog(write, new LogLevels(level), "node");
}

function loadPino(base: Record<string, unknown>): pino.Logger {
  const shown = process.getBuiltinModule("node:tty").isatty(STANDARD_ERROR) ? readableLine : visibleJson;
  return (require("pino") as typeof pino)(
    { level: "debug", base },
    { write: (line) => standardError().write(shown(line)) },
  );
}

export class PinoLog implements Logger {
  readonly levels: LogLevels;
  readonly debug = this.#writer("debug");
  readonly info = this.#writer("info");
  readonly warn = this.#writer("warn");
  readonly error = this.#writer("error");
  readonly #out: WriteLine;
  readonly #module: LogModule;

  constructor(out: WriteLine, levels: LogLevels, module: LogModule) {
    this.levels = levels;
    this.#out = out;
    this.#module = module;
  }

  /** The log of another module, with the same output and levels. */
  of(module: LogModule): Logger {
    return new PinoLog(this.#out, this.levels, module);
  }

  #writer(level: WrittenLevel): Logger["info"] {
    return (message, fields) => {
      const module = this.#module;
      if (this.levels.allows(module, level)) this.#out(level, { module, ...fields }, message);
    };
  }
}

/**
 * Wraps a log that the user provides: if it throws, the error and the line go to standard error instead of to the
 * caller.
 */
export function unfailingLog(log: Logger): Logger {
  const telling =
    (level: "debug" | "info" | "warn" | "error"): Logger["info"] =>
    (message, fields) => {
      try {
        log[level](message, fields);
      } catch (cause) {
        pinoLog("warn", {}).warn("the given log has thrown", { cause: String(cause), line: message, ...fields });
      }
    };
  return {
    debug: telling("debug"),
    info: telling("info"),
    warn: telling("warn"),
    error: telling("error"),
    setLevel: (level) => log.setLevel?.(level),
  };
}
