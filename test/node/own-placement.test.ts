/** A bucket whose creator has named no placement works in several shards as it does in one. */
import { expect, mock, spyOn, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { Attempt } from "../../src/cluster/commit/attempt.ts";
import { RoundCopy } from "../../src/cluster/growth/round-copy.ts";
import { invalidArgument } from "../../src/core/errors.ts";
import { runCatching } from "../../src/core/waiting.ts";
import { serve } from "../cli/import/served-database.ts";
import { SimulatedCluster } from "../cluster/simulated-cluster.ts";
import { longTest, SCALE } from "../scale.ts";
import { requester } from "../server/http/served.ts";
import { until } from "../until.ts";
import { holdCopies } from "./growing-database.ts";

const UNIQUE = { fields: { mail: "string" }, unique: true } as const;

const addUnique = (database, name = "users"): Promise<string> =>
  database
    .bucket(name)
    .indexes.create("mail", UNIQUE)
    .then(
      ({ state }) => state,
      ({ code, message }) => `${code} ${message}`,
    );
const widthOf = async (database) => (await database.buckets.list()).find(({ name }) => name === "users").width;

/** Asks for the index, and runs `meanwhile` during the move. */
async function addUniqueAround(database, meanwhile: () => Promise<unknown>): Promise<string> {
  using _ = holdCopies();
  const outcome = addUnique(database);
  await until(() => spyOn(RoundCopy.prototype, "step").mock.calls.length > 0);
  await meanwhile();
  return outcome;
}

test.each([{}, ...(SCALE !== "small" ? [{ history: "1h", changes: "1h" }] : [])])(
  "a new bucket with %j moves for a unique index",
  async (settings) => {
    await using server = await serve({ shards: 3 });
    const { database } = server;
    await database.buckets.create("users", settings);
    expect([await addUnique(database), await widthOf(database)]).toEqual(["ready", 1]);
    await database.bucket("users").put("a", { mail: "x" });
    expect(
      await database
        .bucket("users")
        .put("b", { mail: "x" })
        .catch(({ code }) => code),
    ).toBe("DUPLICATE");
  },
);

longTest("writes that follow the request for the index do not prevent the move", async () => {
  await using server = await serve({ shards: 3 });
  const { database } = server;
  await database.buckets.create("users");
  const users = database.bucket("users");
  const [outcome] = await Promise.all([addUnique(database), users.put("a", { mail: "x" })]);
  expect([outcome, await users.get("a")]).toEqual(["ready", { mail: "x" }]);
});

const writeAndDelete = (bucket) => bucket.put("a", 1).then(() => bucket.delete("a"));
const PASTS = [
  ["history", { history: "1h" }, writeAndDelete],
  ["stored changes", { changes: "1h" }, writeAndDelete],
  ["watches", { changes: "1h" }, (bucket) => bucket.watch({ prefix: "" }).ready],
] as const;

longTest.each([
  ["placement", { placement: "spread" }, () => undefined],
  ["keys", {}, (bucket) => bucket.put("a", 1)],
  ["history", { history: "1h" }, (bucket, { buckets }) => bucket.put("a", 1).then(() => buckets.empty("users"))],
  ...PASTS,
])("a bucket stays spread because of its %s", async (reason, settings, prepare) => {
  await using server = await serve({ shards: 3 });
  const { database } = server;
  await database.buckets.create("users", settings);
  await prepare(database.bucket("users"), database);
  expect(await addUnique(database)).toMatch(new RegExp(`^INVALID_ARGUMENT .*\\(.*${reason}.*\\); .*buckets\\.move`));
  expect(await widthOf(database)).toBe(3);
});

longTest.each(PASTS)("a move for an index ends if the bucket gets %s meanwhile", async (reason, settings, use) => {
  await using server = await serve({ shards: 3 });
  const { database } = server;
  await database.buckets.create("users", settings);
  expect(await addUniqueAround(database, () => use(database.bucket("users")))).toContain(reason);
  expect(await widthOf(database)).toBe(3);
});

longTest.each([
  ["succeeds", 1],
  ["fails", 3],
])("a watch that begins just before the switch misses no change if the move %s", async (ending, width) => {
  await using server = await serve({ shards: 3 });
  const { database } = server;
  await database.buckets.create("users", { changes: "1h" });
  const users = database.bucket("users");
  const { decide } = Attempt.prototype;
  let proceed: () => void;
  using _ = spyOn(Attempt.prototype, "decide").mockImplementationOnce(function* (...args) {
    yield (resume) => (proceed = resume);
    if (ending === "fails") throw invalidArgument("the move has failed");
    return yield* decide.apply(this, args);
  });
  const outcome = addUnique(database);
  await until(() => proceed !== undefined);
  const watcher = users.watch("k");
  const event = watcher.next().catch(({ code }) => code);
  // This read of all shards follows those of the watch.
  await users.count();
  const written = users.put("k", 1);
  proceed();
  await Promise.all([outcome, written]);
  expect([await event, await widthOf(database)]).toMatchObject([{ value: { key: "k", value: 1 } }, width]);
  await users.put("k", 2);
  expect((await watcher.next()).value.value).toBe(2);
});

longTest("the advice fits the port, and a refused definition moves nothing", async () => {
  await using server = await serve({ shards: 3 });
  const { database } = server;
  await database.buckets.create("wide", { placement: "spread" });
  expect(await addUnique(database, "wide")).toEndWith('buckets.move("wide", { shard: 0 })');
  const { text } = await requester(server.http)("PUT /v1/buckets/wide/indexes/mail", UNIQUE);
  expect(text).toContain("POST /v1/buckets/wide/move");
  await database.buckets.create("users");
  await database.bucket("users").indexes.create("mail", { fields: { other: "string" } });
  expect([await addUnique(database), await widthOf(database)]).toEqual([expect.stringMatching(/^CONFLICT/), 3]);
});

longTest("writes and other indexes during the move survive, and the right admin suffices", async () => {
  await using server = await serve({ shards: 3 });
  const password = "a-long-password";
  await server.ask("USER", "ADD", "root", "PASSWORD", password, "ROLES", "admin,cluster");
  await server.ask("AUTH", "root", password);
  await server.ask("USER", "ADD", "app", "PASSWORD", password, "ROLES", "admin");
  await using client = await connect({ nodes: [server.address], user: "app", password, timeoutMs: 120_000 });
  await client.buckets.create("users");
  const users = client.bucket("users");
  let count = 0;
  let isDone = false;
  let others: Promise<unknown>;
  const write = async () => {
    for (; !isDone && count < 5000; count++) await users.put(`k${count}`, { mail: `m${count}` });
  };
  const outcome = await addUniqueAround(client, async () => {
    const writing = write();
    await until(() => count > 0);
    others = Promise.all([writing, addUnique(client)]);
    await users.indexes.create("name", { fields: { name: "string" }, wait: false });
  });
  isDone = true;
  expect([outcome, await others]).toEqual(["ready", [undefined, "ready"]]);
  expect(await users.indexes.verify("mail")).toMatchObject({ documents: count, faultyKey: null });
  expect(await users.indexes.list()).toHaveLength(2);
});

longTest.each([
  [{ quotaKeys: 12 }, "may hold 5 keys"],
  [{ quotaKeys: 12, evict: "expiring" }, "may hold 4 keys"],
  [{ quotaBytes: 120 }, "may hold 50 B"],
])("a spread bucket with %j names the part of a shard, and the remedy", async (settings, part) => {
  await using server = await serve({ shards: 3 });
  await server.database.buckets.create("users", settings);
  await server.ask("USE", "users");
  for (let i = 0; i < 5; i++) await server.ask("SET", `{a}${i}`, "123456");
  expect(await server.ask("SET", "{a}5", "123456")).toMatch(new RegExp(`^-QUOTA .*3 shards ${part}.*into one shard`));
});

longTest("each member of a cluster may ask for the same move, and a watch on any of them prevents one", () => {
  const cluster = new SimulatedCluster(3, { replicationFactor: 1, shardCount: 3 });
  for (const name of ["free", "watched"]) cluster.must("n1", ({ buckets }) => buckets.create(name, { changesMs: 9e6 }));
  const { buckets, changes } = cluster.nodes.n3.coordinator;
  const sink = { mayLeave: () => true, page: mock(), failed: mock() };
  const query = { key: new Uint8Array(), isPrefix: true, since: null, withPrevious: false };
  changes.watch(buckets.ref("watched"), query, sink);
  cluster.settle(1000);
  const outcomes = { free: [], watched: [] };
  for (const name of ["free", "watched"]) {
    for (const node of cluster.running) cluster.must(node.name, (one) => one.buckets.lookUp(name));
    for (const node of cluster.running)
      runCatching(node.coordinator.growth.gatherNew(name, false), (why) => outcomes[name].push(why));
    cluster.settle(5000);
  }
  expect(outcomes).toEqual({
    free: [null, null, null],
    watched: Array(3).fill("a move could end watches of 'watched'"),
  });
  expect(sink.failed).not.toBeCalled();
});
