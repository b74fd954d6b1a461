/** An interrupted import has stored more records than its checkpoint says, and a ledger refuses them the second time. */
import { expect, spyOn, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { KeyCalls } from "../../../src/client/key-calls.ts";
import { temporaryDirectory } from "../run-main.ts";
import { serve } from "./served-database.ts";

const records = (count) => Array.from({ length: count }, (_, id) => JSON.stringify({ id }));

/** The first import has ended before its first checkpoint. */
async function importTwice(first, second, flags, login = {}) {
  await using server = await serve({ shards: 1 });
  using directory = temporaryDirectory();
  await server.database.buckets.create("b", { integrity: "ledger" });
  await server.ask("ACL", "SETUSER", "w", "on", ">long-enough", "allkeys", "+@write");
  const run = (lines, ...more) => {
    writeFileSync(join(directory.path, "in.jsonl"), lines.join("\n"));
    return server.cli("import", join(directory.path, "in.jsonl"), "--key", "id", "--bucket", "b", ...more);
  };
  expect((await run(first)).code).toBe(0);
  using batch = spyOn(KeyCalls.prototype, "batch");
  Object.assign(process.env, login);
  const finished = await run(second, ...flags).finally(() => {
    for (const name of Object.keys(login)) delete process.env[name];
  });
  return { ...finished, batchCount: batch.mock.calls.length, keyCount: await server.database.buckets.count("b") };
}

test("a resumed import counts the records that a ledger already has, without a request for each", async () => {
  const { code, out, batchCount, keyCount } = await importTwice(records(200), records(230), [
    "--resume",
    "--pipeline",
    "16",
  ]);
  expect([code, keyCount]).toEqual([0, 230]);
  expect(out).toContain("230 acknowledged, 0 blank, 0 failed");
  expect(batchCount).toBeLessThan(30);
});

test("a resumed import reports a record that the ledger has with another value", async () => {
  const { code, out } = await importTwice(records(5), records(6).with(3, '{"id":3,"other":true}'), ["--resume"]);
  expect(code).toBe(1);
  expect(out).toMatch(/5 acknowledged, 0 blank, 1 failed.*\n +line 4: APPEND_ONLY/);
});

test.each([
  ["without --resume", [], {}],
  ["for a user who may not read", ["--resume"], { ENVELOPEDB_USER: "w", ENVELOPEDB_PASSWORD: "long-enough" }],
])("the records that a ledger already has fail %s", async (_, flags, login) => {
  const { code, out } = await importTwice(records(5), records(6), flags, login);
  expect(code).toBe(1);
  expect(out).toContain("1 acknowledged, 0 blank, 5 failed");
});
