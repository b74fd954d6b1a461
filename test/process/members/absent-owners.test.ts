/** The tools and commands around quorum buckets while owners are cut off or lost, on real nodes. */
import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../../src/client/connect.ts";
import { cli } from "../../cli/import/served-database.ts";
import { runMain } from "../../cli/run-main.ts";
import { said, until } from "../faults/quorum-kit.ts";
import { TestCluster } from "../test-cluster.ts";

const SMALL = { shards: 1, workers: 0, flags: ["--election-ms", "600", "--replication-factor", "5"] };

let cluster;
afterEach(() => cluster.stop());

const addressOf = (node) => cluster.targets.split(",")[node];
const tool = (node, ...words) => cli(...words, "--target", addressOf(node));
const untilConnected = (node, count) =>
  until(async () => (await cluster.status(node))?.members.filter(({ connected }) => connected).length === count);

async function replies(node, ...lines) {
  using client = await cluster.client([node]);
  const answers = [];
  for (const line of lines) answers.push(await said(client, line));
  return answers;
}

const last = async (node, ...lines) => (await replies(node, ...lines)).at(-1);

test("restore, FLUSHALL, DROP and doctor name a node that is cut off", async () => {
  cluster = await TestCluster.start({ nodes: 3, linked: true, ...SMALL });
  await cluster.handOver(0);
  const quorum = "CONSISTENCY quorum";
  const kinds = { a: quorum, b: quorum, c: quorum, pair: `${quorum} REPLICAS 2 READ one`, z: "KEYS 9" };
  for (const [name, kind] of Object.entries(kinds))
    expect(await last(0, `BUCKET CREATE ${name} ${kind}`, `USE ${name}`, "SET k saved")).toBe("OK");
  const backups = join(cluster.directory, "backups");
  await tool(0, "backup", backups);
  await last(0, "USE a", "SET k later");
  for (const link of cluster.links.around(2)) link.cut();
  await untilConnected(0, 2);

  const restore = (...flags) => tool(0, "restore", backups, "--replace", ...flags);
  for (const flags of [["--unconfirmed"], ["--bucket", "a"], ["--bucket", "a", "--confirmed", "--unconfirmed"]]) {
    const { code, err } = await restore(...flags, "--give-up-after", "1s");
    expect([code > 0, err]).toEqual([true, expect.stringMatching(/n3.*nothing was restored/)]);
    expect(await last(0, "USE a", "GET k")).toBe("later");
  }
  expect(await restore("--bucket", "a", "--unconfirmed")).toEqual({
    code: 0,
    err: expect.stringMatching(/warning.*n3/),
    out: expect.stringMatching(/n3 has not confirmed.*lost/),
  });
  expect(await last(1, "USE a", "GET k")).toBe("saved");

  expect(await last(0, "FLUSHALL")).toMatch(/^-UNKNOWN.*n3.*a, b, c, pair;/);
  for (const name in kinds) expect(await last(0, `USE ${name}`, "GET k")).toBe("nil");

  expect(await last(0, "BUCKET DROP a CONFIRMED CONFIRMED")).toContain("syntax");
  expect(await last(0, "BUCKET DROP a CONFIRMED")).toMatch(/^-UNKNOWN.*n3/);
  const rest = await fetch(`http://${cluster.httpAddressOf(0)}/v1/buckets/b?confirmed=true`, { method: "DELETE" });
  expect(await rest.text()).toMatch(/UNKNOWN_OUTCOME.*n3/);
  await using database = await connect({ nodes: [addressOf(0)] });
  expect(await database.buckets.drop("c", { confirmed: true }).catch(({ code }) => code)).toBe("UNKNOWN_OUTCOME");
  expect(await replies(0, "BUCKET DROP pair", "BUCKET DROP z CONFIRMED FORCE")).toEqual(["OK", "OK"]);
  expect((await tool(1, "doctor")).out).toMatch(/n3 has not confirmed .*: a, b, c, pair/);
  expect((await tool(2, "export", "--bucket", "a", "--partial")).out).toContain("later");
});

test("the steps of doctor save the keys of all survivors, although some partitions are lost", async () => {
  cluster = await TestCluster.start({ nodes: 5, ...SMALL });
  const keys = Array.from({ length: 200 }, (_, i) => `k${i}`);
  const create = "BUCKET CREATE carts CONSISTENCY quorum REPLICAS 2 WRITE all";
  await untilConnected(0, 5);
  await replies(0, create, "USE carts", ...keys.map((key) => `SET ${key} ${key}`));
  for (const node of [2, 3, 4]) await cluster.kill(node);
  for (const node of [0, 1]) await untilConnected(node, 2);
  const readable = async () =>
    (await replies(0, "USE carts", "READ LEVEL one", ...keys.map((key) => `GET ${key}`))).filter((one) =>
      keys.includes(one),
    );
  const surviving = await readable();
  expect(surviving.length).toBeLessThan(keys.length);

  const { out } = await tool(0, "doctor");
  expect(out).not.toContain("cluster remove");
  const values = {
    "BUCKET.jsonl": join(cluster.directory, "carts.jsonl"),
    BUCKET: "carts",
    NAME: "n1",
    DIRECTORY: cluster.dataOf(0),
  };
  const [repair, save, look, load] = Array.from(out.matchAll(/\(\d\) .*: envelopedb (.*)/g), ([, command]) =>
    command.split(" ").map((word) => values[word] ?? word),
  );
  expect((await tool(0, ...repair)).out).toContain("incomplete");
  expect(await tool(0, ...save)).toMatchObject({ code: 0, err: expect.stringContaining("NOT exported") });
  for (const node of [0, 1]) await cluster.kill(node);
  expect(await runMain(look)).toMatchObject({ code: 0, out: expect.stringContaining("--partial") });
  expect(await runMain(look.slice(0, -1))).toMatchObject({ code: 0 });
  await cluster.restart(0);
  expect((await readable()).length).toBeLessThan(surviving.length);
  expect(await tool(0, ...load)).toMatchObject({ code: 0 });
  expect(await readable()).toEqual(surviving);
});

test("a node without a link to the leader locks a deleted user out, also after its recovery", async () => {
  cluster = await TestCluster.start({ nodes: 3, linked: true, ...SMALL });
  await cluster.handOver(0);
  const [root, ann] = ["AUTH root root-secret", "AUTH ann ann-secret"];
  await last(0, "BUCKET CREATE carts CONSISTENCY quorum", "USER ADD root PASSWORD root-secret ROLES admin,cluster");
  await last(0, root, "USER ADD ann PASSWORD ann-secret ROLES admin");
  await until(async () => (await last(2, root, "USER INFO ann")) === "nil");
  using open = await cluster.client([2]);
  expect(await said(open, ann)).toBe("OK");
  for (const link of cluster.links.both(0, 2)) link.cut();
  expect(await last(0, root, "USER DEL ann")).toBe("OK");
  await until(async () => (await said(open, "PING").catch(() => "closed")) !== "PONG");
  expect(await last(2, ann)).toStartWith("-WRONGPASS");
  await until(async () => !(await Bun.file(join(cluster.dataOf(2), "catalog.meta")).text()).includes("user/ann"));
  for (const node of [2, 1, 0]) await cluster.kill(node);
  expect(await runMain(["cluster", "recover", "n3", cluster.dataOf(2)])).toMatchObject({ code: 0 });
  await cluster.restart(2);
  expect(await last(2, root, "USER ADD bob PASSWORD bob-secret", "AUTH bob bob-secret")).toBe("OK");
  expect(await last(2, ann)).toStartWith("-WRONGPASS");
});
