/** What the leader of a shard remembers for clients that watch absent keys. */
import { expect, test } from "bun:test";
import { WatchedKeys } from "../../../src/cluster/writes/watched-keys.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { BitCombination, encodeCombinedBits } from "../../../src/record/strings/bit-combination-format.ts";
import { CommandType, MODIFIER_XX } from "../../../src/record/command-format.ts";
import { encodeBit, encodeRange } from "../../../src/record/strings/part-format.ts";
import { encodeTransaction, type TransactionOperation } from "../../../src/record/transaction-format.ts";

const TERM = 7;
const BUCKET = 3;
const KEY = utf8("coupon");
const OTHER = utf8("other");
const ONE = utf8("1");
const COMBINED = encodeCombinedBits({ combination: BitCombination.or, keys: [OTHER] });
const NONE = new Uint8Array(0);

function whole(bytes: Uint8Array) {
  return { bytes, start: 0, end: bytes.length };
}

function watch(watched: WatchedKeys, { term = TERM, nowMs = 0 } = {}): bigint {
  return watched.watch(term, BUCKET, KEY, nowMs);
}

function write(
  watched: WatchedKeys,
  type: CommandType,
  value: Uint8Array,
  { key = KEY, modifiers = 0, bucket = BUCKET } = {},
): boolean {
  return watched.admits(TERM, { type, modifiers, bucket, key: whole(key), value: whole(value), expiryMs: 0 });
}

/** Whether EXEC goes on for a client that has this mark. */
function exec(watched: WatchedKeys, mark: bigint, { term = TERM, bucket = BUCKET } = {}): boolean {
  const value = encodeTransaction({ conditions: [{ kind: "untouched", key: KEY, mark }], operations: [] });
  return watched.admits(term, {
    type: CommandType.transaction,
    modifiers: 0,
    bucket,
    key: whole(KEY),
    value: whole(value),
    expiryMs: 0,
  });
}

function operation(type: CommandType, key: Uint8Array, value: Uint8Array): TransactionOperation {
  return { kind: "write", type, modifiers: 0, key, value, expiryMs: 0 };
}

function transaction(...operations: readonly TransactionOperation[]): Uint8Array {
  return encodeTransaction({ conditions: [], operations });
}

test("a command that can make a watched key ends its transaction, though the key is removed again", () => {
  const makers: readonly (readonly [CommandType, Uint8Array])[] = [
    [CommandType.put, ONE],
    [CommandType.conditionalPut, ONE],
    [CommandType.append, ONE],
    [CommandType.increment, new Uint8Array(8)],
    [CommandType.incrementFloat, ONE],
    [CommandType.setRange, encodeRange(0, whole(ONE))],
    [CommandType.setBit, encodeBit(1, 1)],
    [CommandType.bitField, new Uint8Array(16)],
    [CommandType.transaction, transaction(operation(CommandType.put, KEY, ONE))],
    [CommandType.transaction, transaction(operation(CommandType.rename, OTHER, KEY))],
    [CommandType.transaction, transaction(operation(CommandType.copy, OTHER, KEY))],
    [CommandType.transaction, transaction(operation(CommandType.combineBits, KEY, COMBINED))],
    [
      CommandType.transaction,
      transaction(operation(CommandType.transaction, KEY, transaction(operation(CommandType.put, KEY, ONE)))),
    ],
  ];
  for (const [type, value] of makers) {
    const watched = new WatchedKeys();
    const mark = watch(watched);
    expect(write(watched, type, value)).toBe(true);
    write(watched, CommandType.delete, NONE);
    expect(exec(watched, mark), `type ${type}`).toBe(false);
    expect(watched.any).toBe(false);
  }
});

test("a command that cannot make the key, or is about another one, does not", () => {
  const watched = new WatchedKeys();
  write(watched, CommandType.put, ONE);
  const mark = watch(watched);
  write(watched, CommandType.delete, NONE);
  write(watched, CommandType.expire, NONE);
  write(watched, CommandType.setRange, encodeRange(5, whole(NONE)));
  write(watched, CommandType.conditionalPut, ONE, { modifiers: MODIFIER_XX });
  write(watched, CommandType.put, ONE, { key: OTHER });
  write(watched, CommandType.put, ONE, { bucket: BUCKET + 1 });
  write(watched, CommandType.transaction, transaction(operation(CommandType.rename, KEY, OTHER)));
  expect(exec(watched, mark)).toBe(true);
  expect(watched.any).toBe(false);
});

test("clients that watch one key do not disturb each other, and each has its own moment", () => {
  const watched = new WatchedKeys();
  const marks = [watch(watched), watch(watched)];
  expect(marks.map((mark) => exec(watched, mark))).toEqual([true, true]);
  const early = watch(watched);
  write(watched, CommandType.put, ONE);
  const late = watch(watched);
  expect(exec(watched, early)).toBe(false);
  expect(exec(watched, late)).toBe(true);
});

test("the mark of another leader, or of another id of the bucket, is good for nothing", () => {
  const watched = new WatchedKeys();
  expect(exec(watched, watch(watched), { term: TERM + 1 })).toBe(false);
  expect(exec(watched, watch(watched), { bucket: BUCKET + 1 })).toBe(false);
  const mark = watch(watched);
  watch(watched, { term: TERM + 1 });
  expect(exec(watched, mark, { term: TERM + 1 })).toBe(false);
  expect(exec(new WatchedKeys(), mark)).toBe(false);
});

test("keys watched too long ago, and the oldest of too many, are forgotten, which ends their transactions", () => {
  const watched = new WatchedKeys();
  const mark = watch(watched);
  watched.tick(599_999);
  expect(watched.any).toBe(true);
  watched.tick(600_000);
  expect(watched.any).toBe(false);
  expect(exec(watched, mark)).toBe(false);
  const oldest = watch(watched);
  for (let i = 0; i < 70_000; i++) watched.watch(TERM, BUCKET, utf8(`key${i}`), 0);
  expect(exec(watched, oldest)).toBe(false);
  expect(exec(watched, watch(watched))).toBe(true);
});
