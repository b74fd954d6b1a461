/** The objects and buffers that commands on collections share: each knows its lifetime, and keeps nothing after it. */
import { jscDescribe } from "bun:jsc";
import { expect, spyOn, test } from "bun:test";
import quick from "../../../bunfig.toml";
import { AssertionError } from "../../../src/core/assert.ts";
import { scratchBytes, withScratch } from "../../../src/core/bytes/slab-bytes.ts";
import { Collection } from "../../../src/keys/collections/collection.ts";
import { runCall } from "../../../src/keys/collections/commands.ts";
import { readCollection } from "../../../src/keys/collections/reading.ts";
import { BTree } from "../../../src/keys/collections/tree.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { EntryCursor, encodeEntry, encodePage } from "../../../src/record/collections/page-format.ts";
import { itemsOf, replyBytes } from "../../../src/record/collections/reply-format.ts";
import { VersionKind } from "../../../src/record/version.ts";
import "../../overwrite-reused.ts";
import { longTest } from "../../scale.ts";
import { untilCollected } from "../../survivors.ts";
import { newStore, ROWS, times } from "./memory-store.ts";
import { COLLIDING } from "./varied-commands.ts";

const FIELDS = times(400, (i) => `field${i}`);

function filled() {
  const store = newStore();
  store.run(["hset", "h", ...FIELDS.flatMap((field) => [field, "v".repeat(100)])]);
  return store;
}

function runAs(store, run) {
  return runCall(store, { row: { ...ROWS.get("hset"), run }, args: [] });
}

function readLent(store, args: string[], lend = (bytes: Uint8Array) => bytes) {
  const whole = (bytes) => ({ valueBytes: lend(bytes), valueStart: 0, valueEnd: bytes.length });
  const { kind, head } = store.heads.get(args[1]);
  const find = (id, number) => whole(store.page(args[1], id, number));
  const read = { metadataOnly: false, query: encodeArgs(ROWS.get(args[0]).number, args) };
  const pages = { clockMs: 0, valueBytesMax: store.valueBytesMax, lendsBytes: true, find };
  return readCollection({ kind, expiryMs: 0, ...whole(head) }, read, pages);
}

test("the quick tests overwrite scratch memory after its use", () => {
  expect(quick.test.preload).toContain("./test/overwrite-reused.ts");
  expect(withScratch((count) => scratchBytes(count).fill(1), 8)).not.toContain(1);
});

test("commands, reads and work with scratch memory refuse to be nested, and the next one runs", () => {
  const store = filled();
  expect(() => runAs(store, () => store.run("hlen h"))).toThrow(AssertionError);
  expect(() => withScratch(() => withScratch(() => 0, 0), 0)).toThrow(AssertionError);
  const { page } = store;
  store.page = () => readLent(store, ["hlen", "h"]);
  expect(() => readLent(store, ["hget", "h", "a"])).toThrow(AssertionError);
  store.page = page;
  expect(readLent(store, ["hlen", "h"]).reply).toBe(400);
});

test("a keyspace or collection that is kept beyond its command cannot be used", () => {
  const kept = {};
  runAs(filled(), (keys) => {
    Object.assign(kept, { keys, hash: keys.find("h", VersionKind.hash) });
    expect(() => kept.hash.open("h", VersionKind.hash, null, keys)).toThrow(AssertionError);
    return 0;
  });
  expect(() => kept.keys.find("h", VersionKind.hash)).toThrow(AssertionError);
  expect(() => kept.hash.read(1)).toThrow(AssertionError);
  expect(() => kept.hash.first.set("a", "b")).toThrow(AssertionError);
  expect(() => new Collection().close()).toThrow(AssertionError);
});

longTest("the thread's objects keep neither the database nor its heads and pages", async () => {
  const use = (last: (store) => unknown) => () => {
    const store = filled();
    last(store);
    return [store, store.heads.get("h").head, ...[...store.pages.values()].filter(Boolean)];
  };
  await untilCollected(use((store) => store.run("hset h field7 v")));
  await untilCollected(use((store) => store.run("hincrby h field7 1")));
  await untilCollected(use((store) => readLent(store, ["hgetall", "h"])));
});

test("a reply owns its bytes, although the head and the pages were lent", () => {
  const lent = [];
  const { reply } = readLent(filled(), ["hkeys", "h"], (bytes) => lent[lent.push(bytes.slice()) - 1]);
  for (const bytes of lent) bytes.fill(0);
  expect(itemsOf(reply).toSorted()).toEqual(FIELDS.toSorted());
});

test("a reply holds no more bytes than it counts", () => {
  const store = filled();
  store.run(["hset", "long", "f".repeat(5_000), "v"]);
  store.run(["zadd", "z", ...FIELDS.flatMap((member, i) => [i, member])]);
  for (const line of ["hkeys h", "hvals long", "hgetall h", "zrange z 0 -1", "zrevrange z 0 -1 withscores"]) {
    const { reply } = readLent(store, line.split(" "));
    expect(reply.entries.length, line).toBeLessThan(replyBytes(reply));
  }
});

test("an item of a long reply keeps little else alive, since a script counts only the item", () => {
  const store = filled();
  store.run(["hset", "h", "long", "w".repeat(5_000)]);
  const { reply } = readLent(store, ["hgetall", "h"]);
  using strings = spyOn(Buffer.prototype, "latin1Slice");
  const expected = [...FIELDS.flatMap((field) => [field, "v".repeat(100)]), "long", "w".repeat(5_000)];
  expect(itemsOf(reply).toSorted()).toEqual(expected.toSorted());
  expect(Math.max(...strings.mock.calls.map(([start, end]) => end - start))).toBeLessThan(5_100);
});

test("a split makes no string of a long member, also if another member has the same hash", () => {
  const store = newStore();
  const [long, other] = COLLIDING.map((start) => start + "x".repeat(100_000));
  store.run(["sadd", "s", ...times(50, (i) => `m${i}`)]);
  using strings = spyOn(Buffer.prototype, "latin1Slice");
  expect(store.run(["sadd", "s", long, other])).toBe(2);
  expect(Math.max(0, ...strings.mock.calls.map(([start, end]) => end - start))).toBeLessThan(1_000);
});

test("a cursor stores an offset as an integer, also if it comes as a double", () => {
  const page = encodePage(encodeEntry("key", "value"));
  const doubles = [0.5, 5, page.length];
  expect(jscDescribe(doubles[1])).toStartWith("Double");
  const moved = new EntryCursor(page);
  moved.moveTo(doubles[1]);
  for (const at of [moved, new EntryCursor(page, doubles[1], doubles[2])])
    for (const name of ["start", "keyStart", "keyEnd", "end", "limit"])
      expect(jscDescribe(at[name]), name).toStartWith("Int32");
});

function newTree(onRead = () => {}, announceLeaves = () => true) {
  const stored = new Map();
  const pages = { read: (number) => stored.get(number), write: stored.set.bind(stored), changed() {}, willRead() {} };
  let next = 1;
  const tree = new BTree("hashed", Object.assign(pages, { allocate: () => next++, announceLeaves }));
  for (const field of FIELDS) tree.set(field, "v".repeat(100));
  pages.read = (number) => onRead() ?? stored.get(number);
  return tree;
}

test("a scan keeps no step while its leaves are announced, and a descent notices another inside it", () => {
  const other = newTree();
  const descend = () => void other.get("field1");
  const scanned = newTree(undefined, () => descend() ?? false).scan(0, FIELDS.length);
  expect(scanned.entries.map(({ key }) => key).toSorted()).toEqual(FIELDS.toSorted());
  expect(() => newTree(descend).get("field2")).toThrow(AssertionError);
});

test("only versions that count each use of a page give up a command without spare room", () => {
  const run = (keys) => {
    keys.spendOnWrite(0.6 * keys.valueBytesMax);
    return Number(keys.hasSpareRoom);
  };
  expect(runAs(newStore({ resume() {} }), run)).toEqual({ kind: "reply", reply: 0 });
  expect(runAs(newStore({ overcounts: true }), run)).toMatchObject({ code: "TOO_LARGE" });
});
