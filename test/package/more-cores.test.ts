/** Programs give the same results with the installed package in memory, on a node with twelve cores and on a cluster. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { follow, freeBasePort } from "../cli/cluster/followed-cluster.ts";
import { expectExamplesToRun } from "./examples.ts";
import {
  linkDependencies,
  pack,
  removeProjects,
  ROOT,
  succeed,
  temporaryProject,
  unpack,
} from "./installed-project.ts";

/** It has a unique index, a quota and a cache. */
const APPLICATION = `
import { connect, open } from "envelopedb";

const address = process.env.ENVELOPEDB;
await using db = address ? await connect({ nodes: [address] }) : await open(":memory:");
const outcome = (call) => call.then(() => "stored", ({ code }) => code);
const value = "v".repeat(100_000);

await db.buckets.create("users");
const users = db.bucket("users");
await users.indexes.create("byEmail", { fields: { email: "string" }, unique: true });
const signUps = [];
for (const name of ["ann", "bob"]) signUps.push(await outcome(users.put(name, { email: "a@example.com" })));

await db.buckets.create("uploads", { quotaBytes: "1MiB" });
const uploads = db.bucket("uploads").asList("all");
const pushes = [];
for (let i = 0; i < 14; i++) pushes.push(await outcome(uploads.push(value)));

await db.buckets.create("pages", { quotaBytes: "1MiB", evict: "lru" });
const pages = db.bucket("pages");
for (let i = 0; i < 6; i++) await pages.asHash("large").set(String(i), value);
const fieldCount = await pages.asHash("large").size();
for (let i = 0; i < 20; i++) await pages.put(String(i), value);
const cached = [await pages.has("large"), await pages.has("19")];

console.log(JSON.stringify({ signUps, pushes: [pushes[8], pushes[13]], fieldCount, cached }));
`;

/** With an address it uses that server, and otherwise a database in memory. */
function expectApplicationToRun(address = "") {
  expect(JSON.parse(succeed([process.execPath, "application.ts"], project, { ENVELOPEDB: address }))).toEqual({
    signUps: ["stored", "DUPLICATE"],
    pushes: ["stored", "QUOTA_EXCEEDED"],
    fieldCount: 6,
    cached: [false, true],
  });
}

let project;

beforeAll(() => {
  project = temporaryProject({ "application.ts": APPLICATION });
  unpack(pack(ROOT, temporaryProject()), project, "envelopedb");
  linkDependencies(project);
});

afterAll(removeProjects, 120_000);

function start(...args) {
  const env = { ...process.env, ENVELOPEDB_ELECTION_MS: "1500" };
  const command = [process.execPath, "node_modules/envelopedb/src/main.ts", ...args];
  return Bun.spawn(command, { cwd: project, env, stdin: "pipe", stdout: "pipe", stderr: "ignore" });
}

test("the application runs in memory", () => expectApplicationToRun());

test("the application and the examples run on twelve cores, where a bucket is spread only on request", async () => {
  const base = await freeBasePort();
  const address = `127.0.0.1:${base}`;
  const ports = ["--client", address, "--peer", `127.0.0.1:${base + 100}`, "--http", "127.0.0.1:0"];
  await using node = start("node", "--data", "one", "--cores", "12", "--memory-bytes", "4GiB", ...ports);
  await follow(node.stdout).until(/ready on /);
  expectApplicationToRun(address);
  expectExamplesToRun(project, 1, address);
  await using db = await connect({ nodes: [address] });
  const cases = [
    [{ quotaKeys: 9 }, 1],
    [{ maxmemory: "2MiB" }, 1],
    [{ quotaKeys: 9, placement: "spread" }, 4],
    [{ quotaBytes: 0, rate: 9 }, 1],
  ];
  for (const [i, [settings, width]] of cases.entries()) {
    await db.buckets.create(`b${i}`, settings);
    expect(await db.buckets.list()).toContainEqual(expect.objectContaining({ name: `b${i}`, width }));
  }
});

test("the application runs on a cluster", async () => {
  const base = await freeBasePort();
  await using cluster = start("cluster", "--data", "three", "--base-port", String(base));
  await follow(cluster.stdout).until(/leaders: shard 0 n\d/);
  expectApplicationToRun(`127.0.0.1:${base + 1}`);
});
