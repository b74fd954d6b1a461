/** Tries every cell of the table in docs/reference/buckets.md on one encrypted cluster of three nodes. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import { ERRORS } from "../../../src/core/errors.ts";
import { cli, contents, plain } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { rowsUnder, textOf } from "../../docs/pages.ts";
import { SCALE } from "../../scale.ts";
import { grpcClient } from "../ports/grpc-client.ts";
import { TestCluster } from "../test-cluster.ts";
import { type Cell, FIRST, PROBES } from "./probes.ts";

const PAGE = "docs/reference/buckets.md";
/** The settings of each kind, and how a refusal names it. */
const KINDS = {
  plain: { settings: {}, named: /a plain bucket/ },
  single: { settings: { placement: "single" }, named: /placement single/ },
  ledger: { settings: { integrity: "ledger" }, named: /a ledger/ },
  state: { settings: { integrity: "state" }, named: /a state bucket/ },
  quorum: { settings: { consistency: "quorum" }, named: /a quorum bucket/ },
};
const columns = /^\| feature or port \| (.*) \|$/m.exec(textOf(PAGE))![1]!.split(" | ");
const rows = rowsUnder(PAGE, "feature or port").map(([title, ...cells]) => ({
  row: title!.replace(/^\[(.*)\]\(.*\)$/, "$1"),
  cells,
}));

const scratch = temporaryDirectory();
const created = new Set<string>();
let cluster: TestCluster;
let follower: number;
let db: Cell["db"];
let grpc: Cell["grpc"];

beforeAll(async () => {
  const keyFile = join(scratch.path, "master.key");
  writeFileSync(keyFile, (await cli("keygen")).out, { mode: 0o600 });
  // Compression would hide a value too. With two shards, one of the three nodes leads none.
  const flags = ["--encryption-key-file", keyFile, "--compression", "none", "--segment-bytes", "2MiB"];
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, flags });
  const leaders = [await cluster.leader(0), await cluster.leader(1)];
  follower = cluster.nodes.findLast((node) => !leaders.includes(node))!;
  db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });
  grpc = grpcClient(cluster.httpAddressOf(follower));
});
afterAll(async () => {
  grpc?.close();
  await db?.close();
  await cluster?.stop();
  scratch[Symbol.dispose]();
});

test("the table has a column for each kind, a row for each probe, and no empty cell", () => {
  expect(columns).toEqual(Object.keys(KINDS));
  expect(rows.map(({ row }) => row)).toEqual(Object.keys(PROBES));
  for (const { cells } of rows) expect(cells).toEqual(columns.map(() => expect.stringMatching(/^yes$|^`[A-Z_]+`$/)));
});

for (const [r, { row, cells }] of rows.entries()) {
  for (const [c, kind] of columns.entries()) {
    // Except at full scale, a row that needs new buckets runs on its first supported kind and on every third other.
    const isVariant = cells[c] === "yes" && c > cells.indexOf("yes") && PROBES[row]?.keepsBucket !== true;
    if (SCALE !== "full" && isVariant && (r + c) % 3 !== 0) continue;
    test(`${row}, ${kind}: ${cells[c]}`, async () => {
      const [probe, { settings, named }] = [PROBES[row]!, KINDS[kind]];
      // Creating buckets takes most of the time, so the cells that change nothing share one of each kind.
      const isShared = cells[c] !== "yes" || probe.keepsBucket === true;
      // The names must not help a message to name the feature or the kind.
      using cell = await newCell(isShared ? `b${c}` : `b${c}-${r}`, `s${c}-${r}`, settings);
      if (cells[c] === "yes") return await probe.use(cell);
      const before = await everythingOf(cell);
      const refusal = await probe.use(cell).catch((cause) => cause);
      expect(`\`${refusal?.code}\``).toBe(cells[c]);
      expect(refusal.message).toMatch(probe.named);
      expect(refusal.message).toMatch(named);
      expect(await everythingOf(cell)).toEqual(before);
    });
  }
}

async function newCell(bucket: string, spare: string, settings: Cell["settings"]): Promise<Cell & Disposable> {
  const client = await cluster.client([follower]);
  const resp = async (...words: string[]) => {
    const reply = await client.command(...words);
    if (reply.kind !== "error") return plain(reply);
    // RESP has a word in place of the code. Several codes share ERR, and INVALID_ARGUMENT is the first of them.
    const code = Object.keys(ERRORS).find((name) => ERRORS[name].word === reply.code);
    throw Object.assign(new Error(reply.message), { code });
  };
  const isNew = !created.has(bucket);
  created.add(bucket);
  if (isNew) await resp("BUCKET", "CREATE", bucket, ...Object.entries(settings).flat());
  await resp("USE", bucket);
  if (isNew) await resp("SET", "first", FIRST);
  return { bucket, spare, settings, cluster, db, grpc, resp, rest, [Symbol.dispose]: () => client.close() };
}

async function rest(method: string, path: string, body?: unknown): Promise<unknown> {
  const request = { method, body: JSON.stringify(body), headers: { "content-type": "application/json" } };
  const response = await fetch(`http://${cluster.httpAddressOf(follower)}/v1/buckets/${path}`, request);
  const reply = JSON.parse((await response.text()) || "null");
  if (!response.ok) throw Object.assign(new Error(), reply.error);
  return reply;
}

/** The keys, settings, schemas and indexes of the bucket, and the keys that a transaction may have written elsewhere. */
async function everythingOf({ bucket, resp }: Cell): Promise<unknown[]> {
  const orRefusal = (call: Promise<unknown>) => call.catch(({ message }) => message);
  return [
    await contents(db, bucket),
    await contents(db, "0"),
    (await db.buckets.list()).find(({ name }) => name === bucket),
    await orRefusal(resp("BUCKET", "SCHEMA", "LIST", bucket)),
    await orRefusal(db.bucket(bucket).indexes.list()),
  ];
}
