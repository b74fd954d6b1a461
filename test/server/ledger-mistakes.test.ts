/** A program that believes it has a ledger, or still the same ledger, is told when it is wrong. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { BucketExistsError, connect, type Database, HistoryGoneError } from "../../src/client.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { type Served, serve } from "./http/served.ts";

let served: Served;
let resp: RespPeer;
let client: Database;

beforeAll(async () => {
  served = await serve();
  resp = new RespPeer(Number(served.client.split(":")[1]));
  client = await connect({ nodes: [served.client] });
  for (const integrity of ["none", "state", "ledger"]) await client.buckets.create(integrity, { integrity });
});
afterAll(async () => {
  resp[Symbol.dispose]();
  await client.close();
  await served.database.close();
});

test.each(["none", "state"])("no transaction or script adds a record to a bucket with integrity %s", async (name) => {
  await resp.ask(`USE ${name}`);
  for (const commands of [
    ["MULTI", "ADD a 1", "EXEC"],
    ["MULTI", "SET b 1", "ADD a 1", "EXEC"],
    ["MULTI", "USE ledger", "SET b 1", `USE ${name}`, "ADD a 1", "EXEC"],
    ["BEGIN", "SET b 1", "ADD a 1", "COMMIT"],
    ["EVAL redis.call('set','b',1);redis.pcall('add','a',1) 0"],
  ])
    expect(`${commands}: ${await resp.ask(...commands)}`).toContain("ERR the bucket is no ledger");
  for (const db of [client, served.database])
    await expect(db.transaction((tx) => tx.bucket(name).add("a", 1))).rejects.toThrow("no ledger");
  expect([await client.buckets.count(name), await client.buckets.count("ledger")]).toEqual([0, 0]);
});

test("a transaction whose record was refused does not commit its other writes", async () => {
  await client.buckets.create("trail", { integrity: "ledger" });
  await resp.ask("USE trail", "ADD pay 1");
  expect(await resp.ask("BEGIN", "SET other 1", "ADD pay 2", "COMMIT")).toStartWith("APPENDONLY");
  expect(await resp.ask("BEGIN", "ADD next 2", "COMMIT", "DBSIZE")).toBe("2");
});

describe.each([
  ["client", () => client],
  ["embedded", () => served.database],
])("%s", (name, database) => {
  test("ifAbsent does not take a bucket of another kind for a ledger or state", async () => {
    const create = (bucket: string, integrity?: string) =>
      database().buckets.create(bucket, { integrity, ifAbsent: true });
    await expect(create("none", "ledger")).rejects.toThrow("the bucket none exists without the integrity");
    await expect(create("ledger", "state")).rejects.toBeInstanceOf(BucketExistsError);
    await Promise.all([create("ledger", "ledger"), create("state", "state"), create("ledger")]);
  });

  test("ifAbsent refuses another consistency than the call names", async () => {
    const create = (bucket: string, consistency?: string) =>
      database().buckets.create(bucket, { consistency, ifAbsent: true });
    await create(`${name}-quorum`, "quorum");
    await expect(create(`${name}-quorum`, "raft")).rejects.toThrow("exists without the consistency");
    await expect(create("none", "quorum")).rejects.toBeInstanceOf(BucketExistsError);
    await Promise.all([create(`${name}-quorum`, "quorum"), create(`${name}-quorum`), create("none", "raft")]);
  });

  test.each(["records", "blocks"])("a follower of %s does not continue in a new ledger of that name", async (kind) => {
    const bucket = database().bucket(`${name}-${kind}`);
    const create = async (...keys: string[]) => {
      await database().buckets.create(bucket.name, { integrity: "ledger", batch: 1 });
      await bucket.putMany(keys.map((key) => [key, 1]));
    };
    await create("a");
    const items = bucket.ledger[kind]({ follow: true });
    await items.next();
    await database().buckets.drop(bucket.name, { force: true });
    await create("x", "y");
    await expect(items.next()).rejects.toBeInstanceOf(HistoryGoneError);
  });
});
