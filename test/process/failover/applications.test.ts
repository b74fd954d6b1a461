/** A web server and its workers run through a kill of the leader. The loads check each counter and each job. */
import { expect, test } from "bun:test";
import { runWeb, runWorkers } from "../../../bench/support/application-loads.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

const OPERATIONS = 1_000;

test("web requests and jobs run once through a kill of the leader", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, flags: ["--request-timeout-ms", "60000"] });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  const leader = await cluster.leader();
  const followers = cluster.clientPorts.toSpliced(leader, 1);
  const counts = [0, 0];
  let ends = [Infinity, Infinity];
  const loads = [runWeb, runWorkers].map((load, i) =>
    load({ ports: [followers[i]], pids: [] }, (begunCount) => {
      counts[i] = begunCount;
      return begunCount < ends[i];
    }),
  );
  const kill = async () => {
    await until(() => Math.min(...counts) >= OPERATIONS);
    await cluster.kill(leader);
    ends = counts.map((count) => count + OPERATIONS);
  };
  await Promise.all([...loads, kill()]);
  expect(Math.min(...counts)).toBeGreaterThanOrEqual(2 * OPERATIONS);
});
