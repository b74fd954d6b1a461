/** A restore keeps the integrity of each bucket, whatever the default of the node. */
import { expect, test } from "bun:test";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { resultOf } from "./backup-kit.ts";

test("a plain bucket stays plain, and a state bucket has its root again", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 2 });
  await using to = await serve({ defaultIntegrity: "state" });
  for (const command of ["BUCKET CREATE plain", "BUCKET CREATE config INTEGRITY state", "USE config"])
    await from.ask(...command.split(" "));
  for (let i = 0; i < 100; i++) await from.ask("SET", `k${i}`, `v${i}`, ...(i % 2 === 0 ? ["EX", "3600"] : []));
  await resultOf(from.cli, "backup", place.path);
  await resultOf(to.cli, "restore", place.path);
  await to.ask("USE", "fresh");
  const integrities = (await to.database.buckets.list()).map(({ name, integrity = "none" }) => [name, integrity]);
  expect(Object.fromEntries(integrities)).toMatchObject({ plain: "none", config: "state", fresh: "state" });
  const [saved, restored] = await Promise.all([from, to].map(({ database }) => database.bucket("config").prove("k2")));
  expect(restored).toMatchObject({ value: saved.value, expiryMs: saved.expiryMs, path: saved.path });
});
