/**
 * The operator who moves the buckets of the other clients again and again, and cancels some moves. Those clients judge
 * the data. Here it must hold that
 *
 *   - a move that is reported as done has brought its bucket to its place
 *   - a move fails only if it was cancelled, or its bucket was changed or has a quota, or a disk was full
 *   - a bucket with a unique index lies in one shard
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { MoveTarget } from "../../core/reports/growth-report.ts";
import type { Waiting } from "../../core/waiting.ts";
import { isError } from "../../record/result.ts";
import { working } from "../requests.ts";
import type { Task, Tasks } from "../tasks.ts";

const PAUSE_MS_MAX = 150;
const POLL_MS = 20;
const CANCEL_CHANCE = 0.01;
const EXPLAINED =
  /cancelled|emptied, dropped or altered|has been dropped|quota|disk is full|damage|unique index|on hashes/;

export class MoveClients {
  /** The last round that was seen of the present move. */
  round = 0;
  readonly #tasks: Tasks;
  readonly #names: readonly string[];
  readonly #spreadNames: readonly string[];

  /** Unless a bucket is among `spreadNames`, its client relies on its having one shard. */
  constructor(tasks: Tasks, spreadNames: readonly string[], singleNames: readonly string[]) {
    this.#tasks = tasks;
    this.#names = [...spreadNames, ...singleNames];
    this.#spreadNames = spreadNames;
  }

  tasks(): readonly Task[] {
    return [this.#operate()];
  }

  *#operate(): Task {
    const tasks = this.#tasks;
    const { random } = tasks;
    while (!tasks.isClosing) {
      yield tasks.pause(random.below(PAUSE_MS_MAX));
      const name = random.pick(this.#names);
      yield* this.move(name, this.#spreadNames.includes(name) && random.chance(0.6));
    }
  }

  /** Orders one move, and waits for its end. */
  *move(name: string, isSpread: boolean): Task {
    const { random } = this.#tasks;
    const dice = random.below(64);
    let target: MoveTarget = { kind: name === "0" && dice % 2 === 0 ? "slots" : "spread" };
    const ticket = yield working(({ growth, status }) => {
      if (!isSpread) target = { kind: "shard", shard: dice % status.shardCount };
      return growth.move(name, target, { forgetPast: true });
    });
    if (ticket.kind === "integer") yield* this.#follow(name, target, Number(ticket.value));
  }

  *#follow(name: string, target: MoveTarget, ticket: number): Task {
    const tasks = this.#tasks;
    let failure: string | null | undefined;
    let round = 0;
    while (failure === undefined) {
      yield tasks.pause(POLL_MS);
      if (tasks.random.chance(CANCEL_CHANCE)) yield working(({ growth }) => growth.cancel(name));
      yield working(function* ({ growth }) {
        const { outcomes, move } = yield* growth.progress();
        failure ??= outcomes.find((one) => one.ticket === ticket)?.failure;
        if (move?.bucket === name) round = move.round;
      });
      this.round = round;
    }
    if (typeof failure === "string" && !EXPLAINED.test(failure))
      tasks.violations.push(`the move of ${name} has failed: ${failure}`);
    if (failure === null && !isError(yield working((node) => this.#judgePlace(node, name, target))))
      tasks.work.moves += 1;
  }

  /** A growth may widen the bucket at any time, and an order whose answer was lost may move it again. */
  *#judgePlace({ buckets, growth }: Coordinator, name: string, target: MoveTarget): Waiting {
    const { violations } = this.#tasks;
    yield* buckets.lookUp(name);
    const { shard, width, settings, indexes, moveCount } = buckets.ref(name);
    if (width > 1 && indexes.some(({ isUnique }) => isUnique)) violations.push(`${name} spreads a unique index`);
    const { outcomes, openTickets } = yield* growth.progress();
    const isSingle = settings.placement === "single";
    const isThere = target.kind === "shard" ? isSingle && shard === target.shard : !isSingle;
    if (!isThere && openTickets.length === 0 && outcomes.filter(({ bucket }) => bucket === name).length === 1)
      violations.push(`${name} is in shard ${shard} after ${moveCount} moves, and not at ${JSON.stringify(target)}`);
  }
}
