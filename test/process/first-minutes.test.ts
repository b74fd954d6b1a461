/** What a new user types and gets wrong: members by their ports, files of settings, variables, and a first benchmark. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { follow, freeBasePort } from "../cli/cluster/followed-cluster.ts";
import { runMain, temporaryDirectory } from "../cli/run-main.ts";
import { serve } from "../cli/import/served-database.ts";
import { until } from "../until.ts";
import { PROGRAM } from "../program.ts";

const ANY_PORTS = ["--client", "--peer", "--http"].flatMap((flag) => [flag, "127.0.0.1:0"]);
const running: Bun.Subprocess[] = [];
let folder: ReturnType<typeof temporaryDirectory>;
let base: number;

beforeEach(async () => {
  folder = temporaryDirectory();
  base = await freeBasePort();
});
afterEach(async () => {
  await stopAll();
  folder[Symbol.dispose]();
});

async function stopAll(): Promise<void> {
  for (const child of running) child.kill();
  await Promise.all(running.splice(0).map(({ exited }) => exited));
}

function start(args: readonly string[], env: object = {}) {
  const environment = { ...process.env, HOME: join(folder.path, "home"), ...env };
  const child = Bun.spawn([...PROGRAM, ...args], { cwd: folder.path, env: environment, stderr: "pipe" });
  running.push(child);
  return { child, out: follow(child.stdout), err: follow(child.stderr) };
}

async function refused(args: readonly string[], reason: RegExp): Promise<void> {
  const { child, out, err } = start(args);
  await Promise.race([
    err.until(reason),
    out.until(/ready/).then(
      () => expect.unreachable(),
      () => err.until(reason),
    ),
  ]);
  expect(await child.exited).toBe(2);
}

async function member(index: number, ...flags: string[]) {
  const node = start(["node", String(base + index), "--base-port", String(base), ...flags]);
  await node.out.until(new RegExp(`n${index + 1} ready on 127.0.0.1:${base + index}`));
  return node;
}

const ask = async (index: number, line: string) =>
  (await runMain(["cli", "-t", `127.0.0.1:${base + index}`, "-c", line])).out.trim();
const answers = (index: number, line: string, reply: string) => until(async () => (await ask(index, line)) === reply);

test("node PORT is a member of what cluster starts, and --clear empties only its own directory", async () => {
  const startAll = async (...cleared: number[]) => {
    await stopAll();
    for (const index of [0, 1, 2]) await member(index, ...(cleared.includes(index) ? ["--clear"] : []));
  };
  await startAll(0);
  for (const index of [0, 1, 2]) await answers(index, "SET a 1", "OK");
  // A cleared member cannot hand over its keys of this bucket, and its removal must not wait for that.
  expect(await ask(0, "BUCKET CREATE carts CONSISTENCY quorum")).toBe("OK");
  await stopAll();
  writeFileSync(join(folder.path, "data/n1/default-open.mark"), "");
  await startAll(0);
  expect(existsSync(join(folder.path, "data/n1/default-open.mark"))).toBe(false);
  await answers(0, "GET a", "1");
  await refused(["node", String(base), "--base-port", String(base), "--clear"].concat("--id", "x"), /follows from/);
  await stopAll();
  await start(["cluster", "--base-port", String(base)]).out.until(/leaders: shard 0 n\d/);
  await answers(0, "GET a", "1");
  await startAll(0, 1, 2);
  await answers(0, "DBSIZE", "0");
  await refused(["node", ...ANY_PORTS], /members of a cluster.*node 9001.*--data/);
  await refused(["node", "--clear", ...ANY_PORTS], /need a member's port/);
  await refused(["node", String(base + 3), "--base-port", String(base)], /--nodes/);
  expect(readdirSync(join(folder.path, "data")).sort()).toEqual(["n1", "n2", "n3"]);
});

test("--clear deletes nothing if the running members would not take the member back without a login, and rejoins with one", async () => {
  for (const index of [0, 1, 2]) await member(index);
  await answers(0, "SET a 1", "OK");
  expect(await ask(0, "USER ADD root PASSWORD a-long-password ROLES admin,cluster")).toBe("OK");
  const third = running.pop()!;
  third.kill();
  await third.exited;
  await until(async () => (await fetch(`http://127.0.0.1:${base + 200}/health/ready`)).ok);
  await refused(
    ["node", String(base + 2), "--base-port", String(base), "--clear"],
    /nothing was cleared.*ENVELOPEDB_USER/,
  );
  expect(existsSync(join(folder.path, "data/n3/node.meta"))).toBe(true);

  const login = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "a-long-password" };
  const { out } = start(["node", String(base + 2), "--base-port", String(base), "--clear"], login);
  await out.until(/ready.*ready/s);
  const read = ["cli", "-t", `127.0.0.1:${base + 2}`, "-c", "GET a"];
  await until(async () => (await runMain(read, "", login)).out === "1\n");
});

test("a misspelt variable or an open peer port stops a node before it creates anything", async () => {
  const node = ["node", "--data", join(folder.path, "new"), ...ANY_PORTS];
  const open = await runMain([...node, "--exit-with-parent", "--peer", "0.0.0.0:0"]);
  expect(open).toMatchObject({ code: 2, err: expect.stringMatching(/tlsPeer.*ENVELOPEDB_INSECURE_PEERS=true/) });
  const empty = await runMain(["cluster", "status"], "", { ENVELOPEDB_ENCRYPTION_KEY_FILE: "" });
  expect(empty).toMatchObject({ code: 2, err: expect.stringContaining("KEY_FILE is empty") });
  const { child, err } = start(node, { ENVELOPEDB_ENCRYPTION_KEYFILE: "master.key" });
  await err.until(/CONFIG: .*did you mean ENVELOPEDB_ENCRYPTION_KEY_FILE/);
  expect([await child.exited, existsSync(join(folder.path, "new"))]).toEqual([2, false]);
  await start([...node, "--peer", "0.0.0.0:0", "--insecure-open", "true"]).out.until(/ready/);
});

test("no cluster is created inside the directory of a single node", async () => {
  await start(["node", ...ANY_PORTS]).out.until(/ready/);
  await stopAll();
  for (const words of [["cluster"], ["cluster", "--clear"], ["node", `${base}`]])
    await refused([...words, "--base-port", `${base}`], /holds the database of one node.*--join/);
  expect(existsSync(join(folder.path, "data/n1"))).toBe(false);
});

test("a single node's database opens beside members, and a dead leader has no lag", async () => {
  await start(["node", "--data", "single", ...ANY_PORTS]).out.until(/ready/);
  await member(0);
  await stopAll();
  renameSync(join(folder.path, "data/n1"), join(folder.path, "single/n1"));
  renameSync(join(folder.path, "single"), join(folder.path, "data"));
  const nodes = await Promise.all([0, 1, 2].map((index) => member(index)));
  await start(["node", ...ANY_PORTS]).out.until(/ready/);
  await answers(0, "SET a 1", "OK");
  const shardsAt = async (index: number) =>
    JSON.parse(await ask(index, "REPORT FIGURES")).nodes.map(({ report }) => report?.shards[0]);
  const leader = (await shardsAt(0)).findIndex(({ role }) => role === "leader");
  nodes[leader].child.kill("SIGKILL");
  await answers((leader + 1) % 3, "SET a 2", "OK");
  const { lags } = (await shardsAt((leader + 1) % 3)).find((shard) => shard?.role === "leader");
  expect(lags).toHaveLength(1);
  expect(lags[0].name).not.toBe(`n${leader + 1}`);
});

test("a setting below [peers] is refused before anything is created", async () => {
  for (const line of ['http = "127.0.0.1:0"', "shards = 2"]) {
    writeFileSync(join(folder.path, "node.toml"), `[peers]\nn1 = "127.0.0.1:${base}"\n\n${line}\n`);
    await refused(["node", "--config", "node.toml", ...ANY_PORTS], /is a setting and belongs above \[peers\].*line 4/);
  }
  expect(existsSync(join(folder.path, "data"))).toBe(false);
});

test("~ is the home directory, but a database in a directory of that name stays in use", async () => {
  writeFileSync(join(folder.path, "node.toml"), 'data = "~/db"\n');
  const args = ["node", "--config", "node.toml", ...ANY_PORTS];
  await start(args).out.until(/ready/);
  await stopAll();
  mkdirSync(join(folder.path, "~"));
  renameSync(join(folder.path, "home/db"), join(folder.path, "~/db"));
  const { out, err } = start(args);
  await Promise.all([out.until(/ready/), err.until(/~\/db exists and is used/)]);
  expect(existsSync(join(folder.path, "home/db"))).toBe(false);
});

test("unknown and quoted variables get a warning without their values, and empty ones are unset", async () => {
  const env = {
    ENVELOPEDB_USERNAME: "ann",
    ENVELOPEDB_DATA: '"db"',
    ENVELOPEDB_JOIN: "",
    ENVELOPEDB_CONFIG: "",
  };
  const { out, err } = start(["node", ...ANY_PORTS], env);
  await out.until(/ready/);
  await stopAll();
  await err.until(/USERNAME is ignored.*mean ENVELOPEDB_USER\?/);
  await err.until(/quotes in ENVELOPEDB_DATA/);
  const version = await runMain(["version"], "", { ENVELOPEDB_PASSWD: "secret", ENVELOPEDB_SOURCE_PASSWORD: "x" });
  expect(version.err).toMatch(/^envelopedb: warning: ENVELOPEDB_PASSWD is ignored[^\n]*PASSWORD\?\n$/);
});

test("bench says what missed; with --scratch nothing does, and after Ctrl-C it reports and drops its bucket", async () => {
  await using server = await serve({ shards: 1 });
  const buckets = await server.ask("LIST", "BUCKETS");
  expect((await runMain(["bench", "-t", server.address, "--reads", "1", "--ops", "200"])).out).toContain(
    "100% of 200 reads missed",
  );
  const { child, out, err } = start([
    "bench",
    "-t",
    server.address,
    "--scratch",
    "--keys",
    "2000",
    "--seconds",
    "600",
    "--json",
  ]);
  await err.until(/bench: \d+% [\d,]+ operations/);
  child.kill("SIGINT");
  expect(await child.exited).toBe(130);
  const { ops, readCount, misses, errorCount } = JSON.parse((await out.until(/.*\n/))[0]);
  expect([ops > 0, readCount > 0, misses, errorCount]).toEqual([true, true, 0, 0]);
  expect([await server.ask("LIST", "BUCKETS"), await server.ask("DBSIZE")]).toEqual([buckets, "0"]);
  const written = await runMain(["bench", "-t", server.address, "--reads", "0", "--ops", "50"]);
  expect(written.out).toContain("stay in the bucket 0");
});
