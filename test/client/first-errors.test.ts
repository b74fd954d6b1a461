/** The errors that a new user meets first say what to do. */
import { expect, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { withoutRemedy, withRemedy } from "../../src/client/remedies.ts";
import { open } from "../../src/embedded.ts";

const OPTIONS = { path: ":memory:", logLevel: "silent" };

test("the first errors name their remedy", async () => {
  await using embedded = await open(OPTIONS);
  await using remote = await connect({ nodes: [(await embedded.serve({ client: "127.0.0.1:0" })).client] });
  await embedded.buckets.create("chat");
  expect(() => embedded.bucket("none").getSync("k")).toThrow('db.buckets.create("none")');
  for (const db of [embedded, remote]) {
    const none = db.bucket("none");
    const calls = [() => none.get("k"), () => none.put("k", 1), () => none.scan().next(), () => none.count()];
    calls.push(
      () => db.transaction((tx) => tx.bucket(none).get("k")),
      () => none.putMany([["k", 1]]),
    );
    for (const call of calls) await expect(call()).rejects.toThrow('db.buckets.create("none")');
    await expect(db.buckets.create("chat")).rejects.toThrow("{ ifAbsent: true }");
    await expect(db.bucket("chat").watch("k").ready).rejects.toThrow("db.buckets.alter(");
    await expect(db.bucket("chat").indexes.create("i", { fields: ["room"] })).rejects.toThrow('{ "room": "string" }');
  }
});

test("the command line can remove the remedies of TypeScript", () => {
  for (const code of ["NO_BUCKET", "BUCKET_EXISTS", "INVALID_ARGUMENT"])
    expect(withoutRemedy(withRemedy(code, "`changes` is off"))).toBe("`changes` is off");
});

test("a watch without a target follows the whole bucket", async () => {
  await using db = await open(OPTIONS);
  await db.buckets.create("chat", { changes: "1h" });
  const bucket = db.bucket("chat");
  const watchers = [bucket.watch(), bucket.watch("k", { since: null })];
  for (const { ready } of watchers) await ready;
  await bucket.put("k", 1);
  for (const watcher of watchers) expect((await watcher.next()).value.key).toBe("k");
  expect((await bucket.watch(undefined, { since: await watchers[0].ready }).next()).value.key).toBe("k");
});

test("the source that Bun prints above an uncaught error does not read as deprecated", () => {
  const errors = JSON.stringify(import.meta.resolve("../../src/client/errors.ts"));
  const program = `import { errorOf } from ${errors}; throw errorOf("NO_BUCKET", "missing");`;
  const printed = String(Bun.spawnSync([process.execPath, "-e", program]).stderr);
  expect(printed).toContain("NO_BUCKET");
  expect(printed).not.toContain("deprecated");
});
