/**
 * Interactive transactions. Transfers contend for a few accounts, and each leaves a receipt with the number of its
 * attempt. So the receipts say which ones have committed, and the balances must follow from them.
 */
import type { Transaction } from "../../../../src/client/database.ts";
import { described, type Outcome, type Program, permits } from "../program.ts";
import { type Run, sleep } from "../run.ts";
import type { Stage } from "../stage.ts";

const BUCKET = "0";
const ACCOUNTS = ["account/a", "account/b", "account/c", "account/d", "account/e"];
const RECEIPTS = "receipt/";

class Refusal extends Error {}

interface Transfer {
  readonly receipt: string;
  /** A transfer without accounts only writes its receipt, so it lies in one shard. */
  readonly accounts: readonly [from: string, to: string] | readonly [];
  outcome?: Outcome<number>;
}

export async function transactions(stage: Stage): Promise<void> {
  const { run } = stage;
  const transfers: Transfer[] = [];
  run.expect("transaction: done", "transaction: refused", "transaction: unknown", "sum: done");
  run.expect("transactions: repeated", "transactions: thrown", "transactions: committed although unknown");
  const step = (program: Program): Promise<void> =>
    run.random.chance(0.15) ? sum(run, program) : transfer(run, program, transfers);
  await stage.everywhere((program) => Promise.all([500, 1_000].map((ms) => run.repeat(ms, () => step(program)))));
  await sleep(100);
  await Promise.all([audit(stage, transfers), commitBeforeOutage(stage)]);
}

/** The answer to a commit is lost, and no node can be asked for its outcome until the timeout. */
async function commitBeforeOutage(stage: Stage): Promise<void> {
  const program = stage.newProgram({ timeoutMs: 500 });
  const work = (tx: Transaction): Promise<unknown> => tx.bucket(BUCKET).put("unsettled", 1);
  await program.connect();
  program.onRequest = (_, type) => {
    if (type !== "submit") return;
    program.awayUntilMs = Infinity;
    for (const one of program.links) one.cut();
  };
  const retry = await program.start(() =>
    program.db.transaction(work).then(
      () => "needless",
      (error) => error.retry,
    ),
  );
  stage.run.check(retry === "unknown", `a commit without any answer says that a retry is ${retry}`);
  program.kill();
}

async function transfer(run: Run, program: Program, transfers: Transfer[]): Promise<void> {
  const { random } = run;
  const from = random.pick(ACCOUNTS);
  const accounts = random.chance(0.5) ? [] : [from, random.pick(ACCOUNTS.filter((other) => other !== from))];
  const planned: Transfer = { receipt: `${RECEIPTS}${transfers.length}`, accounts };
  const locks = accounts.length > 0 && random.chance(0.3);
  const throws = random.chance(0.1);
  const thinkMs = random.pick([0, 0, 0, 20]);
  const work = async (tx: Transaction): Promise<number> => {
    const bucket = tx.bucket<number>(BUCKET);
    if (tx.attempt === 2) run.count("transactions: repeated");
    if (locks) await tx.lock(accounts);
    const balances = await Promise.all(accounts.map((account) => bucket.get(account)));
    if (thinkMs > 0) await sleep(thinkMs);
    for (const [at, account] of accounts.entries()) await bucket.put(account, (balances[at] ?? 0) + (at ? 1 : -1));
    await bucket.append(planned.receipt, `${tx.attempt}`);
    if (throws) throw new Refusal("the function refuses");
    return tx.attempt;
  };
  transfers.push(planned);
  planned.outcome = await program.call("transaction", planned.receipt, (given) => program.db.transaction(work, given), {
    isResult: (error) => error instanceof Refusal,
  });
  if (planned.outcome.error instanceof Refusal) run.count("transactions: thrown");
  run.check(!throws || planned.outcome.fate === "refused", `${described(planned.outcome)} has thrown`);
}

/** All reads of an attempt show one moment, even if it fails later. */
async function sum(run: Run, program: Program): Promise<void> {
  const work = async (tx: Transaction): Promise<void> => {
    let total = 0;
    for (const account of ACCOUNTS) total += (await tx.bucket<number>(BUCKET).get(account)) ?? 0;
    run.check(total === 0, `a transaction of ${program.name} has read balances whose sum is ${total}`);
  };
  await program.call("sum", "of the accounts", (options) => program.db.transaction(work, options));
}

async function audit(stage: Stage, transfers: readonly Transfer[]): Promise<void> {
  const { run } = stage;
  const receipts = await stage.stored<number>(BUCKET, RECEIPTS);
  const balances = await stage.stored<number>(BUCKET, "account/");
  const expected = new Map(ACCOUNTS.map((account) => [account, 0]));
  for (const { receipt, accounts, outcome } of transfers) {
    const attempt = receipts.get(receipt);
    const isCommitted = attempt !== undefined;
    const isRight = permits(outcome.fate, Number(isCommitted)) && (outcome.value ?? attempt) === attempt;
    run.check(isRight, `${described(outcome)} gave ${outcome.value}, but its receipt is ${attempt}`);
    if (!isCommitted) continue;
    if (outcome.fate === "unknown") run.count("transactions: committed although unknown");
    for (const [at, account] of accounts.entries()) expected.set(account, expected.get(account) + (at ? 1 : -1));
  }
  for (const [account, balance] of expected) {
    const found = balances.get(account) ?? 0;
    run.check(found === balance, `${account} is ${found}, but the receipts give ${balance}`);
  }
}
