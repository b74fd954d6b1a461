/** Schemas travel in backups, and imports meet them. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { resultOf } from "./backup-kit.ts";

test("a restore brings back all versions, and the values that the newest one refuses", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 3 });
  await using to = await serve({ shards: 2 });
  const say = (server, line) => server.ask(...line.split(" "));
  const lines = ["SET zero text", "BUCKET SCHEMA ADD 0 false", "BUCKET SCHEMA DISABLE 0", "BUCKET CREATE b", "USE b"];
  for (const line of [
    ...lines,
    "SET old text",
    "BUCKET SCHEMA ADD b true VERSION 4",
    'BUCKET SCHEMA ADD b {"const":1}',
  ])
    await say(from, line);
  await say(to, "BUCKET SCHEMA ADD 0 false VERSION 9");
  await resultOf(from.cli, "backup", `${place.path}/whole`);
  await resultOf(from.cli, "backup", `${place.path}/one`, "--bucket", "b");
  expect(await resultOf(to.cli, "restore", `${place.path}/whole`)).toMatchObject({ accessSkipped: 0 });
  await resultOf(to.cli, "restore", `${place.path}/one`, "--bucket", "b", "--as", "c");
  expect(await say(to, "GET zero")).toBe("text");
  expect(await say(to, "BUCKET SCHEMA LIST 0")).toEqual(await say(from, "BUCKET SCHEMA LIST 0"));
  const saved = await say(from, "BUCKET SCHEMA LIST b");
  expect(saved).toHaveLength(2);
  for (const name of ["b", "c"]) {
    await say(to, `USE ${name}`);
    expect([await say(to, `BUCKET SCHEMA LIST ${name}`), await say(to, "GET old")]).toEqual([saved, "text"]);
  }
});

test("an import stores the records that fit, and reports the others", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 2 });
  await server.ask("BUCKET", "SCHEMA", "ADD", "0", '{"properties":{"age":{"minimum":0}}}');
  const records = Array.from({ length: 500 }, (_, id) => JSON.stringify({ id, age: id % 100 === 7 ? -1 : id }));
  writeFileSync(`${place.path}/people.jsonl`, records.join("\n"));
  const { code, out, err } = await server.cli("import", `${place.path}/people.jsonl`, "--key", "id");
  expect([code === 0, out + err]).toEqual([false, expect.stringContaining("$.age must be at least 0")]);
  expect(Number(await server.ask("DBSIZE"))).toBe(495);
});
