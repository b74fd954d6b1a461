/**
 * Limits a log line whose condition may occur many times a second. It is written once per interval, with the number of
 * lines that were left out since. Any thread.
 */

const PERIOD_MS = 1000;

type Level = "info" | "warn" | "error";
/** The part of the environment's clock that is needed here. */
type LineClock = { monotonicMs(): number };
type LineLog = Readonly<Record<Level, (message: string, fields: Record<string, unknown>) => void>>;

export class RepeatedLine {
  readonly #clock: LineClock;
  readonly #log: LineLog;
  readonly #level: Level;
  readonly #message: string;
  readonly #periodMs: number;
  #nextMs = Number.NEGATIVE_INFINITY;
  #omittedCount = 0;

  constructor(clock: LineClock, log: LineLog, level: Level, message: string, periodMs = PERIOD_MS) {
    this.#clock = clock;
    this.#log = log;
    this.#level = level;
    this.#message = message;
    this.#periodMs = periodMs;
  }

  write(fields: Record<string, unknown>): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextMs) {
      this.#omittedCount += 1;
      return;
    }
    const omitted = this.#omittedCount === 0 ? {} : { omitted: this.#omittedCount };
    this.#log[this.#level](this.#message, { ...fields, ...omitted });
    this.#omittedCount = 0;
    this.#nextMs = nowMs + this.#periodMs;
  }
}
