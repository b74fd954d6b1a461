/** The stack of an error names the function that made the call. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { connect, text } from "../../src/client.ts";
import { callOrigin } from "../../src/client/transport/caller-frames.ts";
import { serve } from "../server/http/served.ts";

const databases = {};

beforeAll(async () => {
  const { database, client } = await serve();
  await database.bucket("0").put("text", "x");
  await database.bucket("0", { codec: text }).put("words", "no JSON");
  Object.assign(databases, { embedded: database, network: await connect({ nodes: [client] }) });
});
afterAll(async () => {
  await databases.network.close();
  await databases.embedded.close();
});

const AWAITED = {
  get: (db) => db.bucket("none").get("a"),
  getMany: (db) => db.bucket("none").getMany(["a"]),
  putMany: (db) => db.bucket("none").putMany([["a", 1]]),
  increment: (db) => db.bucket("0").increment("text"),
  condition: (db) => db.bucket("0").put("text", 1, { ifAbsent: true }),
  batch: (db) => db.bucket("0").batch().put("text", 1, { ifAbsent: true }).commit({ atomic: true }),
  scanPage: (db) => db.bucket("none").scanPage(),
  create: (db) => db.buckets.create("0"),
  transaction: (db) => db.transaction((tx) => tx.bucket("none").put("a", 1)),
  addJob: (db) => db.queue("q", { bucket: "0" }).add(1),
};
const OTHERS = {
  hash: (db) => db.bucket("0").asHash("text").get("a"),
  push: (db) => db.bucket("0").asList("text").push(1),
  pop: (db) => db.bucket("0").asList("text").pop(),
  scan: (db) => db.bucket("none").scan().next(),
  decodedScan: (db) => db.bucket("0").scan({ prefix: "words" }).next(),
  pastScan: (db) => db.bucket("none").at(Date.now()).scan().next(),
  find: (db) => db.bucket("none").find({ where: { a: 1 } }),
  findLoop: (db) => db.bucket("none").find({})[Symbol.asyncIterator]().next(),
  versions: (db) => db.bucket("none").versions("a").next(),
  changes: (db) => db.bucket("none").changes(Date.now()).next(),
  records: (db) => db.bucket("none").ledger.records().next(),
  watch: (db) => db.bucket("none").watch("a").next(),
  getJob: (db) => db.queue("q", { bucket: "0" }).get("a"),
  listJobs: (db) => db.queue("q", { bucket: "0" }).list("failed").next(),
  removeJob: (db) => db.queue("q", { bucket: "0" }).remove("a"),
};

describe.each(["embedded", "network"])("%s", (name) => {
  async function awaitingCaller(call) {
    await call(databases[name]);
  }

  /** No runtime finds this function by its promises. */
  function plainCaller(call) {
    return [call(databases[name])];
  }

  test.each(Object.entries({ ...AWAITED, ...OTHERS }))("%s at a low rate", async (_, call) => {
    // Uses up the budget, so that the call gets a new one for the time that has passed.
    for (let i = 0; i < 1000 && callOrigin(); i++);
    await Bun.sleep(20);
    for (let i = 0; i < 100 && !callOrigin(); i++);
    const [result] = plainCaller(call);
    expect(await result.then(null, ({ stack }) => stack)).toContain("plainCaller");
  });

  test.each(Object.entries(AWAITED))("%s at a high rate", async (_, call) => {
    for (let i = 0; i < 1000 && callOrigin(); i++);
    expect(await awaitingCaller(call).catch(({ stack }) => stack)).toContain("awaitingCaller");
  });
});
