/**
 * The log of a real process, to standard error (log-output.ts): JSON lines, or readable ones on a terminal. Any thread.
 */
import { isatty } from "node:tty";
import pino from "pino";
import { type LogLevel, LogLevels, type LogModule, readableLine } from "../core/text/log-line.ts";
import { visibleJson } from "../core/text/visible-text.ts";
import type { Logger } from "./environment.ts";
import { standardError } from "./log-output.ts";

const STANDARD_ERROR = 2;

/** `level`: that of all modules, or the memory of another thread's levels. `fields` are repeated on every line. */
export function pinoLog(level: LogLevel | SharedArrayBuffer, fields: Record<string, unknown>): PinoLog {
  const output = standardError();
  const shown = isatty(STANDARD_ERROR) ? readableLine : visibleJson;
  const out = pino({ level: "debug", base: fields }, { write: (line) => output.write(shown(line)) });
  return new PinoLog(out, new LogLevels(level), "node");
}

export class PinoLog implements Logger {
  readonly levels: LogLevels;
  readonly debug = this.#writer("debug");
  readonly info = this.#writer("info");
  readonly warn = this.#writer("warn");
  readonly error = this.#writer("error");
  readonly #out: pino.Logger;
  readonly #module: LogModule;

  constructor(out: pino.Logger, levels: LogLevels, module: LogModule) {
    this.levels = levels;
    this.#out = out;
    this.#module = module;
  }

  /** The log of another module, with the same output and levels. */
  of(module: LogModule): Logger {
    return new PinoLog(this.#out, this.levels, module);
  }

  #writer(level: Exclude<LogLevel, "silent">): Logger["info"] {
    return (message, fields) => {
      const module = this.#module;
      if (this.levels.allows(module, level)) this.#out[level]({ module, ...fields }, message);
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
