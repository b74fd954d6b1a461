/**
 * What the workloads of one soak share: the cluster, the pace, the meaning of errors, and the broken promises.
 * No verdict depends on the machine's speed, except that the cluster must serve again within `PATIENCE_MS`.
 */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { Database } from "../../src/client.ts";
import { EnvelopeError, ERRORS } from "../../src/core/errors.ts";
import { Random } from "../../src/core/random.ts";
import type { TestCluster } from "../process/test-cluster.ts";

export const PATIENCE_MS = 180_000;
/** The errors that the manual allows under these faults and this load (docs/reference/errors.md). */
const EXPECTED_WORDS: ReadonlySet<string> = new Set([
  ...["TRYAGAIN", "BUSY", "DISKFULL", "NOQUORUM", "UNKNOWN"],
  ...["CONFLICT", "DEADLOCK", "ABORTED", "EXECABORT"],
]);
const NOTICE_MS = 20_000;
const VIOLATIONS_MAX = 20;

/** An error of the RESP or REST port, by its first word in RESP. */
export class Refusal extends Error {
  constructor(
    readonly word: string,
    message: string,
  ) {
    super(`${word} ${message}`);
  }
}

/** A `refused` request was certainly not executed. An `unknown` one may take effect at any later time. */
export type Outcome<Value> =
  | { readonly fate: "done"; readonly value: Value }
  | { readonly fate: "refused" | "unknown" };

/** One step of a client. It returns whether the cluster served it. */
export type Step = () => Promise<boolean>;

export interface Workload {
  /** The clients by name. Each must be served again after every fault. */
  readonly clients: Readonly<Record<string, Step>>;
  /** The last check, on a healthy cluster, after all clients have stopped. */
  finish(): Promise<void>;
}

export class Run {
  readonly violations: string[] = [];
  /** The served steps of each client. */
  readonly progress = new Map<string, number>();
  readonly errorCounts = new Map<string, number>();
  readonly random: Random;
  readonly #startMs = performance.now();
  /** When the last served step of each client began. */
  readonly #lastServed = new Map<string, number>();
  readonly #loops: Promise<void>[] = [];
  #isStopping = false;

  constructor(
    readonly cluster: TestCluster,
    readonly db: Database,
    /** For keys, backups and logs. */
    readonly directory: string,
    readonly options: { readonly seed: number; readonly rate: number; readonly print: (line: string) => void },
  ) {
    this.random = new Random(options.seed);
  }

  get seconds(): number {
    return (performance.now() - this.#startMs) / 1000;
  }

  get hasFailed(): boolean {
    return this.violations.length > 0;
  }

  get isStopping(): boolean {
    return this.#isStopping || this.hasFailed;
  }

  say(line: string): void {
    this.options.print(`${this.seconds.toFixed(1).padStart(7)} s  ${line}`);
  }

  check(holds: boolean, violation: string): void {
    if (holds || this.violations.length >= VIOLATIONS_MAX) return;
    this.violations.push(violation);
    this.say(`BROKEN: ${violation}`);
  }

  /** Sends one request. An error that the manual does not allow is a violation. */
  async attempt<Value>(what: string, request: () => Promise<Value>): Promise<Outcome<Value>> {
    const sent = this.seconds;
    try {
      return { fate: "done", value: await request() };
    } catch (cause) {
      const times = `${sent.toFixed(2)} to ${this.seconds.toFixed(2)} s`;
      appendFileSync(join(this.directory, "client-errors.log"), `${times}  ${what}: ${cause}\n`);
      const word = wordOf(cause);
      const isExpected = EXPECTED_WORDS.has(word);
      this.errorCounts.set(word, (this.errorCounts.get(word) ?? 0) + 1);
      this.check(isExpected, `${what}: unexpected error: ${cause}`);
      const isUnknown = cause instanceof EnvelopeError ? cause.retry === "unknown" : word === "UNKNOWN";
      return { fate: isUnknown || !isExpected ? "unknown" : "refused" };
    }
  }

  /** Repeats a request that does no harm twice until it is answered. */
  async insist<Value>(what: string, request: () => Promise<Value>): Promise<Value> {
    let outcome: Outcome<Value> | undefined;
    await this.until(
      () => `${what} got no answer`,
      async () => {
        outcome = await this.attempt(what, request);
        return outcome.fate === "done";
      },
    );
    return (outcome as { value: Value }).value;
  }

  /** Throws if the patience is used up, or if the soak has failed meanwhile. */
  async until(complaint: () => string, holds: () => boolean | Promise<boolean>): Promise<void> {
    using _notice = setTimeout(() => this.say(`still waiting: ${complaint()}`), NOTICE_MS);
    for (const endMs = performance.now() + PATIENCE_MS; !(await holds()); await Bun.sleep(200)) {
      this.check(performance.now() < endMs, `${complaint()} within ${PATIENCE_MS / 1000} s`);
      if (this.hasFailed) throw new GivenUp();
    }
  }

  /** Turns what `work` throws into a violation. */
  async guard(what: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (cause) {
      this.check(cause instanceof GivenUp, `${what}: ${(cause as Error).stack ?? cause}`);
    }
  }

  /** Runs each client in a loop. All clients together take about `rate` steps a second. */
  start({ clients }: Workload): void {
    for (const [name, step] of Object.entries(clients)) {
      this.progress.set(name, 0);
      const loop = async (): Promise<void> => {
        while (!this.isStopping) {
          const began = this.seconds;
          if (await step()) {
            this.progress.set(name, this.progress.get(name)! + 1);
            this.#lastServed.set(name, began);
          }
          await Bun.sleep((this.random.fraction() * 2000 * this.progress.size) / this.options.rate);
        }
      };
      this.#loops.push(this.guard(name, loop));
    }
  }

  /** Waits until every client has been served in a step that began after this call. */
  async served(after: string): Promise<void> {
    const now = this.seconds;
    const waiting = () => [...this.progress.keys()].filter((name) => (this.#lastServed.get(name) ?? 0) < now);
    await this.until(
      () => `after ${after}, the cluster did not serve ${waiting().join(", ")}`,
      () => waiting().length === 0,
    );
  }

  async stopClients(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#loops);
  }
}

/** Ends a wait after a violation has been noted. */
class GivenUp extends Error {}

function wordOf(cause: unknown): string {
  if (cause instanceof Refusal) return cause.word;
  return cause instanceof EnvelopeError ? ERRORS[cause.code].word : "exception";
}
