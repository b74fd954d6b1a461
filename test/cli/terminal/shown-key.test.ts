import { expect, test } from "bun:test";
import { surveyKeys } from "../../../src/cli/terminal/key-space.ts";
import { readShownKey } from "../../../src/cli/terminal/shown-key.ts";
import { bytes, open } from "../../../src/embedded.ts";

const { signal } = new AbortController();
const COUNT = 120;
const names = Array.from({ length: COUNT }, (_, i) => `m${i}`.padEnd(60, "."));

test("the pages of each type have every member once, and the list has types and sizes", async () => {
  await using database = await open({ path: ":memory:" });
  const bucket = database.bucket("0", { codec: bytes });
  await bucket.call(
    "hset",
    "hash",
    names.flatMap((name) => [name, "v"]),
  );
  await bucket.call("rpush", "list", names);
  await bucket.call("sadd", "set", names);
  await bucket.call(
    "zadd",
    "zset",
    names.flatMap((name, i) => [i + 0.5, name]),
  );
  await Promise.all(names.map((name, i) => bucket.call("xadd", "stream", [`1-${i}`, name, "v"])));
  const expected = {
    hash: (field) => ({ field, value: "v" }),
    list: (element, i) => ({ index: `${i}`, element }),
    set: (member) => ({ member }),
    stream: (field, i) => ({ id: `1-${i}`, field, value: "v" }),
    zset: (member, i) => ({ rank: `${i}`, member, score: `${i}.5` }),
  };
  const sorted = (rows) => rows.map((row) => JSON.stringify(row)).sort();
  for (const [type, rowOf] of Object.entries(expected)) {
    const pages = [];
    do {
      const shown = await readShownKey(bucket, { key: Buffer.from(type), cursor: pages.at(-1)?.next ?? null, signal });
      pages.push(shown.facts());
    } while (pages.at(-1).next !== null);
    expect(pages[1]).toMatchObject({ type, count: COUNT });
    expect(sorted(pages.flatMap(({ members }) => members))).toEqual(sorted(names.map(rowOf)));
  }
  const groups = [];
  const prefix = new Uint8Array(0);
  await surveyKeys(bucket, { prefix, from: prefix, separators: ":", entriesMax: 9, isExact: false }, groups, signal);
  expect(groups.map(({ type, bytes }) => bytes > 60 * COUNT && type)).toEqual(Object.keys(expected));
});

test("members stay text, and a page of long ones gets shorter", async () => {
  await using database = await open({ path: ":memory:", valueBytesMax: 64 * 1024 });
  const bucket = database.bucket("0", { codec: bytes });
  await bucket.call("rpush", "k", ["\x1b[2J\n", Uint8Array.of(255), ""]);
  for (let i = 0; i < 9; i++) await bucket.call("rpush", "k", ["x".repeat(40_000)]);
  const { text, next } = await readShownKey(bucket, { key: Buffer.from("k"), cursor: null, signal });
  expect(text.split("\n").slice(0, 5)).toEqual([
    "INDEX  ELEMENT",
    String.raw`0      \u{1b}[2J\u{a}`,
    String.raw`1      \xff`,
    '2      ""',
    `3      ${"x".repeat(256)}… (39.1 KiB)`,
  ]);
  expect(next).toBe("5");
});
