/** The search calls of redis-py, if Python has it. */
import { expect, test } from "bun:test";
import { serve } from "../../server/http/served.ts";

/** `.ci/install-tools` puts the library into a Python at the end of the path. */
const python = (process.env.PATH ?? "")
  .split(":")
  .map((directory) => Bun.which("python3", { PATH: directory }))
  .find((one) => one !== null && Bun.spawnSync([one, "-c", "import redis.commands.search.index_definition"]).success);

test.skipIf(python === undefined)("redis-py creates, searches and drops an index", async () => {
  const served = await serve();
  await using _database = served.database;
  const script = Bun.spawn([python, `${import.meta.dir}/redis-py-search.py`, served.client], { stderr: "pipe" });
  expect([await script.stderr.text(), await script.stdout.text()]).toEqual(["", "ok\n".repeat(4)]);
});
