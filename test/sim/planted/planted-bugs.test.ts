/**
 * A simulator that finds nothing proves nothing. Each classic mistake, planted into production text as it is loaded,
 * must be found within its number of seeds; the same seeds find nothing in the code as it is. Those that take many seeds
 * are left to `planted-table.ts`, which runs them all.
 */
import { expect, test } from "bun:test";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { runPlanted } from "./planted-campaign.ts";

const SEEDS_MAX = 200;
/** A seed takes a few seconds, so these limits only end a hang. */
const START_MS_MAX = 300_000;
const SEED_MS_MAX = 30_000;

const FOUND_IN_EVERYTHING = [
  "an index keeps an entry after an overwrite",
  "a head is issued without a majority",
  "a read repairs with the older value",
];

function testFinds(name: string, bug: string, otherWeather?: string): void {
  const limitMs = START_MS_MAX + SEED_MS_MAX * PLANTED_BUGS[bug]!.seedCount;
  test(name, async () => expect((await runPlanted(bug, otherWeather)).caught).not.toBeNull(), limitMs);
}

for (const bug of FOUND_IN_EVERYTHING) testFinds(`the weather \`everything\` finds: ${bug}`, bug, "everything");

for (const [bug, { seedCount }] of Object.entries(PLANTED_BUGS)) {
  if (seedCount <= SEEDS_MAX) testFinds(`the simulator finds: ${bug}`, bug);
}
