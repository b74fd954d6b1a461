/** Logins and quorum buckets on a real node that has no replica of the catalog and restarts alone. */
import { afterEach, expect, test } from "bun:test";
import { existsSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { connect } from "../../../src/client/connect.ts";
import { TestCluster } from "../test-cluster.ts";

const ROOT = "root root-secret";
const SHOP = "shop shop-secret";
/** The only replica of shard 0 stays on the founder. */
const [LEADER, LONE] = [0, 1];

let cluster;
afterEach(() => cluster.stop());

/** The reply to the last of the lines, on a connection of its own. */
async function said(node, login, ...lines) {
  const client = await cluster.client([node]);
  let reply;
  for (const line of [`AUTH ${login}`, ...lines]) reply = await client.command(...line.split(" "));
  client.close();
  if (reply.kind === "error") return reply.code;
  return "items" in reply ? reply.items.map(replyText).join(" ") : replyText(reply);
}

async function until(holds) {
  for (let tries = 0; !(await holds()); tries++) {
    if (tries === 400) throw new Error(`it never came: ${holds}`);
    await Bun.sleep(50);
  }
}

const http = (node, path, headers) => fetch(`http://${cluster.httpAddressOf(node)}${path}`, { headers });
const isReady = async (node, query = "") => (await http(node, `/health/ready${query}`)).ok;

test("it logs users in with their rights, hears of revocations later, and is never open", async () => {
  const flags = ["--replication-factor", "1", "--election-ms", "600", "--request-timeout-ms", "30000"];
  cluster = await TestCluster.start({ nodes: 2, founders: 1, shards: 1, workers: 0, flags });
  await cluster.restart(LONE);
  await until(async () => (await cluster.status(LONE)).shards[0].voters.join() === "n1");
  const copy = join(cluster.dataOf(LONE), "catalog.meta");
  await said(LEADER, "", "USER ADD root PASSWORD root-secret ROLES admin,cluster");
  expect(await said(LEADER, ROOT, "USER ADD shop PASSWORD shop-secret GRANT carts a* read,write")).toBe("OK");
  await until(async () => (await said(LONE, ROOT, "PING")) === "PONG");
  await until(() => isReady(LONE, "?for=quorum"));
  expect(existsSync(copy)).toBe(false);
  expect(await said(LEADER, ROOT, "BUCKET CREATE carts CONSISTENCY quorum READ one WRITE one")).toBe("OK");
  expect(await said(LEADER, ROOT, "CONFIG SET hintBytes 1234567")).toBe("OK");
  const token = (await said(LEADER, ROOT, "TOKEN ISSUE shop 600")).split(" ")[3];
  await until(async () => (await said(LONE, `token ${token}`, "USE carts", "SET a1 before")) === "OK");
  await until(async () => (await Bun.file(copy).text()).includes("1234567"));
  await until(async () => (await Bun.file(copy).text()).includes("token-key/"));
  expect(statSync(copy).mode & 0o777).toBe(0o600);
  expect(await said(LONE, ROOT, "USE carts", "WRITE LEVEL all", "SET a1 before")).toBe("OK");

  await Promise.all([cluster.kill(LEADER), cluster.kill(LONE)]);
  await cluster.restart(LONE);
  await until(() => isReady(LONE, "?for=quorum"));
  expect(await isReady(LONE)).toBe(false);
  expect(await said(LONE, SHOP, "USE carts", "GET a1")).toBe("before");
  expect(await said(LONE, `token ${token}`, "USE carts", "SET a2 alone")).toBe("OK");
  expect(await said(LONE, SHOP, "USE carts", "SET b1 v")).toBe("NOPERM");
  expect(await said(LONE, "shop wrong-secret", "USE carts", "GET a1")).toBe("NOAUTH");
  expect(await said(LONE, ROOT, "CONFIG GET hintBytes")).toContain("1234567");
  expect(await said(LONE, ROOT, "BUCKET INFO carts")).toContain("quorum");
  expect(await (await http(LONE, "/v1/buckets/carts/keys/a2", { authorization: `Bearer ${token}` })).text()).toBe(
    "alone",
  );
  {
    await using db = await connect({
      nodes: [`127.0.0.1:${cluster.clientPorts[LONE]}`],
      user: "shop",
      password: "shop-secret",
    });
    expect(await db.bucket("carts").has("a2")).toBe(true);
  }

  await cluster.kill(LONE);
  await cluster.restart(LEADER);
  expect(await said(LEADER, ROOT, `TOKEN REVOKE ${token}`)).toBe("OK");
  await cluster.restart(LONE);
  // A revocation that arrives between AUTH and GET closes the connection.
  await until(async () => (await said(LONE, `token ${token}`, "USE carts", "GET a1").catch(String)) === "NOAUTH");

  await Promise.all([cluster.kill(LEADER), cluster.kill(LONE)]);
  rmSync(copy);
  await cluster.restart(LONE);
  expect(await said(LONE, SHOP, "USE carts", "GET a1")).toBe("NOAUTH");
  expect(await (await http(LONE, "/health/ready?for=quorum")).json()).toHaveProperty(
    "reason",
    "this node does not know the users yet",
  );
});
