/** Times of expiry are moved between the clock of a client's node and the cluster's, wherever they stand, and back again. */
import { expect, test } from "bun:test";
import { expiryBy, transactionBy, waiterBy } from "../../../src/cluster/routing/own-times.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandReader, CommandType } from "../../../src/record/command-format.ts";
import { NIL, type Result, ValueInPlace } from "../../../src/record/result.ts";
import {
  decodeTransaction,
  encodeTransaction,
  type EncodedTransaction,
  type Transaction,
} from "../../../src/record/transaction-format.ts";

const HOUR_MS = 3_600_000;
const AT_MS = 1_800_000_000_000;
const KEY = utf8("k");

test("a time moves, never stays never, and one of long ago stays one", () => {
  expect([AT_MS, 0, 1].map((ms) => expiryBy(ms, HOUR_MS))).toEqual([AT_MS + HOUR_MS, 0, 1 + HOUR_MS]);
  expect([AT_MS, 0, 1].map((ms) => expiryBy(ms, -HOUR_MS))).toEqual([AT_MS - HOUR_MS, 0, 1]);
});

function write(expiryMs: number, type: CommandType = CommandType.put, value = utf8("v")) {
  return { kind: "write", type, modifiers: 1, key: KEY, value, expiryMs } as const;
}

/** The expiry of each write, those of transactions in it behind them. */
function expiriesOf({ operations }: EncodedTransaction): readonly number[] {
  return operations.flatMap((operation) => {
    if (operation.kind === "read") return [];
    const reader = new CommandReader();
    expect(reader.readWhole(operation.command)).toBe(true);
    return reader.type === CommandType.transaction ? expiriesOf(decodeTransaction(reader.value())) : [reader.expiryMs];
  });
}

test("all times in a transaction move, those in its inner ones too, and nothing else does", () => {
  const read = { kind: "read", key: KEY, metadataOnly: false } as const;
  const conditions = [{ kind: "absent", key: KEY }] as const;
  const inner = encodeTransaction({ conditions, operations: [read, write(AT_MS), write(0)] });
  const operations = [write(AT_MS), read, write(0), write(0, CommandType.transaction, inner)];
  const transaction: Transaction = { conditions, operations };
  const moved = encodeTransaction(transactionBy(transaction, HOUR_MS));
  expect(expiriesOf(decodeTransaction(moved))).toEqual([AT_MS + HOUR_MS, 0, AT_MS + HOUR_MS, 0]);
  expect(encodeTransaction(transactionBy(transactionBy(transaction, HOUR_MS), -HOUR_MS))).toEqual(
    encodeTransaction(transaction),
  );
});

test("an inner transaction that does not parse stays as it is", () => {
  const broken = write(0, CommandType.transaction, utf8("none"));
  expect(transactionBy({ conditions: [], operations: [broken] }, HOUR_MS).operations).toEqual([broken]);
});

test("results of every kind that has times are told by the other clock", () => {
  const value = utf8("value");
  const version = { kind: "version", valueBytes: 5, expiryMs: AT_MS, value } as const;
  const said: Result[] = [];
  const waiter = waiterBy({ resolve: (tag, result) => said.push(result, { kind: "integer", value: BigInt(tag) }) }, -5);
  const told = (result: Result): Result | undefined => {
    said.length = 0;
    waiter.resolve(7, result);
    expect(said[1]).toEqual({ kind: "integer", value: 7n });
    return said[0];
  };
  const moved = { ...version, expiryMs: AT_MS - 5 };
  expect(told(version)).toEqual(moved);
  expect(told(new ValueInPlace(value, 1, 4, AT_MS))).toEqual(new ValueInPlace(value, 1, 4, AT_MS - 5));
  expect(told({ ...version, kind: "stamped", stampHigh: 1, stampLow: 2 })).toMatchObject({ expiryMs: AT_MS - 5 });
  const entries = [{ key: KEY, expiryMs: AT_MS, value }];
  expect(told({ kind: "entries", entries, isCut: true })).toMatchObject({ entries: [{ expiryMs: AT_MS - 5 }] });
  expect(told({ kind: "results", results: [NIL, version] })).toEqual({ kind: "results", results: [NIL, moved] });
  expect(told(NIL)).toBe(NIL);
});
