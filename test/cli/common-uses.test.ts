/** One quick use of each feature whose thorough tests are long. */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { cli, contents, serve } from "./import/served-database.ts";
import { temporaryDirectory } from "./run-main.ts";
import { longTest } from "../scale.ts";

const served = await serve({ logLevel: "silent" });
afterAll(() => served[Symbol.asyncDispose]());

test("a table is imported, backed up and restored", async () => {
  using backups = temporaryDirectory();
  const table = join(import.meta.dir, "../../examples/cities.csv");
  expect(await served.cli("import", table, "--key", "id", "--bucket", "cities", "--verify")).toMatchObject({ code: 0 });
  expect(await served.cli("backup", backups.path)).toMatchObject({ code: 0 });
  expect(await served.cli("restore", backups.path, "--bucket", "cities", "--as", "copy")).toMatchObject({ code: 0 });
  const copy = await contents(served.database, "copy");
  expect(copy).toHaveLength(8);
  expect(copy).toEqual(await contents(served.database, "cities"));
});

test("a full bucket refuses a write", async () => {
  await served.database.buckets.create("small", { quotaKeys: 1 });
  await served.database.bucket("small").put("a", 1);
  await expect(served.database.bucket("small").put("b", 1)).rejects.toMatchObject({ code: "QUOTA_EXCEEDED" });
});

test("a search finds the nearest vector", async () => {
  const bucket = served.database.bucket("1");
  await bucket.indexes.create("near", { fields: { v: { type: "vector", dimensions: 2, metric: "l2" } } });
  await bucket.putMany([
    ["a", { v: [0, 0] }],
    ["b", { v: [5, 5] }],
  ]);
  expect(await bucket.nearest("v", [4, 4], { k: 1 })).toMatchObject([{ key: "b" }]);
});

longTest("the console, top and the completion of a shell answer", async () => {
  expect(await (await fetch(`http://${served.http}/console/`)).text()).toContain("EnvelopeDB");
  expect((await served.cli("top")).out).toContain("n1");
  expect((await cli("completion", "bash")).out).toContain("complete");
});
