/**
 * The simulation campaigns of `.ci/run`: `bun test/sim/campaigns.ts SEED`. They share one process, because compiling the
 * code of a cluster takes longer than the run of a seed.
 */
import { runProgram } from "../../src/cli/program.ts";
import { endurance, nightly } from "../scale.ts";

/** Each has the number of its seeds at night. */
const CAMPAIGNS = [
  ["cluster", 15],
  ["cluster --weather quorum", 5],
  ["cluster --weather indexes", 4],
  ["cluster --weather caches", 2],
  ["cluster --weather failover", 3],
  ["cluster --weather times", 2],
  // The tests of the simulators run some seeds of these too.
  ...nightly(
    ["cluster --weather transfers", 5],
    ["cluster --weather collections", 3],
    ["cluster --weather growth", 3],
    ["cluster --weather everything", 3],
    ["engine", 50],
  ),
] as const;

async function runCampaigns(seed: string): Promise<number> {
  for (const [campaign, seedCount] of CAMPAIGNS) {
    const words = ["sim", ...campaign.split(" "), "--seeds", String(endurance(seedCount)), "--seed", seed];
    console.log(`$ bun run ${words.join(" ")}`);
    const exitCode = await runProgram(words);
    if (exitCode !== 0) return exitCode;
  }
  return 0;
}

// As in src/main.ts, there is no top-level await, so that every uncaught error ends the process with exit code 1.
process.on("unhandledRejection", (reason) => {
  throw reason;
});
void runCampaigns(process.argv[2] ?? "1").then((exitCode) => process.stdout.write("", () => process.exit(exitCode)));
