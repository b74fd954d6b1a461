/** The keys and values of schedules, and the cursors of lists: they read back, and any bytes decode. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { decodeListCursor, encodeListCursor } from "../../src/modules/queues/ports/list-cursor.ts";
import { entryKey, PLACE_BYTES } from "../../src/record/job-format.ts";
import * as format from "../../src/record/schedule-format.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

/** A failure prints the seed. */
const check = (property) => fc.assert(property, { seed: newSeed(), numRuns: scaled(2000) });
const bytesOf = (minLength, maxLength, min = 0) =>
  fc.array(fc.integer({ min, max: 255 }), { minLength, maxLength }).map((bytes) => String.fromCharCode(...bytes));
const times = fc.bigInt(0n, 2n ** 48n - 1n).map(Number);
const names = fc.record({ queue: bytesOf(1, 128, 1), name: bytesOf(1, 200) }, { noNullPrototype: true });

test("a definition and a progress have these bytes", () => {
  const first = { dueMs: 2, wallMs: 1 };
  const definition = {
    rule: { everyMs: 0, cron: "@daily", timeZone: "UTC" },
    attempts: 5,
    first,
    value: Uint8Array.of(0x37),
  };
  const progress = { firstDueMs: 2, next: { dueMs: 4, wallMs: 3 }, lastJob: Uint8Array.of(0x61) };
  const encoded = [format.encodeDefinition(definition), format.encodeProgress(progress)];
  expect(encoded.map((bytes) => bytes.toHex())).toEqual([
    "0000000000000000" +
      "06000000406461696c79" +
      "03000000555443" +
      "05000000" +
      "02000000000000000100000000000000" +
      "37",
    "0200000000000000" + "04000000000000000300000000000000" + "0100000061",
  ]);
  expect([format.decodeDefinition(encoded[0]), format.decodeProgress(encoded[1])]).toEqual([definition, progress]);
});

test("timers read back, sort by their times, and follow every entry", () => {
  check(
    fc.property(names, names, times, times, (a, b, aMs, bMs) => {
      const key = format.timerKey(a, aMs);
      expect([format.timerOf(key), format.scheduleName(format.definitionKey(a))]).toEqual([{ ...a, dueMs: aMs }, a]);
      if (aMs !== bMs) expect(key < format.timerKey(b, bMs)).toBe(aMs < bMs);
      expect(key > entryKey(b.queue, b.name)).toBe(true);
    }),
  );
});

test("any bytes decode, or count as absent", () => {
  check(
    fc.property(fc.uint8Array({ maxLength: 64, max: 3 }), bytesOf(0, 64), (bytes, key) => {
      expect(format.decodeDefinition(bytes)?.attempts ?? 0).toBeNumber();
      expect(format.decodeProgress(bytes)?.firstDueMs ?? 0).toBeNumber();
      expect(format.timerOf(key).dueMs).toBeWithin(0, 2 ** 48);
      expect(() => decodeListCursor(key)).toThrow("not from a list of jobs");
    }),
  );
});

test("the cursor of a list reads back, and begins with its key", () => {
  check(
    fc.property(bytesOf(1, 400), bytesOf(PLACE_BYTES, PLACE_BYTES), times, (after, lastPlace, beganMs) => {
      const cursor = encodeListCursor(after, { lastPlace, beganMs });
      expect(decodeListCursor(cursor)).toEqual({ after, bounds: { lastPlace, beganMs } });
      expect(cursor).toStartWith(`${after}\0`);
    }),
  );
});
