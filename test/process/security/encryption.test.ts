/** Encrypted nodes and backups store no planted text, and a missing or wrong key changes nothing. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { zstdDecompressSync } from "node:zlib";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { runMain, temporaryDirectory } from "../../cli/run-main.ts";
import { until } from "../../until.ts";
import { isInHistory, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";
import { SCALE } from "../../scale.ts";
import { PROGRAM } from "../../program.ts";

const scratch = temporaryDirectory();
afterAll(() => scratch[Symbol.dispose]());
const at = (name: string | number): string => join(scratch.path, String(name));
const KEYS = [0, 1, 2, 3].map((i) => at(`${i}.key`));
for (const file of KEYS) await Bun.$`${PROGRAM} keygen > ${file}`;
const keyText = (i: number): string => readFileSync(KEYS[i]!, "utf8").trim();
const withKey = (i: number): string[] => ["--encryption-key-file", KEYS[i]!];
const SMALL = [
  ...["--value-bytes-max", "16KiB", "--memtable-bytes", "256KiB", "--table-bytes", "64KiB", "--compression", "none"],
  ...["--segment-bytes", "256KiB", "--log-retain-bytes", "0", "--separate-value-bytes", "1KiB", "--compactors", "1"],
];
/** A node that misses two such parts needs a snapshot. */
const PART_KEYS = SCALE === "full" ? 1000 : 500;
const LAST_PLAIN_RELEASE = "102c98d";

function filesIn(directory: string): Map<string, Buffer> {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return new Map(entries.map(({ parentPath, name }) => [join(parentPath, name), readFileSync(join(parentPath, name))]));
}

function revealing(directory: string): string[] {
  const opened = (bytes: Buffer): Buffer =>
    bytes[0] === 0x28 && bytes[1] === 0xb5 ? zstdDecompressSync(bytes) : bytes;
  return [...filesIn(directory)].filter(([, bytes]) => opened(bytes).includes("planted")).map(([path]) => path);
}

async function succeed(...args: string[]): Promise<string> {
  const { code, out, err } = await runMain(args);
  expect({ args, code, said: code === 0 ? "" : out + err }).toEqual({ args, code: 0, said: "" });
  return out;
}

async function expectRefusal(args: string[], words: string, exitCode = 2): Promise<void> {
  const { code, out, err } = await runMain(args);
  const lines = err.split("\n").filter((line) => line !== "" && !line.includes("is ignored"));
  expect({ args, code, out, lines }).toEqual({
    args,
    code: exitCode,
    out: "",
    lines: [expect.stringContaining(words)],
  });
  for (const i of KEYS.keys()) expect(err).not.toContain(keyText(i).slice(0, 40));
}

const documentOf = (i: number) => ({ text: "planted value ".repeat(i % 3 === 0 ? 150 : 10), n: i, point: [i, 1] });

test("three nodes with different keys store nothing that was planted, and return all of it", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 1, flags: SMALL, flagsOf: withKey });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  const command = async (node: number, ...words: string[]): Promise<void> => {
    const client = await cluster.client([node]);
    expect((await client.command(...words)).kind).not.toBe("error");
    client.close();
  };
  await using db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });
  await db.buckets.create("docs", { changesMs: 600_000, historyMs: 600_000 });
  await db.buckets.create("ring", { consistency: "quorum" });
  await db.buckets.create("trail", { integrity: "ledger" });
  await db.buckets.create("state", { integrity: "state" });
  const docs = db.bucket("docs");
  await docs.indexes.create("near", {
    fields: { n: "number", point: { type: "vector", dimensions: 2, metric: "l2" } },
  });
  const write = async (from: number): Promise<void> => {
    for (let i = from; i < from + PART_KEYS; i += 50)
      await Promise.all(Array.from({ length: 50 }, (_, j) => docs.put(`planted ${i + j}`, documentOf(i + j))));
    for (const name of ["ring", "state"]) await db.bucket(name).put(`planted ${from}`, "planted");
    await db.bucket("trail").add(`planted ${from}`, "planted");
  };
  await command(0, "CONFIG", "SET", "compareBytesPerSecond", "2MiB");
  await write(0);
  const leader = await cluster.leader();
  const away = (leader + 1) % 3;
  await cluster.kill(away);
  await write(PART_KEYS);
  await write(2 * PART_KEYS);
  for (const node of cluster.nodes.filter((node) => node !== away))
    for (const word of ["FLUSH", "MERGE"]) await command(node, word);
  await cluster.restart(away);
  await cluster.caughtUp(await cluster.leader());
  await until(() => readdirSync(join(cluster.dataOf(away), "shard-0000")).includes("generation.meta"));
  for (const node of cluster.nodes) await cluster.kill(node);
  expect(revealing(cluster.directory)).toEqual([]);

  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  await cluster.leader();
  await cluster.handOver(away);
  const all = Array.from({ length: 3 * PART_KEYS }, (_, i) => i);
  expect(await Promise.all(all.map((i) => docs.get(`planted ${i}`)))).toEqual(all.map(documentOf));
  for (const name of ["ring", "state", "trail"])
    expect(await db.bucket(name).get(`planted ${PART_KEYS}`)).toBe("planted");
  expect((await docs.nearest("point", [7, 1], { k: 1 }))[0]?.key).toBe("planted 7");
  await succeed("trust", "--target", cluster.targets);
  expect(await cluster.status(0)).toMatchObject({ encryption: { plainPorts: [] } });

  // One node becomes plain while the cluster runs. That also shows that the search finds planted text.
  await cluster.end(0, "SIGTERM");
  await succeed("rekey", cluster.dataOf(0), ...withKey(0), "--decrypt");
  expect(revealing(cluster.dataOf(0)).length).toBeGreaterThan(3);
  await succeed("rekey", cluster.dataOf(0), "--new-key-file", KEYS[0]!);
  await cluster.restart(0);
  await cluster.caughtUp(await cluster.leader());

  for (const node of cluster.nodes) {
    const { errors } = await cluster.end(node, "SIGTERM");
    expect(errors).not.toContain(keyText(node));
    expect(await succeed("verify", cluster.dataOf(node), ...withKey(node))).toContain("sound");
  }
  expect(revealing(cluster.directory)).toEqual([]);
  const files = [...filesIn(cluster.directory)];
  for (const ending of [".graph", ".sst", ".evp", "signing.key", "catalog.meta"])
    expect(files.map(([path]) => path.slice(-ending.length))).toContain(ending);
  const plain = files.filter(([, bytes]) => bytes.toString("latin1", 0, 6) !== "EVPN\x00\x01");
  expect(
    plain
      .map(([path]) => basename(path))
      .filter((name) => !/^(LOCK|keys|audit|settings|day\.figures)|manifest$/.test(name)),
  ).toEqual([]);
  const [table] = files.find(([path]) => path.startsWith(cluster.dataOf(1)) && /shard.*\.sst$/.test(path))!;
  expect(await succeed("inspect", table, ...withKey(1))).toContain("sound");
  await succeed("cluster", "fork", cluster.dataOf(2), "copy", ...withKey(2));
  await succeed("cluster", "recover", "n2", cluster.dataOf(1), ...withKey(1));
  await using recovered = await open({ path: cluster.dataOf(1), encryptionKey: keyText(1) });
  expect(await recovered.bucket("docs").get(`planted ${all.length - 1}`)).toEqual(documentOf(all.length - 1));
}, 240_000);

async function created(name: string, encryptionKey?: string): Promise<string> {
  await using db = await open({ path: at(name), ...(encryptionKey !== undefined && { encryptionKey }) });
  await db.bucket("0").put("planted", 1);
  return at(name);
}

test("a missing, wrong or malformed key ends with one sentence, with exit code 1 if the cause may pass, and changes no file", async () => {
  const [data, plain] = [await created("sealed", keyText(0)), await created("plain")];
  writeFileSync(at("short.key"), keyText(0).slice(1));
  writeFileSync(join(data, "inside.key"), keyText(0));
  const before = [filesIn(data), filesIn(plain)];
  const ports = ["client", "peer", "http"].flatMap((port) => [`--${port}`, "127.0.0.1:0"]);
  const node = ["node", ...ports, "--data", data];
  await expectRefusal(node, "no encryption key was given");
  await expectRefusal([...node, ...withKey(1)], "encrypted with another key");
  await expectRefusal([...node, "--encryption-key-file", at("short.key")], "is not a key");
  await expectRefusal([...node, "--encryption-key-file", at("none")], "ENOENT");
  await expectRefusal([...node, "--encryption-key-file", keyText(0)], "looks like a key");
  await expectRefusal([...node, "--encryption-key-file", join(data, "inside.key")], "inside the data directory");
  await expectRefusal([...node, "--encryption-key-command", `cat ${KEYS[0]} >&2; exit 3`], "exit code 3", 1);
  await expectRefusal([...node, "--encryption-key-command", "false | cat"], "printed no key", 1);
  await expectRefusal([...node, "--encryption-key-command", `echo ${keyText(0)}`], "contains the key itself");
  await expectRefusal([...node, "--encryption-key-command", "yes"], "is not a key");
  await expectRefusal([...node, ...withKey(0), "--encryption-key-command", "true"], "not both");
  await expectRefusal(["node", ...ports, "--data", plain, ...withKey(0)], "is not encrypted");
  const fresh = `${process.execPath} ${MAIN} keygen`;
  await expectRefusal(["node", ...ports, "--data", at("new"), "--encryption-key-command", fresh], "another key each");
  await expectRefusal(["rekey", data, ...withKey(0), "--new-key-command", fresh], "another key each");
  await expectRefusal(["backup", data, "--key-file", join(data, "inside.key")], "protects nothing");
  cpSync(join(data, "node.meta"), at("copy/node.meta"));
  cpSync(join(data, "shard-0000"), at("copy of shard/shard-0000"), { recursive: true });
  await expectRefusal(["inspect", at("copy/node.meta"), ...withKey(0)], "keys.meta");
  await expectRefusal(["verify", at("copy of shard/shard-0000"), ...withKey(0)], "copy keys.meta");
  cpSync(join(data, "keys.meta"), at("copy of shard/keys.meta"));
  writeFileSync(at("windows.key"), Buffer.from(`\ufeff${keyText(0)}\r\n`));
  await succeed("verify", at("copy of shard/shard-0000"), "--encryption-key-file", at("windows.key"));
  for (const tool of [
    ["verify", data],
    ["inspect", join(data, "node.meta")],
    ["rekey", data],
    ["cluster", "fork", data, "x"],
  ])
    await expectRefusal([...tool, ...withKey(1)], "encrypted with another key");
  await expect(open({ path: data })).rejects.toMatchObject({ code: "CONFIG" });
  await expect(open({ path: data, encryptionKey: "" })).rejects.toMatchObject({ code: "CONFIG" });
  expect([filesIn(data), filesIn(plain)]).toEqual(before);
  expect(statSync(KEYS[0]!).mode & 0o777).toBe(0o600);

  const rekey = ["rekey", data, "--encryption-key-command", `cat ${KEYS[0]}`, "--new-key-file", KEYS[1]!];
  expect(await runMain(rekey)).toMatchObject({ code: 0, err: expect.stringContaining("stay as they are: inside.key") });
  const changed = [...filesIn(data)].filter(([path, bytes]) => !bytes.equals(before[0]!.get(path)!));
  expect(changed.map(([path]) => basename(path)).sort()).toEqual(["LOCK", "keys.meta"]);
  await using db = await open({ path: data, encryptionKey: keyText(1) });
  expect(await db.bucket("0").get("planted")).toBe(1);
  expect((await runMain(["rekey", data, ...withKey(1), "--decrypt"])).err).toContain("DIRECTORY_IN_USE");
});

test("verify notes a damaged header and damaged keys, and rekey repairs both", async () => {
  const data = await created("worn", keyText(0));
  for (const path of [join(data, "keys.meta"), join(data, "node.meta")]) {
    const bytes = readFileSync(path);
    writeFileSync(path, bytes.with(9, bytes[9]! ^ 1));
  }
  expect(await succeed("verify", data, ...withKey(0))).toContain("0 damaged, 2 notes");
  await succeed("rekey", data, ...withKey(0), "--new-data-key");
  expect(await succeed("verify", data, ...withKey(0))).toContain("0 damaged, 0 notes");
});

test.skipIf(!isInHistory(LAST_PLAIN_RELEASE))("a release without encryption refuses the directory", async () => {
  using old = unpackBuild(LAST_PLAIN_RELEASE);
  const data = await created("for-old", keyText(0));
  const content = () => [...filesIn(data)].filter(([path]) => basename(path) !== "LOCK");
  const before = content();
  const any = "127.0.0.1:0";
  const ended =
    await Bun.$`${process.execPath} ${old.main} node --data ${data} --client ${any} --peer ${any} --http ${any}`
      .quiet()
      .nothrow();
  expect(String(ended.stderr)).toContain("NEWER_FORMAT");
  expect(content()).toEqual(before);
});

test("encrypted backups and archives are incremental, reveal nothing, and need their key", async () => {
  const location = at("backups");
  const key = ["--key-file", KEYS[3]!];
  await using db = await open({ path: at("source"), encryptionKey: keyText(0) });
  const target = ["--target", (await db.serve({ client: "127.0.0.1:0" })).client];
  await db.buckets.create("planted");
  const bucket = db.bucket("planted");
  await bucket.putMany(Array.from({ length: 5000 }, (_, i) => [`planted ${i}`, crypto.randomUUID()] as const));
  const first = await db.backup(location, { encryptionKey: keyText(3) });
  await bucket.put("planted 1", "changed");
  const second = JSON.parse(await succeed("backup", location, ...key, ...target, "--json"));
  expect(second.storedBytes).toBeLessThan(first.storedBytes / 20);
  await succeed("backup", "archive", location, ...key, ...target);
  await bucket.put("planted 2", "archived");
  await succeed("backup", "archive", location, ...key, ...target);
  expect(revealing(location)).toEqual([]);

  await db.backup(at("plain-backups"), { encryptionKey: null });
  expect(revealing(at("plain-backups")).length).toBeGreaterThan(1);
  const namesIn = (directory: string): string[] => readdirSync(join(directory, "files"));
  await db.backup(at("other-backups"), { encryptionKey: keyText(2) });
  expect(namesIn(at("other-backups")).filter((name) => namesIn(at("plain-backups")).includes(name))).toEqual([]);

  const before = filesIn(location);
  await expectRefusal(["backup", at("plain-backups"), ...key, ...target], "not encrypted");
  await expectRefusal(["backup", location, "--plain", ...target], "no key was given");
  for (const words of [
    ["backup", ...target],
    ["backup", "archive", ...target],
    ["restore", ...target],
    ["backup", "verify"],
    ["backup", "prune"],
    ["backup", "remove", "--backup", first.id],
  ])
    await expectRefusal([...words, location, "--key-file", KEYS[2]!], "encrypted with another key");
  expect(filesIn(location)).toEqual(before);

  await succeed("backup", "prune", location, ...key, "--keep", "2");
  await succeed("backup", "verify", location, "--key-command", `cat ${KEYS[3]}`);
  await succeed("restore", location, ...key, ...target, "--to-time", "latest", "--bucket", "planted", "--as", "copy");
  expect(await db.bucket("copy").getMany(["planted 1", "planted 2"])).toEqual(["changed", "archived"]);
  expect(await db.bucket("copy").count()).toBe(5000);

  // Damage to the id of the key must not look like another key.
  const [path, bytes] = [...filesIn(location)].find(([path]) => path.endsWith(`${second.id}.json`))!;
  writeFileSync(path, bytes.with(9, bytes[9]! ^ 1));
  expect(await runMain(["backup", "verify", location, ...key])).toMatchObject({
    code: 1,
    out: expect.stringContaining("damaged"),
  });
});
