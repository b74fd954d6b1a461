/** The quick test of `salvage`. */
import { expect, test } from "bun:test";
import { cpSync } from "node:fs";
import { open, salvage } from "../../../src/embedded.ts";
import { contents } from "../../cli/import/served-database.ts";
import { directories, findingsIn, flipAt } from "./damage-case.ts";
import { SMALL } from "./sample-database.ts";

test("damage in the log keeps the state before it, and names the shard, the time and the later keys", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  await using damaged = await open({ path: live, ...SMALL });
  const bucket = damaged.bucket("0");
  await bucket.put("before", 1);
  const { version } = await bucket.metadata("before");
  for (const key of ["HIT", "after", "before", "after"]) await bucket.put(key, 2);
  cpSync(live, from, { recursive: true });
  flipAt(from, ".evp", "HIT");
  const { report, isComplete } = await salvage(from, to);
  const cut = findingsIn(report).find(({ kind }) => kind === "shard");
  expect([isComplete, cut.shard]).toEqual([false, 0]);
  expect(cut.what).toContain("all later writes are left out");
  const omitted = findingsIn(report).filter(({ kind }) => kind === "omitted");
  expect(omitted.map(({ bucket, key }) => `${bucket} ${key}`)).toEqual(["0 after", "0 before"]);
  expect(Date.parse(cut.time)).toBeGreaterThanOrEqual(Number(version >> 16n));
  await using database = await open({ path: to, ...SMALL });
  expect(await contents(database, "0")).toEqual(["before=1"]);
});
