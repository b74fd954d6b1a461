/** Runs clients that are written as generators. Each of their requests goes to a random node. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Waiter } from "../../cluster/api/request.ts";
import type { Random } from "../../core/random.ts";
import { errorResult, NIL, type Result } from "../../record/result.ts";
import type { Scheduler } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";

const GIVE_UP_MS = 300;
const NO_ANSWER = errorResult("UNKNOWN_OUTCOME", "the client has given up");

export type Request = (node: Coordinator, waiter: Waiter) => void;
/** Yields requests, and gets their results. */
export type Task<Outcome = void> = Generator<Request, Outcome, Result>;

export class Tasks {
  readonly violations: string[] = [];
  readonly random: Random;
  /** The faults have ended, and the tasks should come to their ends. */
  isClosing = false;
  readonly #scheduler: Scheduler;
  readonly #nodes: readonly SimNode[];
  #workingCount = 0;

  constructor(scheduler: Scheduler, nodes: readonly SimNode[]) {
    this.#scheduler = scheduler;
    this.#nodes = nodes;
    this.random = scheduler.random;
  }

  get isIdle(): boolean {
    return this.#workingCount === 0;
  }

  start(tasks: readonly Task[]): void {
    this.#workingCount += tasks.length;
    for (const task of tasks) this.#continue(task, NIL);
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
    scheduler.schedule(this.isClosing ? 10 * GIVE_UP_MS : GIVE_UP_MS, null, () => resolve(0, NO_ANSWER));
  }
}
