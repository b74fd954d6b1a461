/**
 * Damages each kind of file in turn, at random places. The cases of a group share one sample, whose files also depend
 * on the timing of its build.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Random } from "../../../src/core/random.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { FIRST_SEED } from "../../seed.ts";
import { checkSalvage, damage, TARGETS } from "./damage-case.ts";
import { buildSample, type Shape } from "./sample-database.ts";
import { SCALE } from "../../scale.ts";

const GROUP_CASES = 100;
const GROUP_TIMEOUT_MS = 30 * 60_000;
/** At full scale the cases damage each target once. */
const CASE_COUNT = SCALE === "full" ? TARGETS.length : 4;
/** The cases end one group and begin the next. With the default seed, the first is plain and the second encrypted. */
const FIRST = FIRST_SEED + GROUP_CASES - Math.floor(CASE_COUNT / 2);

const groups = Map.groupBy(
  Array.from({ length: CASE_COUNT }, (_, at) => FIRST + at),
  (seed) => Math.floor((seed - 1) / GROUP_CASES),
);

for (const [group, seeds] of groups) {
  const shape: Shape = {
    seed: group + 1,
    isKilled: group % 4 !== 3,
    isEncrypted: group % 3 === 1,
    hasVectors: group % 8 < 2,
    shards: [2, 3, 1, 2, 2][group % 5],
    compression: group % 7 === 4 ? "zstd" : "none",
  };
  test(
    `every difference after a salvage is in its report: seeds ${seeds[0]} to ${seeds.at(-1)}`,
    async () => {
      using directory = temporaryDirectory();
      const path = join(directory.path, "sample");
      const sample = { path, shape, ...(await buildSample(path, shape)) };
      const failed: number[] = [];
      for (const seed of seeds) {
        const random = new Random(seed);
        let harm = "";
        try {
          await checkSalvage(sample, random.chance(0.3), (from) => {
            harm = damage(from, TARGETS[seed % TARGETS.length], random, shape);
          });
        } catch (cause) {
          console.error(`seed ${seed}: ${harm}; ${JSON.stringify(shape)}`, cause);
          failed.push(seed);
        }
      }
      expect(failed).toEqual([]);
    },
    GROUP_TIMEOUT_MS,
  );
}
