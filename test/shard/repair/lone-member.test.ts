/** The only member of a shard meets damage while it applies the end of its log again. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { command, i64, put, testOptions } from "../shard-harness.ts";
import { Replicas } from "./replicas.ts";

const KEYS = ["account", "receipt"];
/** They fill further blocks of the table, which no transaction has read. */
const NOTES = Array.from({ length: 30 }, (_, i) => `account-note-${i}`);
const BEFORE = "account = 1 until 0\nreceipt is not there";
const AFTER = "account = 2 until 0\nreceipt = 1 until 0";

/** It reads the table of `account`, which does not reach the key `receipt`. */
function payment() {
  const increment = { kind: "write", type: CommandType.increment, modifiers: 0, value: i64(1n), expiryMs: 0 } as const;
  const operations = KEYS.map((key) => ({ ...increment, key: utf8(key) }));
  return command(CommandType.transaction, "account", { value: encodeTransaction({ conditions: [], operations }) });
}

function withTable() {
  // A mapping of the simulated disk would not show a bit that flips later.
  const replicas = new Replicas(1, { tree: { ...testOptions("").tree, tableIo: "direct" } });
  const [replica] = replicas.all;
  replicas.write(put("account", "1"), ...NOTES.map((key) => put(key, "x".repeat(200))));
  replica.maintain("flush");
  const table = replica.disk.files().find((path) => path.endsWith(".sst"));
  return {
    replicas,
    replica,
    table,
    flipBit: (offset = 10) => replica.disk.flipBit(table, offset, 0),
    markers: () => replica.disk.files().filter((path) => path.endsWith(".quarantine")),
    [Symbol.dispose]: () => replicas[Symbol.dispose](),
  };
}

test("the keys of an acknowledged transaction that cannot be repeated fail until the table is back", () => {
  using shard = withTable();
  const { replicas, replica } = shard;
  expect(replica.shown(KEYS)).toBe(BEFORE);
  replicas.write(payment());
  shard.flipBit();
  for (let start = 0; start < 2; start++) {
    replicas.reopen(replica);
    replica.settle();
    expect(replica.shown(KEYS)).toBe("account CORRUPTION\nreceipt CORRUPTION");
  }
  shard.flipBit();
  for (const path of shard.markers()) replica.disk.remove(path);
  replicas.reopen(replica);
  expect(replica.shown(KEYS)).toBe(AFTER);
});

test.each([
  ["a flush follows, so the transaction survives", true, AFTER],
  ["a crash comes before the flush, so its keys fail", false, "account CORRUPTION\nreceipt CORRUPTION"],
])("damage is found after a transaction: %s", (_, hasTime, shown) => {
  using shard = withTable();
  const { replicas, replica } = shard;
  replicas.write(payment());
  shard.flipBit(5000);
  expect(replica.shown(NOTES)).toContain("CORRUPTION");
  if (hasTime) replica.settle();
  // The transaction needs only the first block.
  shard.flipBit(Buffer.from(replica.disk.readWhole(shard.table)).indexOf("xxx"));
  replicas.reopen(replica);
  expect(replica.shown(KEYS)).toBe(shown);
});

test("a transaction that was refused for known damage blocks no keys, also after a restart", () => {
  using shard = withTable();
  const { replicas, replica } = shard;
  shard.flipBit();
  replicas.reopen(replica);
  expect(replica.shown(["account"])).toContain("CORRUPTION");
  replicas.stamps.pass(1000);
  replicas.write(payment());
  replicas.reopen(replica);
  expect(replica.shown(KEYS)).toBe("account CORRUPTION\nreceipt is not there");
  expect(shard.markers()).toHaveLength(1);
});
