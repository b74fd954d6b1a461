/** The processor time of each thread of shards, from which `doctor` tells whether one of them is the limit. */
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { serve } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { until } from "../until.ts";

test.skipIf(process.platform !== "linux")("work in one shard counts for the thread of that shard", async () => {
  using directory = temporaryDirectory();
  await using server = await serve({ path: directory.path, shards: 2, workers: 2 });
  const report = async () => JSON.parse(await server.ask("REPORT", "FIGURES")).nodes[0].report;
  await server.ask("BUCKET", "MOVE", "0", "SHARD", "1");
  const before = await report();
  expect([before.cores, ...before.threads.map(({ cpuMs }) => cpuMs)].every((figure) => figure > 0)).toBe(true);
  await until(async () => {
    await server.database.bucket("0").putMany(Array.from({ length: 5000 }, (_, i) => [`k${i}`, i]));
    const [idle, busy] = (await report()).threads.map(({ cpuMs }, at) => cpuMs - before.threads[at].cpuMs);
    return busy > idle + 100;
  });
});

test.skipIf(!existsSync("/proc/thread-self/schedstat"))(
  "a node reports how long its main thread ran and waited",
  async () => {
    await using server = await serve({ path: ":memory:" });
    const { mainThread, shards } = await until(async () => {
      const { report } = JSON.parse(await server.ask("REPORT", "FIGURES")).nodes[0];
      return report.mainThread.ranMs > 0 && report;
    });
    expect(mainThread.waitedMs).toBeGreaterThanOrEqual(0);
    expect(shards[0].recentLeaderChanges).toBe(0);
  },
);
