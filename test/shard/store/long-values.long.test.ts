/** Many small changes of long values: what they come to, and that they cost little more than one. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { CommandType, MODIFIER_GET } from "../../../src/record/command-format.ts";
import { encodeBit, encodeRange } from "../../../src/record/strings/part-format.ts";
import type { Result } from "../../../src/record/result.ts";
import { encodeTransaction, type TransactionOperation } from "../../../src/record/transaction-format.ts";
import { BUCKET, command, i64, KIB, put, ShardHarness, START_MS, type TestCommand } from "../shard-harness.ts";
import { newSeed } from "../../seed.ts";
import { scaled } from "../../scale.ts";

const MIB = 1024 * KIB;
const COUNT = 1000;
/** Far from what it takes, and far from a copy of the value for each change. */
const PATIENCE_MS = 2_000;

function newHarness(): ShardHarness {
  return new ShardHarness({ memtableBytes: 64 * MIB, options: { valueBytesMax: 16 * MIB, pendingBytesMax: 64 * MIB } });
}

function setBit(key: string, offset: number, bit = 1): TestCommand {
  return command(CommandType.setBit, key, { value: encodeBit(offset, bit) });
}

function setRange(key: string, offset: number, bytes: string): TestCommand {
  const value = utf8(bytes);
  return command(CommandType.setRange, key, {
    value: encodeRange(offset, { bytes: value, start: 0, end: value.length }),
  });
}

function long(key: string, byteCount: number): TestCommand {
  return command(CommandType.put, key, { value: new Uint8Array(byteCount) });
}

function valueAt(harness: ShardHarness, key: string): Uint8Array | null {
  const result = harness.read({ type: "get", bucket: BUCKET, key: utf8(key), metadataOnly: false });
  return result.kind === "version" ? result.value : null;
}

/** Shorter to compare, and to print. */
function digest(value: Uint8Array | null): string {
  return value === null ? "nothing" : `${value.length} ${Bun.hash(value)}`;
}

function inTransaction(operations: readonly TransactionOperation[]): TestCommand {
  return command(CommandType.transaction, "k", { value: encodeTransaction({ conditions: [], operations }) });
}

function operation({ type, key, value = EMPTY_BYTES, expiryMs = 0 }: TestCommand): TransactionOperation {
  return { kind: "write", type, modifiers: 0, key, value, expiryMs };
}

/** What is done to a long value, and whether there is another version afterwards. */
const CHANGES: readonly (readonly [name: string, change: (i: number) => TestCommand, isWritten: boolean])[] = [
  ["APPEND", () => command(CommandType.append, "k", { value: utf8("xy") }), true],
  ["SETBIT", (i) => setBit("k", i * 1000), true],
  ["SETRANGE", (i) => setRange("k", i * 1000, "abc"), true],
  ["EXPIRE", (i) => command(CommandType.expire, "k", { expiryMs: START_MS + 1_000_000 + i }), true],
  ["INCR", () => command(CommandType.increment, "k", { value: i64(1n) }), false],
  ["INCRBYFLOAT", () => command(CommandType.incrementFloat, "k", { value: utf8("1") }), false],
];

for (const [name, change] of CHANGES) {
  test(`a thousand ${name} on 12 MB in a transaction cost about one copy`, () => {
    using harness = newHarness();
    const changes = Array.from({ length: COUNT }, (_, i) => operation(change(i)));
    harness.run(long("k", 12 * MIB));
    const startedMs = performance.now();
    const [result] = harness.run(inTransaction(changes));
    expect(performance.now() - startedMs).toBeLessThan(PATIENCE_MS);
    expect(result?.kind === "results" ? result.results.length : 0).toBe(COUNT);
  });
}

for (const [name, change, isWritten] of CHANGES) {
  test(`a thousand ${name} on 12 MB in one entry write the value once`, () => {
    using harness = newHarness();
    harness.run(long("k", 12 * MIB));
    const startedMs = performance.now();
    const results = harness.run(...Array.from({ length: COUNT }, (_, i) => change(i)));
    expect(performance.now() - startedMs).toBeLessThan(PATIENCE_MS);
    expect(results.length).toBe(COUNT);
    const { memtableBytes, flushCount } = harness.stats();
    expect({ memtableMib: Math.floor(memtableBytes / MIB), flushCount }).toEqual({
      memtableMib: isWritten ? 24 : 12,
      flushCount: 0,
    });
  });
}

test("copies and renames within a transaction share what they do not change", () => {
  using harness = newHarness();
  harness.run(long("k", 7 * MIB));
  const operations: TransactionOperation[] = [];
  for (let i = 0; i < COUNT / 4; i++) {
    operations.push(operation(command(CommandType.copy, "k", { value: utf8("copy") })));
    operations.push(operation(setBit("copy", i * 1000)));
    operations.push(operation(command(CommandType.rename, "k", { value: utf8("other") })));
    operations.push(operation(command(CommandType.rename, "other", { value: utf8("k") })));
  }
  const startedMs = performance.now();
  const [result] = harness.run(inTransaction(operations));
  expect(performance.now() - startedMs).toBeLessThan(PATIENCE_MS);
  expect(result?.kind).toBe("results");
  expect(digest(valueAt(harness, "k"))).toBe(digest(new Uint8Array(7 * MIB)));
  const copy = new Uint8Array(7 * MIB);
  copy[((COUNT / 4 - 1) * 1000) >>> 3] = 0x80 >>> (((COUNT / 4 - 1) * 1000) % 8);
  expect(digest(valueAt(harness, "copy"))).toBe(digest(copy));
});

function inWords(result: Result): string {
  if (result.kind === "results") return `[${result.results.map(inWords).join()}]`;
  if (result.kind === "bytes") return digest(result.bytes);
  return result.kind === "integer" ? String(result.value) : result.kind === "error" ? result.code : result.kind;
}

const KEYS = ["a", "b", "c"];

function randomChange(random: Random): TestCommand {
  const key = KEYS[random.below(KEYS.length)] ?? "a";
  const bytes = "x".repeat(1 + random.below(40));
  const offset = random.below(12_000);
  const to = { value: utf8(KEYS[random.below(KEYS.length)] ?? "a") };
  const all: readonly (() => TestCommand)[] = [
    () => put(key, bytes.repeat(1 + random.below(300))),
    () => command(CommandType.append, key, { value: utf8(bytes) }),
    () => setRange(key, offset, bytes),
    () => setBit(key, offset * 8, random.below(2)),
    () => command(CommandType.expire, key, { expiryMs: START_MS + random.below(2) * 1_000_000 }),
    () => command(CommandType.persist, key),
    () => command(CommandType.delete, key),
    () => command(CommandType.getDelete, key),
    () => command(CommandType.getExpire, key, { expiryMs: START_MS + 2_000_000 }),
    () => command(CommandType.increment, key, { value: i64(1n) }),
    () => command(CommandType.conditionalPut, key, { value: utf8(bytes), modifiers: MODIFIER_GET }),
    () => inTransaction([operation(command(CommandType.rename, key, to)), operation(setRange(key, offset, bytes))]),
    () => inTransaction([operation(command(CommandType.copy, key, to)), operation(setBit(key, offset))]),
  ];
  return (all[random.below(all.length)] ?? all[0]!)();
}

test("an entry of many commands comes to the same as each of them in an entry of its own", () => {
  const seed = newSeed();
  const random = new Random(seed);
  using together = new ShardHarness({ memtableBytes: 128 * KIB });
  using apart = new ShardHarness({ memtableBytes: 128 * KIB });
  for (let round = 0; round < scaled(50); round++) {
    const commands = Array.from({ length: 1 + random.below(30) }, () => randomChange(random));
    const results: Result[] = commands.flatMap((one) => apart.run(one));
    const said = (all: readonly Result[]): string[] => all.map(inWords);
    expect(said(together.run(...commands)), `seed ${seed}, round ${round}`).toEqual(said(results));
    for (const key of KEYS)
      expect(digest(valueAt(together, key)), `seed ${seed}, round ${round}, ${key}`).toBe(digest(valueAt(apart, key)));
  }
  together.stop();
  together.reopen();
  for (const key of KEYS)
    expect(digest(valueAt(together, key)), `seed ${seed}, ${key}`).toBe(digest(valueAt(apart, key)));
});

test("main reads memtables again after a put has replaced the only open version", () => {
  using harness = newHarness();
  harness.run(long("k", MIB), setBit("k", 7), put("k", "short"));
  expect(harness.state.readable(harness.lastIndex)).toBe(true);
});

test("a shard says that it is catching up after long writes, and stops saying so when it has caught up", () => {
  using harness = new ShardHarness({ memtableBytes: 8 * MIB, options: { valueBytesMax: 2 * MIB } });
  for (let i = 0; i < 8 && !harness.state.isCatchingUp; i++) harness.run(setRange(`k${i}`, 2 * MIB - 1, "x"));
  expect(harness.state.isCatchingUp).toBe(true);
  while (harness.shard.backgroundStep());
  expect(harness.state.isCatchingUp).toBe(false);
});
