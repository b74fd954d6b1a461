/** A tool's request that was held up in the network arrives after the tool has finished and others have written. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, text } from "../../../src/client.ts";
import { cli, contents, plain, serve } from "../../cli/import/served-database.ts";
import { resultOf } from "./backup-kit.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";
import { SCALE } from "../../scale.ts";

const SHAPE = { nodes: 3, shards: 2, workers: 0, linked: true, flags: ["--request-timeout-ms", "2000"] };
const KEYS = Array.from({ length: SCALE === "full" ? 20_000 : 8_000 }, (_, i) => `k${i}`);
const PART_KEYS = 1_000;
/** Far more than the messages of an idle node, and far less than the keys. */
const HELD_AFTER_BYTES = 5 * KEYS.length;

/** Writes in parts and repeats them, because on a loaded machine a transaction may not keep its locks. */
async function setAll(ask: (...words: string[]) => Promise<unknown>, value: string): Promise<void> {
  for (let start = 0; start < KEYS.length; start += PART_KEYS) {
    const pairs = KEYS.slice(start, start + PART_KEYS).flatMap((key) => [key, value]);
    await until(async () => (await ask("MSET", ...pairs)) === "OK");
  }
}

/** Writes the old values to a file or a backup, and returns the command that loads them. */
const TOOLS = {
  async import(directory: string): Promise<string[]> {
    const file = join(directory, "old.jsonl");
    writeFileSync(file, KEYS.map((id) => JSON.stringify({ id })).join("\n"));
    return ["import", file, "--key", "id"];
  },
  async restore(directory: string): Promise<string[]> {
    await using source = await serve();
    await setAll(source.ask, "old");
    await resultOf(source.cli, "backup", join(directory, "backups"));
    return ["restore", join(directory, "backups"), "--bucket", "0"];
  },
};

test.each(["import", "restore"])("writes that %s has abandoned do not undo newer ones", async (tool) => {
  await using cleanUp = new AsyncDisposableStack();
  const cluster = cleanUp.adopt(await TestCluster.start(SHAPE), (one) => one.stop());
  await cluster.handOver(0);
  const [first, , third] = cluster.targets.split(",") as [string, string, string];
  const command = await TOOLS[tool](cluster.directory);
  const direct = cleanUp.adopt(await cluster.client([0]), (one) => one.close());
  // The bytes decide when the network stops. A tool can finish between two looks at its keys.
  let sentBytes = 0;
  const holdSoon = (byteCount: number): void => {
    sentBytes += byteCount;
    if (sentBytes > HELD_AFTER_BYTES) for (const link of cluster.links.from(2)) link.hold();
  };
  for (const link of cluster.links.from(2)) link.onBytes = holdSoon;

  const loaded = await cli(...command, "--target", `${third},${first}`);
  expect(loaded).toMatchObject({ code: 0, err: expect.stringContaining("trying again") });
  expect(plain(await direct.command("DBSIZE"))).toBe(String(KEYS.length));

  await setAll(async (...words) => plain(await direct.command(...words)), "new");
  cluster.links.heal();
  const late = cleanUp.adopt(await cluster.client([2]), (one) => one.close());
  await until(async () => plain(await late.command("SET", "k0", "new")) === "OK");
  await Bun.sleep(500);
  const database = cleanUp.use(await connect({ nodes: [first] }));
  expect((await contents(database, "0")).filter((pair) => !pair.endsWith("=new")).length).toBe(0);
  expect(await database.bucket("0", { codec: text }).get("k300")).toBe("new");
});
