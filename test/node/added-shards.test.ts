/** Shards are added to a running database on real files and threads. test/sim has clusters and faults. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../src/core/waiting.ts";
import { open } from "../../src/embedded.ts";
import { cli, contents } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { outcome, serveGrowing } from "./growing-database.ts";
import { longTest } from "../scale.ts";

const KEYS = Array.from({ length: 200 }, (_, i) => `key${i}`);
const PAIRS = KEYS.flatMap((key) => [key, "1"]);
const LINES = KEYS.toSorted().map((key) => `${key}=1`);

async function expectAddedShardsToRun(options: object, threads: number[]): Promise<void> {
  using directory = temporaryDirectory();
  const settings = { path: directory.path, shards: 1, ...options };
  {
    await using server = await serveGrowing(settings);
    const { database, node } = server;
    await server.ask("MSET", ...PAIRS);
    await database.buckets.create("ring", { consistency: "quorum" });
    await database.bucket("ring").put("q", 1);
    await server.grow(2);
    await server.grow(4);
    await server.ask("BUCKET", "CREATE", "wide");
    await server.ask("BUCKET", "CREATE", "one", "PLACEMENT", "single");
    expect(node.catalog.ref("0")).toMatchObject({ shard: 0, width: 1 });
    expect(node.catalog.ref("wide")).toMatchObject({ shard: null, width: 4 });
    expect(node.catalog.ref("one").shard).toBe(3);
    await server.ask("USE", "wide");
    await server.ask("MSET", "gone", "1", ...PAIRS);
    await server.ask("FLUSHDB");
    await server.ask("MSET", ...PAIRS);
    expect(await server.ask("DBSIZE")).toBe("200");
    expect(await server.ask("INFO", "shards")).toMatch(/shard3:.*\r\nlocal:/);
    const { nodes } = await new Promise((resolve) => run(node.questions.askAll("figures", null), resolve));
    expect(nodes[0].report.shards.map(({ thread }) => thread)).toEqual(threads);
  }
  await using reopened = await serveGrowing(settings);
  expect(reopened.node.coordinator.status).toMatchObject({ shardCount: 4, birthShardCount: 1 });
  expect(await contents(reopened.database, "0")).toEqual(LINES);
  expect(await contents(reopened.database, "wide")).toEqual(LINES);
  expect(await reopened.database.bucket("ring").get("q")).toBe(1);
}

test("added shards run on the main thread, beside a quorum bucket, and stay after a restart", () =>
  expectAddedShardsToRun({ workers: 0 }, [0, 0, 0, 0]));

longTest("added shards run on new and running workers, beside a quorum bucket, and stay after a restart", () =>
  expectAddedShardsToRun({ workers: 2, encryptionKey: "ab".repeat(32) }, [0, 1, 0, 1]),
);

longTest("a grown directory accepts the counts that it has had, and misses a lost shard", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  {
    await using server = await serveGrowing({ path, shards: 1 });
    await server.database.buckets.create("ring", { consistency: "quorum" });
    await server.grow(3);
    await expect(outcome(server.node.membership.shards.add(1025))).rejects.toThrow("from 1 to 1024 shards");
  }
  expect(await cli("verify", path)).toMatchObject({ code: 0 });
  await (await open({ path, shards: 3 })).close();
  await expect(open({ path, shards: 2 })).rejects.toThrow("has 3 shards, not 2");
  await expect(open({ path, shards: 4 })).rejects.toThrow('"envelopedb cluster shards 4"');
  rmSync(join(path, "shard-0002"), { recursive: true });
  await expect(open({ path })).rejects.toThrow("shard-0002 is missing");
  expect(await cli("verify", path)).toMatchObject({ code: 1 });
});
