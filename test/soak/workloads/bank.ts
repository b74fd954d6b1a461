/**
 * Tellers move money between accounts in every kind of transaction, and the sum never changes. Each transfer also counts
 * itself, so a lost one, a repeated one and a refused one that took effect all show.
 */
import { HistoryGoneError } from "../../../src/client.ts";
import { Resp, rest } from "../ports.ts";
import { Refusal, type Run, type Step, type Workload } from "../run.ts";

/** With fewer, MULTI and scripts, which wait for no lock, starve the interactive teller on a slow machine. */
export const ACCOUNTS = Array.from({ length: 40 }, (_, i) => `account:${i}`);
const SCRIPT = `
  redis.call('set', KEYS[1], (redis.call('get', KEYS[1]) or 0) - ARGV[1])
  redis.call('incrby', KEYS[2], ARGV[1])
  return redis.call('incr', KEYS[3])`;

/** Returns the new value of the counter. */
type Transfer = (from: string, to: string, amount: number, counter: string) => Promise<unknown>;

/** Accounts begin absent and may be overdrawn, so their sum is 0. */
export function sumOf(balances: readonly unknown[]): number {
  return balances.reduce((sum: number, balance) => sum + Number(balance ?? 0), 0);
}

export function bank(run: Run, bucket: string): Workload {
  const { db, random } = run;
  const [multi, script, reader] = [new Resp(run, bucket), new Resp(run, bucket), new Resp(run, bucket)];
  const transfers: Record<string, Transfer> = {
    interactive: (from, to, amount, counter) =>
      db.transaction(async (transaction) => {
        const accounts = transaction.bucket<number>(bucket);
        const [had, has] = await Promise.all([accounts.get(from), accounts.get(to)]);
        await Promise.all([accounts.put(from, (had ?? 0) - amount), accounts.put(to, (has ?? 0) + amount)]);
        return accounts.increment(counter, 1);
      }),
    multi: async (from, to, amount, counter) =>
      (await multi.multi(["DECRBY", from, `${amount}`], ["INCRBY", to, `${amount}`], ["INCR", counter]))[2],
    script: (from, to, amount, counter) => script.ask("EVAL", SCRIPT, "3", from, to, counter, `${amount}`),
    rest: async (from, to, amount, counter) => {
      const steps = Object.entries({ [from]: -amount, [to]: amount, [counter]: 1 });
      const operations = steps.map(([key, by]) => ({ type: "increment", bucket, key, by }));
      const answer = await rest(run, random.pick(run.cluster.nodes), "POST", "transactions", { operations });
      return JSON.parse(answer!).results[2].value;
    },
  };

  const tellers = Object.entries(transfers).map(([kind, transfer]) => {
    const [name, counter] = [`${bucket} bank/${kind}`, `transfers:${kind}`];
    let [least, unknownCount] = [0, 0];
    const judge = (count: number): void => {
      const most = least + unknownCount;
      run.check(count >= least && count <= most, `${name}: ${count} transfers took effect, not ${least} to ${most}`);
      [least, unknownCount] = [count, most - count];
    };
    const step: Step = async () => {
      const from = random.pick(ACCOUNTS);
      const to = random.pick(ACCOUNTS.filter((account) => account !== from));
      const outcome = await run.attempt(name, () => transfer(from, to, random.between(1, 100), counter));
      if (outcome.fate === "unknown") unknownCount += 1;
      if (outcome.fate !== "done") return false;
      least += 1;
      judge(Number(outcome.value));
      return true;
    };
    const finish = async () => judge(Number(await run.insist(name, () => reader.ask("GET", counter))));
    return { name, step, finish };
  });

  const byMget = async () => (await reader.ask("MGET", ...ACCOUNTS)) as unknown[];
  const byTransaction = () => db.transaction((transaction) => transaction.bucket(bucket).getMany(ACCOUNTS));
  const bySnapshot = async () => {
    await using snapshot = await db.snapshot();
    return await snapshot
      .bucket(bucket)
      .getMany(ACCOUNTS)
      .catch((cause: Error) => {
        // A snapshot may end when a replica that was restarted becomes the leader.
        throw cause instanceof HistoryGoneError ? new Refusal("TRYAGAIN", cause.message) : cause;
      });
  };
  const judgeSum = (balances: readonly unknown[]): void =>
    run.check(sumOf(balances) === 0, `${bucket} bank: the balances ${balances} have the sum ${sumOf(balances)}, not 0`);
  const audit: Step = async () => {
    const outcome = await run.attempt(`${bucket} bank/audit`, random.pick([byMget, byTransaction, bySnapshot]));
    if (outcome.fate === "done") judgeSum(outcome.value);
    return outcome.fate === "done";
  };
  return {
    clients: { ...Object.fromEntries(tellers.map(({ name, step }) => [name, step])), [`${bucket} bank/audit`]: audit },
    async finish() {
      for (const teller of tellers) await teller.finish();
      judgeSum(await run.insist("the last audit", byMget));
    },
  };
}
