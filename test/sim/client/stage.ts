/** The programs of a run, on which its loads work. */
import type { ConnectOptions } from "../../../src/client/settings.ts";
import { OWN_SERVERS } from "../../../src/client/target.ts";
import type { SimProcess } from "../../../src/sim/world/scheduler.ts";
import { Faults } from "./faults.ts";
import { Program } from "./program.ts";
import { clientAddressOf, NODE_NAMES, type Run } from "./run.ts";

/** A load starts its work at once. It resolves when the run is over, and it has checked the results. */
export type Load = (stage: Stage) => Promise<unknown>;

export class Stage implements Disposable {
  readonly run: Run;
  readonly faults: Faults;
  /** They live for the whole run, and differ in their settings. */
  readonly programs: readonly Program[];
  /** It prepares the buckets and reads the results. No fault is aimed at it. */
  readonly auditor: Program;
  readonly #all = new Map<SimProcess, Program>();

  constructor(run: Run) {
    const { random } = run;
    this.run = run;
    this.faults = new Faults(run);
    for (const node of NODE_NAMES)
      OWN_SERVERS.set(clientAddressOf(node), () => this.#all.get(run.runtime.process.getStore())!.dial(node));
    this.programs = [
      this.newProgram({ nodes: [clientAddressOf(random.pick(NODE_NAMES))] }),
      this.newProgram({ sessionTtlMs: 2_000 }),
      this.newProgram({ connectionsPerNode: random.between(1, 2), exactlyOnce: random.chance(0.7) }),
    ];
    this.auditor = new Program(run, "the auditor", { timeoutMs: 10_000 });
    this.#all.set(this.auditor.process, this.auditor);
    this.faults.add(this.auditor, false);
  }

  /** It is not connected yet. Only an exposed one gets faults of its own. */
  newProgram(options: Partial<ConnectOptions> = {}, isExposed = true): Program {
    const program = new Program(this.run, `p${this.#all.size + 1}`, options);
    this.#all.set(program.process, program);
    this.faults.add(program, isExposed);
    return program;
  }

  /** Runs the same work in each lasting program. */
  everywhere(work: (program: Program) => Promise<unknown>): Promise<unknown> {
    return Promise.all(this.programs.map((program) => program.start(() => work(program))));
  }

  /** All keys of a bucket that have this prefix. */
  async stored<T>(bucket: string, prefix: string): Promise<Map<string, T>> {
    const entries = await Array.fromAsync(this.auditor.db.bucket<T>(bucket).scan({ prefix }));
    return new Map(entries.map(({ key, value }) => [key, value]));
  }

  [Symbol.dispose](): void {
    for (const process of this.#all.keys()) process.end();
    OWN_SERVERS.clear();
  }
}
