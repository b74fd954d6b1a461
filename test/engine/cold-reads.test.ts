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
