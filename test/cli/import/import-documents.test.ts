/** Documents of RedisJSON arrive from an RDB file and from a server, with their expiry and their digits. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { bytesOfString, text } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { readDocument } from "../../../src/record/rdb/document-format.ts";
import { littleEndian } from "../../../src/record/rdb/packed-format.ts";
import { RdbInput } from "../../../src/record/rdb/rdb-input.ts";
import { encodeLength, encodeString } from "../../../src/record/rdb/stream-value-format.ts";
import { OUTSIDE_FILES } from "../../outside-files.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { temporaryDirectory } from "../run-main.ts";
import { bytesOfText, fakeRedis, moduleValue, rdb, saved, tree, unsigned } from "./redis-samples.ts";
import { contents, serve } from "./served-database.ts";

const place = temporaryDirectory();
const served = await serve({ shards: 1 });
afterAll(async () => {
  await served[Symbol.asyncDispose]();
  place[Symbol.dispose]();
});

const ANN = bytesOfText('{"name":"Müller 😀","id":18446744073709551615,"price":1.0}');
const DOCUMENTS = { "user:1": ANN, "user:expiring": "[]", count: "7" };
const STORED = ["count=7", `user:1=${ANN}`, "user:expiring=[]@4102444800000"];
const document = (key: string, version: number, data: string) =>
  `\x07${encodeString(key)}${moduleValue(version, data)}`;
const load = (source: string, bucket: string, ...flags: string[]) =>
  served.cli("import", source, "--bucket", bucket, "--checkpoint", `${place.path}/checkpoint`, ...flags);

function file(...items: string[]): string {
  writeFileSync(`${place.path}/dump.rdb`, rdb(...items));
  return `${place.path}/dump.rdb`;
}

test.skipIf(!existsSync(OUTSIDE_FILES.redisJson))("a file of RedisJSON 2.8 is imported", async () => {
  expect(await load(OUTSIDE_FILES.redisJson, "real", "--verify")).toMatchObject({ code: 0, err: "" });
  expect(await contents(served.database, "real")).toEqual([
    "count=7",
    "plain=text",
    bytesOfText('user:1={"name":"Ann Müller","tags":["a","b"],"id":738529527931269425}'),
    'user:2={"name":"Bob","score":19.99}@4102444800000',
  ]);
});

test("every encoding of a document in a file is read, and --verify compares it", async () => {
  const source = file(
    document("count", 3, "\x05\xc0\x07"),
    document("user:1", 2, saved(ANN) + unsigned(1) + saved("index") + saved("path")),
    `\xfc${littleEndian(4102444800000, 8)}${document("user:expiring", 2, saved("[]") + unsigned(0))}`,
    `\xfc${littleEndian(5, 8)}${document("expired", 3, saved("1"))}`,
    document("v1", 0, tree({ 'ü"\n': [-(2n ** 63n), 738529527931269425n, 1, -0, 1e21, 0.1, true, false, null, {}] })),
  );
  expect((await load(source, "file", "--verify")).out).toContain("4 keys as in the source, 0 not");
  const old = '{"ü\\"\\n":[-9223372036854775808,738529527931269425,1.0,-0.0,1e21,0.1,true,false,null,{}]}';
  expect(await contents(served.database, "file")).toEqual([...STORED, `v1=${bytesOfText(old)}`]);
  await served.database.bucket("file").put("count", 8);
  const { code, out } = await load(source, "file", "--verify-only");
  expect([code, out]).toEqual([1, expect.stringContaining('key "count": different')]);
});

test("a document that cannot be read or stored fails alone, with its reason", async () => {
  await served.ask("BUCKET", "CREATE", "strict");
  await served.database.bucket("strict").schemas.add({ type: "object" });
  const source = file(
    document("deep", 3, saved("[".repeat(600) + "]".repeat(600))),
    document("tall", 0, (unsigned(64) + unsigned(1)).repeat(600) + tree(null)),
    document("cut", 3, saved('{"a":')),
    document("short", 0, unsigned(64) + unsigned(2 ** 40)),
    document("newer", 5, saved("\0\xa0")),
    `\x07${encodeString("bloom")}${encodeLength(0x3016e5a289bef804n)}${saved("{}")}\0`,
    document("number", 3, saved("1")),
    document("good", 3, saved("{}")),
  );
  const { code, out } = await load(source, "strict");
  expect([code, await contents(served.database, "strict")]).toEqual([1, ["good={}"]]);
  for (const reason of [
    /"deep": .*nested deeper than 512/,
    /"tall": .*nested deeper than 512/,
    /"cut": .*not JSON at offset 5/,
    /"short": .*malformed/,
    /"newer": .*ReJSON-RL in the encoding 5.*redis:/,
    /"bloom": a value of the module type MBbloom/,
    /"number": SCHEMA/,
  ])
    expect(out).toMatch(reason);
});

test("documents are read from a server, and by DUMP if the user may not send JSON.GET", async () => {
  const own = {};
  using redis = await fakeRedis(DOCUMENTS, own);
  expect(await load(redis.url, "live", "--verify")).toMatchObject({ code: 0, err: "" });
  expect(await contents(served.database, "live")).toEqual(STORED);
  own["JSON.GET"] = () => "-NOPERM no json.get";
  expect((await load(redis.url, "dumped", "--prefix", "user:", "--verify")).code).toBe(0);
  expect(await contents(served.database, "dumped")).toEqual(STORED.slice(1));
  own.DUMP = () => "-NOPERM no dump";
  const { code, out } = await load(redis.url, "refused");
  expect([code, out]).toEqual([1, expect.stringMatching(/"count": .*refuses JSON.GET: NOPERM/)]);
});

test("a document that is deleted, replaced or too deep does not stop the import from a server", async () => {
  const answers = { gone: null, replaced: "-WRONGTYPE wrong", deep: "[".repeat(600) + "]".repeat(600), good: "1" };
  using redis = await fakeRedis(answers, { "JSON.GET": (key) => answers[key] });
  const { out } = await load(redis.url, "changing");
  expect(out).toMatch(/1 keys imported, 2 failed\n.*"replaced": it was replaced.*\n.*"deep": .*nested deeper/);
});

function anyValue(random: Random, depth: number): unknown {
  const some = (make) => Array.from({ length: random.below(4) }, make);
  const word = () => some(() => ['"', "\\", "\0", "\n", "a", "ü", "\u2028", "😀"][random.below(8)]).join("");
  const kinds = [
    () => [null, true, false][random.below(3)],
    word,
    () => BigInt(random.between(-1e9, 1e9)) * BigInt(random.below(2 ** 32)),
    () => (random.chance(0.5) ? random.below(9) : (random.fraction() - 0.5) * 10 ** random.between(-300, 300)),
    () => some(() => anyValue(random, depth + 1)),
    () => Object.fromEntries(some(() => [word(), anyValue(random, depth + 1)])),
  ];
  return kinds[random.below(depth < 4 ? 6 : 4)]();
}

const seed = newSeed();

test(`the tree of RedisJSON 1 becomes the same JSON, and a changed byte never gives other text (seed ${seed})`, () => {
  const random = new Random(seed);
  const read = (bytes: Uint8Array) =>
    readDocument(new RdbInput((at, count) => bytes.subarray(at, at + count), bytes.length, "input", 1e6), 1e6);
  const exact = (_, value, { source }) => (/^-?\d+$/.test(source) ? BigInt(source) : value);
  for (let i = 0; i < scaled(20_000); i++) {
    const value = anyValue(random, 0);
    const bytes = bytesOfString(moduleValue(0, tree(value)));
    expect(JSON.parse(text(read(bytes)), exact)).toEqual(value);
    try {
      const changed = read(bytes.with(random.between(8, bytes.length - 1), random.below(random.chance(0.5) ? 9 : 256)));
      if (typeof changed !== "string") JSON.parse(text(changed));
    } catch (cause) {
      expect(cause.code).toBe("CORRUPTION");
    }
  }
});
