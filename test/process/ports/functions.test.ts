/** Libraries in a cluster, in backups and in an upgrade, and their rights. */
import { expect, test } from "bun:test";
import { createClient } from "redis";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { until } from "../../until.ts";
import { resultOf } from "../backup/backup-kit.ts";
import { freePorts } from "../free-ports.ts";
import { isInHistory, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";

const RELEASE = "85815bf6";
const python = (process.env.PATH ?? "")
  .split(":")
  .map((directory) => Bun.which("python3", { PATH: directory }))
  .find((one) => one !== null && Bun.spawnSync([one, "-c", "import redis"]).success);

const library = (version) =>
  `#!lua name=l\nredis.register_function('f', function(keys) redis.call('incr', keys[1]) return '${version}' end)`;

/** Returns the reply, or the text of the error. */
async function ask(cluster, node, ...words) {
  const client = createClient({ url: `redis://127.0.0.1:${cluster.clientPorts[node]}` }).on("error", () => undefined);
  await client.connect();
  using _client = { [Symbol.dispose]: () => client.destroy() };
  return await client.sendCommand(words).catch((error) => error.message);
}

test("every node runs the new code, also one that was paused, and after a restart of all", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 1 });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  const load = (node, version) =>
    until(async () => (await ask(cluster, node, "FUNCTION", "LOAD", "REPLACE", library(version))) === "l");
  const call = (node) => ask(cluster, node, "FCALL", "f", "1", "n");
  for (const loader of cluster.nodes) {
    await load(loader, `v${loader}`);
    for (const node of cluster.nodes) expect(await call(node)).toBe(`v${loader}`);
  }
  expect(await ask(cluster, 0, "GET", "n")).toBe("9");
  const infos = await Promise.all(cluster.nodes.map((node) => ask(cluster, node, "INFO", "everything")));
  expect(infos.join()).toMatch(/scripts_run_by_leader:[1-9]/);
  expect(infos[0]).toContain("function_calls:3");
  if (python !== undefined) {
    const port = cluster.clientPorts[infos.findIndex((info) => /scripts_run_by_leader:[1-9]/.test(info))];
    const script = Bun.spawn([python, `${import.meta.dir}/redis-py-functions.py`, String(port)], { stderr: "pipe" });
    expect([await script.stderr.text(), await script.stdout.text()]).toEqual(["", "ok\n"]);
  }

  await call(2);
  cluster.signal(2, "SIGSTOP");
  await load(0, "late");
  cluster.signal(2, "SIGCONT");
  const replies = [];
  await until(async () => replies.push(await call(2)) > 0 && replies.at(-1) === "late");
  expect(replies).not.toContain("v2");
  for (const node of cluster.nodes) await cluster.kill(node);
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  for (const node of cluster.nodes) await until(async () => (await call(node)) === "late");
});

test("on the port for Redis Cluster, a change may arrive once for each master, and a call is redirected", async () => {
  const ports = await freePorts(2);
  const flagsOf = (node) => ["--redis-cluster", `127.0.0.1:${ports[node]}`];
  const cluster = await TestCluster.start({ nodes: 2, shards: 1, workers: 0, flagsOf });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  const masters = { clientPorts: ports };
  const toAll = (...words) => Promise.all(cluster.nodes.map((node) => ask(masters, node, "FUNCTION", ...words)));
  await until(async () => (await ask(cluster, 0, "FUNCTION", "LOAD", "REPLACE", library(0))) === "l");
  expect(await toAll("DELETE", "l")).toEqual(["OK", "OK"]);
  await until(async () => (await toAll("LOAD", library(1))).join() === "l,l");
  expect(await ask(masters, 0, "FUNCTION", "LOAD", library(2))).toContain("already exists");
  const leader = await cluster.leader();
  expect(await ask(masters, leader, "FCALL", "f", "1", "foo")).toBe("1");
  using follower = new RespPeer(ports[1 - leader]);
  await until(async () => (await follower.ask("FCALL f 1 foo")).startsWith("MOVED 12182"));
});

test.skipIf(!isInHistory(RELEASE))("storing waits for the last member of an upgrade", async () => {
  using old = unpackBuild(RELEASE);
  const cluster = await TestCluster.start({ nodes: 2, shards: 1, workers: 1, program: old.main });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.replace(0, MAIN);
  await until(async () => (await ask(cluster, 0, "FUNCTION", "FLUSH")) === "OK");
  expect(await ask(cluster, 0, "FUNCTION", "LOAD", library(1))).toContain("older version");
  await cluster.replace(1, MAIN);
  await until(async () => (await ask(cluster, 0, "FUNCTION", "LOAD", "REPLACE", library(1))) === "l");
});

test("a restore brings back the libraries, and replaces present ones only if it is told to", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 2 });
  await using to = await serve({ shards: 1 });
  await from.ask("FUNCTION", "LOAD", library("saved"));
  await resultOf(from.cli, "backup", place.path);
  await to.ask("FUNCTION", "LOAD", library("present"));
  expect((await resultOf(to.cli, "restore", place.path)).notes.join()).toContain("Library l already exists");
  expect(await to.ask("FCALL", "f", "1", "n")).toBe("present");
  await resultOf(to.cli, "restore", place.path, "--replace");
  expect(await to.ask("FCALL", "f", "1", "n")).toBe("saved");
});
