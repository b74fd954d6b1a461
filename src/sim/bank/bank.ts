/**
 * Tellers that run transactions over shards and buckets (teller.ts) beside the other clients of a simulated cluster.
 * After the last fault every teller must complete an audit, and no lock may be left.
 */
import { ownedResult } from "../../cluster/commit/read-results.ts";
import type { Task, Tasks } from "../tasks.ts";
import type { Scheduler } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";
import { Books } from "./books.ts";
import { BURST_TASKS } from "./bursts.ts";
import { audit, type Teller, TELLER_TASKS } from "./teller.ts";
import { startScripts } from "./script-requests.ts";

const GIVE_UP_MS = 700;
const TASKS = [...TELLER_TASKS, ...BURST_TASKS];

export function openBank(tasks: Tasks, scheduler: Scheduler, tellerCount: number, thinkMsMax: number): Books {
  const { random } = scheduler;
  const books = new Books(tasks.violations);
  function* work(teller: Teller): Task {
    while (!tasks.isClosing) yield* random.pick(TASKS)(teller);
    while (!(yield* audit(teller)));
  }
  const newTeller = (): Task => work({ books, random, nowMs: () => scheduler.nowMs, once: null });
  tasks.start(Array.from({ length: tellerCount }, newTeller), {
    giveUpMs: GIVE_UP_MS,
    delayMs: (node) => {
      if (node === undefined) return 0;
      startScripts(node.coordinator!, scheduler, node.process);
      return random.fraction() * thinkMsMax;
    },
    deliver: (result, resume) => {
      const owned = ownedResult(result);
      scheduler.schedule(0, null, () => resume(owned));
    },
  });
  return books;
}

/** Whether a node still has a lock or a decision of a transaction. */
export function hasCommitRecords({ coordinator }: SimNode): boolean {
  return ["transaction_locks", "transaction_decisions"].some((name) => coordinator?.status.figures()[name] !== 0);
}
