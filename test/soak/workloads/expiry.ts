/**
 * Keys with a short life, in three kinds of bucket. A read that ends before the life can have ended must find the key,
 * and one that begins after it must have ended must not. A slow read between the two proves nothing.
 */
import type { Run, Workload } from "../run.ts";

export const EXPIRING_PREFIX = "expiring:";
const LIFE_MS = 3_000;
/** For the difference between the cluster time and this process's clock. */
const SLACK_MS = 1_000;

export function expiry(run: Run): Workload {
  const living: { bucket: string; key: string; sentMs: number; answeredMs: number }[] = [];
  let keyCount = 0;

  const read = async ({ bucket, key, sentMs, answeredMs }: (typeof living)[number]): Promise<void> => {
    const askedMs = performance.now();
    const isThere = (await run.db.bucket(bucket).get(key)) !== undefined;
    const [ageMost, ageLeast] = [performance.now() - sentMs, askedMs - answeredMs].map(Math.round) as [number, number];
    if (isThere) run.check(ageLeast < LIFE_MS + SLACK_MS, `${bucket}/${key} is still there after ${ageLeast} ms`);
    else run.check(ageMost > LIFE_MS - SLACK_MS, `${bucket}/${key} is gone after ${ageMost} ms`);
  };
  const isOver = () => living.length > 0 && performance.now() > living[0]!.answeredMs + LIFE_MS + SLACK_MS;

  const step = async (): Promise<boolean> => {
    const [bucket, key] = [run.random.pick(["plain", "state", "quorum"]), `${EXPIRING_PREFIX}${++keyCount}`];
    const sentMs = performance.now();
    const { fate } = await run.attempt("expiry", () => run.db.bucket(bucket).put(key, 1, { ttlMs: LIFE_MS }));
    if (fate !== "done") return false;
    living.push({ bucket, key, sentMs, answeredMs: performance.now() });
    const reads = await run.attempt("expiry", async () => {
      await read(run.random.pick(living.slice(-4)));
      for (; isOver(); living.shift()) await read(living[0]!);
    });
    return reads.fate === "done";
  };
  const finish = async (): Promise<void> => {
    for (; living.length > 0; living.shift()) {
      await run.until(() => "no key expired", isOver);
      await run.insist("expiry", () => read(living[0]!));
    }
  };
  return { clients: { expiry: step }, finish };
}
