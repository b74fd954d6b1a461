/**
 * Tellers that run transactions over shards and buckets (errands.ts) beside the other clients of a simulated cluster. Each request
 * goes to a random node. After the last fault every teller must complete an audit, and no lock may be left.
 */
import { ownedResult } from "../../cluster/commit/read-results.ts";
import { errorResult, NIL, type Result } from "../../record/result.ts";
import type { Scheduler } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";
import { Books } from "./books.ts";
import { audit, type Desk, type Errand, ERRANDS } from "./errands.ts";
import { startScripts } from "./script-requests.ts";

const GIVE_UP_MS = 700;
const NO_ANSWER = errorResult("UNKNOWN_OUTCOME", "the teller has given up");

export class Bank {
  readonly #books = new Books();
  readonly violations = this.#books.violations;
  readonly #scheduler: Scheduler;
  readonly #nodes: readonly SimNode[];
  readonly #thinkMsMax: number;
  #workingCount: number;
  #isClosing = false;

  constructor(scheduler: Scheduler, nodes: readonly SimNode[], tellerCount: number, thinkMsMax: number) {
    this.#scheduler = scheduler;
    this.#nodes = nodes;
    this.#thinkMsMax = thinkMsMax;
    this.#workingCount = tellerCount;
    for (let i = 0; i < tellerCount; i++)
      this.#continue(
        this.#work({ books: this.#books, random: scheduler.random, nowMs: () => scheduler.nowMs, once: null }),
        NIL,
      );
  }

  stop(): void {
    this.#isClosing = true;
  }

  get isIdle(): boolean {
    return this.#workingCount === 0 && !this.#nodes.some((node) => !node.isRetired && hasCommitRecords(node));
  }

  *#work(desk: Desk): Errand {
    while (!this.#isClosing) yield* ERRANDS[desk.random.below(ERRANDS.length)]!(desk);
    while (!(yield* audit(desk)));
    this.#workingCount -= 1;
  }

  #continue(errand: Errand, result: Result): void {
    const scheduler = this.#scheduler;
    const step = errand.next(result);
    if (step.done === true) return;
    let isOpen = true;
    let isAnswered = false;
    const end = (outcome: Result): void => {
      if (isOpen) scheduler.schedule(0, null, () => this.#continue(errand, outcome));
      isOpen = false;
    };
    const resolve = (_: number, outcome: Result): void => {
      if (isAnswered) this.violations.push("a teller's request was answered twice");
      isAnswered = true;
      end(ownedResult(outcome));
    };
    const running = this.#nodes.filter((node) => node.coordinator !== null && !node.isRetired);
    const { coordinator = null, process = null } = running[scheduler.random.below(Math.max(1, running.length))] ?? {};
    if (coordinator !== null) startScripts(coordinator, scheduler, process);
    if (coordinator !== null)
      scheduler.schedule(scheduler.random.fraction() * this.#thinkMsMax, process, () =>
        step.value(coordinator, coordinator.clients.newOrdering(), { resolve }),
      );
    scheduler.schedule(this.#isClosing ? 10 * GIVE_UP_MS : GIVE_UP_MS, null, () => end(NO_ANSWER));
  }
}

function hasCommitRecords({ coordinator }: SimNode): boolean {
  return ["transaction_locks", "transaction_decisions"].some((name) => coordinator?.status.figures()[name] !== 0);
}
