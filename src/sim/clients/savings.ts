/**
 * The bank's savings accounts are documents, which auditors query outside of transactions. A transfer sets a pair of
 * accounts to opposite balances, and may give them other keys. So each sum is zero, and each count and page has all
 * accounts. Transfers also write to another bucket, so that they take two phases even if the accounts lie in one shard.
 */
import { Feature } from "../../cluster/api/features.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import type { Waiting } from "../../core/waiting.ts";
import { findRequest } from "../../modules/query/ports/binary.ts";
import { createIndex } from "../../modules/query/ports/indexes.ts";
import { countFound, find } from "../../modules/query/ports/queries.ts";
import type { Requester } from "../../modules/query/ports/shard-reads.ts";
import { CommandType } from "../../record/command-format.ts";
import { isError } from "../../record/result.ts";
import type { TransactionOperation } from "../../record/transaction-format.ts";
import { transact, writing } from "../requests.ts";
import { createBucket, type Task, type Tasks } from "../tasks.ts";
import { call } from "./index-clients.ts";
import { BUCKETS, writingTo } from "../bank/teller.ts";

export const SAVINGS = "savings";
const PAIR_COUNT = 10;
const ACCOUNT_COUNT = 2 * PAIR_COUNT;
const SAVER_COUNT = 2;
const THINK_MS_MAX = 30;
const SHELVES = ["a", "z"];
/** The keys, the entries of an index in their order, and the same entries backward. */
const SELECTIONS = [
  {},
  { orderBy: "balance" },
  { where: { balance: { lt: 1000 } }, orderBy: "balance", reverse: true },
];

/** Each returns what is wrong with its answer, or null. */
const AUDITS: readonly ((requester: Requester, options: object) => Waiting<string | null>)[] = [
  function* (requester, options) {
    const asked = { deadlineMs: 0, bucket: SAVINGS, options: "", prefixes: [], field: "balance", by: null };
    const reply = yield* findRequest(requester, { type: "aggregate", function: "sum", ...asked }, options);
    return reply.type === "aggregated" && reply.result === "0" ? null : `the sum is ${JSON.stringify(reply)}`;
  },
  function* (requester, options) {
    const { count } = yield* countFound(requester, options);
    return count === ACCOUNT_COUNT ? null : `the count is ${count}`;
  },
  function* (requester, options) {
    const sent = { options: JSON.stringify({ ...options, limit: 2 * ACCOUNT_COUNT }), prefixes: [] };
    const { entries } = yield* find(requester, null, sent);
    const sum = entries.reduce((total, { value }) => total + JSON.parse(text(value)).balance, 0);
    return sum === 0 && entries.length === ACCOUNT_COUNT ? null : `a page has ${entries.length} with the sum ${sum}`;
  },
];

export function openSavings(tasks: Tasks, placement: "single" | "spread"): void {
  const { random } = tasks;
  function* open(): Task {
    yield* createBucket(SAVINGS, { placement });
    const fields = { balance: "number" };
    while (isError(yield* call(SAVINGS, (requester) => createIndex(requester, "balances", { fields }))));
    const operations = Array.from({ length: PAIR_COUNT }, (_, pair) => transferIn(pair, random)).flat();
    while (isError(yield transact(SAVINGS, { conditions: [], operations })));
    tasks.start("savings", [...Array.from({ length: SAVER_COUNT }, save), audit(tasks)]);
  }
  function* save(): Task {
    while (!tasks.isClosing) {
      const pair = random.below(PAIR_COUNT);
      const receipt = writingTo({ bucket: BUCKETS[0], key: utf8(`receipt/${pair}`) }, CommandType.put, "");
      yield transact(SAVINGS, { conditions: [], operations: [...transferIn(pair, random), receipt] });
      yield tasks.pause(random.below(THINK_MS_MAX));
    }
  }
  tasks.start("savings", [open()]);
}

function transferIn(pair: number, random: Random): TransactionOperation[] {
  const amount = random.between(1, 99);
  return [amount, -amount].flatMap((balance, side) => {
    const chosen = random.pick(SHELVES);
    return SHELVES.map((shelf) => {
      const key = utf8(`${shelf}/${pair + side * PAIR_COUNT}`);
      return shelf === chosen
        ? writing(CommandType.put, key, utf8(JSON.stringify({ balance })))
        : writing(CommandType.delete, key);
    });
  });
}

/** After the last fault, one audit must succeed. */
function* audit(tasks: Tasks): Task {
  const { random } = tasks;
  for (let isAnswered = false; !tasks.isClosing || !isAnswered; ) {
    yield tasks.pause(random.below(THINK_MS_MAX));
    const [ask, options] = [random.pick(AUDITS), random.pick(SELECTIONS)];
    const outcome = yield* call(SAVINGS, function* (requester) {
      const isPromised = requester.actor.coordinator.features.isAgreed(Feature.querySteps);
      return { fault: isPromised ? yield* ask(requester, options) : null };
    });
    isAnswered = !isError(outcome);
    if (isError(outcome)) continue;
    tasks.work["audits by queries"] += 1;
    if (outcome.fault !== null)
      tasks.violations.push(`the query ${JSON.stringify(options)} shows a part of a transfer: ${outcome.fault}`);
  }
}
