/** A tuple key looks the same in every message and list for people. */
import { expect, test } from "bun:test";
import { groupList } from "../../src/cli/terminal/explore-screen.ts";
import { surveyKeys } from "../../src/cli/terminal/key-space.ts";
import { Random } from "../../src/core/random.ts";
import { packTuple, shownTuple, typedTuple } from "../../src/core/text/tuple-format.ts";
import { bytes, open } from "../../src/embedded.ts";
import { runMain } from "../cli/run-main.ts";
import { longTest } from "../scale.ts";
import { FIRST_SEED } from "../seed.ts";

test("conflicts, duplicates and refusals of a schema show a tuple key as a tuple", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  await db.buckets.create("users");
  const users = db.bucket("users");
  for (const number of [1, 2]) await users.put(["acme", number], { email: "a@example.com" });
  await expect(users.batch().check(["acme", 1], { ifAbsent: true }).commit({ atomic: true })).rejects.toThrow(
    'the key ["acme", 1] ',
  );
  const unique = users.indexes.create("byEmail", { fields: { email: "string" }, unique: true });
  await expect(unique).rejects.toThrow(/: \["acme", [12]\] and \["acme", [12]\]$/);
  await users.schemas.add({ required: ["email"] });
  await expect(users.put(["acme", 3], {})).rejects.toThrow('the value of ["acme", 3]: ');
  await expect(users.put("acme:3", {})).rejects.toThrow('the value of "acme:3": ');
});

test("explore lists a tuple key whole, although it contains a separator", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0", { codec: bytes });
  for (const key of [["a:\u202e", 1], "b:1"]) await bucket.put(key, Uint8Array.of(1));
  const [groups, none] = [[], new Uint8Array()];
  const survey = { prefix: none, from: none, separators: ":", entriesMax: 10, isExact: true };
  await surveyKeys(bucket, survey, groups, new AbortController().signal);
  const lines = Object.assign(groupList(), { rows: groups }).lines({ columns: 100, rows: 3 });
  expect(lines.slice(1).map(([{ text }]) => text)).toEqual(
    ['["a:\\u202e", 1] ', "b:* "].map((name) => expect.stringContaining(name)),
  );
});

test("a shown tuple can be typed again, and other text is no tuple", () => {
  const random = new Random(FIRST_SEED);
  const parts = ["", 'a, "b"]\\', "\u202e\n", 1.5, -1e21, Infinity, -7n, true, Uint8Array.of(0, 255), new Uint8Array()];
  for (let round = 0; round < 300; round++) {
    const key = packTuple(["k", ...Array.from({ length: random.below(4) }, () => random.pick(parts))]);
    expect(typedTuple(shownTuple(key)), `seed ${FIRST_SEED}`).toEqual(key);
  }
  expect(["[]", "[a]", '["a]', "[null]", "[[1]]", '"a"', "[{}]"].map(typedTuple)).toEqual(Array(7).fill(null));
});

longTest("explore finds a tuple key as it shows it", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  await db.bucket("0").putMany([
    [["acme", 1], "tuple"],
    [["acme", 2], "hidden"],
    ['["acme", 2]', "text"],
  ]);
  const explore = async (...flags) => (await runMain(["explore", "--target", client, ...flags])).out;
  expect(await explore("--key", '["acme",1]')).toContain("tuple");
  expect(await explore("--key", '["acme", 2]')).toContain("text");
  expect(await explore("--prefix", '["acme"]')).toContain('["acme", 1]');
});
