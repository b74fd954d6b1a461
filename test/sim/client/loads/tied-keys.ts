/**
 * Two keys whose values follow from a list (list-history.ts), because each step that changes one also writes its list.
 * So deletes, times to live and increments are judged too, although their values do not tell their history.
 */
import { GRAIN_MS } from "../program.ts";
import type { Run } from "../run.ts";
import type { ListHistory, Step } from "./list-history.ts";

/** It holds the id of the step that has put it, until it is deleted or expires. */
export const FLAG = { key: "flag", list: "a" };
/** A step adds 1 to it. A plain increment adds `PLAIN_INCREMENT`, and writes no list. */
export const COUNTER = { key: "counter", list: "b" };
export const PLAIN_INCREMENT = 1_000_000;

interface FlagWrite {
  /** It is 0 for a delete, and infinite for a put without an expiry. */
  readonly ttlMs: number;
  readonly atMs: number;
}

export class TiedKeys {
  readonly #run: Run;
  readonly #history: ListHistory;
  readonly #flagWrites = new Map<Step, FlagWrite>();
  readonly #increments = new Set<Step>();

  constructor(run: Run, history: ListHistory) {
    this.#run = run;
    this.#history = history;
    run.expect("flags: present", "flags: deleted", "flags: expired");
  }

  /** Call this directly before the write. */
  writesFlag(step: Step, ttlMs: number): void {
    this.#flagWrites.set(step, { ttlMs, atMs: this.#run.nowMs });
  }

  increments(step: Step): void {
    this.#increments.add(step);
  }

  /** The step has read the list of the flag. `found` is the flag's value, or only whether it exists. */
  checkFlag(step: Step, found: string | boolean): void {
    const run = this.#run;
    const writer = this.#history.stepsIn(step.reads.get(FLAG.list)!).findLast((one) => this.#flagWrites.has(one));
    const { ttlMs, atMs } = this.#flagWrites.get(writer) ?? { ttlMs: 0, atMs: 0 };
    const seen = `step ${step.id} finds the flag ${found}, which step ${writer?.id} has written for ${ttlMs} ms at ${atMs}`;
    if (found === false) {
      run.count(ttlMs === 0 ? "flags: deleted" : "flags: expired");
      return run.check(run.nowMs >= atMs + ttlMs - GRAIN_MS, seen);
    }
    const outcome = writer?.call.outcome;
    const hasExpired = outcome?.fate === "done" && step.call.startMs > outcome.endMs + ttlMs + GRAIN_MS;
    run.count("flags: present");
    run.check(ttlMs > 0 && !hasExpired && (found === true || found === writer.id), seen);
  }

  /** The step has read the list of the counter, and not changed either yet. */
  checkCounter(step: Step, found: number): void {
    const due = this.#history.stepsIn(step.reads.get(COUNTER.list)!).filter((one) => this.#increments.has(one)).length;
    this.#run.check(found % PLAIN_INCREMENT === due, `step ${step.id} finds the counter at ${found} instead of ${due}`);
  }
}
