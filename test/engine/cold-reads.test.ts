/** The limits of announcements. test/shard/announce counts the waits that they save. */
import { expect, test } from "bun:test";
import { corruption } from "../../src/core/errors.ts";
import { ColdReads } from "../../src/engine/cold-reads.ts";

const MIB = 2 ** 20;

test("one overlap announces each range once, and at most 32 MiB", () => {
  const cold = new ColdReads({});
  const file = {};
  const admitted = [];
  function* announce(offset: number) {
    if (cold.admit(file, offset * MIB, 8 * MIB)) admitted.push(offset);
    yield;
  }
  for (let i = 0; i < 2; i++) cold.overlap([0, 0, 8, 16, 24, 32, 40].map(announce));
  expect(admitted).toEqual([0, 8, 16, 24, 0, 8, 16, 24]);
});

test("damage ends only the announcement that meets it", () => {
  const steps = [];
  function* announce(name: string) {
    yield;
    if (name === "damaged") throw corruption("1.sst", 0, "a wrong checksum");
    yield;
    steps.push(name);
  }
  new ColdReads({}).overlap(["a", "damaged", "b"].map(announce));
  expect(steps).toEqual(["a", "b"]);
});

test.each([
  [1, 0.9, 1.1],
  [20, 0.9, 1.1],
  [2000, 0.01, 0.1],
])("if one look-up in %d reads a page, a share of %d to %d is announced", (period, least, most) => {
  let pages = 0;
  const cold = new ColdReads({ deviceReads: () => pages });
  let coldCount = 0;
  for (let i = 0; i < 10_000; i++) {
    if (i % period === 0) pages += 1;
    cold.note(1);
    if (cold.isCold) coldCount += 1;
  }
  expect(coldCount / 10_000).toBeWithin(least, most);
});
