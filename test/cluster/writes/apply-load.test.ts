/** What a leader expects a shard to copy for a command, and when that is too much for now. */
import { expect, test } from "bun:test";
import { ApplyLoad } from "../../../src/cluster/writes/apply-load.ts";
import { CopyWeight } from "../../../src/cluster/writes/copy-weight.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { COLLECTION_ROWS } from "../../../src/keys/collections/commands.ts";
import { emptyHead, encodeHead } from "../../../src/record/collections/head-format.ts";
import { VersionKind } from "../../../src/record/version.ts";
import { BitCombination, encodeCombinedBits } from "../../../src/record/strings/bit-combination-format.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { CommandType, MODIFIER_GET } from "../../../src/record/command-format.ts";
import { encodeBit, encodeRange } from "../../../src/record/strings/part-format.ts";
import { encodeLock, WaitPolicy } from "../../../src/record/system/commit-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";

const MIB = 1024 * 1024;

/** Values in memtables are as long as their keys say, in MiB. Keys without a length are in no memtable. */
function newLoad(isInMemory = () => true) {
  return new ApplyLoad({
    find: (_bucket, key, start, end) => {
      const valueEnd = Number(text(key.subarray(start, end)).split("/")[1]) * MIB;
      return Number.isNaN(valueEnd) || !isInMemory() ? null : ({ valueStart: 0, valueEnd } as never);
    },
  });
}

function whole(bytes: Uint8Array) {
  return { bytes, start: 0, end: bytes.length };
}

/** MiB that the command adds to the entry. */
function add(load: ApplyLoad, index: number, type: CommandType, key: string, value = EMPTY_BYTES, modifiers = 0) {
  const byteCount = load.weigh(index, {
    type,
    modifiers,
    bucket: 1,
    key: whole(utf8(key)),
    value: whole(value),
    expiryMs: 0,
  });
  load.added(index);
  return byteCount / MIB;
}

function bit(offset: number): Uint8Array {
  return encodeBit(offset, 1);
}

function transaction(...operations: [CommandType, string, Uint8Array][]): Uint8Array {
  return encodeTransaction({
    conditions: [],
    operations: operations.map(([type, key, value]) => ({
      kind: "write",
      ...{ type, modifiers: 0, key: utf8(key), value, expiryMs: 0 },
    })),
  });
}

test("each kind of command that copies long values counts them", () => {
  const both = encodeCombinedBits({ combination: BitCombination.or, keys: [utf8("a/3"), utf8("b/5")] });
  const cases: [type: CommandType, key: string, value: Uint8Array, mib: number, modifiers?: number][] = [
    [CommandType.append, "a/5", EMPTY_BYTES, 5],
    [CommandType.setRange, "a/5", encodeRange(0, whole(utf8("x"))), 5],
    [CommandType.setBit, "a/5", bit(7), 5],
    [CommandType.expire, "a/5", EMPTY_BYTES, 5],
    [CommandType.persist, "a/5", EMPTY_BYTES, 5],
    [CommandType.getDelete, "a/5", EMPTY_BYTES, 5],
    [CommandType.getExpire, "a/5", EMPTY_BYTES, 10],
    [CommandType.conditionalPut, "a/5", utf8("x"), 5, MODIFIER_GET],
    [CommandType.conditionalPut, "a/5", utf8("x"), 0],
    [CommandType.put, "a/5", new Uint8Array(2 * MIB), 2],
    [CommandType.transaction, "a/5", transaction([CommandType.copy, "a/5", utf8("b")]), 5],
    [CommandType.transaction, "a/5", transaction([CommandType.rename, "a/5", utf8("b")]), 5],
    [CommandType.transaction, "c", transaction([CommandType.combineBits, "c", both]), 13],
    [
      CommandType.transaction,
      "k",
      transaction([CommandType.setBit, "a/5", bit(1)], [CommandType.append, "b/3", both]),
      8,
    ],
  ];
  for (const [type, key, value, mib, modifiers] of cases) {
    expect(Math.round(add(newLoad(), 1, type, key, value, modifiers)), `type ${type}`).toBe(mib);
  }
});

test("a change far behind the end of a value counts what it makes of it", () => {
  expect(add(newLoad(), 1, CommandType.setBit, "new", bit(8 * 9 * MIB - 1))).toBe(9);
  expect(Math.round(add(newLoad(), 1, CommandType.setRange, "a/1", encodeRange(9 * MIB, whole(utf8("x")))))).toBe(9);
});

test("many changes of one long value in an entry are one copy of it, in the next entry one more", () => {
  const load = newLoad();
  expect(add(load, 1, CommandType.setBit, "a/10", bit(1))).toBe(10);
  for (let i = 0; i < 1000; i++) expect(add(load, 1, CommandType.setBit, "a/10", bit(i))).toBe(0);
  expect(add(load, 2, CommandType.setBit, "a/10", bit(1))).toBe(10);
});

test("what is ahead adds up until it is applied and the next turn begins; one command always fits", () => {
  const load = newLoad();
  expect(load.hasRoomFor(100 * MIB)).toBe(true);
  add(load, 5, CommandType.append, "a/5");
  add(load, 6, CommandType.append, "b/7");
  expect([load.hasRoomFor(4 * MIB), load.hasRoomFor(5 * MIB)]).toEqual([true, false]);
  load.beginTurn(4);
  expect(load.hasRoomFor(5 * MIB)).toBe(false);
  load.beginTurn(5);
  expect([load.hasRoomFor(9 * MIB), load.hasRoomFor(10 * MIB)]).toEqual([true, false]);
  load.forget();
  expect(load.hasRoomFor(100 * MIB)).toBe(true);
});

test("the length of a value that has gone to tables is remembered", () => {
  let isInMemory = true;
  const load = newLoad(() => isInMemory);
  add(load, 1, CommandType.append, "a/10");
  add(load, 1, CommandType.put, "b", new Uint8Array(3 * MIB));
  isInMemory = false;
  expect(add(load, 2, CommandType.append, "a/10")).toBe(10);
  expect(add(load, 2, CommandType.append, "b")).toBe(3);
});

/** Adds a transaction that reads a collection, and answers it. Returns its weight in MiB. */
function readCollection(load: ApplyLoad, number: number, key: string, replyBytes: number): number {
  const query = encodeArgs(number, ["read", key]);
  const operations = [{ kind: "read", key: utf8(key), metadataOnly: false, query }] as const;
  const mib = add(load, 1, CommandType.transaction, key, encodeTransaction({ conditions: [], operations }));
  load.learning({ resolve: () => undefined }).resolve(0, { kind: "bytes", bytes: new Uint8Array(replyBytes) });
  return Math.round(mib);
}

test("a read of a collection in tables counts like the recent ones of its command, and at first like a long one", () => {
  const load = newLoad();
  const read = (number: number, key: string, replyBytes: number) => readCollection(load, number, key, replyBytes);
  expect(read(60, "first", 0)).toBe(9);
  for (let i = 0; i < 50; i++) read(60, `short ${i}`, 10);
  expect([read(60, "long", 2 * MIB), read(60, "another", 2 * MIB)]).toEqual([0, 2]);
  // The reply for the same key says more than those for other keys, and another command has its own figure.
  expect([read(60, "short 1", 10), read(57, "long", 0)]).toEqual([0, 9]);
});

test("a read of a collection in tables waits for memory only if its own last reply was long", () => {
  const load = newLoad();
  const answersLong = (key: string, replyBytes: number): boolean => {
    readCollection(load, 60, key, replyBytes);
    return load.replyBytes > 0;
  };
  expect([answersLong("long", 2 * MIB), answersLong("absent", 0), answersLong("long", 2 * MIB)]).toEqual([
    false,
    false,
    true,
  ]);
});

function callOf(line: string, type: CommandType = CommandType.changeCollection) {
  const args = line.split(" ");
  const value = whole(encodeArgs(COLLECTION_ROWS.get(args[0]).number, args));
  return { type, modifiers: 0, bucket: 1, key: whole(utf8("key")), value, expiryMs: 0 };
}

/** Its memtables have the head of a collection under every key. */
function weightWith(kind: VersionKind, count: number, byteCount: number): CopyWeight {
  const valueBytes = encodeHead({ ...emptyHead(), first: { ...emptyHead().first, count, byteCount } });
  return new CopyWeight({ find: () => ({ kind, valueBytes, valueStart: 0, valueEnd: valueBytes.length }) as never });
}

test.each([
  ...["lpop", "rpop", "spop", "zpopmin", "zpopmax"].map((name) => `${name} key N`),
  ...["lmpop 1 key LEFT COUNT N", "blmpop 0 1 key LEFT count N"],
  ...["zmpop 1 key MIN COUNT N", "bzmpop 0 1 key MIN COUNT N"],
  ...["xreadgroup GROUP g c COUNT N STREAMS key >", "xautoclaim key g c 0 0 COUNT N"],
])("%s weighs by its count at first", (line) => {
  const weight = new CopyWeight({ find: () => null });
  const mibOf = (count: string): number => weight.of(callOf(line.replace(/\bN\b/, count))).poppedBytes / MIB;
  expect(["1", "100", "x", "1000000", "4096"].map(mibOf)).toEqual([0, 0, 0, 9, 1]);
  // XREADGROUP takes a count below 1 for no limit.
  expect(mibOf("-5")).toBe(line.startsWith("xreadgroup") ? 9 : 0);
  expect([weight.readBytes, weight.replyBytes]).toEqual([0, 0]);
});

test("a pop of a collection in the memtables weighs by the members that it can get", () => {
  const mibOf = (count: number, byteCount: number, askedCount: number): number =>
    Math.round(weightWith(VersionKind.list, count, byteCount).of(callOf(`lpop key ${askedCount}`)).poppedBytes / MIB);
  expect([mibOf(10, 100, 100_000), mibOf(8192, 8192, 100_000), mibOf(100, 100 * MIB, 3)]).toEqual([0, 2, 3]);
});

test.each([
  ["lpop key 100000", new CopyWeight({ find: () => null })],
  ["xreadgroup GROUP g c COUNT 1000 STREAMS key >", weightWith(VersionKind.stream, 1000, 10 * MIB)],
])("%s weighs nothing while its polls find nothing", (line, weight) => {
  const poll = (replyBytes: number): number => {
    const { poppedBytes } = weight.of(callOf(line));
    weight.replyLearner()(replyBytes);
    return poppedBytes / MIB;
  };
  expect([8, 8, MIB / 4, 8, 8].map(poll)).toEqual([9, 0, 0, 4, 0]);
});

/** Proposes a command, answers it, and returns its weight in MiB. */
function proposed(weight: CopyWeight, command, replyBytes = 8): number {
  const { poppedBytes } = weight.of(command);
  weight.learn();
  weight.replyLearner()?.(replyBytes);
  return Math.round(poppedBytes / MIB);
}

test.each([
  ["xreadgroup GROUP g c STREAMS key >", 2],
  ["xreadgroup GROUP g c COUNT 0 STREAMS a b key > > 0", 6],
  ["xreadgroup GROUP count 1 STREAMS key >", 2],
  ["xautoclaim key g c 0 0", 2],
  [`xclaim key g c 0${" 1-1".repeat(50)}`, 1],
])("a delivery weighs by all its streams, also without COUNT (%#)", (line, mib) => {
  expect(proposed(weightWith(VersionKind.stream, 100, 2 * MIB), callOf(line))).toBe(mib);
});

test("after an empty poll, each group weighs by what its streams have got since", () => {
  const weight = new CopyWeight({ find: () => null });
  const pollAll = (): number[] =>
    ["g", "h"].map((group) => proposed(weight, callOf(`xreadgroup GROUP ${group} c STREAMS other key > >`)));
  expect([...pollAll(), ...pollAll()]).toEqual([9, 9, 0, 0]);
  const addition = callOf(`xadd key * field ${"v".repeat(3 * MIB)}`, CommandType.growCollection);
  for (const [command, mib] of [
    [addition, 3],
    [{ ...addition, type: CommandType.patch }, 3],
    [{ ...addition, key: whole(utf8("unread")) }, 0],
    [{ ...addition, type: CommandType.finishPart }, 3],
    [callOf("xgroup|setid setid key g 0"), 9],
  ]) {
    proposed(weight, command);
    expect([...pollAll(), ...pollAll()]).toEqual([mib, mib, 0, 0]);
  }
});

test("a read of pending entries weighs by what was delivered since the last one", () => {
  const weight = new CopyWeight({ find: () => null });
  const again = callOf("xreadgroup GROUP g c STREAMS key 0");
  proposed(weight, again);
  proposed(weight, callOf("xreadgroup GROUP g c STREAMS key >"), 5 * MIB);
  expect([proposed(weight, again), proposed(weight, again)]).toEqual([5, 0]);
});

test("pops under way do not count after the node has stopped leading", () => {
  const load = newLoad();
  const pop = callOf("lpop key 100000");
  load.weigh(1, pop);
  load.added(1);
  load.weigh(1, pop);
  expect(load.hasRoomForPops).toBe(false);
  load.forget();
  expect(load.hasRoomForPops).toBe(true);
});

test("a commit with several parts in the shard counts only before it holds a lock", () => {
  const counts = (part: number, waitPolicy: number): boolean => {
    const lock = { sequence: 1, stream: 1, part, home: 0, leaseMs: 1, waitPolicy, keys: [], ranges: [], staged: [] };
    return add(newLoad(), 1, CommandType.lockPart, "commit", encodeLock(lock)) > 0;
  };
  expect([counts(0, WaitPolicy.first), counts(1, WaitPolicy.first), counts(0, WaitPolicy.patient)]).toEqual([
    true,
    false,
    false,
  ]);
});

test("short values, new ones and invalid commands count nothing", () => {
  const load = newLoad();
  expect(add(load, 1, CommandType.append, "a/0.01")).toBe(0);
  expect(add(load, 1, CommandType.append, "nowhere")).toBe(0);
  expect(add(load, 1, CommandType.put, "a/15", utf8("x"))).toBe(0);
  expect(add(load, 1, CommandType.delete, "a/15")).toBe(0);
  expect(add(load, 1, CommandType.increment, "a/15")).toBe(0);
  expect(add(load, 1, CommandType.transaction, "a/15", utf8("x"))).toBe(0);
  expect(add(load, 1, CommandType.transaction, "k", transaction([CommandType.combineBits, "k", utf8("x")]))).toBe(0);
});
