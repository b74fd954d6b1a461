/** Runs clients that are written as generators. Each of their requests goes to a random node. */
import type { Moment, Moments } from "../cluster/moments/moments.ts";
import type { Random } from "../core/random.ts";
import { errorResult, NIL, OK, type Result } from "../record/result.ts";
import { type ClientKind, unexplainedErrors } from "./checks/client-errors.ts";
import { noWork } from "./cluster-run.ts";
import type { Scheduler } from "./world/scheduler.ts";
import type { SimNode } from "./sim-node.ts";
import { outcomeOfWork, type Request, submit } from "./requests.ts";

const CROWDED_THINK_MS_MAX = 30;
const NO_ANSWER = errorResult("UNKNOWN_OUTCOME", "the client has given up");

/** Yields requests, and gets their results. */
export type Task<Outcome = void> = Generator<Request, Outcome, Result>;

/** The timing of a group of tasks. */
export interface Pace {
  readonly giveUpMs: number;
  /** Returns the time until a request reaches its node. `node` is undefined if none is running. */
  delayMs(node: SimNode | undefined, previous: Result): number;
  /** Passes a result to its task. Its bytes are valid only during this call. */
  deliver(result: Result, resume: (result: Result) => void): void;
}

export class Tasks {
  readonly violations: string[] = [];
  readonly work = noWork();
  readonly random: Random;
  /** All kinds of client share the run. So each kind has fewer tasks, thinks longer, and does less after the faults. */
  readonly isCrowded: boolean;
  /** The faults have ended, and the tasks should finish. */
  isClosing = false;
  readonly #scheduler: Scheduler;
  readonly #nodes: readonly SimNode[];
  #workingCount = 0;

  constructor(scheduler: Scheduler, nodes: readonly SimNode[], isCrowded: boolean) {
    this.isCrowded = isCrowded;
    this.#scheduler = scheduler;
    this.#nodes = nodes;
    this.random = scheduler.random;
  }

  get isIdle(): boolean {
    return this.#workingCount === 0;
  }

  get isFounding(): boolean {
    return this.#nodes.some((node) => node.isFounding);
  }

  get nowMs(): number {
    return this.#scheduler.nowMs;
  }

  /** Whether this node, or without a name any node, is gone for good. It may still be a member. */
  isRetired(name?: string): boolean {
    return this.#nodes.some((node) => node.isRetired && (name === undefined || node.name === name));
  }

  judge(kind: ClientKind, result: Result, wasFounding = false): void {
    this.violations.push(...unexplainedErrors(kind, result, this.#nodes, wasFounding));
  }

  /** Continues a request at its node, which must be the running process. */
  later(delayMs: number, run: () => void): void {
    this.#scheduler.schedule(delayMs, this.#scheduler.running, run);
  }

  start(kind: ClientKind, tasks: readonly Task[], pace = briskPace(this.random)): void {
    this.#workingCount += tasks.length;
    for (const task of tasks) this.#continue(kind, task, pace, NIL);
  }

  #continue(kind: ClientKind, task: Task, pace: Pace, previous: Result): void {
    const step = task.next(previous);
    if (step.done === true) {
      this.#workingCount -= 1;
      return;
    }
    let isOpen = true;
    let isAnswered = false;
    const end = (result: Result): void => {
      if (!isOpen) return;
      isOpen = false;
      pace.deliver(result, (delivered) => this.#continue(kind, task, pace, delivered));
    };
    const wasFounding = this.isFounding;
    const judge = (result: Result): void => this.judge(kind, result, wasFounding);
    const answered = (result: Result): void => {
      judge(result);
      if (isAnswered) this.violations.push("a request was answered twice");
      isAnswered = true;
      end(result);
    };
    const isServing = (one: SimNode): boolean => one.coordinator !== null && !one.isRetired && !one.isStopping;
    const node = this.random.pickIfAny(this.#nodes.filter(isServing));
    const extraMs = this.isCrowded && !this.isClosing ? this.random.fraction() * CROWDED_THINK_MS_MAX : 0;
    const delayMs = pace.delayMs(node, previous) + extraMs;
    if (node !== undefined)
      this.#scheduler.schedule(delayMs, node.process, () => submit(step.value, node.coordinator!, answered, judge));
    this.#scheduler.schedule(this.isClosing ? 10 * pace.giveUpMs : pace.giveUpMs, null, () => end(NO_ANSWER));
  }
}

/** A task continues during the answer, and pauses longer after an error. */
function briskPace(random: Random): Pace {
  return {
    giveUpMs: 300,
    delayMs: (_, previous) => random.fraction() * (previous.kind === "error" ? 40 : 4),
    deliver: (result, resume) => resume(result),
  };
}

/** Null after an error. */
export function* takeMoment(options: Parameters<Moments["take"]>[0]): Task<Moment | null> {
  const taken: Moment[] = [];
  yield ({ moments }, waiter) =>
    outcomeOfWork(moments.take(options), (moment) => {
      if ("kind" in moment) waiter.judge?.(moment);
      else taken.push(moment);
      waiter.resolve(0, OK);
    });
  return taken[0] ?? null;
}
