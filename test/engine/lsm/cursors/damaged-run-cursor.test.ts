/** A walk over a run with a quarantined table: right up to its keys from either side, and never past them. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../../../src/core/bytes/bytes.ts";
import { corruption, EnvelopeError } from "../../../../src/core/errors.ts";
import { fileNumber } from "../../../../src/core/ids.ts";
import { DamagedRunCursor } from "../../../../src/engine/lsm/cursors/damaged-run-cursor.ts";
import { Table } from "../../../../src/engine/sstable/table.ts";
import { TableWriter } from "../../../../src/engine/sstable/table-writer.ts";
import { MemoryDisk } from "../../support/memory-disk.ts";
import { IDENTITY, put, SMALL } from "../../support/versions.ts";

function table(disk: MemoryDisk, number: number, keys: readonly string[], buckets: readonly number[] = []): Table {
  const path = `d/${number}.sst`;
  const writer = new TableWriter(SMALL, IDENTITY, fileNumber(number), path);
  for (const [at, one] of keys.entries()) {
    const { bucket, key, kind, stampHigh, stampLow, origin, expiryMs, value } = put(one, 5, `value of ${one}`);
    writer.add(buckets[at] ?? bucket, key, kind, stampHigh, stampLow, origin, expiryMs, value);
  }
  writer.seal(disk);
  while (writer.writeStep(1000)) {}
  const opened = Table.open(disk, path, writer.record(1, 0), IDENTITY);
  opened.retain();
  return opened;
}

/** Three tables, the middle one quarantined. */
function damagedRun(): DamagedRunCursor {
  const disk = new MemoryDisk();
  const run = [table(disk, 1, ["a", "b", "c"]), table(disk, 2, ["h", "k", "m"]), table(disk, 3, ["x", "y"])];
  run[1]!.damage = corruption("d/2.sst", 0, "planned");
  return new DamagedRunCursor(run);
}

/** The keys with their values up to the end, or up to the error. */
function steps(cursor: DamagedRunCursor, move: () => void): string[] {
  const seen: string[] = [];
  for (; cursor.valid; move()) {
    try {
      const key = text(cursor.key);
      expect(text(cursor.value)).toBe(`value of ${key}`);
      seen.push(key);
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      expect(move).toThrow(cause);
      return [...seen, `${cause.code} at ${text(cursor.key)}`];
    }
  }
  return seen;
}

test.each([
  ["a", ["a", "b", "c", "CORRUPTION at h"]],
  ["d", ["CORRUPTION at h"]],
  ["i", ["CORRUPTION at i"]],
  ["n", ["x", "y"]],
  ["x", ["x", "y"]],
  ["z", []],
])("forwards from %s", (from, expected) => {
  const cursor = damagedRun();
  cursor.seek(1, utf8(from));
  expect(steps(cursor, () => cursor.next())).toEqual(expected);
});

test.each([
  ["z", ["y", "x", "CORRUPTION at m"]],
  ["x", ["CORRUPTION at m"]],
  ["n", ["CORRUPTION at m"]],
  ["i", ["CORRUPTION at i"]],
  ["h", ["c", "b", "a"]],
  ["b", ["a"]],
  ["a", []],
])("backwards from before %s", (before, expected) => {
  const cursor = damagedRun();
  cursor.seekBefore(1, utf8(before));
  expect(steps(cursor, () => cursor.previous())).toEqual(expected);
});

test("backwards from the end of a bucket, the walk meets a table that reaches into the next bucket", () => {
  const disk = new MemoryDisk();
  const run = [table(disk, 1, ["a"]), table(disk, 2, ["h", "k"], [1, 3]), table(disk, 3, ["x"], [4])];
  run[1]!.damage = corruption("d/2.sst", 0, "planned");
  const cursor = new DamagedRunCursor(run);
  const lastIn = (bucket: number): string | null => {
    cursor.seekBefore(bucket + 1, utf8(""));
    return cursor.valid && cursor.bucket === bucket ? text(cursor.value) : null;
  };
  for (const bucket of [1, 3]) expect(() => lastIn(bucket)).toThrow("planned");
  expect([lastIn(0), lastIn(2), lastIn(4), lastIn(5)]).toEqual([null, null, "value of x", null]);
});

test("turning round", () => {
  const cursor = damagedRun();
  cursor.seek(1, utf8("x"));
  cursor.next();
  cursor.previous();
  expect(text(cursor.key)).toBe("x");
  cursor.previous();
  expect(() => cursor.kind).toThrow("planned");
});

test("with one damaged block, walks from every place stop exactly at its keys", () => {
  const keys = Array.from({ length: 60 }, (_, i) => `k${100 + 3 * i}`);
  const one = table(new MemoryDisk(), 1, keys);
  one.damage = corruption("d/1.sst", 0, "planned");
  for (let first = 0; first < one.blockCount; first++) {
    one.damagedBlocks = { first, end: first + 1 };
    const low = first === 0 ? keys[0] : text(one.anchor(first).subarray(4));
    const high = first + 1 === one.blockCount ? `${keys.at(-1)}\0` : text(one.anchor(first + 1).subarray(4));
    const cursor = new DamagedRunCursor([one]);
    const walk = (move: () => void) => steps(cursor, move).map((step) => step.split(" ")[0]);
    for (const from of [low, high, "a", "k150", "k230", "z"]) {
      cursor.seek(1, utf8(from));
      const ahead = keys.filter((key) => key >= from && (from >= high || key < low));
      expect(walk(() => cursor.next())).toEqual(from < high ? [...ahead, "CORRUPTION"] : ahead);
      cursor.seekBefore(1, utf8(from));
      const behind = keys.filter((key) => key < from && (from <= low || key >= high)).reverse();
      expect(walk(() => cursor.previous())).toEqual(from > low ? [...behind, "CORRUPTION"] : behind);
    }
  }
  expect(one.blockCount).toBeGreaterThan(2);
});
