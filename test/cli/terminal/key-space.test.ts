/** The levels of `explore`: pages, and groups that are too large to count. */
import { expect, test } from "bun:test";
import { surveyKeys } from "../../../src/cli/terminal/key-space.ts";
import { bytes, open } from "../../../src/embedded.ts";

test("a large group is cut short without hiding the next, and pages continue each other", async () => {
  await using database = await open({ path: ":memory:" });
  const bucket = database.bucket("0", { codec: bytes });
  const keys = ["a", "a:", "a;", "b/1", "b/2:x", ...Array.from({ length: 10_050 }, (_, i) => `a:${i}`)];
  await bucket.putMany(keys.map((key) => [key, Uint8Array.of(1)]));
  const level = async (prefix: string, from: string, isExact = false): Promise<string> => {
    const groups = [];
    const survey = { prefix: Buffer.from(prefix), from: Buffer.from(from), separators: ":/", entriesMax: 3, isExact };
    const next = await surveyKeys(bucket, survey, groups, new AbortController().signal);
    return `${groups.map((group) => `${Buffer.from(group.name)}${group.isComplete ? "=" : "≥"}${group.keys}`)} ${next && Buffer.from(next)}`;
  };
  expect(await level("", "")).toBe("a=1,a:≥10000,a;=1 b/");
  expect(await level("", "", true)).toBe("a=1,a:=10051,a;=1 b/");
  expect(await level("", "b/")).toBe("b/=2 null");
  expect(await level("b/", "")).toBe("b/1=1,b/2:=1 null");
});
