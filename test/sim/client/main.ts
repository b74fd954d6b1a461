/**
 * Runs seeds of the simulation of the client: `bun run sim:client [--seed FIRST] [--seeds COUNT] [--play NAME] [--trace]`.
 * The exit code is 1 after a violation, or if a campaign of all plays has never reached a fault or an outcome.
 */
import { parseArgs } from "node:util";
import { PLAY_NAMES, runClientSim } from "./client-sim.ts";

/** A shorter campaign may miss a rare outcome by chance. */
const COMPLETE_SEEDS_MIN = 10;
const VIOLATIONS_SHOWN = 3;

function wholeNumber(flag: string, text: string): number {
  if (/^[1-9]\d{0,9}$/.test(text)) return Number(text);
  console.error(`--${flag} is a whole number from 1, not "${text}"`);
  process.exit(2);
}

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    play: { type: "string" },
    trace: { type: "boolean", default: false },
  },
});
const firstSeed = wholeNumber("seed", values.seed);
const seedCount = wholeNumber("seeds", values.seeds);
if (values.play !== undefined && !PLAY_NAMES.includes(values.play)) {
  console.error(`--play is ${PLAY_NAMES.join(" or ")}, not "${values.play}"`);
  process.exit(2);
}
const plays = values.play === undefined ? PLAY_NAMES : [values.play];
const listener = values.trace ? console.log : null;
const totals = new Map<string, number>();
let failedCount = 0;

for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
  const { violations, counts, fingerprint, simulatedMs } = await runClientSim(seed, listener, plays);
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
  console.log(
    `seed ${seed} ${violations.length === 0 ? "passed" : "FAILED"} after ${Math.round(simulatedMs / 1000)} simulated seconds, fingerprint ${fingerprint}`,
  );
  if (violations.length === 0) continue;
  failedCount += 1;
  for (const violation of violations.slice(0, VIOLATIONS_SHOWN)) console.log(`  ${violation}`);
  console.log(`  To replay it: bun run sim:client --seed ${seed} --trace`);
}

const rows = [...totals].sort().map(([name, count]) => ({ group: name.split(": ")[0], name, count }));
for (const [group, members] of Map.groupBy(rows, (row) => row.group))
  console.log(`${group}: ${members.map(({ name, count }) => `${name.slice(group.length + 2)} ${count}`).join(", ")}`);
const missed =
  seedCount < COMPLETE_SEEDS_MIN || values.play !== undefined ? [] : rows.filter(({ count }) => count === 0);
for (const { name } of missed) console.log(`The campaign has never reached "${name}".`);
const { user, system } = process.cpuUsage();
console.log(
  `${failedCount} of ${seedCount} seeds failed, in ${((user + system) / 1e6).toFixed(1)} s of processor time`,
);
process.exit(failedCount + missed.length === 0 ? 0 : 1);
