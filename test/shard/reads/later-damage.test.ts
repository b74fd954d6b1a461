/** Reads that take a block for verified although it has been damaged since. */
import { expect, spyOn, test } from "bun:test";
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { pageSpaceOf } from "../../../src/core/companions.ts";
import { PAGE_KEY_BYTES, PAGE_START, pageKey } from "../../../src/record/collections/page-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { PIN_MOMENT } from "../../../src/record/system/pin-format.ts";
import { VersionStore } from "../../../src/shard/store/version-store.ts";
import { BUCKET, put, ShardHarness, testOptions, withoutSamples } from "../shard-harness.ts";

const DAMAGED = { kind: "error", code: "CORRUPTION" };

/** Changes the first letter of a text in the table that has it. */
function damage({ directory }: ShardHarness, stored: string): void {
  const tables = readdirSync(directory, { recursive: true }).filter((name) => name.endsWith(".sst"));
  const table = tables.map((name) => join(directory, name)).find((file) => readFileSync(file).includes(stored));
  const descriptor = openSync(table, "r+");
  writeSync(descriptor, "9", readFileSync(table).indexOf(stored));
  closeSync(descriptor);
}

test.each([false, true])("a scan verifies its block again after a pause (reverse: %p)", (isReverse) => {
  using _samples = withoutSamples();
  using harness = new ShardHarness();
  harness.run(put("a", "first"), put("b", "1000 coins"), put("c", "last"));
  harness.maintain("flush");
  // Each step ends after one key.
  using _steps = spyOn(VersionStore.prototype, "beginStep").mockReturnValue({ isOver: () => true });
  const range = { bucket: BUCKET, prefix: EMPTY_BYTES, lower: null, upper: null };
  const scan = { type: "scan", ...range, isReverse, asOf: null, keysOnly: false, entriesMax: 9, bytesMax: 999 };
  const id = harness.sendRead(scan);
  harness.shard.turn();
  expect(harness.answerOf(id)).toBeNull();
  damage(harness, "1000 coins");
  for (let step = 0; step < 100 && harness.answerOf(id) === null; step++) harness.shard.backgroundStep();
  expect(harness.answerOf(id)).toMatchObject(DAMAGED);
});

test("without checks of look-ups, a move still verifies the page that decides where a collection goes", () => {
  using harness = new ShardHarness({ options: { tree: { ...testOptions("").tree, blockChecks: "never" } } });
  const page = (number: number): Uint8Array => pageKey("c".repeat(PAGE_KEY_BYTES - PAGE_START), number);
  const values = ["     the owner", ...Array(4).fill("x".repeat(400))];
  harness.run(...values.map((value, at) => put("", value, { bucket: pageSpaceOf(BUCKET), key: page(at) })));
  const stamp = harness.stamps.next();
  const pin = encodeWhole(PIN_MOMENT, { stamp, holders: [{ holder: 1, leaseMs: 60_000, keepsLater: false }] });
  harness.run({ type: CommandType.pinMoment, bucket: 0, key: utf8(""), value: pin });
  harness.maintain("flush");
  const to = { seed: 1, shard: null, width: 4, hasSlots: false };
  const round = { type: "move", bucket: BUCKET, stamp, since: null, isOfPages: true, to, pointsPerShard: 16 };
  const read = { ...round, from: page(4), visitsMax: 99, batchBytesMax: 9_999 };
  expect(harness.read(read).kind).toBe("bytes");
  damage(harness, "the owner");
  expect(harness.read(read)).toMatchObject(DAMAGED);
});
