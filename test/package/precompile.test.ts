/** `precompile` in an installed package: what uses the bytecode, and when the source runs instead. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { follow } from "../cli/cluster/followed-cluster.ts";
import {
  linkDependencies,
  pack,
  ROOT,
  removeProjects,
  run,
  succeed,
  temporaryProject,
  unpack,
} from "./installed-project.ts";

const BUN = process.execPath;
const HOME = "node_modules/envelopedb";
const MAIN = `${HOME}/src/main.ts`;

/** Prints the files that it has loaded and started as threads. It has no top-level await, which CommonJS lacks. */
const PROGRAM = `
import threads from "node:worker_threads";
import { bytes, open } from "envelopedb";
import { ConflictError, connect } from "envelopedb/client";

const started = [];
threads.Worker = class extends threads.Worker {
  constructor(file, options) {
    super(file, options);
    started.push(String(file).split("/").at(-1));
  }
};

async function main() {
  const db = await open({ path: "./data-" + process.pid, workers: 1, compactors: 1, memtableBytes: 32 * 1024 * 1024 });
  const bucket = db.bucket("0", { codec: bytes });
  await bucket.put("a", Uint8Array.of(7));
  const refused = await bucket.put("a", Uint8Array.of(8), { ifAbsent: true }).catch((error) => error);
  const { client, http } = await db.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" });
  const far = await connect({ nodes: [client] });
  const [value] = await far.bucket("0", { codec: bytes }).get("a");
  const page = (await fetch("http://" + http + "/console/")).status;
  await far.close();
  await db.close();
  const isSource = Object.keys(require.cache).some((file) => file.endsWith("src/node/node-core.ts"));
  console.log(JSON.stringify({ works: [value, refused instanceof ConflictError, page], isSource, started }));
}
main();
`;
const WORKS = [7, true, 200];
const FROM_SOURCE = { works: WORKS, isSource: true, started: ["compactor.worker.ts", "shard.worker.ts"] };
const FROM_BYTECODE = { works: WORKS, isSource: false, started: ["compactor.cjs", "shard.cjs"] };

let tarball;
/** The project that the tests share. It has bytecode. */
let project;

const outcome = (directory = project) => JSON.parse(succeed([BUN, "program.ts"], directory));
const check = (directory = project) => run([BUN, MAIN, "precompile", "--check"], directory);

function newProject() {
  const directory = temporaryProject({ "program.ts": PROGRAM });
  unpack(tarball, directory, "envelopedb");
  linkDependencies(directory);
  return directory;
}

/** Changes a file of the package until the end of the block. */
function changed(path, change) {
  const file = join(project, HOME, path);
  const before = readFileSync(file);
  writeFileSync(file, change(Buffer.from(before)));
  return { [Symbol.dispose]: () => writeFileSync(file, before) };
}

beforeAll(() => {
  tarball = pack(ROOT, temporaryProject());
  project = newProject();
  succeed([BUN, MAIN, "precompile"], project);
});

afterAll(removeProjects, 120_000);

test("nothing is built unasked", () => {
  const own = newProject();
  expect(outcome(own)).toEqual(FROM_SOURCE);
  expect(check(own)).toMatchObject({ code: 1, out: expect.stringContaining("no bytecode has been built") });
  expect(existsSync(join(own, HOME, "precompiled"))).toBe(false);
});

test("two builds at once leave bytecode that the library and its threads use", async () => {
  const own = newProject();
  const builds = [0, 1].map(() => Bun.spawn([BUN, MAIN, "precompile"], { cwd: own, stdout: "ignore" }));
  expect(await Promise.all(builds.map(({ exited }) => exited))).toEqual([0, 0]);
  expect(readdirSync(join(own, HOME, "precompiled")).filter((name) => name.startsWith("draft"))).toEqual([]);
  expect(outcome(own)).toEqual(FROM_BYTECODE);
  expect(check(own).code).toBe(0);
});

test("it keeps the real timers, which a program replaces between the import and open", () => {
  const program = `import { open } from "envelopedb";
    for (const name of ["setTimeout", "setImmediate", "queueMicrotask"])
      globalThis[name] = Object.assign(() => 0, { clock: {} });
    const db = await open({ path: ":memory:" });
    await db.bucket("0").put("k", 1);
    console.log(await db.bucket("0").get("k"));
    await db.close();`;
  writeFileSync(join(project, "faked.ts"), program);
  expect(succeed([BUN, "faked.ts"], project).trim()).toBe("1");
});

test("a node uses it, and reports a wrong setting as usual", async () => {
  writeFileSync(
    join(project, "loaded.ts"),
    'process.on("exit", () => console.log(Object.keys(require.cache).join()));',
  );
  const ports = ["--client", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];
  const command = [BUN, "--preload", "./loaded.ts", MAIN, "node", "--data", "node", "--workers", "1", ...ports];
  await using node = Bun.spawn(command, { cwd: project, stdout: "pipe", stderr: "ignore" });
  const out = follow(node.stdout);
  const [, address] = await out.until(/ready on (\S+)\n/);
  const client = new Bun.RedisClient(`redis://${address}`);
  expect(await client.send("HSET", ["a", "b", "c"])).toBe(1);
  client.close();
  node.kill("SIGTERM");
  const [loaded] = await out.until(/.*src\/main\.ts.*\n/);
  expect(loaded).toContain("precompiled/node.cjs");
  expect(loaded).not.toContain("node-core.ts");
  const refused = run([BUN, MAIN, "node", "--workers", "many"], project);
  expect(refused).toMatchObject({ code: 2, errors: expect.stringContaining("envelopedb: CONFIG: ") });
});

test("a copy with other times uses it too", () => {
  const copy = temporaryProject();
  cpSync(project, copy, {
    recursive: true,
    filter: (path) => !/\/(data-\d+|node)$/.test(path) || path.includes("src"),
  });
  utimesSync(join(copy, HOME, "src/node/node-core.ts"), 1, 1);
  expect(outcome(copy)).toEqual(FROM_BYTECODE);
});

test.each([
  ["src/core/stamp.ts", "stamp.ts has changed", (bytes) => bytes.toString().replace("/**", "/* ")],
  ["precompiled/manifest.json", "another version of Bun", (bytes) => bytes.toString().replace(Bun.revision, "0")],
  ["precompiled/manifest.json", "cannot be checked", (bytes) => bytes.subarray(0, 100)],
])("the source runs after a change of %s: %s", (path, reason, change) => {
  using _ = changed(path, change);
  expect(check()).toMatchObject({ code: 1, out: expect.stringContaining(reason) });
  expect(outcome()).toEqual(FROM_SOURCE);
});

test("only the damaged part runs from its source", () => {
  using _ = changed("precompiled/library.cjs.jsc", (bytes) => bytes.fill(0x55, 1000, 1_000_000));
  expect(check()).toMatchObject({ code: 1, out: expect.stringContaining("library.cjs.jsc is damaged") });
  expect(outcome()).toEqual({ ...FROM_BYTECODE, isSource: true });
});

test("an application that is compiled to bytecode runs without the package", () => {
  const empty = temporaryProject();
  succeed([BUN, "build", "--compile", "--bytecode", "program.ts", "--outfile", join(empty, "app")], project);
  using _ = changed("workers/shard.worker.ts", () => "throw new Error('the application has used the package')");
  const { works, started } = JSON.parse(succeed([join(empty, "app")], empty));
  expect(works).toEqual(WORKS);
  expect(started.join()).not.toMatch(/\.cjs|\.ts/);
});

test("a build under a strict umask is as readable as the package, and removes an old draft", () => {
  const own = newProject();
  const directory = join(own, HOME, "precompiled");
  mkdirSync(join(directory, "draft-killed"), { recursive: true });
  chmodSync(directory, 0o755);
  utimesSync(join(directory, "draft-killed"), 1, 1);
  succeed(["sh", "-c", 'umask 077; exec "$@"', "sh", BUN, MAIN, "precompile"], own);
  const modes = readdirSync(directory).map((name) => statSync(join(directory, name)).mode & 0o777);
  expect(new Set(modes)).toEqual(new Set([0o644]));
});
