/**
 * One client appends to a ledger and reads old records with proofs. The typed client checks that each signed head
 * extends the last one. At the end, the ledger must still begin with the records of the first head.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { tool, trustingClient } from "../ports.ts";
import type { Run, Workload } from "../run.ts";

/** The acknowledged records that the client remembers, as a random sample of the whole run. */
const SAMPLES_MAX = 100;

export async function ledger(run: Run): Promise<Workload> {
  const bucket = (await trustingClient(run)).bucket<number>("ledger");
  const [checkpoint, trust] = [join(run.directory, "checkpoint.json"), join(run.directory, "trust.json")];
  const samples: number[] = [];
  let [sentCount, addedCount, least, unknownCount] = [0, 0, 0, 0];

  const judgeLength = (length: number): void => {
    const most = least + unknownCount;
    run.check(length >= least && length <= most, `the ledger has ${length} records, not ${least} to ${most}`);
    [least, unknownCount] = [length, most - length];
  };
  const read = async (id: number): Promise<void> => {
    const value = await bucket.get(`record:${id}`, { verify: true });
    run.check(value === id, `the ledger proves ${value} for record:${id}`);
  };
  let hasCheckpoint = false;
  const step = async (): Promise<boolean> => {
    const id = ++sentCount;
    const added = await run.attempt("ledger", () => bucket.add(`record:${id}`, id));
    if (added.fate === "unknown") unknownCount += 1;
    if (added.fate !== "done") return false;
    least += 1;
    judgeLength(Number(added.value) + 1);
    const place = addedCount < SAMPLES_MAX ? addedCount : run.random.below(addedCount);
    if (place < SAMPLES_MAX) samples[place] = id;
    addedCount += 1;
    const proved = await run.attempt("ledger", async () => {
      await read(run.random.pick([id, run.random.pick(samples)]));
      if (hasCheckpoint || addedCount < 5) return;
      writeFileSync(checkpoint, JSON.stringify(await bucket.root({ verify: true })));
      hasCheckpoint = true;
    });
    return proved.fate === "done";
  };
  const finish = async (): Promise<void> => {
    judgeLength(Number((await run.insist("ledger", () => bucket.ledger.info())).records));
    for (const id of samples) await run.insist("ledger", () => read(id));
    const against = hasCheckpoint ? ["--against", checkpoint, "--trust", trust] : [];
    await tool("ledger", "verify", "ledger", ...against, "--target", run.cluster.targets);
  };
  return { clients: { ledger: step }, finish };
}
