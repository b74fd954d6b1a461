/** A tuple key looks the same in every message and list for people. */
import { expect, test } from "bun:test";
import { groupList } from "../../src/cli/terminal/explore-screen.ts";
import { surveyKeys } from "../../src/cli/terminal/key-space.ts";
import { bytes, open } from "../../src/embedded.ts";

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
