/** The search calls of redis-py, if Python has it. */
import { expect, test } from "bun:test";
import { serve } from "../../server/http/served.ts";
import { python } from "./redis-py.ts";

test.skipIf(python === undefined)("redis-py creates, searches and drops an index", async () => {
  const served = await serve();
  await using _database = served.database;
  const script = Bun.spawn([python, `${import.meta.dir}/redis-py-search.py`, served.client], { stderr: "pipe" });
  expect([await script.stderr.text(), await script.stdout.text()]).toEqual(["", "ok\n".repeat(4)]);
});
