/**
 * Clients race on a few keys, through every port of every node, and the simulator's checker judges whether the history
 * is linearizable. Each round has new keys and its own history, which bounds the memory of the check.
 */
import { History } from "../../../src/sim/checks/history.ts";
import type { KeyInput } from "../../../src/sim/checks/key-model.ts";
import { judge } from "../../../src/sim/checks/verdict.ts";
import { respStore, restStore, type Store, typedStore } from "../ports.ts";
import type { Run, Step, Workload } from "../run.ts";

const BUCKETS = ["plain", "single", "state"];
const KEYS = [
  ["plain", "a"],
  ["plain", "b"],
  ["plain", "c"],
  ["single", "a"],
  ["state", "a"],
] as const;
const ROUND_CALLS = 300;

export function registers(run: Run): Workload {
  let [roundCount, valueCount, judgedCount, undecidedCount] = [0, 0, 0, 0];
  const newRound = () => ({ id: roundCount++, history: new History(() => performance.now()), openCount: 0 });
  let round = newRound();

  const end = async ({ id, history }: typeof round): Promise<void> => {
    for (const [bucket, name] of KEYS) {
      const [store, key] = [typedStore(run, bucket), `register:${id}:${name}`];
      const call = history.call(bucket, key, { kind: "get" }, history.newSession());
      history.returned(call, shown(await run.insist(key, () => store.get(key))));
      await run.insist(key, () => store.set(key, null));
    }
    const verdict = judge(history.keys());
    for (const wrong of verdict.wrong) run.check(false, wrong);
    judgedCount += KEYS.length;
    undecidedCount += verdict.undecidedCount;
  };

  const client = (storeOf: (bucket: string) => Store): Step => {
    const stores = new Map(BUCKETS.map((bucket) => [bucket, storeOf(bucket)]));
    return async () => {
      const mine = round;
      const [bucket, name] = run.random.pick(KEYS);
      const [store, key] = [stores.get(bucket)!, `register:${mine.id}:${name}`];
      const input: KeyInput = run.random.chance(0.6) ? { kind: "get" } : { kind: "set", value: `v${++valueCount}` };
      const call = mine.history.call(bucket, key, input, mine.history.newSession());
      mine.openCount += 1;
      const outcome = await run.attempt(key, async () =>
        input.kind === "set" ? store.set(key, input.value).then(() => "ok") : shown(await store.get(key)),
      );
      if (outcome.fate === "done") mine.history.returned(call, outcome.value);
      else if (outcome.fate === "unknown") mine.history.forsaken(call);
      else mine.history.notExecuted(call);
      if (mine === round && mine.history.callCount >= ROUND_CALLS) round = newRound();
      if (--mine.openCount === 0 && mine !== round) await end(mine);
      return outcome.fate === "done";
    };
  };

  const clients: Record<string, Step> = { "registers/typed": client((bucket) => typedStore(run, bucket)) };
  for (const node of run.cluster.nodes) {
    clients[`registers/resp-n${node + 1}`] = client((bucket) => respStore(run, bucket, node));
    clients[`registers/rest-n${node + 1}`] = client((bucket) => restStore(run, bucket, node));
  }
  const finish = async (): Promise<void> => {
    await end(round);
    run.check(
      undecidedCount <= judgedCount / 10,
      `${undecidedCount} of ${judgedCount} histories were too hard to judge`,
    );
  };
  return { clients, finish };
}

function shown(value: string | null): string {
  return value === null ? "nil" : `=${value}`;
}
