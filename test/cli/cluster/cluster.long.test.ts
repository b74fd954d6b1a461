import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { freePorts } from "../../process/free-ports.ts";
import { until } from "../../until.ts";
import { runMain, spawnMain, temporaryDirectory } from "../run-main.ts";
import { follow, freeBasePort, isListening } from "./followed-cluster.ts";

/** Shared machines stall for longer than a usual election timeout. */
const PATIENT = { ENVELOPEDB_ELECTION_MS: "1500", ENVELOPEDB_HEARTBEAT_MS: "150" };
test("three processes make a cluster, a death is reported and survived, and all stop together", async () => {
  using directory = temporaryDirectory();
  const base = await freeBasePort();
  const cluster = spawnMain(["cluster", "--data", directory.path, "--base-port", String(base)], PATIENT);
  const out = follow(cluster.stdout);
  const err = follow(cluster.stderr);
  expect((await out.until(/leaders: shard 0 (n\d)/))[1]).toBe("n1");
  const cli = (node: number, line: string) => runMain(["cli", "--target", `127.0.0.1:${base + node - 1}`, "-c", line]);
  expect(await cli(1, 'SET user:1 {"name": "Alice"}')).toMatchObject({ code: 0, out: "OK\n" });
  const [, pid = ""] = await out.until(/n3 .* (\d+)\n/);
  process.kill(Number(pid), "SIGKILL");
  await err.until(/n3 has died \(signal SIGKILL\)/);
  for (;;) {
    const read = await cli(2, "GET user:1");
    if (read.out === '{"name": "Alice"}\n') break;
    // While a new leader is elected, the answer is an invitation to try again, and nothing else.
    expect(read.out).toMatch(/^(TRYAGAIN|UNKNOWN)/);
  }
  cluster.kill("SIGTERM");
  expect(await cluster.exited).toBe(0);
  expect(await Promise.all([0, 1, 2].map((i) => isListening(base + i)))).toEqual([false, false, false]);
});

test("cluster shards outlasts the node that it talks to, and the grown cluster starts again", async () => {
  using directory = temporaryDirectory();
  const base = await freeBasePort();
  const addresses = [0, 1, 2].map((i) => `127.0.0.1:${base + i}`);
  const start = async () => {
    const flags = ["--data", directory.path, "--base-port", String(base), "--workers", "0"];
    const child = spawnMain(["cluster", ...flags], PATIENT);
    const stop = async (): Promise<void> => {
      child.kill("SIGTERM");
      await child.exited;
    };
    return { out: follow(child.stdout), [Symbol.asyncDispose]: stop };
  };
  {
    await using cluster = await start();
    const [, pid = ""] = await cluster.out.until(/n3 .* (\d+)\n[\s\S]*leaders: shard 0 n\d/);
    await using db = await connect({ nodes: addresses.slice(0, 1), timeoutMs: 60_000 });
    await db.bucket("0").put("k", 1);
    const growing = runMain(["cluster", "shards", "2", "--yes", "--target", addresses[2]]);
    await until(async () => (await db.growth.status()).shardCount === 2);
    process.kill(Number(pid), "SIGKILL");
    expect(await growing).toMatchObject({ code: 0, out: expect.stringContaining("Done") });
  }
  await using cluster = await start();
  await cluster.out.until(/leaders: .*shard 1 n\d/);
  await using db = await connect({ nodes: addresses, timeoutMs: 60_000 });
  expect([await db.bucket("0").get("k"), (await db.buckets.list())[0].width]).toEqual([1, 2]);
});

test("nodes end when the process that started them is killed", async () => {
  using directory = temporaryDirectory();
  const base = await freeBasePort();
  const cluster = spawnMain(["cluster", "--data", directory.path, "--base-port", String(base)], PATIENT);
  await follow(cluster.stdout).until(/leaders: /);
  cluster.kill("SIGKILL");
  await cluster.exited;
  const someListen = async (): Promise<boolean> => {
    const found = await Promise.all([0, 1, 2].map((i) => isListening(base + i)));
    return found.includes(true);
  };
  while (await someListen()) await Bun.sleep(50);
});

test("a node stops cleanly on SIGTERM, after one line that says where it serves", async () => {
  using directory = temporaryDirectory();
  const addresses = ["--client", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];
  const node = spawnMain(["node", ...addresses, "--data", directory.path], PATIENT);
  const [ready] = await follow(node.stdout).until(/^.*\n/);
  expect(ready).toMatch(/^n1 ready on 127\.0\.0\.1:\d+\n$/);
  node.kill("SIGTERM");
  expect(await node.exited).toBe(0);
});

test("with --tls all ports have it, by certificates that are made once, and its own commands are told so", async () => {
  using directory = temporaryDirectory();
  const base = await freeBasePort();
  const authority = `${directory.path}/certs/ca.pem`;
  const serials: string[] = [];
  for (let round = 0; round < 2; round++) {
    const flags = ["cluster", "--tls", "--data", directory.path, "--base-port", String(base)];
    const cluster = spawnMain(flags, PATIENT);
    const out = follow(cluster.stdout);
    await out.until(/leaders: shard 0 n\d/);
    const target = `127.0.0.1:${base}`;
    const known = await runMain(["cli", "--target", target, "--tls-authority", authority, "-c", "INCR starts"]);
    expect(known).toMatchObject({ code: 0, out: `${round + 1}\n` });
    const plain = await runMain(["cli", "--target", target, "-c", "INCR starts"]);
    expect(plain.code).toBe(1);
    expect(plain.out + plain.err).toMatch(/^[^\n]*the port speaks TLS: connect with it[^\n]*\n$/);
    const login = await runMain(["cli", "--target", target, "-c", "PING"], "", { ENVELOPEDB_PASSWORD: "any-password" });
    expect(login.out + login.err).toContain("the port speaks TLS: connect with it (--tls,");
    const load = await runMain(["bench", "--target", target, "--ops", "10"]);
    expect(load).toMatchObject({ code: 1, out: "", err: expect.stringContaining(": PROTOCOL: ") });
    const stranger = await runMain(["cli", "--target", target, "--tls", "-c", "INCR starts"]);
    expect(stranger).toMatchObject({ code: 1, out: "" });
    const health = await fetch(`https://127.0.0.1:${base + 200}/health`, { tls: { ca: Bun.file(authority) } });
    expect(health.status).toBe(200);
    serials.push(await Bun.file(`${directory.path}/certs/n2.pem`).text());
    cluster.kill("SIGTERM");
    expect(await cluster.exited).toBe(0);
  }
  expect(serials[0]).toBe(serials[1] ?? "");
});

test("the commands for members give codes that say what is wrong, and the status as JSON", async () => {
  await using db = await open({ path: ":memory:" });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  const run = (...args: string[]) => runMain(["cluster", ...args, "--target", client]);
  const status = await run("status", "--json");
  expect(status).toMatchObject({ code: 0, err: "" });
  const member = { name: "n1", id: 1, state: "member", connected: true, unreachableSince: null, leads: 1 };
  const shard = { shard: 0, leader: "n1", voters: ["n1"], learners: [] };
  expect(JSON.parse(status.out)).toMatchObject({ members: [member], shards: [shard] });
  expect(await run("remove", "nosuch")).toMatchObject({ code: 1, err: expect.stringContaining(": NO_MEMBER: ") });
  expect((await run("transfer", "0", "nosuch")).err).toContain(": NO_MEMBER: ");
  expect((await run("transfer", "9", "n1")).err).toContain(": INVALID_ARGUMENT: there is no shard 9");
  const secured = await run("status", "--tls");
  expect(secured).toMatchObject({ code: 1, out: "" });
  expect(secured.err).toMatch(/^[^\n]*as at a port without TLS: try it without --tls[^\n]*\n$/);
});

test("the first node takes the lead from the node that was elected, before it reports that it is ready", async () => {
  using directory = temporaryDirectory();
  const base = await freeBasePort();
  await using nodes = new AsyncDisposableStack();
  const start = async (i, ...flags) => {
    const place = [String(base + i), "--base-port", String(base), "--data", directory.path];
    const node = nodes.use(spawnMain(["node", ...place, ...flags], PATIENT));
    await follow(node.stdout).until(/ready on/);
    return node;
  };
  const leaderAt = async (i) =>
    (await (await fetch(`http://127.0.0.1:${base + 200 + i}/status`)).json()).shards[0].leader;
  const [first] = await Promise.all([0, 1, 2].map((i) => start(i)));
  for (const i of [0, 1, 2]) await until(async () => (await leaderAt(i)) !== null);
  first.kill("SIGTERM");
  await first.exited;
  await until(async () => ["n2", "n3"].includes(await leaderAt(1)));
  await start(0, "--lead");
  expect(await leaderAt(0)).toBe("n1");
});

test("variables give the target and TLS, flags and --data override them, and cluster wait has its exit codes", async () => {
  using directory = temporaryDirectory();
  await (await open({ path: directory.path })).close();
  await using db = await open({ path: ":memory:" });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  const [closed] = await freePorts(1);
  const run = (line: string, variables = {}) =>
    runMain(line.split(" "), "", { ENVELOPEDB_TARGET: client, ...variables });
  const wrong = { ENVELOPEDB_TARGET: `127.0.0.1:${closed}`, ENVELOPEDB_TARGET_TLS_AUTHORITY: "missing.pem" };
  const done = { code: 0, err: "", out: "Every member is up and has caught up.\n" };
  expect(await run("cluster wait", { ENVELOPEDB_TARGET_TLS: "off" })).toEqual(done);
  expect(await run(`cluster wait --target ${client} --no-tls`, wrong)).toEqual(done);
  expect(await run(`cli --data ${directory.path} -c PING`, wrong)).toEqual({ code: 0, err: "", out: "PONG\n" });
  expect((await run("cluster status")).out).toEndWith("\n\nLeader priorities: n1 1\n");
  const login = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "not-the-password" };
  const fails = async (variables: object, code: number, text: string) =>
    expect(await run("cluster wait --timeout 0s", variables)).toEqual({
      code,
      out: "",
      err: expect.stringContaining(text),
    });
  await fails({ ENVELOPEDB_TARGET: wrong.ENVELOPEDB_TARGET }, 4, "no target can be reached");
  await fails({ ENVELOPEDB_TARGET_TLS: "on" }, 4, "no TLS handshake");
  await fails({ ENVELOPEDB_TARGET_TLS: "yes" }, 2, "ENVELOPEDB_TARGET_TLS is invalid");
  await fails(login, 4, "no first user yet");
  await runMain(["cli", "--target", client, "-c", "USER ADD root PASSWORD the-password ROLES cluster"]);
  await fails(login, 1, "WRONGPASS");
});

test("the timeout of cluster wait ends a request that gets no answer", async () => {
  using silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  expect(await runMain(["cluster", "wait", "--timeout", "1s", "--target", `127.0.0.1:${silent.port}`])).toMatchObject({
    code: 4,
    err: expect.stringMatching(/^Timed out .*: The cluster has not answered.\n$/),
  });
});
