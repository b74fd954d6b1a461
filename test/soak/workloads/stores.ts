/**
 * Each client overwrites, deletes and reads a fixed set of its own keys for the whole run. A read must show the last
 * acknowledged write, however many flushes, compactions, restarts and repairs ago that was.
 */
import { OwnedKeys } from "../owned-keys.ts";
import { anyPortStore, Resp, type Store, trustingClient, typedStore } from "../ports.ts";
import type { Run, Workload } from "../run.ts";

/** The small values keep the checker small; the padding makes the nodes flush and compact. */
function owner(run: Run, name: string, store: Store, keyCount: number, paddings: readonly number[]): Workload {
  const { random } = run;
  const model = new OwnedKeys();
  let valueCount = 0;
  const padded = (value: string): string => value.padEnd(Number(value.split(":")[1]), `.${value}`);
  const judge = (key: string, found: string | null): void => {
    const value = found?.split(".")[0] ?? null;
    const isRight = (value === null || found === padded(value)) && model.saw(key, value);
    run.check(
      isRight,
      `${name}: ${key} is ${found?.slice(0, 40)}, but must be in ${JSON.stringify(model.possible(key))}`,
    );
  };
  let lastKey = "own:0";
  const step = async (): Promise<boolean> => {
    // Low numbers are frequent, so that some keys change often and others rest in old tables.
    const key = `own:${random.below(1 + random.below(keyCount))}`;
    const value = random.chance(0.2) ? null : `v${++valueCount}:${random.pick(paddings)}`;
    const written = await run.attempt(name, () => store.set(key, value === null ? null : padded(value)));
    model.wrote(key, value, written);
    const readKey = random.pick([key, lastKey, `own:${random.below(keyCount)}`]);
    lastKey = key;
    const read = await run.attempt(name, () => store.get(readKey));
    if (read.fate === "done") judge(readKey, read.value);
    return written.fate === "done" && read.fate === "done";
  };
  const finish = async (): Promise<void> => {
    for (let i = 0; i < keyCount; i++) judge(`own:${i}`, await run.insist(name, () => store.get(`own:${i}`)));
  };
  return { clients: { [name]: step }, finish };
}

/** Values of 16 KiB and more are stored apart from the tables. */
export function plainKeys(run: Run): Workload {
  return owner(run, "plain keys", anyPortStore(run, "plain"), 150, [0, 2_000, 8_000, 40_000]);
}

/** Reads and writes are at QUORUM, so their levels overlap. */
export function quorumKeys(run: Run): Workload {
  return owner(run, "quorum keys", anyPortStore(run, "quorum"), 100, [0, 0, 8_000]);
}

/** The client checks the proof of each value and of each absence. */
export async function provedKeys(run: Run): Promise<Workload> {
  const db = await trustingClient(run);
  return owner(run, "state proofs", typedStore({ db }, "state", { verify: true }), 40, [0, 200]);
}

/** The fields of one hash, which fills many pages. */
export function hashFields(run: Run): Workload {
  const resp = new Resp(run, "plain");
  const store: Store = {
    get: async (field) => (await resp.ask("HGET", "hash", field)) as string | null,
    set: (field, value) => (value === null ? resp.ask("HDEL", "hash", field) : resp.ask("HSET", "hash", field, value)),
  };
  return owner(run, "hash fields", store, 150, [0, 300, 1_000]);
}
