/** Runs the writer and the readers of a chronicle in a fifth of the runs of every weather. Each request goes to a random node. */
import { errorResult, NIL, type Result } from "../../record/result.ts";
import type { Scheduler } from "../scheduler.ts";
import type { SimNode } from "../sim-node.ts";
import { Chronicle, type Task } from "./chronicle.ts";

const GIVE_UP_MS = 300;
const NO_ANSWER = errorResult("UNKNOWN_OUTCOME", "the chronicler has given up");

export class Chroniclers {
  readonly chronicle: Chronicle;
  readonly #scheduler: Scheduler;
  readonly #nodes: readonly SimNode[];
  #workingCount = 0;

  constructor(seed: number, scheduler: Scheduler, nodes: readonly SimNode[]) {
    this.#scheduler = scheduler;
    this.#nodes = nodes;
    this.chronicle = new Chronicle(scheduler.random);
    if (seed % 5 !== 4) return;
    const tasks = [this.chronicle.write(), this.chronicle.read(), this.chronicle.read()];
    this.#workingCount = tasks.length;
    for (const task of tasks) this.#continue(task, NIL);
  }

  get isIdle(): boolean {
    return this.#workingCount === 0;
  }

  #continue(task: Task, result: Result): void {
    const scheduler = this.#scheduler;
    const step = task.next(result);
    if (step.done === true) {
      this.#workingCount -= 1;
      return;
    }
    let isOpen = true;
    // The task continues during the answer, while the bytes of the result are valid.
    const resolve = (_: number, outcome: Result): void => {
      if (!isOpen) return;
      isOpen = false;
      this.#continue(task, outcome);
    };
    const running = this.#nodes.filter((node) => node.coordinator !== null && !node.isRetired);
    const { coordinator = null, process = null } = running[scheduler.random.below(Math.max(1, running.length))] ?? {};
    const thinkMs = scheduler.random.fraction() * (result.kind === "error" ? 40 : 4);
    if (coordinator !== null) scheduler.schedule(thinkMs, process, () => step.value(coordinator, { resolve }));
    scheduler.schedule(this.chronicle.isClosing ? 10 * GIVE_UP_MS : GIVE_UP_MS, null, () => resolve(0, NO_ANSWER));
  }
}
