/** An import copies the libraries of functions, and names those that it leaves out. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { encodeString } from "../../../src/record/rdb/stream-value-format.ts";
import { longTest } from "../../scale.ts";
import { runMain, temporaryDirectory } from "../run-main.ts";
import { bytesOfText, fakeRedis, rdb } from "./redis-samples.ts";
import { serve } from "./served-database.ts";

const place = temporaryDirectory();
afterAll(() => place[Symbol.dispose]());

const FLAGS = ["--checkpoint", `${place.path}/checkpoint`];
const library = (name: string, value = name) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return '${value}' end)`;

function file(sources: string[], ...items: string[]): string {
  const libraries = sources.map((source) => `\xf5${encodeString(bytesOfText(source))}`);
  writeFileSync(`${place.path}/dump.rdb`, rdb(...libraries, ...items));
  return `${place.path}/dump.rdb`;
}

test("the libraries of a file are copied once, also without keys, and again without a warning", async () => {
  await using target = await serve({ shards: 1 });
  const sources = [library("a", "grüß"), library("b")];
  const compared = await target.cli("import", file(sources), "--verify-only");
  expect([compared.code, compared.err]).toEqual([0, expect.stringMatching(/functions a .* lacks it\n.*functions b /)]);
  expect(await target.ask("FUNCTION", "LIST")).toEqual([]);
  expect((await target.cli("import", file(sources))).out).toContain("2 libraries of functions imported");
  expect(await target.ask("FCALL", "a", "0")).toBe("grüß");
  const again = await target.cli("import", file(sources, "\0\x01k\x01v\xfe\x02\0\x01k\x01v"), "--verify");
  expect([again.code, again.err, again.out.match(/.*libraries.*/g)]).toEqual([
    0,
    "",
    ["2 libraries of functions imported, 0 left out", "2 libraries of functions as in the source, 0 not"],
  ]);
});

test("a library that conflicts or does not load is named, and the others arrive", async () => {
  await using source = await serve({ shards: 1 });
  await using target = await serve({ shards: 1 });
  await source.ask("SET", "k", "v");
  for (const name of ["a", "b"]) await source.ask("FUNCTION", "LOAD", library(name));
  await target.ask("FUNCTION", "LOAD", library("a", "own"));
  const live = await target.cli("import", `redis://${source.address}`, "--prefix", "k", "--verify", ...FLAGS);
  expect([live.code, live.err]).toEqual([0, expect.stringMatching(/^warning: .* a is not imported: .*already exists/)]);
  expect([await target.ask("FCALL", "a", "0"), await target.ask("FCALL", "b", "0")]).toEqual(["own", "b"]);
  const { code, err } = await target.cli("import", file(["#!js name=c\n", library("d")]));
  expect([code, err]).toEqual([0, expect.stringMatching(/ c is not imported: .*Engine 'js' not found/)]);
  expect(await target.ask("FCALL", "d", "0")).toBe("d");
});

longTest("a user without the right cluster gets the keys, and the names of the missing libraries", async () => {
  await using target = await serve({ shards: 1 });
  await target.ask("FUNCTION", "LOAD", library("a"));
  await target.ask(..."USER ADD root PASSWORD long-enough-1 ROLES admin,cluster".split(" "));
  await target.ask("AUTH", "root", "long-enough-1");
  await target.ask(..."USER ADD ann PASSWORD long-enough-2 ROLES writer".split(" "));
  const source = file([library("a"), library("b")], "\0\x01k\x01v");
  const login = { ENVELOPEDB_USER: "ann", ENVELOPEDB_PASSWORD: "long-enough-2" };
  const { code, out, err } = await runMain(["import", source, "--target", target.address], "", login);
  expect([code, out]).toEqual([0, expect.stringContaining("1 keys imported")]);
  expect(err).toMatch(/^warning: the library of functions b is not imported: .*the right cluster.*\n$/);
});

test.each([
  ["NOPERM no", "", -1, true],
  ["NOPERM no", "number_of_libraries:0", -1, false],
  ["ERR unknown command", "", -1, true],
  ["ERR unknown command", "", "-ERR unknown command", false],
])("a source that answers FUNCTION with %s, and INFO with '%s'", async (refusal, info, expiry, isWarned) => {
  await using target = await serve({ shards: 1 });
  const own = { FUNCTION: () => `-${refusal}`, INFO: () => info, PEXPIRETIME: () => expiry, PTTL: () => -1 };
  using redis = await fakeRedis({ k: "1" }, own);
  const { code, err } = await target.cli("import", redis.url, "--verify", ...FLAGS);
  expect([code, err.match(/refuses FUNCTION LIST/g)?.length]).toEqual([0, isWarned ? 1 : undefined]);
});
