/**
 * `sim cluster` and `sim engine`: run simulations, seed after seed, and print the command that replays each failure.
 * The exit code is 0 only if no run failed. Clusters run on several threads. A failing cluster is reduced to the
 * smallest run that still fails, and its trace is written to a file.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { WORK } from "../../sim/cluster-run.ts";
import { type RunOrder, runOrder, type RunReport, Tally } from "../../sim/run.ts";
import { describeNumbers, type Shortening } from "../../sim/faults/shortening.ts";
import type { Weather } from "../../sim/weathers.ts";
import { typedCommand } from "../own-command.ts";
import { ProgressLine } from "../progress.ts";
import { runPool } from "./sim-pool.ts";
import { availableParallelism, tmpdir } from "node:os";
import { type EngineRun, runEngineCampaign } from "../../sim/engine/engine-run.ts";
import type { EngineProfile } from "../../sim/engine/engine-profiles.ts";

/** Further failures are only counted and listed, because they probably have the same cause. */
const SHRUNK_MAX = 5;
/** Real milliseconds that one run may take. */
const RUN_MS_MAX = 120_000;

export interface ClusterSimOptions {
  readonly weather: Weather;
  /** The first seed. */
  readonly seed: number;
  readonly seeds: number;
  /** The number of threads; true: one per core. By default all runs use this thread. */
  readonly parallel?: number | true;
  /** The limit of runs for reducing a failure. */
  readonly shrink: number;
  /** The directory for traces. */
  readonly traces?: string;
  readonly omit: ReadonlySet<number>;
  readonly clients?: number;
  readonly troubleMs?: number;
}

export async function runClusterSim(options: ClusterSimOptions): Promise<number> {
  const startedAt = performance.now();
  const campaign = new Campaign(options);
  const threadCount = options.parallel === true ? availableParallelism() : (options.parallel ?? 1);
  if (threadCount > 1) {
    await runPool({
      threadCount: Math.min(threadCount, options.seeds),
      next: () => campaign.next(),
      report: (report) => campaign.report(report),
      lost: (order, why) => campaign.lost(order, why),
      runMsMax: ({ triesMax }) => RUN_MS_MAX * (1 + triesMax),
    });
  } else {
    for (let order = campaign.next(); order !== null; order = campaign.next()) {
      campaign.report(await runOrder(order));
    }
  }
  return campaign.finish((performance.now() - startedAt) / 1000);
}

class Campaign {
  readonly #options: ClusterSimOptions;
  readonly #progress = new ProgressLine("sim", "runs", process.stderr);
  readonly #tally = new Tally();
  #orderedCount = 0;
  #doneCount = 0;
  #lostCount = 0;

  constructor(options: ClusterSimOptions) {
    this.#options = options;
  }

  next(): RunOrder | null {
    const { seeds, weather, shrink, omit, clients = Infinity, troubleMs = Infinity } = this.#options;
    if (this.#orderedCount === seeds) return null;
    const seed = this.#options.seed + this.#orderedCount++;
    const shortening = { omitted: omit, clientsMax: clients, troubledMsMax: troubleMs };
    return { seed, weather, shortening, triesMax: this.#tally.failures.length < SHRUNK_MAX ? shrink : 0 };
  }

  report(report: RunReport): void {
    this.#tally.add(report.run);
    if (report.run.violations.length > 0) this.#progress.note(this.#describe(report));
    this.#count();
  }

  lost(order: RunOrder, why: string): void {
    this.#lostCount += 1;
    this.#progress.note(`seed ${order.seed} ${why}; again: ${replay(order, order.shortening)}`);
    this.#count();
  }

  /** Prints the summary and returns the exit code. */
  finish(seconds: number): number {
    this.#progress.finish(this.#doneCount);
    const { weather, seed } = this.#options;
    const tally = this.#tally;
    const failureCount = tally.failures.length + this.#lostCount;
    const undecided = tally.undecidedCount === 0 ? "" : `, ${tally.undecidedCount} histories undecided`;
    const simulatedSeconds = tally.simulatedMs / 1000;
    const work = WORK.map((kind) => {
      const runCount = tally.runsWith[kind];
      const share = runCount === 0 || runCount === tally.runCount ? "" : ` (in ${runCount} of the runs)`;
      return `${tally.work[kind]} ${kind}${share}`;
    });
    process.stdout.write(
      `${this.#doneCount} runs (${weather}) from seed ${seed} in ${seconds.toFixed(1)} s: ${tally.callCount} calls, ` +
        `${tally.faultCount} misfortunes, ${tally.restartCount} restarts, ${tally.stateCount} states compared, ` +
        `${tally.mergedCount} transactions merged, ${failureCount} failures${undecided}\n` +
        `${simulatedSeconds.toFixed(0)} simulated seconds, ${(simulatedSeconds / seconds).toFixed(1)} a second; ` +
        `at rest ${tally.restMsMax.toFixed(0)} simulated ms after the last misfortune at the latest\n` +
        `checked: ${work.join(", ")}\n`,
    );
    return failureCount === 0 ? 0 : 1;
  }

  #count(): void {
    this.#doneCount += 1;
    this.#progress.update(this.#doneCount, this.#doneCount / this.#options.seeds);
  }

  #describe(report: RunReport): string {
    const { order, run, least } = report;
    const failed = `seed ${run.seed} failed; again: ${replay(order, order.shortening)}`;
    const wrong = run.violations.map((what) => `  ${what}`);
    if (least === null) return [failed, ...wrong].join("\n");
    const omitted = [...least.shortening.omitted].filter((number) => number <= least.run.faultCount);
    const left = least.run.faultCount - omitted.length;
    const what = `${left} misfortunes, ${least.run.clientCount} clients, ${Math.ceil(least.run.troubledMs)} ms`;
    return [
      failed,
      ...wrong,
      `  shrunk to ${what} in ${least.tryCount} runs; again: ${replay(order, least.shortening)}`,
      `  its trace: ${this.#writeTrace(report)}`,
    ].join("\n");
  }

  /** Returns the path. */
  #writeTrace({ order, least }: RunReport): string {
    const { traces = tmpdir() } = this.#options;
    const path = join(traces, `sim-${order.weather}-${order.seed}.trace`);
    if (least === null) return path;
    const { run, shortening, trace } = least;
    const faults = trace.filter((line) => line.includes(" nemesis: "));
    const lines = [
      replay(order, shortening),
      ...section("what is wrong", run.violations),
      ...section("what went wrong before, in virtual milliseconds", faults),
      ...section("everything that happened", trace),
    ];
    mkdirSync(traces, { recursive: true });
    writeFileSync(path, `${lines.join("\n")}\n`);
    return path;
  }
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return ["", `== ${title}`, ...lines];
}

function replay({ weather, seed }: RunOrder, { omitted, clientsMax, troubledMsMax }: Shortening): string {
  const parts = [typedCommand(`sim cluster --weather ${weather} --seed ${seed}`)];
  if (omitted.size > 0) parts.push(`--omit ${describeNumbers(omitted)}`);
  if (clientsMax !== Infinity) parts.push(`--clients ${clientsMax}`);
  if (troubledMsMax !== Infinity) parts.push(`--trouble-ms ${troubledMsMax}`);
  return parts.join(" ");
}

export interface EngineSimOptions {
  readonly profile: EngineProfile;
  /** The first seed. */
  readonly seed: number;
  readonly seeds: number;
  readonly verbose: boolean;
}

export async function runEngineSim({ profile, seed, seeds, verbose }: EngineSimOptions): Promise<number> {
  const startedAt = performance.now();
  const progress = new ProgressLine("sim engine", "runs", process.stderr);
  let doneCount = 0;
  let [operationCount, restartCount, readCount] = [0, 0, 0];
  const failures = await runEngineCampaign({
    profile,
    firstSeed: seed,
    seedCount: seeds,
    listener: verbose ? (line) => process.stdout.write(`${line}\n`) : null,
    report: (run) => {
      doneCount += 1;
      operationCount += run.operationCount;
      restartCount += run.restartCount;
      readCount += run.readCount;
      if (run.violations.length > 0) progress.note(describeEngineFailure(profile, run));
      progress.update(doneCount, doneCount / seeds);
    },
  });
  progress.finish(doneCount);
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
  process.stdout.write(
    `${seeds} runs (${profile}) from seed ${seed} in ${seconds} s: ${operationCount} operations, ` +
      `${readCount} reads judged, ${restartCount} restarts, ${failures.length} failures\n`,
  );
  return failures.length === 0 ? 0 : 1;
}

function describeEngineFailure(profile: string, run: EngineRun): string {
  const again = typedCommand(`sim engine --profile ${profile} --seeds 1 --seed ${run.seed}`);
  const details = [...run.tail.map((line) => `    ${line}`), ...run.violations.map((what) => `  ${what}`)];
  return [`seed ${run.seed} failed; again: ${again}`, ...details].join("\n");
}
