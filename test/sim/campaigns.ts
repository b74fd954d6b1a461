/**
 * The simulation campaigns of `.ci/run`: `bun test/sim/campaigns.ts SEED`. They share one process, because compiling the
 * code of a cluster takes longer than the run of a seed.
 */
import { runProgram } from "../../src/cli/program.ts";

const CAMPAIGNS = [
  "cluster --seeds 15",
  "cluster --weather transfers --seeds 5",
  "cluster --weather quorum --seeds 5",
  "cluster --weather indexes --seeds 4",
  "cluster --weather collections --seeds 3",
  "cluster --weather caches --seeds 2",
  "cluster --weather failover --seeds 3",
  "cluster --weather growth --seeds 3",
  "cluster --weather everything --seeds 3",
  "cluster --weather times --seeds 2",
  "engine --seeds 50",
];

async function runCampaigns(seed: string): Promise<number> {
  for (const campaign of CAMPAIGNS) {
    const words = ["sim", ...campaign.split(" "), "--seed", seed];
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
