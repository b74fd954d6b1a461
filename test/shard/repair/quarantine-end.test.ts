/** A quarantine fails only what the damage affects, and ends when nothing that was lost is needed. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { SET_BUCKET } from "../../../src/record/system/bucket-settings-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { BUCKET, command, i64, KIB, put, type TestCommand, testOptions, u32 } from "../shard-harness.ts";
import { Replicas } from "./replicas.ts";

const KEYS = Array.from({ length: 60 }, (_, i) => `k${String(i).padStart(2, "0")}`);
const SEPARATED = { thresholdBytes: 60, collectBelow: 0, segmentBytes: 8 * KIB, hotKeyBytes: 0 };

/** Two tables have all keys, and a third bucket. The newer one, or the log with its values, is damaged at k30. */
function damaged({ hasPeers = false, isSeparated = false, isFound = true } = {}) {
  const tree = {
    ...testOptions("").tree,
    level0Tables: 8,
    tableIo: "direct",
    ...(isSeparated && { values: SEPARATED }),
  };
  const replicas = new Replicas(1, { hasPeers, tree });
  const [replica] = replicas.all;
  const flip = (needle: string): void => {
    const holds = (path: string) => Buffer.from(replica.disk.readWhole(path)).indexOf(needle);
    const path = replica.disk.files().find((one) => one.endsWith(isSeparated ? ".evp" : ".sst") && holds(one) >= 0);
    replica.disk.flipBit(path, holds(path), 0);
  };
  for (const age of ["old", "new"]) {
    replicas.write(...KEYS.map((key) => put(key, `${age} ${key}`.padEnd(80))), put("other", age, { bucket: 3 }));
    replica.maintain("flush");
  }
  if (isSeparated) replicas.reopen(replica);
  const shard = {
    replicas,
    replica,
    flip,
    failing: (keys = KEYS) => keys.filter((key) => replica.shown([key]).endsWith("CORRUPTION")),
    /** The names of the records after some seconds. */
    later(): string[] {
      for (let i = 0; i < 6; i++) {
        replicas.stamps.pass(2000);
        replica.clock.nowMs += 2000;
        replica.settle();
      }
      return replica.disk.files().filter((path) => path.endsWith(".quarantine"));
    },
    [Symbol.dispose]: () => replicas[Symbol.dispose](),
  };
  if (isFound) {
    flip("new k30");
    expect(shard.failing(["k30"])).toEqual(["k30"]);
  }
  return shard;
}

function fence(bucket: number): TestCommand {
  return command(CommandType.fence, `fence/${bucket}`, { bucket: SYSTEM_BUCKET, value: u32(bucket) });
}

test.each([1, 2, 3, 4])("it ends with the last lost key that is written or deleted (seed %i)", (seed) => {
  using shard = damaged();
  const { replicas, replica } = shard;
  const random = new Random(seed);
  if (seed % 2 === 0) shard.flip("new k50");
  shard.later();
  const model = new Map(KEYS.map((key) => [key, `new ${key}`.padEnd(80)]));
  const lost = shard.failing();
  expect(lost.length).toBeLessThan(seed % 2 === 0 ? 35 : 10);
  // New keys in the damaged range must not be taken for the lost ones.
  for (let i = 0; i < 100; i++) model.set(`k30/${i}`, "added");
  replicas.write(...[...model.keys()].slice(KEYS.length).map((key) => put(key, "added")));
  for (const key of [...lost.filter((one) => one !== "k30"), "k30"]) {
    if (key === "k30" || random.chance(0.2)) expect(shard.later()).toHaveLength(1);
    if (random.chance(0.1)) replicas.reopen(replica);
    if (random.chance(0.5)) model.delete(key);
    else model.set(key, "again");
    replicas.write(model.has(key) ? put(key, "again") : command(CommandType.delete, key));
  }
  expect(shard.later()).toEqual([]);
  expect(replica.content()).toEqual(model);
  replica.maintain("compact");
  replicas.reopen(replica);
  expect([replica.content(), replica.get("other", 3)]).toEqual([model, "new"]);
});

test.each([false, true])("a bucket within the table's range that it lacks works (peers: %p)", (hasPeers) => {
  using shard = damaged({ hasPeers, isFound: false });
  shard.flip("new k59");
  expect(shard.failing(["k59"])).toEqual(["k59"]);
  const keys = Array.from({ length: 300 }, (_, i) => `n${i}`);
  shard.replicas.write(...keys.map((key) => command(CommandType.increment, key, { bucket: 2, value: i64(1n) })));
  expect([...shard.replica.content(2).values()]).toEqual(keys.map(() => "1"));
});

test.each([
  [false, [BUCKET]],
  [true, [BUCKET, 3]],
])("it ends with the fences of the buckets that fail (peers: %p)", (hasPeers, buckets) => {
  using shard = damaged({ hasPeers });
  for (const bucket of buckets) {
    expect(shard.later()).toHaveLength(1);
    shard.replicas.write(fence(bucket));
  }
  expect(shard.later()).toEqual([]);
});

test("new versions do not end it on a replica, which may have refused commands on other keys", () => {
  using shard = damaged({ hasPeers: true });
  shard.replicas.write(...KEYS.map((key) => put(key, "again")), put("other", "again", { bucket: 3 }));
  expect(shard.later()).toHaveLength(1);
});

test.each([false, true])("that of a file of values ends with its last value (peers: %p)", (hasPeers) => {
  using shard = damaged({ hasPeers, isSeparated: true });
  const { replicas, replica } = shard;
  replicas.write(...KEYS.slice(1).map((key) => put(key, "again")));
  expect([shard.later().length, shard.failing()]).toEqual([1, ["k00"]]);
  replicas.write(put("k00", "again"));
  expect(shard.later()).toEqual([]);
  replicas.reopen(replica);
  expect([replica.content(), replica.get("other", 3)]).toEqual([new Map(KEYS.map((key) => [key, "again"])), "new"]);
});

test("it lasts while a history needs the lost versions", () => {
  using shard = damaged();
  const { replicas, replica } = shard;
  const value = encodeWhole(SET_BUCKET, { bucket: BUCKET, revision: 1, historyMs: 60_000, changesMs: 0, more: {} });
  replicas.write(command(CommandType.setBucket, "", { bucket: SYSTEM_BUCKET, value }));
  replicas.write(...KEYS.map((key) => put(key, "again")));
  replica.maintain("flush");
  expect(shard.later()).toHaveLength(1);
  replicas.stamps.pass(60_000);
  replicas.write(put("time", "has passed"));
  replica.maintain("flush");
  expect(shard.later()).toEqual([]);
});

test("it lasts while a snapshot needs them that was taken during a check", () => {
  using shard = damaged();
  const { replicas, replica } = shard;
  replica.clock.nowMs += 2000;
  expect(replica.shard.backgroundStep()).toBe(true);
  const snapshot = replica.shard.reader.snapshot();
  replicas.write(...KEYS.map((key) => put(key, "again")));
  shard.later();
  expect(() => replica.shard.reader.get(BUCKET, utf8("k30"), snapshot)).toThrow("checksum");
  snapshot.release();
  expect(shard.later()).toEqual([]);
});

test("a refused command does not run at a start after the end", () => {
  using shard = damaged();
  const { replicas, replica } = shard;
  shard.later();
  replicas.write(command(CommandType.append, "k30", { value: utf8("!") }));
  shard.flip("oew k30");
  replicas.reopen(replica);
  expect(shard.later()).toEqual([]);
  replicas.reopen(replica);
  expect(replica.get("k30")).toBe("new k30".padEnd(80));
});

test("the keys of an acknowledged transaction that a start has refused fail until each is written", () => {
  using shard = damaged({ isFound: false });
  const { replicas, replica } = shard;
  const keys = ["k30", "m", "z"];
  const append = { kind: "write", type: CommandType.append, modifiers: 0, value: utf8("!"), expiryMs: 0 } as const;
  const operations = keys.map((key) => ({ ...append, key: utf8(key) }));
  replicas.write(command(CommandType.transaction, "k30", { value: encodeTransaction({ conditions: [], operations }) }));
  shard.flip("new k30");
  replicas.reopen(replica);
  shard.later();
  replicas.write(...[...KEYS, "z"].map((key) => put(key, "again")));
  expect([shard.later().length, shard.failing(keys)]).toEqual([1, keys]);
  replicas.reopen(replica);
  replicas.write(put("m", "again"));
  expect([shard.later(), keys.map((key) => replica.get(key))]).toEqual([[], ["again", "again", "again"]]);
});

test("an acknowledged command that a start has refused outlasts the damage", () => {
  using shard = damaged({ isFound: false });
  const { replicas, replica } = shard;
  replicas.write(command(CommandType.append, "k30", { value: utf8("!") }));
  shard.flip("new k30");
  replicas.reopen(replica);
  replicas.write(put("later", "write"));
  replica.maintain("flush");
  shard.flip("oew k30");
  replicas.reopen(replica);
  expect([shard.later().length, shard.failing(["k30"])]).toEqual([1, ["k30"]]);
  replicas.write(put("k30", "again"));
  expect(shard.later()).toEqual([]);
});

test("so does one that a start has refused for a second damaged block", () => {
  using shard = damaged();
  const { replicas, replica } = shard;
  shard.later();
  replicas.stamps.ms = replica.clock.nowMs;
  replicas.write(command(CommandType.append, "k50", { value: utf8("!") }));
  shard.flip("new k50");
  replicas.reopen(replica);
  replicas.write(put("later", "write"));
  replica.maintain("flush");
  for (const needle of ["oew k30", "oew k50"]) shard.flip(needle);
  replicas.reopen(replica);
  expect([shard.later().length, shard.failing(["k50"])]).toEqual([1, ["k50"]]);
});
