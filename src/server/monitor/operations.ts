/**
 * Records finished operations of all protocols: in the histograms, in the slow-operation log, and as spans. Each
 * protocol has a timer that begins and ends runs here. An operation that is neither slow nor traced allocates nothing.
 * Main thread only.
 */
import { stageMicros } from "../../cluster/api/answer-times.ts";
import type { OperationKind, Protocol, SlowOperation } from "../../core/reports/node-figures.ts";
import type { Clock } from "../../env/clock.ts";
import { OperationSeries } from "./operation-series.ts";
import { SlowLog } from "./slow-log.ts";
import type { SpanExport } from "./span-export.ts";
import { NO_KEY, TimedRun } from "./timed-run.ts";

const RUN_OPERATIONS_MAX = 128;
/** The writes to so many sockets share a reading of the clock. */
const TIMERS_AT_ONCE = 16;
const SPARE_RUNS_MAX = 4096;
const NAME_LENGTH_MAX = 255;

/** The sender of operations. It is asked only about those that are slow or traced. */
export interface TimedClient {
  readonly remoteAddress: string;
  readonly shown: { readonly name: string };
  readonly login: { readonly principal: { readonly name: string } };
}

/** A connection of the client port. Times are on the monotonic clock. */
export interface TimedConnection extends TimedClient {
  readonly lastInputMs: number;
  readonly resumedMs: number;
}

/** The timer of a connection. */
export interface RunTimer {
  /** Ends the runs whose replies are complete. */
  endAnswered(nowMs: number): void;
}

export class Operations {
  readonly clock: Clock;
  readonly series: OperationSeries;
  readonly slow = new SlowLog();
  /** Null without an endpoint. */
  spans: SpanExport | null = null;
  #spare: TimedRun | null = null;
  #spareCount = 0;
  readonly #due = new Array<RunTimer | null>(TIMERS_AT_ONCE).fill(null);
  #dueCount = 0;

  constructor(clock: Clock, bucketExists: (bucket: string) => boolean) {
    this.clock = clock;
    this.series = new OperationSeries(bucketExists);
  }

  /** Whether the slow-operation log wants every operation by itself, with all its arguments. */
  get logsAll(): boolean {
    return this.slow.thresholdMs === 0;
  }

  /** Begins a run with one operation. */
  begin(command: string, kind: OperationKind, bucket: string, arrivedMs: number, takenMs: number): TimedRun {
    const run = this.#spare ?? new TimedRun();
    if (run === this.#spare) this.#spareCount -= 1;
    this.#spare = run.next;
    run.next = null;
    run.command = command;
    run.kind = kind;
    run.bucket = bucket;
    run.arrivedMs = arrivedMs;
    run.takenMs = takenMs;
    run.count = 1;
    run.countMax = this.logsAll ? 1 : RUN_OPERATIONS_MAX;
    run.awaited = 0;
    run.argumentCount = 0;
    run.keyBytes = NO_KEY;
    return run;
  }

  /**
   * A connection has written replies. Recording several at once is cheaper than recording each between two system
   * calls.
   */
  endSoon(timer: RunTimer): void {
    this.#due[this.#dueCount++] = timer;
    if (this.#dueCount === TIMERS_AT_ONCE) this.endDue();
  }

  /** Call it after the last write of a turn. */
  endDue(): void {
    if (this.#dueCount === 0) return;
    const nowMs = this.clock.monotonicMs();
    for (let i = 0; i < this.#dueCount; i++) {
      this.#due[i]!.endAnswered(nowMs);
      this.#due[i] = null;
    }
    this.#dueCount = 0;
  }

  /** Records the run, which must not be used afterwards. Unless `isListed`, the slow-operation log only counts it. */
  end(run: TimedRun, protocol: Protocol, client: TimedClient, nowMs: number, isListed = true): void {
    const ms = nowMs - run.arrivedMs;
    this.series.of(protocol, run.command, run.kind, run.bucket).times.add(ms, run.count);
    if (!isListed) this.slow.counts(run.count, ms);
    else if (this.slow.admits(run.count, ms, nowMs)) this.slow.add(this.#describe(run, protocol, client, nowMs));
    if (run.trace?.isSampled === true)
      this.spans?.add(run.trace, run.error, this.#describe(run, protocol, client, nowMs));
    if (this.#spareCount === SPARE_RUNS_MAX) return;
    run.times = null;
    run.trace = null;
    run.error = null;
    run.texts = null;
    run.next = this.#spare;
    this.#spare = run;
    this.#spareCount += 1;
  }

  #describe(run: TimedRun, protocol: Protocol, client: TimedClient, nowMs: number): Omit<SlowOperation, "id"> {
    const { arrivedMs, command, count, times, trace } = run;
    const ms = nowMs - arrivedMs;
    return {
      timeMs: Math.round(this.clock.wallMs() - ms),
      micros: Math.round(ms * 1000),
      stageMicros: stageMicros(arrivedMs, run.takenMs, times, nowMs),
      forwarded: times?.source === "leader",
      protocol,
      command: protocol === "resp" && run.isUpperCase ? command.toUpperCase() : command,
      bucket: run.kind === "other" ? "" : run.bucket,
      arguments: run.arguments(),
      count,
      address: client.remoteAddress,
      clientName: client.shown.name.slice(0, NAME_LENGTH_MAX),
      user: client.login.principal.name,
      traceId: trace?.traceId ?? null,
    };
  }
}

/** A bucket's name from a request that has not been checked yet; empty if it is too long to be one. */
export function boundedName(bucket: string): string {
  return bucket.length > NAME_LENGTH_MAX ? "" : bucket;
}
