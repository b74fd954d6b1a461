/** Data and definitions that arrive in a bucket of another kind than they were made for. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { resultOf } from "../backup/backup-kit.ts";

async function served(...lines: string[]) {
  const server = await serve();
  for (const line of lines) expect(await server.ask(...line.split(" "))).not.toStartWith("-");
  return server;
}

test("an import into a ledger reports only the collection as failed, and stores the strings beside it", async () => {
  using place = temporaryDirectory();
  await using server = await served("SET a 1", "HSET h f 1", "SET s 1", "BUCKET CREATE l INTEGRITY ledger", "USE l");
  const file = join(place.path, "keys.jsonl");
  await server.cli("export", file, "--bucket", "0");
  const { out, err } = await server.cli("import", file, "--bucket", "l");
  expect(out + err).toContain("2 keys imported, 1 failed");
  expect(out + err).toMatch(/key "h": .*a ledger holds only strings/);
  expect((await server.ask("KEYS", "*")).sort()).toEqual(["a", "s"]);
});

test("a restore says that it has replaced an empty bucket of another kind", async () => {
  using place = temporaryDirectory();
  await using from = await served("BUCKET CREATE a", "BUCKET CREATE b INTEGRITY state");
  await using to = await served("BUCKET CREATE a INTEGRITY ledger", "BUCKET CREATE b INTEGRITY state");
  await resultOf(from.cli, "backup", place.path);
  const { notes } = await resultOf(to.cli, "restore", place.path);
  expect(notes).toEqual(["a was a ledger without keys, and is now a plain bucket, as in the backup"]);
});

test.each(["ledger", "state"])("a %s refuses an index on hashes, which would stay empty", async (integrity) => {
  await using server = await served(`BUCKET CREATE b INTEGRITY ${integrity}`, "USE b");
  const refusal = await server.ask("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC");
  expect(refusal).toMatch(new RegExp(`an index on hashes is refused, because a ${integrity}`));
  expect(await server.ask("FT._LIST")).toEqual([]);
});
