/**
 * Notices a machine that changes its speed. A fixed piece of work is timed between rounds, and compared with its time
 * at the start of the run. That reference never moves, so a slow drift is noticed as well as a jump. A round counts if
 * the times before and after it are both within a quarter of the reference. Its results play no part in that choice.
 */
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { childrenOf, untilIdle } from "../support/processes.ts";
import { figure } from "../support/table.ts";
import { median } from "../support/turns.ts";

const DEVIATION_MAX = 0.25;
const REFERENCE_PROBES = 9;
export const REPEATS_MAX = 4;
/** Before a round, the machine gets this many pauses to return to its speed. */
export const PAUSES_MAX = 20;

const THREADS_MAX = 4;
/** A probe takes no further sample once it has lasted as long as a turn. */
const SAMPLES_MAX = 5;
/** A sample lasts several time slices. Turns of a few milliseconds only try the rows out, and get a single sort. */
const SORTS_MAX = 6;
const TURN_MS_PER_SORT = 20;
/** The sort is native code, so its time does not depend on the compiler. */
const WORK = `const { parentPort } = require("node:worker_threads");
const unsorted = Uint32Array.from({ length: 200_000 }, (_, i) => Math.imul(i * i, 0x9e3779b1));
const numbers = new Uint32Array(unsorted.length);
parentPort.on("message", (sortCount) => {
  const startMs = performance.now();
  for (let i = 0; i < sortCount; i++) {
    numbers.set(unsorted);
    numbers.sort();
  }
  parentPort.postMessage(performance.now() - startMs);
});`;

export interface Machine {
  /** Waits until the contestants have ended their background work. */
  untilIdle(): Promise<unknown>;
  /** The milliseconds that the fixed work takes now. */
  timeWork(): Promise<number>;
  pause(): Promise<void>;
}

export class SpeedCheck {
  readonly referenceMs: number;
  /** The number of rounds that were discarded. */
  repeatCount = 0;
  /** Says how the speed has changed, once pauses and repeats have not helped. Later rounds are not checked. */
  failure: string | null = null;
  readonly #machine: Machine;

  private constructor(machine: Machine, referenceMs: number) {
    this.#machine = machine;
    this.referenceMs = referenceMs;
  }

  static async start(machine: Machine): Promise<SpeedCheck> {
    const times: number[] = [];
    while (times.length < REFERENCE_PROBES) times.push(await machine.timeWork());
    return new SpeedCheck(machine, median(times));
  }

  /** Returns the results of `count` rounds. A repeated round has the same number, and replaces the earlier result. */
  async takeRounds<Round>(count: number, measure: (round: number) => Promise<Round>): Promise<Round[]> {
    const rounds: Round[] = [];
    let repeats = 0;
    await this.#untilSteady();
    while (rounds.length < count) {
      const result = await measure(rounds.length);
      const change = await this.#probe();
      if (change !== null && repeats < REPEATS_MAX) {
        repeats++;
        this.repeatCount++;
        await this.#untilSteady();
      } else {
        this.failure ??= change;
        rounds.push(result);
        repeats = 0;
      }
    }
    return rounds;
  }

  async #untilSteady(): Promise<void> {
    let change = await this.#probe();
    for (let pauses = 0; change !== null && pauses < PAUSES_MAX; pauses++) {
      await this.#machine.pause();
      change = await this.#probe();
    }
    this.failure ??= change;
  }

  /** Describes the change of speed. Returns null if there is none, or if the check has already failed. */
  async #probe(): Promise<string | null> {
    await this.#machine.untilIdle();
    if (this.failure !== null) return null;
    const ms = await this.#machine.timeWork();
    if (Math.abs(ms / this.referenceMs - 1) <= DEVIATION_MAX) return null;
    return `the fixed work took ${figure(ms)} ms instead of ${figure(this.referenceMs)} ms`;
  }
}

/** The work runs on several cores at once, because a single thread would not notice another program on another core. */
export function thisMachine(turnMs: number): Machine {
  const threadCount = Math.min(THREADS_MAX, availableParallelism());
  const threads = Array.from({ length: threadCount }, () => new Worker(WORK, { eval: true }));
  const sortCount = Math.min(SORTS_MAX, Math.ceil(turnMs / TURN_MS_PER_SORT));
  const timeOn = async (thread: Worker): Promise<number> => {
    thread.postMessage(sortCount);
    return (await once(thread, "message"))[0];
  };
  return {
    untilIdle: () => Promise.all(childrenOf(process.pid).map((pid) => untilIdle([pid]))),
    async timeWork() {
      // The fastest sample ignores a short interruption, such as a heartbeat of an idle server.
      let fastestMs = Number.POSITIVE_INFINITY;
      const endMs = performance.now() + turnMs;
      for (let sample = 0; sample < SAMPLES_MAX && (sample === 0 || performance.now() < endMs); sample++) {
        const times = await Promise.all(threads.map(timeOn));
        fastestMs = Math.min(fastestMs, times.reduce((sum, ms) => sum + ms) / threadCount);
      }
      return fastestMs;
    },
    pause: () => Bun.sleep(turnMs),
  };
}
