/**
 * A simulator that finds nothing proves nothing. Each classic mistake, planted into production text as it is loaded,
 * must be found within its number of seeds; the same seeds find nothing in the code as it is. Those that take many seeds
 * are left to `planted-table.ts`, which runs them all.
 */
import { expect, setDefaultTimeout, test } from "bun:test";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { runPlanted } from "./planted-campaign.ts";

setDefaultTimeout(300_000);

const SEEDS_MAX = 200;

const FOUND_IN_EVERYTHING = [
  "an index keeps an entry after an overwrite",
  "a head is issued without a majority",
  "a read repairs with the older value",
];

test.each(FOUND_IN_EVERYTHING)("the weather `everything` finds: %s", async (bug) => {
  expect((await runPlanted(bug, "everything")).caught).not.toBeNull();
});

for (const [bug, { seedCount }] of Object.entries(PLANTED_BUGS)) {
  if (seedCount > SEEDS_MAX) continue;
  test(`the simulator finds: ${bug}`, async () => {
    const { caught } = await runPlanted(bug);
    expect(caught).not.toBeNull();
  });
}
