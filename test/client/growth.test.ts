/** The calls that add shards and move buckets, in the embedded database and through the ports. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";
import { serve } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { holdCopies } from "../node/growing-database.ts";
import { longTest } from "../scale.ts";
import { requester } from "../server/http/served.ts";
import { until } from "../until.ts";

const placeOf = async (database, name: string) => (await database.buckets.list()).find((one) => one.name === name);
const failure = (call: Promise<unknown>) =>
  call.then(
    () => "none",
    ({ code, message }) => `${code} ${message}`,
  );

test("a client grows the database, and a unique index follows the place of its bucket", async () => {
  await using server = await serve();
  await using client = await connect({ nodes: [server.address] });
  for (const name of ["narrow", "my users"]) await client.buckets.create(name);
  const unique = (name: string) => client.bucket(name).indexes.create("m", { fields: { m: "string" }, unique: true });
  await unique("narrow");
  await client.bucket("my users").put("a", { m: "a" });
  expect((await client.growth.plan(3)).left.map(({ bucket }) => bucket)).toContain("narrow");
  const counts = new Set<number>();
  await client.grow(3, { onProgress: ({ shardCount }) => counts.add(shardCount) });
  expect(counts).toContain(3);
  expect([await placeOf(client, "narrow"), await placeOf(client, "my users")]).toMatchObject([
    { width: 1 },
    { width: 3 },
  ]);
  expect(await failure(unique("my users"))).toEndWith('buckets.move("my users", { shard: 0 })');
  await client.buckets.move("my users", { shard: 2 });
  await unique("my users");
  for (const name of ["narrow", "my users"]) {
    await client.bucket(name).put("a", { m: "a" });
    expect(await failure(client.bucket(name).put("b", { m: "a" }))).toStartWith("DUPLICATE");
    expect(await failure(client.buckets.move(name, "spread"))).toContain("has the unique index 'm'");
  }
});

test("bad orders are refused by name, and change nothing", async () => {
  await using server = await serve({ shards: 2 });
  const { database, ask } = server;
  const rest = requester(server.http);
  await database.buckets.create("past", { history: "1h" });
  const refusals = [
    [database.grow(1), "cannot fall to 1"],
    [database.grow(2.5), "a whole number"],
    [database.grow(2 ** 40), "from 1 to 1024 shards"],
    [database.buckets.move("past", { shard: 1 }), "end the history of 'past'"],
    [database.grow(3, { forgetpast: true }), "no option 'forgetpast'"],
    [database.buckets.move("0", null), "a bucket moves to"],
    [database.buckets.move("0", { shard: 2 }), "there is no shard 2"],
    [database.buckets.move("1", "slots"), "only database 0"],
    [database.buckets.move("none", "spread"), "NO_BUCKET"],
    [database.buckets.cancelMove("none"), "NO_BUCKET"],
  ].map(async ([call, text]) => expect(await failure(call)).toContain(text));
  await Promise.all(refusals);
  for (const words of ["MOVE 0 SHARD", "MOVE 0 SHARD -1", "MOVE 0 SPREAD NOW", "MOVE 0 CANCEL NOWAIT"])
    expect(await ask("BUCKET", ...words.split(" "))).toMatch(/^-ERR (syntax error|there is no shard)/);
  for (const words of ["START x", "START 3 NOW", "PLAN -1"])
    expect(await ask("GROWTH", ...words.split(" "))).toStartWith("-ERR");
  for (const body of [{ to: "shard" }, { to: "spread", shard: 1 }, { to: "moon" }])
    expect((await rest("POST /v1/buckets/0/move", body)).outcome).toBe("400 INVALID_ARGUMENT");
  expect(await database.growth.status()).toMatchObject({ shardCount: 2, openTickets: [], outcomes: [] });
});

longTest("RESP, REST and gRPC move a bucket, show its progress and cancel it", async () => {
  await using server = await serve({ shards: 3 });
  const { database, ask } = server;
  const rest = requester(server.http);
  const grpc = async (method: string, body: object) =>
    (await rest(`POST /envelopedb.v1.Database/${method}`, body)).json;
  const arrival = (shard: number) => until(async () => (await placeOf(database, "0")).shard === shard);
  await database.bucket("0").put("k", 1);
  expect(await ask("BUCKET", "MOVE", "0", "SHARD", "1")).toBe("OK");
  expect((await placeOf(database, "0")).shard).toBe(1);
  expect(await rest("POST /v1/buckets/0/move", { to: "shard", shard: 2 })).toMatchObject({
    status: 202,
    json: { ticket: 2 },
  });
  await until(async () => (await rest("GET /v1/growth")).json.outcomes.length === 2);
  await arrival(2);
  expect(await grpc("MoveBucket", { bucket: "0", to: "shard", shard: 0 })).toEqual({ ticket: "3" });
  await until(async () => JSON.parse((await grpc("GetGrowth", {})).json).outcomes.length === 3);
  await arrival(0);
  using _ = holdCopies();
  for (const cancel of [
    async () => (await ask("BUCKET", "MOVE", "0", "CANCEL")) === "1",
    async () => (await rest("DELETE /v1/buckets/0/move")).json.cancelled,
    async () => (await grpc("CancelMove", { bucket: "0" })).cancelled === true,
    () => database.buckets.cancelMove("0"),
  ]) {
    const moving = failure(database.buckets.move("0", "spread"));
    await until(async () => (await database.growth.status()).openTickets.length > 0);
    expect([await cancel(), await moving, await cancel()]).toEqual([
      true,
      expect.stringMatching(/^CONFLICT .*cancelled/),
      false,
    ]);
  }
  expect([await database.bucket("0").get("k"), (await placeOf(database, "0")).shard]).toEqual([1, 0]);
});

longTest("an abort and a close end only the wait, and the growth continues after the next open", async () => {
  using directory = temporaryDirectory();
  {
    using _ = holdCopies();
    const database = await open({ path: directory.path });
    await database.buckets.create("b");
    await database.bucket("b").put("k", 1);
    const stop = new AbortController();
    const onProgress = ({ move }) => move !== null && stop.abort();
    expect(await failure(database.grow(2, { signal: stop.signal, onProgress }))).toMatch(/^CANCELLED .* continues/);
    const { promise: joined, resolve } = Promise.withResolvers();
    const growing = failure(database.grow(2, { onProgress: resolve }));
    await joined;
    await database.close();
    expect(await growing).toMatch(/^SHUTTING_DOWN the growth to 2 shards continues/);
  }
  await using database = await open({ path: directory.path });
  await until(async () => (await database.growth.status()).openTickets.length === 0);
  expect([(await placeOf(database, "b")).width, await database.bucket("b").get("k")]).toEqual([2, 1]);
});

longTest("a script stays alive until its growth is done, and then ends by itself", async () => {
  using directory = temporaryDirectory();
  const script = `const { open } = await import(${JSON.stringify(join(import.meta.dir, "../../src/embedded.ts"))});
    open({ path: "data" }).then(async (db) => {
      await db.buckets.create("b");
      await db.grow(2);
      console.log("shards " + (await db.growth.status()).shardCount);
    });`;
  const child = Bun.spawn([process.execPath, "-e", script], { cwd: directory.path });
  expect([await child.stdout.text(), await child.exited]).toEqual(["shards 2\n", 0]);
});
