/** A ledger in one shard: its records survive a crash at any point of a command, and the scrubber recomputes them. */
import { expect, test } from "bun:test";
import { decodeAnswer } from "../../../src/bridge/integrity-read-format.ts";
import { UNSET } from "../../../src/core/bucket-settings.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { integerResult } from "../../../src/record/result.ts";
import { encodeSetBucket, settingsKey } from "../../../src/record/system/bucket-settings-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { repair, Replicas } from "../../shard/repair/replicas.ts";
import { BUCKET, KIB, put, ShardHarness, SILENT, testOptions } from "../../shard/shard-harness.ts";
import { StoppedTables } from "../../shard/stopped-tables.ts";
import { longTest } from "../../scale.ts";

const CREATE = {
  type: CommandType.setBucket,
  bucket: 0,
  key: settingsKey(BUCKET),
  value: encodeSetBucket(BUCKET, 0, { ...UNSET, integrity: "ledger", batch: 3 }),
};
const add = (key: string) => put(key, `value of ${key}`, { type: CommandType.addRecord });
const ask = (harness: ShardHarness, query) => decodeAnswer(harness.read({ type: "integrity", bucket: BUCKET, query }));

function transaction(keys: string[]) {
  const write = { kind: "write", type: CommandType.put, modifiers: 0, value: utf8("v"), expiryMs: 0 };
  const value = encodeTransaction({ conditions: [], operations: keys.map((key) => ({ ...write, key: utf8(key) })) });
  return { type: CommandType.transaction, key: utf8(keys[0]), value };
}

longTest("a command whose first records were flushed before a crash numbers them once", () => {
  using harness = new ShardHarness();
  harness.run(CREATE);
  const keys: string[] = [];
  for (let round = 0; round < 25; round++) {
    const added = Array.from({ length: 40 }, (_, i) => `${round}/${i}`);
    expect(harness.run(transaction(added))[0].kind).toBe("results");
    keys.push(...added);
    const { size, root } = ask(harness, { kind: "ledgerHead", size: null });
    harness.settle();
    harness.reopen();
    harness.append([]);
    harness.shard.turn();
    expect(ask(harness, { kind: "ledgerHead", size: null })).toMatchObject({ size, root });
  }
  const { records } = ask(harness, { kind: "ledgerRecords", from: 0, count: 2000, withValues: false });
  expect(records.map(({ key }) => text(key))).toEqual(keys);
  expect(harness.run(add("last"))).toEqual([integerResult(keys.length)]);
});

test("a head never includes the records of a command that still waits for room", () => {
  using harness = new ShardHarness({ returnsArenas: false });
  harness.run(CREATE);
  let size = 0;
  for (let isApplied = true; isApplied; size += isApplied ? 40 : 0) {
    const index = harness.append([transaction(Array.from({ length: 40 }, (_, i) => `${size}/${i}`))]);
    harness.shard.turn();
    isApplied = harness.resultsOf(index).length > 0;
    expect(size).toBeLessThan(5_000);
  }
  expect(ask(harness, { kind: "ledgerHead", size: null }).size).toBe(size);
});

test.each([false, true])("the scrubber finds a changed value with valid checksums (peers: %p)", (hasPeers) => {
  const errors: unknown[] = [];
  const log = { ...SILENT, error: (message: string, fields: object) => errors.push([message, fields]) };
  using harness = new ShardHarness({ log, options: { hasPeers, scrubBytesPerSecond: 2 ** 40, scrubIntervalMs: 1000 } });
  const scrub = (): void => {
    for (let i = 0; i < 100; i++, harness.clock.nowMs++) harness.settle();
  };
  harness.run(CREATE, ...["a", "b", "c", "d"].map(add));
  harness.maintain("flush");
  scrub();
  expect([errors, harness.state.quarantinedCount]).toEqual([[], 0]);
  harness.stop();
  const tables = new StoppedTables(`${harness.directory}/shard-0000`, testOptions("").log);
  tables.write(tables.versions.map((one) => (text(one.key) === "c" ? { ...one, value: utf8("forged") } : one)));
  harness.reopen();
  scrub();
  expect(errors).toEqual([["a ledger does not match its hashes", { why: "the value of record 2 was changed" }]]);
  expect(harness.state.quarantinedCount).toBeGreaterThan(0);
  // With peers the replica waits for a repair. Alone it has nothing better to offer.
  expect(harness.run(add("e"))[0].kind).toBe(hasPeers ? "error" : "integer");
});

test("a missing record refuses additions to its ledger, and does not end the shard", () => {
  using harness = new ShardHarness({ memtableBytes: 256 * KIB });
  harness.run(CREATE, ...["a", "b", "c", "d"].map(add));
  harness.maintain("flush");
  harness.stop();
  const tables = new StoppedTables(`${harness.directory}/shard-0000`, testOptions("").log);
  tables.write(tables.versions.filter(({ key }) => key.toHex() !== "720000000000000001"));
  harness.reopen();
  expect(harness.run(add("e"))).toMatchObject([{ code: "CORRUPTION", message: "record 1 of the ledger is missing" }]);
  harness.run(put("other", "1", { bucket: 2 }));
  expect([harness.get("e"), harness.get("other", 2)]).toEqual([null, "1"]);
});

test("a ledger whose records are in a quarantined table does not begin again at 0", () => {
  using replicas = new Replicas(2);
  const [whole, broken] = replicas.all;
  const results = (command) => {
    replicas.write(command);
    return replicas.all.map((replica) => replica.resultsOf(replicas.lastIndex)[0]);
  };
  // The space of a second ledger makes the table reach beyond the last record of the first.
  const next = BUCKET + 1;
  const settings = encodeSetBucket(next, 0, { ...UNSET, integrity: "ledger" });
  replicas.write(CREATE, { ...CREATE, key: settingsKey(next), value: settings });
  for (const replica of replicas.all) replica.maintain("flush");
  replicas.write(...["a", "b", "c"].map(add), { ...add("a"), bucket: next });
  for (const replica of replicas.all) replica.maintain("flush");
  broken.damage(/\.sst$/, 1, 0.02);
  replicas.reopen(broken);
  expect(broken.shown(["a"])).toBe("a CORRUPTION");
  expect(ask(broken, { kind: "ledgerHead", size: null })).toMatchObject({ code: "CORRUPTION" });
  expect(results(add("d"))).toMatchObject([integerResult(3), { code: "CORRUPTION" }]);
  expect(repair(whole, broken)).toBe("repaired");
  expect(results(add("e"))).toEqual([integerResult(4), integerResult(4)]);
});
