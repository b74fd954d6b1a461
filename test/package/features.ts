/** The features that need a library or a built file, which every kind of installation must have. */
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { Database } from "../../packaging/generated/envelopedb_pb.js";
import { follow, freeBasePort } from "../cli/cluster/followed-cluster.ts";
import { link, succeed, temporaryProject } from "./installed-project.ts";

const BUN = process.execPath;
const PROCESS_MS_MAX = 90_000;

/** It uses all three kinds of thread, and has its own Preact beside that of the console. */
const APPLICATION = `
import { open } from "envelopedb";
import { h } from "preact";

const db = await open({ path: "./data", workers: 1, compactors: 1 });
const bucket = db.bucket("0");
await bucket.indexes.create("near", { fields: { v: { type: "vector", dimensions: 2 } } });
await bucket.put("graz", { river: "Mur", v: [0, 3] });
const [{ key }] = await bucket.nearest("v", [0, 1]);
const { http } = await db.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" });
console.log(h(key).type, "at", http);
await Bun.stdin.text();
await db.close();
`;

/** `form` is a flag of `bun build`. The result runs in a folder without packages. */
export async function expectApplicationToBundle(project, form) {
  const cwd = temporaryProject();
  const file = join(cwd, form === "compile" ? "app" : "app.js");
  const flags = { outdir: ["--outdir", cwd], outfile: ["--outfile", file], compile: ["--compile", "--outfile", file] };
  link(project, "preact");
  writeFileSync(join(project, "app.ts"), APPLICATION);
  succeed([BUN, "build", "app.ts", "--target", "bun", ...flags[form]], project);
  const command = form === "compile" ? [file] : [BUN, "--no-install", file];
  const log = join(cwd, "errors.log");
  await using application = Bun.spawn(command, { cwd, stdin: "pipe", stderr: Bun.file(log), timeout: PROCESS_MS_MAX });
  // Lines of the database's log are JSON. Everything else is a complaint of the runtime.
  const expectNoComplaint = () => expect(readFileSync(log, "utf8")).not.toMatch(/^[^{\n]/m);
  const [, address] = await follow(application.stdout)
    .until(/graz at (\S+)\n/)
    .finally(expectNoComplaint);
  await expectHttpPortToWork(`http://${address}`);
  application.stdin.end();
  expect(await application.exited).toBe(0);
}

/** Starts a cluster with `program`, imports a CSV file, and looks at the result in every way. */
export async function expectCommandsToWork(program, cwd) {
  const base = await freeBasePort();
  const target = ["--target", `127.0.0.1:${base}`];
  const env = { ...process.env, ENVELOPEDB_ELECTION_MS: "1500" };
  const command = [...program, "cluster", "--shards", "1", "--base-port", String(base)];
  await using cluster = Bun.spawn(command, { cwd, env, stdin: "pipe", stderr: "ignore", timeout: PROCESS_MS_MAX });
  await follow(cluster.stdout).until(/leaders: shard 0 n\d/);
  writeFileSync(join(cwd, "cities.csv"), "id,river\ngraz,Mur\n");
  succeed([...program, "import", "cities.csv", "--bucket", "0", "--key", "id", ...target], cwd);
  await expectHttpPortToWork(`http://127.0.0.1:${base + 200}`);
  await expectScreen([...program, "top", ...target], cwd, "3 of 3 nodes up");
  succeed([...program, "certs", "--nodes", "n1", "--out", "certs"], cwd);
}

async function expectScreen(command, cwd, text) {
  let shown = "";
  const data = (terminal, bytes) => {
    shown += Buffer.from(bytes).toString();
    if (shown.includes(text)) terminal.write("q");
  };
  const child = Bun.spawn(command, { cwd, terminal: { cols: 120, rows: 30, data }, timeout: PROCESS_MS_MAX });
  const code = await child.exited;
  child.terminal.close();
  expect(shown).toContain(text);
  expect(code).toBe(0);
}

async function expectHttpPortToWork(origin) {
  await expectWholeConsole(origin);
  expect((await fetch(`${origin}/v1/buckets/0/hot-keys`)).status).toBe(200);
  const sessionManager = new Http2SessionManager(origin);
  const client = createClient(Database, createGrpcTransport({ baseUrl: origin, sessionManager }));
  const { value } = await client.get({ bucket: "0", key: Buffer.from("graz") }).finally(() => sessionManager.abort());
  expect(Buffer.from(value).toString()).toContain("Mur");
}

/** The node itself serves the page and every file that the page needs. */
async function expectWholeConsole(origin) {
  const names = new Set(["./index.html"]);
  for (const name of names) {
    const response = await fetch(`${origin}/console/${name}`);
    expect({ name, status: response.status }).toEqual({ name, status: 200 });
    const text = await response.text();
    if (name.endsWith(".js")) {
      for (const { path } of new Bun.Transpiler({ loader: "js" }).scanImports(text)) names.add(path);
    } else {
      for (const [, path] of text.matchAll(/(?:src=|href=|@import ?)"([^"]+)"/g)) names.add(path);
    }
  }
  expect([...names]).toEqual(expect.arrayContaining(["./preact.js", "./uplot.js", "uplot/dist/uPlot.min.css"]));
}
