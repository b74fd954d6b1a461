/** Replicas of real clusters get different values with valid checksums, find that out, and repair the minority. */
import { afterEach, expect, test } from "bun:test";
import { replyText } from "../../../src/cli/resp/reply.ts";
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { verifyProof } from "../../../src/verify.ts";
import { cli } from "../../cli/import/served-database.ts";
import { until } from "../../until.ts";
import { type ClusterShape, TestCluster } from "../test-cluster.ts";
import { tamper } from "./tampering.ts";
import { atFullScale } from "../../scale.ts";
import { PROGRAM } from "../../program.ts";

const SMALL = [
  ...["--value-bytes-max", "16KiB", "--memtable-bytes", "256KiB", "--table-bytes", "64KiB"],
  ...["--segment-bytes", "256KiB"],
];
const VALUE = "the-value-that-one-replica-loses";
const KEY_COUNT = 3000;

const clusters: TestCluster[] = [];
const clients: RespClient[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  for (const cluster of clusters.splice(0)) await cluster.stop();
});

async function start(shape: Partial<ClusterShape> = {}, flags: readonly string[] = []): Promise<TestCluster> {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags: [...SMALL, ...flags], ...shape });
  clusters.push(cluster);
  return cluster;
}

async function run(client: RespClient, ...command: string[]): Promise<string | null> {
  const reply = await client.command(...command);
  if (reply.kind === "error") throw new Error(`${command.join(" ")}: ${reply.message}`);
  return replyText(reply);
}

async function clientOf(cluster: TestCluster, node: number, bucket?: string): Promise<RespClient> {
  const client = await cluster.client([node]);
  clients.push(client);
  if (bucket !== undefined) await run(client, "USE", bucket);
  return client;
}

/** Creates the bucket `data` with several pages of keys. The key `key:1500` has VALUE. */
async function fill(cluster: TestCluster, ...settings: string[]): Promise<void> {
  const client = await clientOf(cluster, 0);
  await until(async () => (await client.command("MEMBER", "CHECK")).kind !== "error");
  await run(client, "BUCKET", "CREATE", "data", ...settings);
  await run(client, "USE", "data");
  const keys = Array.from({ length: KEY_COUNT }, (_, key) => key);
  await Promise.all(keys.map((key) => run(client, "SET", `key:${key}`, key === 1500 ? VALUE : `value ${key}`)));
  await cluster.caughtUp(await cluster.leader());
}

async function corrupt(cluster: TestCluster, node: number, value: Uint8Array | string = VALUE, offset = 0) {
  await run(await clientOf(cluster, node), "FLUSH");
  await cluster.end(node, "SIGTERM");
  tamper(cluster.dataOf(node), value, offset);
  await cluster.restart(node);
}

/**
 * The value in the node's own replica; null while it gives none. A node that follows no leader yet, or whose replica is
 * damaged, forwards the read. That answer is the leader's value, so it does not count.
 */
async function ownValue(cluster: TestCluster, node: number): Promise<string | null> {
  using client = await cluster.client([node]);
  await client.command("USE", "data");
  await run(client, "READ", "MODE", "follower");
  const ownReads = async () => (await run(client, "INFO", "envelopedb"))!.match(/reads_by_follower:(\d+)/)![1];
  const ledTerm = async () => {
    const shard = (await cluster.status(node))?.shards[0];
    return shard?.role === "leader" ? shard.term : null;
  };
  const [readsBefore, termBefore] = [await ownReads(), await ledTerm()];
  const reply = await client.command("GET", "key:1500");
  const isOwn = (await ownReads()) !== readsBefore || (termBefore !== null && termBefore === (await ledTerm()));
  return reply.kind === "error" || !isOwn ? null : replyText(reply);
}

function awaitedValue(cluster: TestCluster, node: number): Promise<string> {
  return until(() => ownValue(cluster, node));
}

async function check(cluster: TestCluster, node = 0, flags = ["--json"]) {
  const target = `127.0.0.1:${cluster.clientPorts[node]}`;
  const { code, out: output, err } = await cli("cluster", "check", "--target", target, ...flags);
  if (output === "") throw new Error(err);
  return { code, output, ...(flags.includes("--json") ? JSON.parse(output) : {}) };
}

async function get(cluster: TestCluster, node: number, path: string): Promise<Response> {
  return fetch(`http://${cluster.httpAddressOf(node)}${path}`);
}

async function roots(cluster: TestCluster, node: number) {
  return (await get(cluster, node, "/v1/cluster/roots?bucket=data")).json();
}

/** The sum of a figure over all nodes. */
async function figure(cluster: TestCluster, name: string): Promise<number> {
  const { nodes } = await (await get(cluster, 0, "/v1/cluster/figures")).json();
  return nodes.reduce((sum: number, { report }) => sum + (report?.figures[name] ?? 0), 0);
}

async function differing(cluster: TestCluster, node: number): Promise<string[]> {
  return (await (await get(cluster, node, "/status")).json()).shards[0].differing;
}

async function follower(cluster: TestCluster): Promise<number> {
  return ((await cluster.leader()) + 1) % cluster.nodes.length;
}

test.each([["follower", 1], ...atFullScale(["leader", 0])])(
  "cluster check finds the wrong value of a %s in a plain bucket, and repairs it",
  async (role, workers) => {
    const cluster = await start({ workers });
    await fill(cluster);
    const before = await check(cluster);
    expect(before).toMatchObject({ code: 0, result: "equal", keys: KEY_COUNT, differences: [], unknown: [] });
    const wrong = await follower(cluster);
    await corrupt(cluster, wrong);
    if (role === "leader") await cluster.handOver(wrong);
    expect(await awaitedValue(cluster, wrong)).not.toBe(VALUE);
    const keys = { firstKey: "key:1500", lastKey: "key:1500" };
    expect(await check(cluster, wrong)).toMatchObject({
      code: 3,
      hash: before.hash,
      differences: [{ shard: 0, bucket: "data", ...keys, nodes: [`n${wrong + 1}`], state: "repaired" }],
      unknown: [],
    });
    expect(await awaitedValue(cluster, wrong)).toBe(VALUE);
    expect(await check(cluster)).toMatchObject({ code: 0, hash: before.hash });
    expect(await differing(cluster, wrong)).toEqual([]);
    expect(await (await get(cluster, wrong, "/metrics")).text()).toContain("envelopedb_replica_differences_total 1\n");
    expect((await cluster.end(wrong, "SIGTERM")).errors).toContain("a replica differs from the majority");
  },
);

test("the background comparison repairs a plain bucket, and then leaves an idle log alone", async () => {
  const cluster = await start({}, ["--compare-bytes-per-second", "0"]);
  await fill(cluster);
  const wrong = await follower(cluster);
  await corrupt(cluster, wrong);
  await Bun.sleep(1_500);
  expect(await awaitedValue(cluster, wrong)).not.toBe(VALUE);
  await run(await clientOf(cluster, 0), "CONFIG", "SET", "compareBytesPerSecond", "4GiB");
  await until(async () => (await figure(cluster, "compared_shards")) > 0);
  expect(await awaitedValue(cluster, wrong)).toBe(VALUE);
  const applied = async () => (await cluster.status(wrong))?.shards[0]?.appliedIndex;
  // The last entries of the repair may still be on their way.
  await until(async () => {
    const index = await applied();
    await Bun.sleep(2_000);
    return index !== undefined && (await applied()) === index;
  });
});

test.each([...atFullScale("follower"), "leader"])(
  "the wrong value of a %s in a state bucket is repaired unasked",
  async (role) => {
    const cluster = await start({}, ["--compare-bytes-per-second", "0"]);
    await fill(cluster, "INTEGRITY", "state");
    const before = await roots(cluster, 0);
    expect(before).toMatchObject({ bucket: "data", integrity: "state", verdict: "equal" });
    const wrong = await follower(cluster);
    await corrupt(cluster, wrong);
    const startMs = performance.now();
    if (role === "leader") await cluster.handOver(wrong);
    await until(
      async () => (await ownValue(cluster, wrong)) === VALUE && (await figure(cluster, "replica_differences")) > 0,
    );
    console.log(`${role}: repaired ${Math.round(performance.now() - startMs)} ms after its start`);
    await until(async () => (await roots(cluster, wrong)).verdict === "equal");
    const { root } = before.replicas[0];
    expect((await roots(cluster, wrong)).replicas).toMatchObject([{ root }, { root }, { root }]);
    await until(async () => (await differing(cluster, 0)).length === 0);
  },
);

test("the scrubber has a changed value of a ledger repaired, which no root shows", async () => {
  const cluster = await start({}, ["--compare-bytes-per-second", "0"]);
  await fill(cluster, "INTEGRITY", "ledger");
  const wrong = await follower(cluster);
  await corrupt(cluster, wrong);
  await until(async () => (await ownValue(cluster, wrong)) === VALUE);
  expect(await check(cluster)).toMatchObject({ code: 0 });
  expect((await cluster.end(wrong, "SIGTERM")).errors).toContain("the value of record 1500 was changed");
});

test("a ledger with a wrong root is repaired unasked, and goes on like the others", async () => {
  // The scrubber would find this record too.
  const cluster = await start({}, ["--compare-bytes-per-second", "0", "--scrub-bytes-per-second", "0"]);
  await fill(cluster, "INTEGRITY", "ledger");
  const client = await clientOf(cluster, await cluster.leader(), "data");
  await run(client, "SET", "last", "a last record, whose hash is a part of the root");
  await cluster.caughtUp(await cluster.leader());
  const wrong = await follower(cluster);
  await corrupt(cluster, wrong, Bun.SHA256.hash("a last record, whose hash is a part of the root") as Uint8Array);
  await until(async () => (await figure(cluster, "replica_differences")) > 0);
  await until(async () => (await roots(cluster, wrong)).verdict === "equal");
  await run(client, "SET", "one more", "value");
  expect(await roots(cluster, wrong)).toMatchObject({
    verdict: "equal",
    replicas: [0, 1, 2].map(() => ({ position: KEY_COUNT + 2 })),
  });
  expect(await check(cluster)).toMatchObject({ code: 0 });
});

test("a member that gets a ledger and a state by a snapshot has their roots, and signs them", async () => {
  const cluster = await start({}, ["--log-retain-bytes", "256KiB", "--log-level", "info"]);
  await fill(cluster, "INTEGRITY", "ledger", "BATCH", "7");
  const client = await clientOf(cluster, 0);
  const trust = (await run(client, "TRUST"))!;
  await run(client, "BUCKET", "CREATE", "state", "INTEGRITY", "state");
  await cluster.end(2, "SIGTERM");
  await cluster.handOver(0);
  for (const bucket of ["state", "data"]) {
    await run(client, "USE", bucket);
    for (let key = 0; key < 100; key++) await run(client, "SET", `long:${key}`, `${key}`.repeat(5000));
  }
  for (const command of ["FLUSH", "MERGE"]) await run(client, command);
  await cluster.restart(2);
  await cluster.caughtUp(0);
  // Every head now needs the signature of the member that has caught up.
  await cluster.end(1, "SIGTERM");
  for (const bucket of ["state", "data"]) {
    await run(client, "USE", bucket);
    await run(client, "SET", "later", "value");
    const { value } = await verifyProof((await run(client, "PROVE", "long:7"))!, trust, { bucket, key: "long:7" });
    expect(Buffer.from(value!).toString()).toBe("7".repeat(5000));
  }
  expect((await cluster.end(2, "SIGTERM")).errors).toContain("a snapshot was installed");
});

test("without a majority there is an alarm, and nothing changes until the key is written again", async () => {
  const cluster = await start();
  await fill(cluster);
  await corrupt(cluster, 1, VALUE, 0);
  await corrupt(cluster, 2, VALUE, 8);
  const values = () => Promise.all(cluster.nodes.map((node) => awaitedValue(cluster, node)));
  const before = await values();
  expect(new Set(before).size).toBe(3);
  const { code, output } = await check(cluster, 0, []);
  expect(code).toBe(3);
  expect(output).toContain("shard 0, bucket data: n1, n2, n3 differed in the key key:1500; there is no majority");
  expect(output).toContain("hash: none");
  await until(async () => (await differing(cluster, 2)).length === 3);
  expect(await (await get(cluster, 2, "/metrics")).text()).toContain('envelopedb_differing_replicas{shard="0"} 3\n');
  const doctor = Bun.spawn([...PROGRAM, "doctor", "--target", `127.0.0.1:${cluster.clientPorts[1]}`]);
  expect(await new Response(doctor.stdout).text()).toContain("Replicas of shard 0 differ: n1, n2, n3.");
  expect(await values()).toEqual(before);
  await run(await clientOf(cluster, 0, "data"), "SET", "key:1500", VALUE);
  expect(await check(cluster)).toMatchObject({ code: 0 });
  await until(async () => (await differing(cluster, 2)).length === 0);
});

test("two replicas that differ change nothing, also while the third is down", async () => {
  const cluster = await start();
  await fill(cluster);
  await cluster.end(2, "SIGTERM");
  await cluster.leader();
  expect(await check(cluster)).toMatchObject({ code: 4, result: "incomplete", unknown: [{ shard: 0, node: "n3" }] });
  await corrupt(cluster, 1);
  await cluster.leader();
  expect(await check(cluster)).toMatchObject({ code: 3, differences: [{ nodes: ["n1", "n2"], state: "noMajority" }] });
  expect(await awaitedValue(cluster, 0)).toBe(VALUE);
  expect(await awaitedValue(cluster, 1)).not.toBe(VALUE);
});

test("the hash depends on names, keys, values and expiry, and not on shards, replicas or the order of writes", async () => {
  const keys = Array.from({ length: KEY_COUNT }, (_, key) => `key:${key}`);
  const load = async (cluster: TestCluster, buckets: string[], order: string[]): Promise<RespClient> => {
    const client = await clientOf(cluster, 0);
    for (const bucket of buckets) {
      await run(client, "BUCKET", "CREATE", bucket);
      await run(client, "USE", bucket);
      await Promise.all(order.map((key) => run(client, "SET", key, bucket + key, "PXAT", "4000000000000")));
    }
    return client;
  };
  const [three, single] = [await start({ shards: 3 }), await start({ nodes: 1 })];
  await load(three, ["a", "b"], keys);
  const client = await load(single, ["dropped", "b", "a"], keys.toReversed());
  await run(client, "BUCKET", "DROP", "dropped");
  const { hash } = await check(three);
  expect(await check(single)).toMatchObject({ code: 0, hash, keys: 2 * KEY_COUNT });
  const hashes = new Set([hash]);
  for (const change of [
    ["PERSIST", "key:1"],
    ["APPEND", "key:1", "x"],
    ["RENAME", "key:1", "other"],
  ]) {
    await run(client, ...change);
    hashes.add((await check(single)).hash);
  }
  const value = (await run(client, "GETDEL", "other"))!;
  await run(client, "USE", "b");
  await run(client, "SET", "other", value);
  const step = await fetch(`http://${single.httpAddressOf(0)}/v1/cluster/check`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: "{}",
  });
  expect(step.status).toBe(200);
  expect(hashes.add((await check(single)).hash).size).toBe(5);
  for (const command of [
    ["CHECK", "nonsense"],
    ["ROOTS", "a"],
    ["ROOTS", "absent"],
  ])
    expect(await client.command("MEMBER", ...command)).toMatchObject({ kind: "error" });
  expect(await figure(single, "compared_shards")).toBe(0);
});

test("writes, expiry, transactions, compactions, long values and a snapshot raise no alarm", async () => {
  const flags = [
    "--compare-bytes-per-second",
    "16GiB",
    "--separate-value-bytes",
    "1KiB",
    "--log-retain-bytes",
    "256KiB",
  ];
  const cluster = await start({ shards: 2 }, flags);
  await fill(cluster, "CHANGES", "1m");
  const admin = await clientOf(cluster, 0);
  await run(admin, "BUCKET", "CREATE", "state", "INTEGRITY", "state");
  await run(admin, "BUCKET", "CREATE", "ledger", "INTEGRITY", "ledger");
  let isRunning = true;
  const write = async (bucket: string): Promise<void> => {
    const client = await clientOf(cluster, 0, bucket);
    for (let i = 0; isRunning; i++) {
      const key = (salt: number): string => `key:${(i * 7919 + salt * 104_729) % KEY_COUNT}`;
      const commands = [
        ["SET", key(1), "x".repeat((i * 37) % 3000), "PX", String(1 + (i % 300))],
        ["MSET", key(2), `${i}`, key(3), `${i}`, key(4), `${i}`],
        ["DEL", key(5)],
        ["APPEND", key(6), "more"],
        ["SET", `new:${i}`, `${i}`],
        ...(i % 200 === 199 && bucket === "0" ? [["FLUSHDB"]] : []),
      ];
      await Promise.all(commands.map((command) => client.command(...command)));
    }
  };
  const writers = Promise.all(["0", "data", "state", "ledger"].map(write));
  await cluster.end(2, "SIGTERM");
  await Bun.sleep(2_000);
  await cluster.restart(2);
  for (const node of [1, 2, 0, 1]) {
    await run(await clientOf(cluster, node), node === 2 ? "FLUSH" : "MERGE");
    expect(await check(cluster, node)).toMatchObject({ differences: [] });
  }
  await until(async () => (await figure(cluster, "compared_shards")) >= 20);
  isRunning = false;
  await writers;
  expect(await check(cluster)).toMatchObject({ code: 0 });
  for (const node of cluster.nodes) expect((await cluster.end(node, "SIGKILL")).errors).not.toContain("differ");
});
