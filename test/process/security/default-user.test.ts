/** Whether `default` stays open beside users that ACL SETUSER enters, in new directories and in those of earlier builds. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { TestCluster } from "../test-cluster.ts";

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, shards: 1, workers: 0, flags: ["--compactors", "0"] });
});

afterAll(() => cluster.stop());

async function said(...words: [string, ...string[]]): Promise<string> {
  const client = await cluster.client([0]);
  const reply = await client.command(...words);
  client.close();
  return reply.kind === "error" ? reply.code : (replyText(reply) ?? reply.kind);
}

async function restart(): Promise<string> {
  const { errors } = await cluster.end(0, "SIGTERM");
  await cluster.restart(0);
  await cluster.leader();
  return errors;
}

test("in a new directory default stays open, after a restart too", async () => {
  expect(await said("ACL", "SETUSER", "worker", "on", ">worker-secret", "allkeys", "+@read")).toBe("OK");
  expect(await said("SET", "k", "v")).toBe("OK");
  expect(await restart()).toContain("the user default stays open to this machine");
  expect(await said("GET", "k")).toBe("v");
  expect(await said("ACL", "DELUSER", "worker")).toBe("1");
});

test("in the directory of an earlier build the first user closes the node, as it did there", async () => {
  const earlier = await TestCluster.start({ nodes: 1, shards: 1, workers: 0, flags: ["--compactors", "0"] });
  await earlier.end(0, "SIGTERM");
  rmSync(join(earlier.dataOf(0), "default-open"));
  await earlier.restart(0);
  await earlier.leader();
  const [client, other] = await Promise.all([earlier.client([0]), earlier.client([0])]);
  const reply = await client.command("ACL", "SETUSER", "boss", "on", ">boss-secret", "allkeys", "+@all");
  expect(replyText(reply)).toBe("OK");
  expect(await other.command("GET", "k")).toMatchObject({ kind: "error", code: "NOAUTH" });
  client.close();
  other.close();
  await earlier.stop();
});
