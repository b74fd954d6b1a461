/** Collections through exports and RDB files: round trips, small limits, damage, and resuming. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SessionWriter } from "../../../src/cli/load/session-writer.ts";
import { bytesOfString } from "../../../src/core/bytes/bytes.ts";
import { littleEndian } from "../../../src/record/rdb/packed-format.ts";
import { encodeLength, encodeString } from "../../../src/record/rdb/stream-value-format.ts";
import { everything, fill } from "./collection-samples.ts";
import { rdb } from "./redis-samples.ts";
import { respClient, type Served, serve } from "./served-database.ts";

const directory = mkdtempSync(join(tmpdir(), "envelopedb-collections-"));
let served: Served;
let expected;

async function contents({ address }: Served, bucket: string) {
  using client = await respClient(address);
  await client.command("USE", bucket);
  return await everything(client);
}

function written(name: string, content: string | Uint8Array): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

const string = (key: string, value: string) => `\0${encodeString(key)}${encodeString(value)}`;
const list = (key: string, words: string[]) =>
  `\x01${encodeString(key)}${encodeLength(words.length)}${words.map(encodeString).join("")}`;
const LONG = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(500));

beforeAll(async () => {
  served = await serve({ shards: 2 });
  using client = await respClient(served.address);
  await fill(client, 200);
  expected = await everything(client);
});

afterAll(async () => {
  await served[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true });
});

test.each(["jsonl", "csv", "resp"])("an export as %s comes back whole", async (format) => {
  const file = join(directory, `all.${format}`);
  expect((await served.cli("export", file)).err).toContain(`${expected.size} keys exported`);
  const { out } = await served.cli("import", file, "--bucket", format, "--verify");
  expect(out).toBe(
    `${expected.size} keys imported, 0 failed\n${served.address}: ${expected.size} keys as in the source, 0 not\n`,
  );
  expect(await contents(served, format)).toEqual(expected);
});

test("a line shows the members, and verifying notices one changed member", async () => {
  const { out } = await served.cli("export", "--prefix", "small z", "--no-snapshot");
  expect(out).toBe(
    '{"key":"small zset","type":"zset","members":[[{"base64":"/wANCg=="},"-inf"],["b",0.1],["4",3],["c",1e+300],["","inf"]]}\n',
  );
  const copy = served.database.bucket("jsonl");
  await Promise.all([
    copy.call("lset", "list", [170, "x"]),
    copy.call("xack", "stream", ["g", "9-0"]),
    copy.call("sadd", "set", ["x"]),
  ]);
  const verified = await served.cli("import", join(directory, "all.jsonl"), "--bucket", "jsonl", "--verify-only");
  expect(verified.out).toEndWith('3 not\n  key "list": different\n  key "set": different\n  key "stream": different\n');
});

test("a snapshot answers a call with the members of its moment", async () => {
  const bucket = served.database.bucket("csv");
  await bucket.call("rpush", "past", ["a"]);
  await using snapshot = await served.database.snapshot();
  await bucket.call("rpush", "past", ["b"]);
  expect([
    await snapshot.bucket("csv").call("llen", "past"),
    await snapshot.bucket("csv").call("llen", "none"),
  ]).toEqual([1n, 0n]);
  await expect(snapshot.bucket("csv").call("lpop", "list")).rejects.toThrow("at a moment");
});

test("a small valueBytesMax takes large collections, and keeps nothing of one whose member is too long", async () => {
  await using small = await serve({ valueBytesMax: 16 * 1024 });
  expect((await small.cli("import", join(directory, "all.csv"), "--prefix", "s", "--verify")).code).toBe(0);
  const file = written("long.rdb", rdb(list("l", [...LONG, "x".repeat(20_000), ...LONG]), list("m", LONG)));
  const { out } = await small.cli("import", file);
  expect(out).toContain('1 keys imported, 1 failed\n  key "l": TOO_LARGE');
  expect([await small.ask("EXISTS", "l"), await small.ask("LLEN", "m")]).toEqual(["0", "300"]);
  expect((await small.cli("export", join(directory, "small.jsonl"))).code).toBe(0);
});

test("a quorum bucket takes the strings, and reports each collection", async () => {
  await served.database.buckets.create("quorum", { consistency: "quorum" });
  const file = written(
    "mixed.rdb",
    rdb(list("a", ["x"]), string("b", "1"), list("c", ["x"]), string("d", "1"), list("e", LONG)),
  );
  const { out, err } = await served.cli("import", file, "--bucket", "quorum");
  expect(out, err).toContain("2 keys imported, 3 failed");
});

test("a collection with a missing part is reported, and nothing of it stays", async () => {
  const row = (key: string, part: number, more: boolean) =>
    JSON.stringify({ key, type: "list", part, more, members: ["x"] });
  const rows = [
    row("a", 1, true),
    row("a", 3, true),
    row("a", 4, false),
    row("b", 1, true),
    row("b", 2, false),
    row("c", 2, false),
    row("d", 1, true),
  ];
  const { out } = await served.cli("import", written("cut.jsonl", rows.join("\n")), "--bucket", "cut");
  expect(out.split("\n").sort()).toEqual([
    "",
    ...["a 2", "c 1", "d 2"].map(([key, , part]) => `  key "${key}": its part ${part} is missing`),
    "1 keys imported, 3 failed",
  ]);
  expect([...(await contents(served, "cut"))]).toEqual([["b", [["x", "x"], true]]]);
});

test("the opcodes of an RDB file, a module's value, and expired keys", async () => {
  const module = `${encodeLength(0x3016e5a289bef804n)}\x02\x05\x04${"\0".repeat(8)}\x05${encodeString("{}")}\0`;
  const items = [
    `\xf7${module}\xfe\x07\xf4\x01\x02\x03\xf8\x09`,
    `\xfd${littleEndian(2 ** 31 - 1, 4)}\xf9\x05`,
    string("a", "1"),
  ];
  const file = written(
    "opcodes.rdb",
    rdb(...items, `\xfc${littleEndian(5, 8)}`, list("old", ["x"]), `\x07${encodeString("doc")}${module}`),
  );
  const { out, err } = await served.cli("import", file, "--bucket", "opcodes");
  expect(out).toContain('1 keys imported, 1 failed\n  key "doc": a value of the module type MBbloom--');
  expect(err).toContain("the data of the module MBbloom-- is not imported\n1 keys of the file have expired");
  expect((await served.database.bucket("opcodes").metadata("a")).expiresAt.getTime()).toBe(1000 * (2 ** 31 - 1));
});

test("a bad RDB file is refused with its offset before anything is written", async () => {
  const good = rdb(string("a", "1"), "\xfe\x02", list("l", ["x", "y"]));
  const cases = [
    [good.subarray(0, 22), "damaged at offset 22: it ends"],
    [good.with(13, 50), "offset 33: the checksum"],
    [good.with(7, 57), "REDIS0091 at offset 0, which is newer"],
    [good.with(16, 99), "offset 19 has type 99"],
    [Buffer.concat([good, bytesOfString("*1\r\n")]), "append-only"],
    [rdb(`\0\x01a${encodeLength(2 ** 40)}`), "offset 21: it ends"],
    [good, "has keys in the databases 0, 2: leave out --bucket"],
  ];
  for (const [bytes, message] of cases) {
    const { code, err } = await served.cli("import", written("bad.rdb", bytes), "--bucket", "bad");
    expect([code > 0, err]).toEqual([true, expect.stringContaining(message)]);
  }
  expect((await served.cli("import", written("bad.rdb", rdb("\xfe\0")), "--key", "id")).err).toContain("without --key");
  expect(await served.ask("BUCKET", "LIST")).not.toContain("bad");
});

/** Stops the import when the last piece of a collection has been written, but not acknowledged. */
async function interrupted(target: Served, ...args: string[]) {
  const { write } = SessionWriter.prototype;
  using _write = spyOn(SessionWriter.prototype, "write").mockImplementation(async function (writes) {
    const answers = await write.call(this, writes);
    return writes.some(({ piece }) => piece?.isLast) && process.emit("SIGHUP") ? new Promise(() => {}) : answers;
  });
  return await target.cli("import", ...args, "--pipeline", "2");
}

test("an import that stops inside a list resumes before the list", async () => {
  await using target = await serve();
  const keys = ["a", "b", "c"].map((key) => string(key, "v"));
  const file = written("resume.rdb", rdb(string("a", "1"), "\xfe\x01", ...keys, list("l", [...LONG, ...LONG])));
  const checkpoints = () => readdirSync(directory).filter((name) => name.includes("checkpoint"));
  expect([(await interrupted(target, file)).code > 0, checkpoints().length]).toEqual([true, 2]);
  const { code, out, err } = await target.cli("import", file, "--resume", "--verify");
  expect([code, err.match(/(?<=resuming after )\d+/g), checkpoints()]).toEqual([0, ["1", "3"], []]);
  expect(out).toContain("4 keys imported");

  const lines = [join(directory, "resume.jsonl"), "--bucket"];
  await target.cli("export", ...lines, "1");
  await interrupted(target, ...lines, "copy");
  const resumed = await target.cli("import", ...lines, "copy", "--resume", "--verify");
  expect(resumed).toMatchObject({ code: 0, err: expect.stringContaining("resuming after 3 keys") });
});

/** Redis 7.0.15 wrote this RDB file. It has the key `greeting` in the databases 0 and 2. */
const TWO_DATABASES = Buffer.from(
  "UkVESVMwMDEw+glyZWRpcy12ZXIGNy4wLjE1+gpyZWRpcy1iaXRzwED6BWN0aW1lwunkLmv6CHVzZWQtbWVtwjB2" +
    "DwD6CGFvZi1iYXNlwAD+APsBAAAIZ3JlZXRpbmcFaGVsbG/+AvsBAAAIZ3JlZXRpbmcFb3RoZXL/RnmYdR014p8=",
  "base64",
);

test("two databases stay apart", async () => {
  await using target = await serve();
  expect((await target.cli("import", written("two.rdb", TWO_DATABASES))).code).toBe(0);
  expect([
    await target.ask("GET", "greeting"),
    await target.ask("SELECT", "2"),
    await target.ask("GET", "greeting"),
  ]).toEqual(["hello", "OK", "other"]);
});
