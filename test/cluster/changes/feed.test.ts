/** The feed of one shard with memtables of 64 KiB: room, crashes, expiry, retention and damage. */
import { expect, test } from "bun:test";
import { feedPageOf } from "../../../src/cluster/changes/feed-tail.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { SET_BUCKET } from "../../../src/record/system/bucket-settings-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { feedFilter } from "../../../src/record/feed-filter-format.ts";
import { NoticeReader } from "../../../src/record/notice-format.ts";
import { encodeTransaction } from "../../../src/record/transaction-format.ts";
import { ExpirySchedule } from "../../../src/shard/changes/expiry-schedule.ts";
import { SimDisk, SimulatedCrash } from "../../../src/sim/world/sim-disk.ts";
import { newSeed } from "../../seed.ts";
import { Replicas, repair } from "../../shard/repair/replicas.ts";
import { BUCKET, command, KIB, put, ShardHarness, START_MS, testOptions, u32 } from "../../shard/shard-harness.ts";

const KEPT_MS = 60_000;
const SWITCH_ON = command(CommandType.setBucket, "", {
  bucket: 0,
  value: encodeWhole(SET_BUCKET, { bucket: BUCKET, revision: 1, historyMs: 0, changesMs: KEPT_MS, more: {} }),
});

function withFeed(options = {}) {
  const disk = new SimDisk(1, { capacityBytes: 1 << 30, sync: null });
  const shard = new ShardHarness({ directory: "/data", disk, memtableBytes: 64 * KIB, options });
  shard.run(SWITCH_ON);
  return { shard, disk };
}

function apply(shard: ShardHarness, ...commands): void {
  shard.run(...commands);
  shard.settle();
}

/** All changes with the lengths of their values, or the code of the error. */
function changesOf(shard: ShardHarness, first = 0): string[] | string {
  const all = [];
  for (let after = first; ; ) {
    const page = feedPageOf(
      shard.read({ type: "feed", bucket: BUCKET, after, prefix: EMPTY_BYTES, withPrevious: true }),
    );
    if (page instanceof Error) return page.code;
    for (const { change } of page.changes) {
      all.push(`${change.type} ${text(change.key)} ${change.previous?.length ?? "-"} ${change.value?.length ?? "-"}`);
    }
    if (page.through === page.head) return all;
    after = page.through;
  }
}

function noteExpiries(shard: ShardHarness, nowMs: number): void {
  const { keys } = shard.ask({ type: "sweep", nowMs });
  if (keys.length > 0) apply(shard, ...keys.map((key) => ({ type: CommandType.noteExpiry, key })));
}

// Without a crash the process ends after the last flush. The number of old values decides which step that memtable ends with.
test.each([
  [12, 20],
  [12, 50],
  [12, 80],
  [3, 0],
  [4, 0],
  [5, 0],
])("a command that replaces %i long values is recorded once, with a crash at disk call %i", (count, crashAt) => {
  const keys = [..."abcdefghijkl"].slice(0, count);
  const long = Array.from({ length: 14 }, (_, i) => `${i}`.padEnd(600, "."));
  const writing = { kind: "write", modifiers: 0, value: utf8("1"), expiryMs: START_MS + 5000 };
  const operations = [...keys, ...long].map((key) => ({ ...writing, type: CommandType.put, key: utf8(key) }));
  const transaction = command(CommandType.transaction, "a", {
    value: encodeTransaction({ conditions: [], operations }),
  });
  const expected = [
    ...keys.flatMap((key, i) => (i % 2 === 0 ? [`put ${key} 16000 1`] : [`expire ${key} 16000 -`, `put ${key} - 1`])),
    ...long.map((key) => `put ${key} - 1`),
    ...[...keys, ...long].sort().map((key) => `expire ${key} 1 -`),
  ];
  const { shard, disk } = withFeed({
    tree: { ...testOptions("").tree, tableBytesMax: 1024 * KIB, level0Tables: 64 },
  });
  for (const [i, key] of keys.entries())
    apply(shard, put(key, "x".repeat(16_000), { expiryMs: i % 2 && START_MS + 500 }));
  shard.stamps.pass(1000);
  const commitIndex = shard.append([transaction]);
  shard.shard.takeAndWrite();
  const run = () => {
    shard.shard.turn();
    shard.settle();
  };
  if (crashAt === 0) run();
  else {
    disk.plan(crashAt, { kind: "crash" });
    expect(run).toThrow(SimulatedCrash);
  }
  disk.kill();
  shard.reopen();
  shard.send({ type: "commit", commitIndex });
  run();
  shard.stamps.pass(5000);
  noteExpiries(shard, START_MS + 6000);
  shard.maintain("compact");
  expect(changesOf(shard, keys.length)).toEqual(expected);
});

test("an expiry is recorded once and not early, even after a compaction has dropped the key", () => {
  const { shard } = withFeed();
  const note = command(CommandType.noteExpiry, "gone");
  const soon = { expiryMs: START_MS + 100 };
  apply(shard, put("gone", "123", soon), put("kept", "1", soon), command(CommandType.persist, "kept"), note);
  shard.stamps.pass(200);
  apply(shard, put("later", "1"));
  shard.maintain("compact");
  noteExpiries(shard, START_MS + 200);
  apply(shard, note);
  expect(changesOf(shard, 2)).toEqual(["put kept 1 1", "put later - 1", "expire gone 3 -"]);
  expect(shard.ask({ type: "sweep", nowMs: START_MS + 300 }).keys).toEqual([]);
});

test.each(["age", "fence"])("changes leave the disk by their %s", (cause) => {
  const { shard } = withFeed();
  for (let i = 0; i < 100; i++) apply(shard, put("k", "x".repeat(2000)));
  shard.maintain("compact");
  const before = shard.stats().tableBytes;
  expect(shard.stats().companionBytes).toBeGreaterThan(before / 2);
  if (cause === "age") shard.stamps.pass(2 * KEPT_MS);
  apply(shard, cause === "age" ? put("k", "1") : command(CommandType.fence, "", { bucket: 0, value: u32(BUCKET) }));
  shard.maintain("flush");
  // A shard rests between two searches for dead bytes.
  shard.clock.nowMs += 1000;
  shard.shard.turn();
  shard.settle();
  expect(shard.stats().tableBytes).toBeLessThan(before / 5);
  if (cause === "age")
    expect([changesOf(shard, 99), changesOf(shard, 100)]).toEqual(["HISTORY_GONE", ["put k 2000 1"]]);
});

test("a fence frees a feed that shares its table with other buckets", () => {
  const { shard } = withFeed();
  apply(shard, put("k", "x".repeat(3000)), command(CommandType.delete, "k"), put("k", "1", { bucket: BUCKET + 1 }));
  shard.maintain("compact");
  expect(shard.stats()).toMatchObject({ tableCount: 1, companionBytes: 0 });
  const before = shard.stats().tableEntries;
  apply(shard, command(CommandType.fence, "", { bucket: 0, value: u32(BUCKET) }));
  shard.maintain("flush");
  shard.settle();
  // The fence is a new entry; the head and two changes are gone.
  expect(shard.stats().tableEntries).toBe(before + 1 - 3);
});

test("a replica that cannot tell what a command changes refuses watches until it is repaired", () => {
  for (const write of [put("k000", "1"), command(CommandType.append, "k000", { value: utf8("1") })]) {
    const replicas = new Replicas(2, { hasPeers: true });
    const [whole, damaged] = replicas.all;
    replicas.write(put("k000", "x".repeat(10_000)));
    damaged.maintain("flush");
    replicas.write(SWITCH_ON, put("z", "1"));
    damaged.damage(/\.sst$/, 0, 0.5);
    replicas.reopen(damaged);
    replicas.write(write, put("z", "22"));
    expect(changesOf(damaged)).toBe("CORRUPTION");
    expect(repair(whole, damaged)).toBe("repaired");
    replicas.write(put("z", "333"));
    expect(changesOf(damaged)).toEqual(changesOf(whole));
    expect(changesOf(whole)).toHaveLength(4);
  }
});

test("notices carry values only for keys that a listener may watch", () => {
  const { shard } = withFeed();
  const feeds = [feedFilter(BUCKET, [utf8("ab"), utf8("cde")]), feedFilter(BUCKET, [utf8("xyz")])];
  shard.ask({ type: "listen", interest: { wants: 0, feeds }, nowMs: START_MS });
  apply(shard, ...["ab1", "a", "cde", "other", "xyz"].map((key) => put(key, "1")));
  const whole = [];
  const notice = new NoticeReader().over(shard.ofType("notices")[0].batch);
  while (notice.next()) whole.push(notice.change() !== null);
  expect(whole).toEqual([true, false, true, false, true]);
});

const seed = newSeed();

test(`listeners hear of each expiry once, also of more keys than fit into memory (seed ${seed})`, () => {
  const random = new Random(seed);
  const { shard } = withFeed();
  const times = Array.from({ length: 300 }, () => START_MS + 1000 + 10 * random.below(40));
  apply(shard, ...times.map((expiryMs, i) => put(`${i}`, "", { expiryMs, bucket: 2 + (i % 2) })));
  const heard = times.map(() => []);
  let nowMs = START_MS;
  const { store } = shard.shard.currentParts;
  const schedule = new ExpirySchedule(store, nowMs, (_, key) => heard[Number(text(key))].push(nowMs), 8 * KIB);
  for (; nowMs < START_MS + 1500; nowMs += 10) while (schedule.step(nowMs));
  expect(heard).toEqual(times.map((expiryMs) => [expiryMs]));
});
