/**
 * One client writes rising numbers. One watch, which lasts for the whole run, must deliver each write once and in the
 * order of its key, and the history must still show the values of earlier versions.
 */
import type { Outcome, Run, Workload } from "../run.ts";

const KEY_COUNT = 8;
/** Well within the five minutes for which the bucket keeps its history, even after a long wait for an answer. */
const PAST_MS_MAX = 60_000;
/** The writer waits when the watch is so many writes behind. */
const AHEAD_MAX = 20;
/** A write with an unknown outcome is taken to be gone after so many further writes. */
const LATE_WRITES_MAX = 5_000;

export async function changes(run: Run): Promise<Workload> {
  const bucket = run.db.bucket<number>("watched");
  const watch = await run.insist("the watch", async () => {
    const started = bucket.watch({ prefix: "key:" });
    await started.ready;
    return started;
  });
  /** The writes that the watch has not delivered, oldest first. */
  const awaited = new Map<number, { key: string; fate: Outcome<unknown>["fate"] }>();
  const undelivered = () => [...awaited].filter(([, { fate }]) => fate === "done");
  let past: { key: string; value: number; version: bigint; atMs: number }[] = [];
  let writeCount = 0;

  const watching = run.guard("the watch", async () => {
    for await (const { key, value } of watch) {
      run.check(awaited.get(value!)?.key === key, `the watch delivered ${key} = ${value} twice, or after a refusal`);
      awaited.delete(value!);
      const missed = undelivered().find(([earlier, write]) => write.key === key && earlier < value!);
      run.check(missed === undefined, `the watch delivered ${key} = ${value}, but missed ${missed?.[0]}`);
    }
  });
  const caughtUp = (count: number) =>
    run.until(
      () => `the watch did not deliver the writes ${undelivered().map(([value]) => value)}`,
      () => undelivered().length <= count,
    );

  const step = async (): Promise<boolean> => {
    await caughtUp(AHEAD_MAX);
    const [key, value, atMs] = [`key:${run.random.below(KEY_COUNT)}`, ++writeCount, performance.now()];
    const write = { key, fate: "unknown" as Outcome<unknown>["fate"] };
    awaited.set(value, write);
    awaited.delete(value - LATE_WRITES_MAX);
    const written = await run.attempt("history", () => bucket.put(key, value));
    write.fate = written.fate;
    if (written.fate === "refused") awaited.delete(value);
    if (written.fate !== "done") return false;
    past = [...past, { key, value, version: written.value!, atMs }].filter((one) => one.atMs >= atMs - PAST_MS_MAX);
    const then = run.random.pick(past);
    const read = await run.attempt("history", () => bucket.at(then.version).get(then.key));
    if (read.fate !== "done") return false;
    run.check(
      read.value === then.value,
      `${then.key} was ${then.value} at ${then.version}; history shows ${read.value}`,
    );
    return true;
  };
  const finish = async (): Promise<void> => {
    await caughtUp(0);
    watch.close();
    await watching;
  };
  return { clients: { "watch and history": step }, finish };
}
