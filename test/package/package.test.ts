/**
 * The package as others get it: packed, unpacked into a project of its own beside its dependencies, and used by its name, under Bun
 * and, as far as the client goes, under Node.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import pino from "pino";
import manifest from "../../package.json" with { type: "json" };
import threadLog from "../../packaging/thread-log.cjs";
import { ledger, TRUST } from "../proofs/model.ts";
import {
  link,
  linkDependencies,
  pack,
  removeProjects,
  ROOT,
  run,
  succeed,
  temporaryProject,
  unpack,
} from "./installed-project.ts";

const BUN = process.execPath;
const HAS_NODE = Bun.which("node") !== null;

/** Opens, serves itself, and lets another process in; under Node too, if there is one. */
const PROGRAM = `
import { open } from "envelopedb";
import { connect, ConflictError } from "envelopedb/client";

const db = await open({ path: "./data-" + process.pid, workers: 1, compactors: 1, memtableBytes: 32 * 1024 * 1024 });
await db.buckets.create("users");
await db.bucket("users").put("ann", { name: "Ann" });
const { client } = await db.serve({ client: "127.0.0.1:0" });
const over = await connect({ nodes: [client] });
await over.queue("names").add((await over.bucket("users").get("ann"))?.name);
const name = await new Promise((resolve) => db.queue("names").work((job) => resolve(job.value)));
const refused = await db.bucket("users").put("ann", { name: "x" }, { ifAbsent: true }).catch((error) => error);
await over.close();
const node = process.argv[2] === undefined ? "" : await new Response(Bun.spawn(["node", process.argv[2], client]).stdout).text();
await db.close();
console.log(JSON.stringify({ name, refused: refused instanceof ConflictError, node }));
`;

/** The name passes through a job and a message. */
const far = (client) => `
import { connect } from "${client}";
const db = await connect({ nodes: [process.argv[2]] });
const names = db.subscribe("names");
await names.ready;
const greetings = db.queue("greetings");
await db.transaction((tx) => tx.queue(greetings).add("ann"));
const worker = greetings.work(async (job) => {
  const { name } = await db.bucket("users").get(job.value);
  await db.transaction((tx) => tx.queue(greetings).finish(job));
  await db.publish("names", name);
});
process.stdout.write((await names.next()).value.value);
await worker.close();
await db.close();
`;

const verifying = (client, verifier) => `
Promise.all([import("${verifier}"), import("${client}")]).then(async ([own, client]) => {
  const [proof, trust] = ${JSON.stringify([ledger(3).prove(1), TRUST])};
  const { value } = await own.verifyProof(proof, trust);
  const error = await own.verifyProof(proof, trust, { key: "other" }).catch((thrown) => thrown);
  process.stdout.write(new TextDecoder().decode(value) + " " + (error instanceof client.ProofError));
})`;

const TYPED = `
import { connect } from "@envelopedb/client";
export { verifyProof } from "@envelopedb/client/verify";
// @ts-expect-error a number is no address
await connect({ nodes: [9001] });
`;

let project;

beforeAll(() => {
  project = temporaryProject({
    "program.ts": PROGRAM,
    "far.mjs": far("envelopedb/client"),
  });
  unpack(pack(ROOT, temporaryProject()), project, "envelopedb");
  linkDependencies(project);
});

afterAll(removeProjects, 120_000);

test("a program uses it by its name: open, serve and connect, with threads, jobs and messages", () => {
  const far = HAS_NODE ? ["far.mjs"] : [];
  const out = succeed([BUN, "program.ts", ...far], project);
  expect(JSON.parse(out)).toEqual({ name: "Ann", refused: true, node: HAS_NODE ? "Ann" : "" });
});

test("the client and the verifier are a package with two dependencies and with types", () => {
  succeed([BUN, "run", "build:client"], ROOT);
  const alone = temporaryProject({ "far.mjs": far("@envelopedb/client"), "typed.ts": TYPED });
  unpack(join(ROOT, `dist/envelopedb-client-${manifest.version}.tgz`), alone, "@envelopedb/client");
  const { dependencies } = JSON.parse(
    readFileSync(join(alone, "node_modules/@envelopedb/client/package.json"), "utf8"),
  );
  expect(Object.keys(dependencies)).toEqual(["@msgpack/msgpack", "crc-32"]);
  for (const name of Object.keys(dependencies)) link(alone, name);
  if (HAS_NODE) expect(JSON.parse(succeed([BUN, "program.ts", join(alone, "far.mjs")], project)).node).toBe("Ann");
  expect(
    succeed([HAS_NODE ? "node" : BUN, "-e", verifying("@envelopedb/client", "@envelopedb/client/verify")], alone),
  ).toBe("v1 true");
  link(alone, "types-node-20", "@types/node");
  const compiler = [BUN, join(ROOT, "node_modules/typescript-7/bin/tsc")];
  const options = ["--strict", "--noEmit", "--module", "nodenext", "--types", "node"];
  expect(run([...compiler, ...options, "typed.ts"], alone)).toMatchObject({ code: 0, out: "" });
});

test("the verifier is one file under 10 KB without imports, and checks a proof on Bun and Node", () => {
  const file = readFileSync(join(project, "node_modules/envelopedb/lib/verify.js"));
  expect(file.length).toBeLessThan(10_000);
  expect(new Bun.Transpiler().scanImports(file)).toEqual([]);
  const program = verifying("envelopedb/client", "envelopedb/verify");
  for (const runtime of HAS_NODE ? [BUN, "node"] : [BUN])
    expect(succeed([runtime, "-e", program], project)).toBe("v1 true");
});

test("the threads of a bundled application write the same log lines as pino", () => {
  const linesOf = (create) => {
    const lines = [];
    const write = (line) => lines.push(line.replace(/"time":\d+/, '"time":0'));
    const log = create({ level: "debug", base: { node: "n1" } }, { write });
    const fields = { index: 2n ** 60n, file: 'a"\n', absent: undefined, shards: [1, 2] };
    for (const level of ["debug", "info", "warn", "error"]) log[level](fields, "a message");
    return lines;
  };
  expect(linesOf(threadLog)).toEqual(linesOf(pino));
});

test("open loads none of the libraries that only some commands need", () => {
  const program = `
    const db = await (await import("envelopedb")).open({ path: "./lean" });
    await db.close();
    console.log(Object.keys(require.cache).join("\\n"));`;
  const loaded = succeed([BUN, "-e", program], project);
  expect(loaded).toContain("@msgpack");
  expect(loaded).not.toMatch(
    /node_modules\/(@bufbuild|@connectrpc|@peculiar|bloom|csv|hdr|ink|p?react|uplot)|lib\/threads/,
  );
});

test("its commands run, and their hints can be typed there", async () => {
  const main = "node_modules/envelopedb/src/main.ts";
  expect(succeed([BUN, main, "--help"], project)).toContain("Usage: envelopedb");
  const made = succeed([BUN, main, "certs", "--nodes", "n1", "--out", "certs"], project);
  expect(made).toContain("bunx envelopedb node --id n1");
});

test("on Node the server says that it needs Bun", () => {
  if (!HAS_NODE) return;
  const { code, errors } = run(["node", "-e", 'import("envelopedb")'], project);
  expect(code).not.toBe(0);
  expect(errors).toContain("envelopedb runs on Bun");
});

test("on Bun the default entry, which Vitest chooses, has the same exports", () => {
  const program = `
    import * as usual from "envelopedb";
    import * as fallback from "./node_modules/envelopedb/lib/needs-bun.js";
    console.log(Object.keys(usual).filter((name) => fallback[name] !== usual[name]), typeof fallback.open);`;
  expect(run([process.execPath, "-e", program], project)).toEqual({ code: 0, out: "[] function\n", errors: "" });
});

test("nothing is in it that is not for its users", () => {
  const home = join(project, "node_modules/envelopedb");
  expect(readdirSync(home).sort()).toEqual([
    "LICENSE",
    "README.md",
    "docs",
    "examples",
    "lib",
    "package.json",
    "packaging",
    "src",
    "workers",
  ]);
  expect(readdirSync(join(home, "packaging"))).toEqual(["generated"]);
});
