/** The cost of mixed pipelines through a follower, in syncs and in bytes of the leader's log. */
import { expect, onTestFinished, test } from "bun:test";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { CALL, times } from "../server/resp/counted-node.ts";
import { until } from "../until.ts";
import { TestCluster } from "./test-cluster.ts";

const PAIRS = 20;
const COUNT = `EVAL ${CALL} 1 n incr n`;
const SYNCS = /^\w*log_sync_duration_seconds_count\S* (\d+)/m;
const LOG_BYTES = /^\w*disk_written_bytes_total\S*purpose="log"\S* (\d+)/m;

test("pipelines through a follower share their syncs, and the replies of their reads are not logged", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags: ["--script-stall-ms", "1000"] });
  onTestFinished(() => cluster.stop());
  const leader = await cluster.leader();
  const port = cluster.clientPorts[(leader + 1) % 3];
  const figure = async (pattern: RegExp): Promise<number> =>
    Number(pattern.exec(await (await fetch(`http://${cluster.httpAddressOf(leader)}/metrics`)).text())[1]);
  const cost = async (pattern: RegExp, pair: string[]): Promise<number> => {
    using peer = new RespPeer(port);
    const before = await figure(pattern);
    await peer.ask(...times(PAIRS, () => pair));
    return (await figure(pattern)) - before;
  };
  // Commands join once the members have agreed on their features.
  await until(async () => (await cost(SYNCS, ["SET k 1", COUNT])) <= 8);
  for (const other of [["PUBLISH c m"], ["SINTER a b"], ["MGET k n"], ["MULTI", "INCR k", "PUBLISH c m", "EXEC"]])
    expect(await cost(SYNCS, ["SET k 1", ...other]), other.join()).toBeWithin(1, 9);

  const value = "v".repeat(15_000);
  using peer = new RespPeer(port);
  await peer.ask(`SET long ${value}`, `HSET hash long ${value}`);
  expect(await cost(LOG_BYTES, [COUNT, "GET long"])).toBeWithin(1, 2 * value.length);
  const change = `EVAL ${CALL} 1 hash pexpire hash 1000000`;
  expect(await cost(LOG_BYTES, [change, "HGETALL hash"])).toBeLessThan((PAIRS * value.length) / 2);
});
