/** Pins and histories of one shard against a model, through flushes, compactions, restarts and repairs. */
import { expect, spyOn, test } from "bun:test";
import { PAST_PAGE, type PastPage, type PastQuery } from "../../../src/bridge/past-read-format.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { type Stamp, stampMs } from "../../../src/core/stamp.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { SET_BUCKET } from "../../../src/record/system/bucket-settings-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { PIN_MOMENT, RENEW_PINS } from "../../../src/record/system/pin-format.ts";
import { EntryReader } from "../../../src/engine/sstable/block-format.ts";
import { newSeed } from "../../seed.ts";
import { repair, Replicas } from "../repair/replicas.ts";
import { COLLECTED, separated } from "../store/separation-kit.ts";
import { BUCKET, command, put, ShardHarness, type TestCommand, u32 } from "../shard-harness.ts";
import { longTest } from "../../scale.ts";

const GONE = "HISTORY_GONE";
const [VOLATILE, DURABLE] = [2, 3];
const HOUR_MS = 3_600_000;
const ALL = { prefix: EMPTY_BYTES, lower: null, upper: null };

const system = (type: CommandType, value: Uint8Array): TestCommand => command(type, "", { bucket: 0, value });
const keep = (historyMs: number): TestCommand =>
  system(
    CommandType.setBucket,
    encodeWhole(SET_BUCKET, { bucket: BUCKET, revision: 1, historyMs, changesMs: 0, more: {} }),
  );
const pin = (stamp: Stamp, holder: number, leaseMs = HOUR_MS): TestCommand =>
  system(CommandType.pinMoment, encodeWhole(PIN_MOMENT, { stamp, holders: [{ holder, leaseMs, keepsLater: false }] }));
const renew = (stamp: Stamp, holder: number, leaseMs: number): TestCommand =>
  system(CommandType.renewPins, encodeWhole(RENEW_PINS, [{ stamp, holder, leaseMs }]));

function page(shard: ShardHarness, query: PastQuery): PastPage | string {
  const result = shard.read({ type: "past", bucket: BUCKET, query });
  if (result.kind === "error") return result.code;
  return result.kind === "bytes" ? decodeWhole(PAST_PAGE, result.bytes)! : result.kind;
}

/** `key=value` in key order, read in small pages; or the code of the error. */
function scan(shard: ShardHarness, stamp: Stamp, isPinned: boolean, isReverse = false): string[] | string {
  const lines: string[] = [];
  const query = {
    kind: "scan",
    ...ALL,
    stamp,
    isPinned,
    isReverse,
    keysOnly: false,
    entriesMax: 5,
    bytesMax: 999,
    since: null,
  } as const;
  for (let bound = {}; ; ) {
    const found = page(shard, { ...query, ...bound });
    if (typeof found === "string") return found;
    lines.push(...found.entries.map(({ key, value }) => `${text(key)}=${text(value)}`));
    if (found.next === null) return isReverse ? lines.reverse() : lines;
    bound = { [isReverse ? "upper" : "lower"]: { key: found.next, isInclusive: false } };
  }
}

class Model {
  readonly #keys = new Map<string, { value: string; expiryMs: number }>();

  change(random: Random, nowMs: number): TestCommand {
    const key = `k${random.below(10)}`;
    const value = `${random.u32()} `.repeat(random.between(1, 12));
    const old = this.#keys.get(key);
    if (random.chance(0.2)) {
      this.#keys.delete(key);
      return command(CommandType.delete, key);
    }
    if (old?.expiryMs === 0 && random.chance(0.4)) {
      old.value += value;
      return command(CommandType.append, key, { value: utf8(value) });
    }
    const expiryMs = random.chance(0.3) ? nowMs + random.between(1, 60) : 0;
    this.#keys.set(key, { value, expiryMs });
    return put(key, value, { expiryMs });
  }

  at(nowMs: number): string[] {
    const visible = [...this.#keys].filter(([, { expiryMs }]) => expiryMs === 0 || expiryMs > nowMs);
    return visible.map(([key, { value }]) => `${key}=${value}`).sort();
  }
}

longTest.each([
  [newSeed(), undefined],
  [newSeed(), COLLECTED],
])("a moment is answered as it was if it is kept, and refused otherwise (seed %d)", (seed, values) => {
  const random = new Random(seed);
  using replicas = new Replicas(1, separated(values));
  const [{ stamps }, shard, model] = [replicas, replicas.all[0]!, new Model()];
  const moments: { stamp: Stamp; lines: string[]; isPinned: boolean; isInHistory: boolean }[] = [];
  let historyMs = 0;
  for (let round = 0; round < 250; round++) {
    stamps.pass(random.below(10));
    const changes = [model.change(random, stamps.ms), model.change(random, stamps.ms)];
    replicas.write(...changes);
    const now = { stamp: stamps.next(), lines: model.at(stamps.ms), isPinned: random.chance(0.1), isInHistory: true };
    moments.push(now);
    replicas.write(now.isPinned ? pin(now.stamp, DURABLE) : renew(now.stamp, DURABLE, 0));
    const age = (): void => {
      for (const moment of moments)
        moment.isInHistory &&= historyMs > 0 && stampMs(moment.stamp) >= stamps.ms - historyMs;
    };
    age();
    if (random.chance(0.05)) {
      historyMs = [0, 30, 100, 400][random.below(4)]!;
      replicas.write(keep(historyMs));
      age();
    }
    if (random.chance(0.15)) shard.maintain(random.chance(0.5) ? "flush" : "compact");
    if (random.chance(0.04)) replicas.reopen(shard);
    for (const moment of [moments.at(-1 - random.below(40)) ?? now, moments.find(({ isPinned }) => isPinned) ?? now]) {
      expect(scan(shard, moment.stamp, true, random.chance(0.5))).toEqual(moment.isPinned ? moment.lines : GONE);
      expect(scan(shard, moment.stamp, false, random.chance(0.5))).toEqual(moment.isInHistory ? moment.lines : GONE);
      if (!random.chance(0.1)) continue;
      replicas.write(renew(moment.stamp, DURABLE, 0));
      moment.isPinned = false;
    }
  }
});

test("a pin ends with its lease unless it is renewed, and only a durable one survives a restart", () => {
  using replicas = new Replicas(1);
  const shard = replicas.all[0]!;
  const stamps = [DURABLE, DURABLE, VOLATILE].map((holder, i) => {
    replicas.write(put("k", `${i}`));
    const stamp = replicas.stamps.next();
    replicas.write(pin(stamp, holder, 100));
    if (i > 0) replicas.write(renew(stamp, holder, HOUR_MS));
    return stamp;
  });
  replicas.stamps.pass(100);
  replicas.write(put("k", "later"), renew(stamps[0]!, DURABLE, HOUR_MS));
  shard.maintain("compact");
  expect(stamps.map((stamp) => scan(shard, stamp, true))).toEqual([GONE, ["k=1"], ["k=2"]]);
  replicas.reopen(shard);
  expect(stamps.map((stamp) => scan(shard, stamp, true))).toEqual([GONE, ["k=1"], GONE]);
});

test("a read of the past copies no long value before it has a grant for it", () => {
  using replicas = new Replicas(1);
  const shard = replicas.all[0]!;
  replicas.write(keep(HOUR_MS), put("a", ""));
  const since = replicas.stamps.next();
  replicas.write(put("k", "x".repeat(10_000)));
  const stamp = replicas.stamps.next();
  replicas.write(put("z", ""));
  const limits = { entriesMax: 5, bytesMax: 999 };
  const range = { kind: "scan", ...ALL, ...limits, stamp, isPinned: false, isReverse: false, keysOnly: false };
  const lower = { key: utf8("k"), isInclusive: true };
  const versions = { kind: "versions", key: utf8("k"), before: null, ...limits };
  for (const query of [versions, { ...range, lower, since: null }, { ...range, since }]) {
    using copy = spyOn(Uint8Array.prototype, "slice");
    const read = { type: "past", bucket: BUCKET, query };
    shard.send({ type: "read", requestId: 999, minIndex: 0, reservationBytes: 1, read });
    shard.shard.turn();
    expect(copy.mock.contexts.filter(({ length }) => length >= 10_000)).toHaveLength(0);
    expect(page(shard, query).entries[0].value).toHaveLength(10_000);
  }
});

test("a dropped bucket stays readable at an earlier moment, and its space is freed after the release", () => {
  using replicas = new Replicas(1);
  const shard = replicas.all[0]!;
  const value = "x".repeat(4000);
  replicas.write(put("k", value));
  const stamp = replicas.stamps.next();
  replicas.write(pin(stamp, DURABLE), system(CommandType.fence, u32(BUCKET)));
  shard.maintain("compact");
  replicas.reopen(shard);
  shard.maintain("compact");
  expect(scan(shard, stamp, true)).toEqual([`k=${value}`]);
  const { tableBytes } = shard.stats();
  replicas.write(renew(stamp, DURABLE, 0));
  shard.settle();
  expect(shard.stats().tableBytes).toBeLessThan(tableBytes);
});

test("a repair brings back the history", () => {
  using replicas = new Replicas(2);
  const [whole, broken, model, random] = [replicas.all[0]!, replicas.all[1]!, new Model(), new Random(newSeed())];
  replicas.write(keep(HOUR_MS));
  for (const replica of replicas.all) replica.maintain("flush");
  const moments = Array.from({ length: 60 }, () => {
    replicas.stamps.pass(5);
    const moment = { stamp: replicas.stamps.next(), lines: model.at(replicas.stamps.ms) };
    replicas.write(model.change(random, replicas.stamps.ms));
    return moment;
  });
  broken.maintain("flush");
  broken.damage(/\.sst$/, 1, 0.5);
  replicas.reopen(broken);
  expect(scan(broken, moments[30]!.stamp, false)).toBe("CORRUPTION");
  expect(repair(whole, broken)).toBe("repaired");
  replicas.reopen(broken);
  for (const { stamp, lines } of moments) expect(scan(broken, stamp, false)).toEqual(lines);
});

longTest("beyond 100,000 versions of a key the oldest are refused, except those of a pinned moment", () => {
  using shard = new ShardHarness({ memtableBytes: 8 << 20 });
  shard.run(keep(HOUR_MS), put("k", "first"));
  const first = shard.stamps.next();
  shard.run(pin(first, VOLATILE));
  const stamps = Array.from({ length: 103 }, (_, i) => {
    shard.stamps.pass(1);
    shard.run(...new Array(1000).fill(put("k", `${i}`)));
    return shard.stamps.next();
  });
  shard.maintain("compact");
  expect([first, stamps[1]!, stamps[2]!].map((stamp) => scan(shard, stamp, false))).toEqual([GONE, GONE, ["k=2"]]);
  expect(scan(shard, first, true)).toEqual(["k=first"]);
  const query = {
    type: "scan",
    bucket: BUCKET,
    ...ALL,
    isReverse: true,
    keysOnly: false,
    entriesMax: 9,
    bytesMax: 99,
    asOf: null,
  } as const;
  expect(shard.read(query)).toMatchObject({ entries: [{ value: utf8("102") }] });
});

/** Links followed in memtables and entries decoded in tables. */
function stepsOf(run: () => void): number {
  using links = spyOn(Atomics, "load");
  using entries = spyOn(EntryReader.prototype, "read");
  run();
  return links.mock.calls.length + entries.mock.calls.length;
}

longTest.each(["a memtable", "a table", "both"])(
  "a read of the past does not walk the newer versions in %s",
  (place) => {
    using shard = new ShardHarness({ memtableBytes: 8 << 20 });
    shard.run(keep(HOUR_MS));
    const stamps = Array.from({ length: 40 }, (_, i) => {
      shard.stamps.pass(1);
      shard.run(...new Array(500).fill(put("k", "between")), put("k", `${i}`));
      if (i === (place === "both" ? 20 : 39) && place !== "a memtable") shard.maintain("compact");
      return shard.stamps.next();
    });
    shard.run(pin(shard.stamps.next(), VOLATILE));
    const get = (stamp: Stamp) =>
      shard.read({
        type: "past",
        bucket: BUCKET,
        query: { kind: "get", key: utf8("k"), stamp, isPinned: false, metadataOnly: false },
      });
    expect(stamps.map(get)).toMatchObject(stamps.map((_, i) => ({ value: utf8(`${i}`) })));
    const stamp = stamps[1]!;
    const versions = { kind: "versions", key: utf8("k"), before: stamp, entriesMax: 1, bytesMax: 999 } as const;
    const counts = [
      () => get(stamp),
      () => expect(scan(shard, stamp, false)).toEqual(["k=1"]),
      () => expect(scan(shard, stamp, false, true)).toEqual(["k=1"]),
      () => expect(page(shard, versions)).toMatchObject({ entries: [{ value: utf8("1") }] }),
    ].map(stepsOf);
    expect(Math.max(...counts)).toBeWithin(1, 1000);
  },
);

test.each([false, true])("a pinned moment is found below many versions (in a table: %p)", (isFlushed) => {
  using shard = new ShardHarness({ memtableBytes: 8 << 20 });
  shard.run(keep(HOUR_MS));
  const stamps = [0, 1, 2].map((i) => {
    shard.run(put("k", `${i}`));
    const stamp = shard.stamps.next();
    shard.run(pin(stamp, VOLATILE), ...new Array(5000).fill(put("k", "later")));
    return stamp;
  });
  if (isFlushed) shard.maintain("compact");
  const stepCount = stepsOf(() => {
    for (const [i, stamp] of stamps.entries()) {
      const query = { kind: "get", key: utf8("k"), stamp, isPinned: true, metadataOnly: false } as const;
      expect(shard.read({ type: "past", bucket: BUCKET, query })).toMatchObject({ value: utf8(`${i}`) });
    }
  });
  expect(stepCount).toBeLessThan(1000);
});
