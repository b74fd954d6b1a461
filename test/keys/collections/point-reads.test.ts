/** Reads in place give the replies of their rows, copy no page, and show nothing of the bytes around a page. */
import { expect, spyOn, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { INCOMPLETE } from "../../../src/keys/collections/collection.ts";
import { runCall } from "../../../src/keys/collections/commands.ts";
import { Keyspace } from "../../../src/keys/collections/keyspace.ts";
import { readCollection } from "../../../src/keys/collections/reading.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { newStore, ROWS, times } from "./memory-store.ts";

const SEED = 47;
const AROUND = "secret".repeat(40);
const KEYS = ["h", "l", "s", "z", "x"];

/** Long members make a tree of three levels from few of them. */
const memberOf = (number: number): string => `${"p".repeat(number % 3 === 0 ? 200 : 60)}${number}`;

function filled(count: number) {
  const store = newStore();
  const members = times(count, memberOf);
  store.run(["hset", "h", ...members.flatMap((member, i) => [member, "v".repeat(i % 150)])]);
  store.run(["rpush", "l", ...members]);
  store.run(["sadd", "s", ...members]);
  store.run(["zadd", "z", ...members.flatMap((member, i) => [(i % 50) / 3 - 5, member])]);
  for (const [i, member] of members.entries()) store.run(["xadd", "x", `${i + 1}-1`, "field", member]);
  return store;
}

function lying(bytes: Uint8Array) {
  const valueBytes = new Uint8Array(Buffer.concat([Buffer.from(AROUND), bytes, Buffer.from(AROUND)]));
  return { valueBytes, valueStart: AROUND.length, valueEnd: AROUND.length + bytes.length };
}

function readInPlace(store, line: string, collection = store.heads.get(line.split(" ")[1])) {
  const args = line.split(" ");
  const find = (id, number) => {
    const page = store.page(args[1], id, number);
    return page && lying(page);
  };
  const found = { kind: collection.kind, expiryMs: 0, ...lying(collection.head) };
  const read = { metadataOnly: false, query: encodeArgs(ROWS.get(args[0]).number, args) };
  return readCollection(found, read, { clockMs: 0, valueBytesMax: store.valueBytesMax, lendsBytes: true, find });
}

function readByRow(store, line: string) {
  const args = line.split(" ");
  return runCall(store, { row: ROWS.get(args[0]), args });
}

function pointReads(random: Random, count: number): string[] {
  const member = () => memberOf(random.below(2 * count));
  const id = `${random.below(count + 2)}-${random.below(2)}`;
  return [
    ...["hlen h", "llen l", "scard s", "zcard z", "xlen x", `xrange x ${id} ${id}`, `xrevrange x ${id} ${id}`],
    `lindex l ${random.between(-count - 2, count + 1)}`,
    ...["hget h", "hexists h", "hstrlen h", "sismember s", "zscore z", "zrank z", "zrevrank z"].map(
      (start) => `${start} ${member()}`,
    ),
    ...["hmget h", "smismember s", "zmscore z"].map((start) => `${start} ${times(3, member).join(" ")}`),
  ];
}

test.each([5, 400])(`point reads of %d members need no keyspace, and agree with their rows, seed ${SEED}`, (count) => {
  const random = new Random(SEED);
  const store = filled(count);
  const lines = times(25, () => pointReads(random, count)).flat();
  const expected = lines.map((line) => [line, readByRow(store, line)]);
  using finds = spyOn(Keyspace.prototype, "find");
  expect(lines.map((line) => [line, readInPlace(store, line)])).toEqual(expected);
  expect(finds).not.toHaveBeenCalled();
});

test("other types, ranges, wrong arguments, limits and stale entries are left to the rows", () => {
  const store = filled(200);
  const expectSame = (lines) => {
    for (const line of lines) expect([line, readInPlace(store, line)]).toEqual([line, readByRow(store, line)]);
  };
  expectSame(KEYS.flatMap((key) => [`hlen ${key}`, `zscore ${key} a`, `lindex ${key} first`]));
  expectSame(
    ["7 7", "- -", "+ +", "(7-1 (7-1", "7-1 9-1", "7-1 7-1 count 0", "id id"].map((range) => `xrange x ${range}`),
  );
  store.valueBytesMax = 32 * 1024;
  store.run("zremrangebyrank z 0 19");
  expect(store.heads.get("z").head[0]).toBe(2);
  expectSame(["zcard z", ...times(200, (i) => `zscore z ${memberOf(i)}`)]);
  store.valueBytesMax = 16;
  expect(readInPlace(store, `hget h ${memberOf(1)}`)).toMatchObject({ code: "TOO_LARGE" });
});

test("a point read notices a later page, and does not read beyond a page that is cut short", () => {
  const store = filled(200);
  const outdated = store.heads.get("l");
  store.run("lset l 100 new");
  expect(readInPlace(store, "lindex l 100", outdated)).toBe(INCOMPLETE);
  for (const [name, page] of store.pages)
    if (Buffer.from(page ?? []).includes("ppp")) store.pages.set(name, page.slice(0, -30));
  const replies = times(200, (i) => [`lindex l ${i}`, `hget h ${memberOf(i)}`]).flat();
  expect(JSON.stringify(replies.map((line) => readInPlace(store, line)))).not.toContain("secret");
});
