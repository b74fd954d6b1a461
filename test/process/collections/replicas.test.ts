/** Collections on three real nodes: a Raft snapshot, a page that differs, and the collector across a failover. */
import { expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import { cli, plain } from "../../cli/import/served-database.ts";
import { until } from "../../until.ts";
import { tamper } from "../compare/tampering.ts";
import { TestCluster } from "../test-cluster.ts";

const FLAGS = [
  ...["--value-bytes-max", "64KiB", "--memtable-bytes", "512KiB", "--table-bytes", "256KiB"],
  ...["--segment-bytes", "256KiB", "--log-retain-bytes", "0"],
];
const MARKED = "the-element-that-one-replica-loses";

test("replicas get a collection whole, repair its pages, and free them after the leader is lost", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags: FLAGS });
  await using _cluster = { [Symbol.asyncDispose]: () => cluster.stop() };
  const leader = await cluster.leader();
  const other = (leader + 1) % 3;
  using client = await cluster.client([leader]);
  const ask = async (...words: string[]) => plain(await client.command(...words));
  const check = async () => JSON.parse((await cli("cluster", "check", "--target", cluster.targets, "--json")).out);
  const tableBytes = () =>
    readdirSync(cluster.dataOf(other), { recursive: true })
      .filter((name) => name.endsWith(".sst"))
      .reduce(
        (sum, name) => sum + (statSync(`${cluster.dataOf(other)}/${name}`, { throwIfNoEntry: false })?.size ?? 0),
        0,
      );
  await until(async () => (await ask("RPUSH", "queue", "first")) === "1");

  await cluster.kill(other);
  const batch = (round: number) => Array.from({ length: 200 }, (_, i) => `${round}-${i}`.padEnd(100, "."));
  for (let round = 0; round < 60; round++)
    await ask("RPUSH", "queue", ...batch(round), ...(round === 30 ? [MARKED] : []));
  await ask("FLUSH");
  await cluster.restart(other);
  await cluster.caughtUp(leader);
  expect((await check()).differences).toEqual([]);

  await cluster.end(other, "SIGTERM");
  tamper(cluster.dataOf(other), MARKED);
  await cluster.restart(other);
  await cluster.caughtUp(leader);
  expect((await check()).differences).toMatchObject([{ companion: "pages" }]);
  using own = await cluster.client([other]);
  await own.command("READ", "MODE", "follower");
  await until(async () => plain(await own.command("LINDEX", "queue", String(1 + 31 * 200))) === MARKED);

  expect(tableBytes()).toBeGreaterThan(1_000_000);
  expect(await ask("DEL", "queue")).toBe("1");
  await cluster.kill(leader);
  await until(() => tableBytes() < 300_000);
});
