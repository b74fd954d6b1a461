/** The estimate of keys against a model, through overwrites, deletions and expiry, and while writes continue. */
import { expect, test } from "bun:test";
import { decodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { Random } from "../../../src/core/random.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { KEY_COUNTS } from "../../../src/record/key-count.ts";
import { BUCKET, command, KIB, put, ShardHarness, START_MS, type TestCommand, testOptions } from "../shard-harness.ts";

const KEYS = 12_000;
const HOUR_MS = 3_600_000;
const READ = { type: "estimate", bucket: 0, buckets: [BUCKET, 2, 3] } as const;

/** `between` runs between the steps. */
function estimate(harness: ShardHarness, between = (): void => undefined) {
  const id = harness.sendRead(READ);
  for (let i = 0; i < 10_000 && harness.answerOf(id) === null; i++) {
    harness.shard.turn();
    between();
    harness.shard.backgroundStep();
  }
  return decodeWhole(KEY_COUNTS, harness.answerOf(id).bytes);
}

function writeAll(harness: ShardHarness, commandOf: (key: string, i: number) => TestCommand | null): void {
  const commands = Array.from({ length: KEYS }, (_, i) => commandOf(`key:${(i * 7919) % KEYS}`, i) ?? []).flat();
  for (let i = 0; i < commands.length; i += 500) harness.run(...commands.slice(i, i + 500));
}

const near = (actual: number, exact: number) => expect(actual).toBeWithin(0.9 * exact, 1.1 * exact);

test("it stays within a tenth when most versions are replaced, and small buckets are exact", () => {
  // Without compactions, the tables keep every replaced version.
  const tree = { ...testOptions("").tree, level0Tables: 50, tableBytesMax: 256 * KIB };
  using harness = new ShardHarness({ memtableBytes: 4096 * KIB, options: { tree } });
  const value = "v".repeat(20);
  harness.run(put("a", "1", { bucket: 2 }), put("b", "1", { bucket: 2, expiryMs: START_MS + HOUR_MS }));
  for (const round of [0, 1, 2]) {
    writeAll(harness, (key, i) => put(key, value, { expiryMs: i % 50 === 0 ? START_MS + HOUR_MS : 0 }));
    if (round < 2) harness.maintain("flush");
  }
  expect(harness.stats().tableEntries).toBeGreaterThanOrEqual(2 * KEYS);
  const [large, small, empty] = estimate(harness);
  near(large.keys, KEYS);
  near(large.expiring, KEYS / 50);
  near(large.ttlMs, HOUR_MS);
  expect([small.keys, small.expiring, empty.keys]).toEqual([2, 1, 0]);

  harness.maintain("flush");
  const random = new Random(5);
  let stepCount = 0;
  const overwrite = (): void => {
    stepCount += 1;
    harness.run(...Array.from({ length: 200 }, () => put(`key:${random.below(KEYS)}`, value)));
  };
  near(estimate(harness, overwrite)[0].keys, KEYS);
  expect(stepCount).toBeGreaterThan(10);

  harness.maintain("flush");
  writeAll(harness, (key, i) => (i % 10 === 1 ? null : command(CommandType.delete, key)));
  near(estimate(harness)[0].keys, KEYS / 10);
  harness.clock.nowMs = START_MS + HOUR_MS;
  expect(estimate(harness)[1]).toEqual({ keys: 1, expiring: 0, ttlMs: 0 });
  expect(harness.stats().snapshotCount).toBe(0);
});
