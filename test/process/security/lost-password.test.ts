/** The guide's procedure for a lost password on real nodes, and its limits in a cluster. */
import { afterEach, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { connect } from "../../../src/client/connect.ts";
import { runMain } from "../../cli/run-main.ts";
import { blocksIn } from "../../docs/pages.ts";
import { PROGRAM } from "../../program.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

const SMALL = { shards: 1, workers: 0 };
const PATIENT = ["--request-timeout-ms", "30000", "--login-timeout-ms", "60000"];
const ADD_ROOT = "USER ADD root PASSWORD lost-secret ROLES admin,cluster";
const [LOST, NEW, LATER] = ["lost", "new", "later"].map((word) => `AUTH root ${word}-secret`);

setDefaultTimeout(600_000);

let cluster: TestCluster;
afterEach(() => cluster.stop());

/** The first error, or the reply to the last of the lines, on a connection of its own. */
async function saidOnce(node, ...lines) {
  using client = await cluster.client([node], 120_000);
  let reply;
  for (const line of lines) {
    reply = await client.command(...line.split(" "));
    if (reply.kind === "error") return reply.code;
  }
  return textOf(reply);
}

/** A slow machine may be without a leader at any moment. */
function said(node, ...lines) {
  return until(async () => {
    const reply = await saidOnce(node, ...lines);
    return reply !== "TRYAGAIN" && reply;
  });
}

const textOf = (reply) => reply.items?.map(textOf).join(" ") ?? replyText(reply);

const accepts = (node, login) => until(async () => (await said(node, login)) === "OK");
const isWaiting = (node) => existsSync(join(cluster.dataOf(node), "password.meta"));
const auditOf = (node) => readFileSync(join(cluster.dataOf(node), "audit.log"), "utf8");

/** A node may know the users from a peer before its own log has them, and the command reads that log. */
async function untilUsersAreStored() {
  for (const node of cluster.nodes) await accepts(node, LOST);
  expect(await said(0, LOST, "SET mark set")).toBe("OK");
  for (const node of cluster.nodes)
    await until(async () => (await said(node, LOST, "READ AT follower GET mark")) === "set");
}

function reset(node) {
  const login = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "new-secret" };
  return runMain(["reset-password", cluster.dataOf(node)], "", login);
}

/** Runs the block of the guide on the node's directory, and types the password. */
async function runPrinted(node) {
  const block = blocksIn("docs/guide/security.md").find((code) => code.includes("reset-password"));
  const program = `envelopedb() { ${PROGRAM.map((word) => `"${word}"`).join(" ")} "$@"; }`;
  const script = `${program}\n${block.replace("/var/lib/envelopedb", cluster.dataOf(node))}`;
  const shell = Bun.spawn(["bash", "-ec", script], { stdin: Buffer.from("new-secret\n"), stderr: "pipe" });
  expect([await shell.stderr.text(), await shell.exited]).toEqual(["", 0]);
}

test("the printed commands reset a password while a client writes, and an outdated directory does not", async () => {
  cluster = await TestCluster.start({ ...SMALL, nodes: 3, flags: PATIENT });
  expect(await said(0, ADD_ROOT)).toBe("OK");
  await untilUsersAreStored();
  expect(await said(0, LOST, "USER ADD app PASSWORD app-secret ROLES writer")).toBe("OK");
  for (const node of cluster.nodes) await accepts(node, "AUTH app app-secret");
  const login = { user: "app", password: "app-secret", connectTimeoutMs: 60_000 };
  await using db = await connect({ nodes: cluster.targets.split(","), ...login, timeoutMs: 120_000 });
  const [bucket, errors] = [db.bucket("0"), []];
  let [count, isOver] = [0, false];
  const writing = (async () => {
    for (; !isOver; await Bun.sleep(50)) await bucket.put("count", ++count).catch((error) => errors.push(error));
  })();
  try {
    await cluster.end(0, "SIGTERM");
    await runPrinted(0);
    expect(await said(1, LOST)).toBe("OK");
    await cluster.restart(0);
    for (const node of cluster.nodes) await accepts(node, NEW);
    expect(await said(1, LOST)).toBe("WRONGPASS");
    await until(() => !isWaiting(0));
  } finally {
    isOver = true;
    await writing;
  }
  expect(errors).toEqual([]);
  expect(await bucket.get("count")).toBe(count);

  expect((await cluster.end(0, "SIGTERM")).errors).toContain("the password has been reset");
  expect(auditOf(0)).toMatch(/"reset-password root".*"outcome":"done"/);
  // The directory is then like an old copy, except that it has forgotten nothing, which Raft could not tolerate.
  expect(await reset(0)).toMatchObject({ code: 0, out: expect.stringContaining("it was behind") });
  expect(await said(1, NEW, "USER SET root PASSWORD later-secret")).toBe("OK");
  await cluster.restart(0);
  await until(() => !isWaiting(0));
  expect([await said(1, NEW), await said(1, LATER)]).toEqual(["WRONGPASS", "OK"]);
  expect((await cluster.end(0, "SIGTERM")).errors).toContain("the password reset is ignored");
});

test("a reset waits for a majority through a crash, and a removed member cannot deliver one", async () => {
  cluster = await TestCluster.start({ ...SMALL, nodes: 3, flags: PATIENT });
  await said(0, ADD_ROOT);
  await untilUsersAreStored();
  await cluster.kill(2);
  expect(await reset(2)).toMatchObject({ code: 0 });
  await until(async () => {
    await said(0, LOST, "MEMBER REMOVE n3 FORCE");
    const lists = [await said(0, LOST, "MEMBER LIST"), await said(1, LOST, "MEMBER LIST")];
    return lists.every((list) => list.includes("n2") && !list.includes("n3"));
  });
  // This node has not learned of its removal.
  const ended = await cluster.startInVain(2);
  expect([await said(0, LOST), isWaiting(2)]).toEqual(["OK", true]);
  expect(ended).toMatchObject({ code: 1, errors: expect.stringContaining("removed") });

  await Promise.all([cluster.kill(0), cluster.kill(1)]);
  expect(await reset(0)).toMatchObject({ code: 0 });
  await cluster.restart(0);
  expect(await saidOnce(0, NEW)).not.toBe("OK");
  await cluster.kill(0);
  await Promise.all([cluster.restart(0), cluster.restart(1)]);
  await accepts(1, NEW);
});

test("a reset works on a single node after a crash, and not on a member without the users", async () => {
  cluster = await TestCluster.start({
    ...SMALL,
    nodes: 2,
    founders: 1,
    flags: ["--replication-factor", "1", ...PATIENT],
  });
  expect(await said(0, ADD_ROOT)).toBe("OK");
  await cluster.kill(0);
  expect(await reset(0)).toMatchObject({ code: 0 });
  await cluster.restart(0);
  expect(await said(0, NEW)).toBe("OK");
  await said(0, NEW, `MEMBER ADD n2 ${cluster.peerAddressOf(1)}`);
  await cluster.restart(1);
  await cluster.kill(1);
  expect((await reset(1)).err).toContain("shard 0 holds the users, and n2 has no full replica of it");
});
