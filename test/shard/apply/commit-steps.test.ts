/** The steps of a two-phase commit in one shard, in the orders that lost and late messages cause. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { companionIdsOf } from "../../../src/core/companions.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { stampMs, stampOf, ZERO_STAMP } from "../../../src/core/stamp.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { SET_BUCKET } from "../../../src/record/system/bucket-settings-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import {
  checkCommitStep,
  commitKey,
  encodeDecision,
  encodeFinish,
  encodeLock,
  encodeReference,
  lockAnswerIn,
  MODIFIER_AT_LOCKS,
  WaitPolicy,
  Wanted,
} from "../../../src/record/system/commit-format.ts";
import { PIN_MOMENT } from "../../../src/record/system/pin-format.ts";
import { integerResult, NIL, OK } from "../../../src/record/result.ts";
import { repair, Replicas } from "../repair/replicas.ts";
import { LARGE_VALUES, separated } from "../store/separation-kit.ts";
import { BUCKET, put, ShardHarness, START_MS } from "../shard-harness.ts";

const STREAM = 7;
const HOUR_MS = 3_600_000;
const system = (type, format, fields) => ({ type, bucket: 0, key: EMPTY_BYTES, value: encodeWhole(format, fields) });
const keep = (historyMs) =>
  system(CommandType.setBucket, SET_BUCKET, { bucket: BUCKET, revision: 1, historyMs, changesMs: HOUR_MS, more: {} });
const step = (type, value) => ({ type, bucket: 0, key: commitKey(STREAM, 0), value });
const writesOf = (value) => [{ position: 0, value: utf8(value), expiryMs: 0 }];
const keys = [{ bucket: BUCKET, key: utf8("k"), isExclusive: true, wanted: Wanted.value, addedBytes: 0, mark: null }];
const lockBytes = (sequence) =>
  encodeLock({
    stream: STREAM,
    sequence,
    part: 0,
    home: 0,
    leaseMs: 1,
    waitPolicy: WaitPolicy.patient,
    keys,
    ranges: [],
    staged: [],
  });
const lock = (sequence) => step(CommandType.lockPart, lockBytes(sequence));
const finish = (sequence, stamp, value) =>
  step(CommandType.finishPart, encodeFinish({ sequence, stamp, writes: writesOf(value) }));
const ask = (sequence) => step(CommandType.resolveCommit, encodeReference(sequence));

function decide(sequence, value) {
  const parts = [0, 1].map((shard) => ({ shard, writes: writesOf(value) }));
  return step(CommandType.decideCommit, encodeDecision({ stream: STREAM, sequence, stamp: ZERO_STAMP, parts }, null));
}

test("a lock and a decision survive flush and restart, and no abort undoes the decision", () => {
  using shard = new ShardHarness();
  const restart = () => {
    shard.maintain("flush");
    shard.stop();
    shard.reopen();
  };
  shard.run(lock(1));
  restart();
  expect(shard.boot.system.map(({ key }) => key)).toContainEqual(commitKey(STREAM, 0));
  const [committed] = shard.run(decide(1, "new"));
  restart();
  expect(committed.kind).toBe("written");
  expect(shard.run(finish(1, null, ""), ask(1))).toEqual([OK, committed]);
  expect(shard.get("k")).toBe("new");
});

test("a decision has the stamp of its locks, but in an old log that of its own command", () => {
  const stamps = [MODIFIER_AT_LOCKS, 0].map((modifiers) => {
    using shard = new ShardHarness();
    const { stamp } = lockAnswerIn(shard.run(lock(1))[0]);
    const parts = [{ shard: 0, writes: writesOf("new") }];
    const decision = encodeDecision({ stream: STREAM, sequence: 1, stamp, parts }, null);
    shard.stamps.pass(10);
    return stampMs(stampOf(shard.run({ ...step(CommandType.decideCommit, decision), modifiers })[0])) - START_MS;
  });
  expect(stamps).toEqual([0, 10]);
});

test("a question to the home shard rules out a later decision, or raises the epoch if the lock has yet to come", () => {
  using shard = new ShardHarness();
  const [first, ...rest] = shard.run(lock(1), ask(1), decide(1, "late"));
  expect(rest).toEqual([integerResult(0), NIL]);
  expect(shard.get("k")).toBeNull();
  const [unrecorded, second] = shard.run(ask(2), lock(2));
  expect([lockAnswerIn(first).epoch, unrecorded, lockAnswerIn(second).epoch]).toEqual([0, NIL, 1]);
});

test("a repeated finish changes neither its key nor the next lock of its stream", () => {
  using shard = new ShardHarness();
  shard.run(lock(1));
  const repeated = finish(1, shard.stamps.next(), "first");
  shard.run(repeated, put("k", "later"), lock(2), repeated);
  expect(shard.get("k")).toBe("later");
  shard.run(finish(2, shard.stamps.next(), "second"));
  expect(shard.get("k")).toBe("second");
});

test("a separated value is not taken for that of a put with the same stamp", () => {
  using shard = new ShardHarness({ options: separated(LARGE_VALUES) });
  shard.run(lock(1), put("other", "o".repeat(500)));
  const other = shard.read({
    type: "stamped",
    bucket: BUCKET,
    key: utf8("other"),
    metadataOnly: true,
    isWatched: false,
  });
  shard.run(finish(1, { high: other.stampHigh, low: other.stampLow }, "k".repeat(500)));
  shard.maintain("flush");
  shard.stop();
  shard.reopen();
  expect(shard.get("k")).toBe("k".repeat(500));
});

test("a step that is cut short is refused before it reaches a log", () => {
  for (const { type, key, value } of [lock(1), decide(1, "v"), finish(1, null, "v"), ask(1)]) {
    checkCommitStep(type, key, value);
    expect(() => checkCommitStep(type, utf8("bucket/0"), value)).toThrow("invalid key");
    for (let end = 0; end < value.length; end++)
      expect(() => checkCommitStep(type, key, value.subarray(0, end))).toThrow(EnvelopeError);
  }
});

test.each([0, HOUR_MS])("a finish during a repair is applied once, with a history of %d ms", (historyMs) => {
  using replicas = new Replicas(2);
  const [whole, broken] = replicas.all;
  replicas.write(keep(historyMs));
  broken.maintain("flush");
  replicas.write(put("k", "old"), ...Array.from({ length: 20 }, (_, i) => put(`l${i}`, "v".repeat(100))));
  broken.maintain("flush");
  broken.damage(/\.sst$/, 1, 0.25);
  replicas.reopen(broken);
  broken.maintain("compact");
  replicas.write(lock(1));
  const decided = replicas.stamps.next();
  replicas.write({ ...put("later", "v"), bucket: BUCKET + 1 });
  let steps = 0;
  const outcome = repair(whole, broken, 0, () => {
    // The source has just been opened.
    if (++steps !== 2) return;
    replicas.write(finish(1, decided, "new"));
    whole.maintain("compact");
  });
  expect(outcome).toBe("repaired");
  broken.settle();
  const key = utf8("k");
  for (const read of [
    { type: "feed", bucket: BUCKET, prefix: key, isExact: true, withPrevious: true, after: 0 },
    { type: "past", bucket: BUCKET, query: { kind: "versions", key, before: null, entriesMax: 9, bytesMax: 999 } },
  ]) {
    expect(broken.read(read)).toEqual(whole.read(read));
  }
});

test("the pin of an archive keeps no replaced locks, decisions or heads of feeds", () => {
  using shard = new ShardHarness();
  const holders = [{ holder: 3, leaseMs: HOUR_MS, keepsLater: true }];
  shard.run(keep(0), system(CommandType.pinMoment, PIN_MOMENT, { stamp: shard.stamps.next(), holders }));
  for (let i = 1; i <= 50; i++) shard.run(lock(i), decide(i, `${i}`));
  shard.maintain("compact");
  // Versions and changes; the settings, the pin, the last decision and the head.
  expect(shard.stats().tableEntries).toBe(2 * 50 + 4);
});

test("a value that expires between a commit and its finish was replaced in time, but not in an old log", () => {
  const feedKeyCounts = [MODIFIER_AT_LOCKS, 0].map((modifiers) => {
    using shard = new ShardHarness();
    shard.run(keep(0), put("k", "old", { expiryMs: START_MS + 5 }), lock(1));
    const stamp = shard.stamps.next();
    shard.stamps.pass(10);
    shard.run({ ...finish(1, stamp, "new"), modifiers });
    let count = 0;
    for (const bucket of companionIdsOf(BUCKET)) {
      using walk = shard.shard.reader.iterate({ bucket, prefix: EMPTY_BYTES, low: EMPTY_BYTES, high: null }, null);
      for (walk.first(); walk.valid; walk.next()) count += 1;
    }
    return count;
  });
  // The further change is the expiry.
  expect(feedKeyCounts[1]).toBe(feedKeyCounts[0] + 1);
});
