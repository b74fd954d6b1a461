/** Snapshots and history on three real nodes, through a failover, and with users. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { TestCluster } from "./test-cluster.ts";
import { scaled } from "../scale.ts";

const KEYS = Array.from({ length: 9 }, (_, i) => `k${i}`);
let cluster: TestCluster;
/** The nodes that are still running. */
let others = [0, 1, 2];

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 3, workers: 0 });
});
afterAll(() => cluster.stop());

test("snapshots keep the order of writes and survive a failover, as does the history", async () => {
  await using db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 60_000 });
  await db.buckets.create("b", { history: "1h" });
  const bucket = db.bucket<number>("b");
  await bucket.putMany(KEYS.map((key) => [key, 0]));
  let isWriting = true;
  const writing = (async () => {
    for (let round = 1; isWriting; round++) for (const key of KEYS) await bucket.put(key, round);
  })();
  const seen = [];
  for (let i = 0; i < scaled(30); i++) {
    const snapshot = await db.snapshot();
    const values = (await snapshot.bucket("b").getMany(KEYS)) as number[];
    expect(values).toEqual(values.toSorted((a, b) => b - a));
    seen.push({ snapshot, values });
  }
  const leader = await cluster.leader(0);
  await cluster.kill(leader);
  for (const { snapshot, values } of seen) expect(await snapshot.bucket("b").getMany(KEYS)).toEqual(values);
  isWriting = false;
  await writing;
  await Promise.all(seen.map(({ snapshot }) => snapshot.close()));
  others = cluster.nodes.filter((node) => node !== leader);
  for (const node of others) {
    const client = await cluster.client([node]);
    expect((await client.command("MERGE")).kind).not.toBe("error");
    client.close();
  }
  for (const { snapshot, values } of seen) expect(await bucket.at(snapshot.version).getMany(KEYS)).toEqual(values);
});

test("a user reads only the past of permitted keys, and holds a limited number of snapshots", async () => {
  const node = await cluster.leader(0, others);
  const client = await cluster.client([node]);
  const say = async (line: string): Promise<string> => Bun.inspect(await client.command(...line.split(" ")));
  await say("BUCKET ALTER 0 HISTORY 1h");
  await say("USER ADD root PASSWORD the-root-password ROLES admin,cluster");
  await say("AUTH root the-root-password");
  await say("ACL SETUSER eve on >the-other-password ~own:* +@read");
  expect(await say("AUTH eve the-other-password")).toContain("OK");
  for (const line of ["GET k", "MGET own:k k", "SCAN 0", "DBSIZE"])
    expect(await say(`READ AT TIME -0s ${line}`)).toContain("NOPERM");
  for (const line of ["VERSIONS k", "BUCKET ALTER 0 HISTORY 0"]) expect(await say(line)).toContain("NOPERM");
  expect(await say("VERSIONS own:k")).not.toContain("error");
  await using db = await connect({ nodes: cluster.targets.split(","), user: "eve", password: "the-other-password" });
  const snapshot = await db.snapshot();
  const [then, now] = [snapshot.bucket("0"), db.bucket("0")];
  const calls = [then.get("k"), then.count(), then.scan().next(), now.versions("k").next(), now.changes(0).next()];
  expect(await Promise.all(calls.map((call) => call.catch(({ code }) => code)))).toEqual(calls.map(() => "FORBIDDEN"));
  expect(await then.count({ prefix: "own:" })).toBe(0);
  const many = await Promise.allSettled(Array.from({ length: 3 * 256 }, () => db.snapshot()));
  expect(many.find(({ status }) => status === "rejected")).toMatchObject({ reason: { code: "OVERLOADED" } });
  client.close();
});
