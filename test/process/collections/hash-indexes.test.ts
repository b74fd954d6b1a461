/** An index on hashes with pages, in a restore and in the offline check. */
import { expect, test } from "bun:test";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { verifyDirectory } from "../../../src/tools/verify/verify.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { resultOf } from "../backup/backup-kit.ts";
import { until } from "../../until.ts";

test("a restore into other shards builds an index on hashes again", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 1 });
  await using to = await serve({ shards: 3 });
  // These bytes are a finite number in any order.
  const vector = (letter: string) => letter.repeat(4 * 1536);
  const schema = "a.n AS n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 1536 DISTANCE_METRIC L2";
  await from.ask(...`FT.CREATE docs PREFIX 1 d: SCHEMA ${schema}`.split(" "));
  for (const [n, letter] of [..."ABCD"].entries()) await from.ask("HSET", `d:${n}`, "a.n", `${n}`, "v", vector(letter));
  await from.database.backup(place.path);
  await resultOf(to.cli, "restore", "--replace", place.path);
  const query = ["FT.SEARCH", "docs", "@n:[1 3]=>[KNN 2 @v $v]", "PARAMS", "2", "v", vector("A"), "RETURN", "1", "n"];
  expect((await to.ask(...query)).slice(1)).toEqual(["d:1", ["n", "1"], "d:2", ["n", "2"]]);
  expect(await to.database.bucket("0").indexes.verify("docs")).toMatchObject({ ok: true, entries: 8 });
});

test("verify compares the entries with the pages of hashes", async () => {
  using place = temporaryDirectory();
  {
    await using server = await serve({ path: place.path, shards: 1 });
    await server.ask("HSET", "k", "n", "1", "long", "x".repeat(9000));
    await server.ask(..."FT.CREATE i SCHEMA n NUMERIC".split(" "));
    await until(async () => (await server.database.bucket("0").indexes.list())[0].state === "ready");
    await server.ask("FLUSH");
  }
  const findings: string[] = [];
  verifyDirectory(new RealDisk(), place.path, false, ({ what }) => findings.push(what));
  expect(findings.join()).toContain("1 entries match the values");
});
