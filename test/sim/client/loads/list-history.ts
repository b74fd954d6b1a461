/**
 * Judges transactions on lists. A list is a key to which each write adds the id of its step, so the final value gives
 * the order of all committed writes, and a value was committed if it is a prefix of the final one. The rules:
 *
 *   - The reads of every attempt show one state, even if the attempt fails or that state is lost.
 *   - A call has committed at most one step, wholly, and as its outcome says.
 *   - Reads that have left a transaction or a node were committed.
 *   - All steps that read only committed values are serializable. Those that have committed or left also keep the order
 *     of real time, so none of them misses a write that was acknowledged before it began.
 */
import { described, type Outcome, permits } from "../program.ts";
import type { Run } from "../run.ts";

const ID_END = ",";

export interface ListCall {
  readonly startMs: number;
  readonly steps: Step[];
  /** A call of a program that has died has none. */
  outcome?: Outcome;
}

/** An attempt of a transaction, or a plain read or write. */
export interface Step {
  readonly id: string;
  readonly call: ListCall;
  /** By the name of the list. */
  readonly reads: Map<string, string>;
  /** The lists to which it adds its id. */
  readonly writes: string[];
  hasJob: boolean;
  /** The way in which its reads have reached the program's surroundings. */
  leftAs: string | null;
}

/** The shortest values that the lists can have in one state with some version. */
type Past = ReadonlyMap<string, string>;

type Event =
  | { readonly kind: "begun"; readonly call: ListCall }
  | { readonly kind: "acknowledged" | "left"; readonly step: Step };

interface Vertex {
  readonly step: Step | null;
  readonly before: Vertex[];
}

/** The value that a step adds to a list. */
export function entryOf({ id }: Step): string {
  return `${id}${ID_END}`;
}

function idsIn(value: string): string[] {
  return value.split(ID_END).slice(0, -1);
}

function named({ id, call }: Step): string {
  return `step ${id} of ${call.outcome === undefined ? "an open call" : described(call.outcome)}`;
}

function shown(list: string, value: string): string {
  return `${list} = …${value.slice(-24)}`;
}

export class ListHistory {
  readonly #run: Run;
  readonly #calls: ListCall[] = [];
  readonly #steps = new Map<string, Step>();
  /** The beginnings of calls and the known ends of steps, in their order. Many have the same time. */
  readonly #events: Event[] = [];
  /** By the name of a list and its value. */
  readonly #pasts = new Map<string, Past>();

  constructor(run: Run) {
    this.#run = run;
    run.expect("lists: attempts that read a lost value", "lists: committed although unknown");
  }

  newCall(): ListCall {
    const call = { startMs: this.#run.nowMs, steps: [] };
    this.#calls.push(call);
    this.#events.push({ kind: "begun", call });
    return call;
  }

  newStep(call: ListCall): Step {
    const id = this.#steps.size.toString(36);
    const step: Step = { id, call, reads: new Map(), writes: [], hasJob: false, leftAs: null };
    this.#steps.set(id, step);
    call.steps.push(step);
    return step;
  }

  /** The steps that have made a value, the oldest first. */
  stepsIn(value: string): Step[] {
    return idsIn(value).map((id) => this.#steps.get(id)!);
  }

  /** Records a read, and checks that it fits the earlier reads of its step. */
  read(step: Step, list: string, value: string): void {
    this.#run.note(`step ${step.id} reads ${shown(list, value)}`);
    step.reads.set(list, value);
    if (step.reads.size === 1) return;
    for (const [newer, newerValue] of step.reads) {
      for (const [older, least] of this.#pastOf(newer, newerValue)) {
        const found = step.reads.get(older) ?? least;
        if (found.startsWith(least)) continue;
        const states = `${shown(newer, newerValue)} follows ${shown(older, least)}, but it has read ${shown(older, found)}`;
        return this.#run.fail(`step ${step.id} sees two states: ${states}`);
      }
    }
  }

  /** The commit of the step has been acknowledged. */
  acknowledge(step: Step): void {
    this.#events.push({ kind: "acknowledged", step });
  }

  /** The reads of the step so far have left its transaction. */
  leave(step: Step, as: string): void {
    step.leftAs = as;
    this.#events.push({ kind: "left", step });
    this.#run.count(`reads that left: ${as}`);
  }

  /** `jobs` has the id of the step of each stored job. */
  audit(finals: ReadonlyMap<string, string>, jobs: readonly string[]): void {
    const run = this.#run;
    const orders = new Map([...finals].map(([list, value]) => [list, this.stepsIn(value)]));
    const places = [...orders, ["a job", jobs.map((id) => this.#steps.get(id)!)] as const];
    const effects = Map.groupBy(
      places.flatMap(([place, steps]) => steps.map((step) => ({ place, step }))),
      ({ step }) => step,
    );
    for (const [step, found] of effects) {
      const due = [...step.writes, ...(step.hasJob ? ["a job"] : [])].sort().join();
      const stored = found.map(({ place }) => place).sort();
      run.check(stored.join() === due, `${named(step)} has written [${due}], but [${stored}] is stored`);
    }
    const committed = new Set(effects.keys());
    for (const call of this.#calls) this.#auditCall(call, committed);
    const steps = [...this.#steps.values()].filter((step) => this.#hasReadCommitted(step, finals, committed));
    if (run.violations.length > 0) return;
    const cycle = cycleIn(precedence(steps, orders, this.#events, committed));
    run.check(cycle.length === 0, `each of these steps must come before the next: ${cycle.map(named).join("; ")}`);
  }

  #auditCall({ steps, outcome }: ListCall, committed: ReadonlySet<Step>): void {
    const stored = steps.filter((step) => committed.has(step));
    const last = steps.at(-1);
    const fate = outcome?.fate ?? "unknown";
    if (last === undefined || (stored.length === 0 && last.writes.length === 0 && !last.hasJob)) return;
    const isRight = permits(fate, stored.length) && (stored[0] ?? last) === last;
    this.#run.check(isRight, `${named(last)} is its last, but [${stored.map(({ id }) => id)}] have committed`);
    if (fate === "unknown" && stored.length > 0) this.#run.count("lists: committed although unknown");
  }

  #hasReadCommitted(step: Step, finals: ReadonlyMap<string, string>, committed: ReadonlySet<Step>): boolean {
    const lost = [...step.reads].find(([list, value]) => !finals.get(list)!.startsWith(value));
    if (lost === undefined) return true;
    const way = committed.has(step) ? "commit" : step.leftAs;
    this.#run.count("lists: attempts that read a lost value");
    this.#run.check(way === null, `${named(step)} has let out the lost value ${shown(...lost)} by its ${way}`);
    return false;
  }

  /** The past of a version is that of the version before it, and all that its writer has read and written. */
  #pastOf(list: string, value: string): Past {
    if (value === "") return new Map();
    return this.#pasts.getOrInsertComputed(`${list} ${value}`, () => {
      const lastStart = value.lastIndexOf(ID_END, value.length - 2) + 1;
      const writer = this.#steps.get(value.slice(lastStart, -1))!;
      const past = new Map(this.#pastOf(list, value.slice(0, lastStart))).set(list, value);
      for (const [other, read] of writer.reads) {
        const written = writer.writes.includes(other) ? read + entryOf(writer) : read;
        for (const [name, least] of [...this.#pastOf(other, read), [other, written]])
          if (least.length > (past.get(name)?.length ?? 0)) past.set(name, least);
      }
      return past;
    });
  }
}

/** The graph of the steps, in which each names those that a serial order must have before it. */
function precedence(
  steps: Step[],
  orders: ReadonlyMap<string, Step[]>,
  events: readonly Event[],
  committed: ReadonlySet<Step>,
): Vertex[] {
  const vertices = new Map(steps.map((step): [Step, Vertex] => [step, { step, before: [] }]));
  const order = (first?: Step, second?: Step): void => {
    if (first !== undefined && second !== undefined && first !== second)
      vertices.get(second)!.before.push(vertices.get(first)!);
  };
  for (const writers of orders.values()) for (const [at, writer] of writers.entries()) order(writers[at - 1], writer);
  for (const step of steps) {
    for (const [list, value] of step.reads) {
      const { length } = idsIn(value);
      order(orders.get(list)![length - 1], step);
      order(step, orders.get(list)![length]);
    }
  }
  // A chain of moments stands for real time, which would otherwise take an edge for each pair of steps.
  let moment: Vertex = { step: null, before: [] };
  for (const event of events) {
    if (event.kind === "begun") {
      for (const step of event.call.steps)
        if (committed.has(step) || step.leftAs !== null) vertices.get(step)!.before.push(moment);
    } else if (event.kind === "acknowledged" || !committed.has(event.step)) {
      // A step whose reads leave by a call outside may still commit later.
      moment = { step: null, before: [moment, vertices.get(event.step)!] };
    }
  }
  return [...vertices.values()];
}

/** The steps of one cycle; none if the graph has no cycle. */
function cycleIn(vertices: readonly Vertex[]): Step[] {
  const finished = new Set<Vertex>();
  for (const root of vertices) {
    for (const path = [root]; path.length > 0; ) {
      const next = path.at(-1)!.before.find((vertex) => !finished.has(vertex));
      if (next === undefined) finished.add(path.pop()!);
      else if (!path.includes(next)) path.push(next);
      else
        return path
          .slice(path.indexOf(next))
          .flatMap(({ step }) => step ?? [])
          .reverse();
    }
  }
  return [];
}
