/** The keys and values of jobs: they read back, sort by time, and any bytes decode. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import {
  decodeJobEntry,
  decodeJobMove,
  ENTRY_HEAD_BYTES,
  encodeJobEntry,
  encodeJobMove,
  entryKey,
  entryName,
  jobName,
  PLACE_BYTES,
  placeKey,
  Stage,
  timedPlace,
  timeOfPlace,
  valueKey,
} from "../../src/record/job-format.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

const TIME_MS_MAX = 2 ** 48 - 1;

/** A failure prints the seed. */
const check = (property) => fc.assert(property, { seed: newSeed(), numRuns: scaled(4000) });
const bytesOf = (minLength: number, maxLength: number, min = 0) =>
  fc.array(fc.integer({ min, max: 255 }), { minLength, maxLength }).map((bytes) => String.fromCharCode(...bytes));
const upTo = (max: number) => fc.bigInt(0n, BigInt(max)).map(Number);

const queues = bytesOf(1, 128, 1);
const ids = bytesOf(1, 256);
const places = bytesOf(PLACE_BYTES, PLACE_BYTES);
const words = upTo(2 ** 32 - 1);
const times = upTo(TIME_MS_MAX);
const orders = upTo(Number.MAX_SAFE_INTEGER);
const stages = fc.constantFrom(...Object.values(Stage));
const notes = fc.tuple(bytesOf(0, 8), fc.nat(128)).map(([piece, count]) => piece.repeat(count));
const entries = fc.record({ attempt: words, attempts: words, valueBytes: words, leaseEndMs: times, note: notes });

test("the bytes are those that releases have stored", () => {
  const hex = (bytes: string): string => Buffer.from(bytes, "latin1").toHex();
  const place = timedPlace(Stage.waiting, 0x0102_0304_0506, 0x1a_0b0c_0d0e_0f10);
  const entry = encodeJobEntry({ attempt: 1, attempts: 2, valueBytes: 3, leaseEndMs: 4, note: "e" });
  expect([valueKey("q", "i"), placeKey("q", "i"), entryKey("q", place, "i"), entry].map(hex)).toEqual([
    "76710069",
    "70710069",
    "787100" + "01" + "010203040506" + "001a0b0c0d0e0f10" + "69",
    "00000001" + "00000002" + "00000003" + "000000000004" + "65",
  ]);
  expect(encodeJobMove({ from: "f", to: "tt", entry: "eee", expected: "x" })).toBe("\x01\x02\x00\x03ftteeex");
});

test("keys tell their queue, place and id", () => {
  check(
    fc.property(queues, places, ids, (queue, place, id) => {
      expect(jobName(valueKey(queue, id))).toEqual({ queue, id });
      expect(jobName(placeKey(queue, id))).toEqual({ queue, id });
      expect(entryName(entryKey(queue, place, id))).toEqual({ queue, place, id });
      expect(entryKey(queue + id.replaceAll("\0", "0"), place, id)).not.toStartWith(entryKey(queue, ""));
    }),
  );
});

test("entries and moves read back", () => {
  const orEmpty = (some) => fc.oneof(some, fc.constant(""));
  const encoded = orEmpty(entries.map(encodeJobEntry));
  const moves = fc.record({ from: orEmpty(places), to: orEmpty(places), entry: encoded, expected: encoded });
  check(
    fc.property(entries, moves, (entry, move) => {
      expect(encodeJobEntry(entry).length).toBe(ENTRY_HEAD_BYTES + entry.note.length);
      expect(decodeJobEntry(encodeJobEntry(entry))).toEqual({ ...entry });
      expect(decodeJobMove(encodeJobMove(move))).toEqual({ ...move });
    }),
  );
});

test("entries sort by stage, time and order, whatever their ids are", () => {
  const jobs = fc.tuple(stages, fc.oneof(times, fc.nat(1)), orders, ids);
  const keyOf = ([stage, timeMs, order, id]) => entryKey("q", timedPlace(stage, timeMs, order), id);
  check(
    fc.property(jobs, jobs, (first, second) => {
      const at = first.findIndex((part, i) => part !== second[i]);
      expect(keyOf(first) < keyOf(second)).toBe(at >= 0 && first[at] < second[at]);
    }),
  );
});

test("a place tells its time, and a later time than it can hold becomes the last one", () => {
  check(
    fc.property(stages, upTo(2 * TIME_MS_MAX), orders, (stage, timeMs, order) => {
      const place = timedPlace(stage, timeMs, order);
      expect([place.length, timeOfPlace(place)]).toEqual([PLACE_BYTES, Math.min(timeMs, TIME_MS_MAX)]);
    }),
  );
});

test("the decoders accept any bytes", () => {
  check(
    fc.property(fc.oneof(bytesOf(0, 20), bytesOf(20, 60)), (bytes) => {
      expect(encodeJobEntry(decodeJobEntry(bytes))).toBe(bytes.padEnd(ENTRY_HEAD_BYTES, "\0"));
      expect(Object.values(decodeJobMove(bytes)).join("")).toBe(bytes.slice(4));
      expect(Object.values(entryName(bytes)).join("")).toBe(bytes.slice(1).replace("\0", ""));
      expect(timeOfPlace(bytes)).toBeWithin(0, TIME_MS_MAX + 1);
    }),
  );
});
