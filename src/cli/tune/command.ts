/** The command line of `tune`. */
import { type Command, Option } from "commander";
import { nameList, realNumber, wholeNumber } from "../options.ts";
import { homePath } from "../surroundings.ts";
import { addTargetOptions } from "../target-options.ts";
import type { TuneOptions } from "./tune.ts";

export function addTune(parent: Command, finish: (exitCode: number) => void): void {
  const config = new Option("--config <file>", "settings file to start from and to write; created if it is missing");
  addTargetOptions(parent.command("tune"))
    .description("try settings on temporary nodes under your load, and write the best into the settings file")
    .addOption(config.env("ENVELOPEDB_CONFIG").default("envelopedb.toml"))
    .option("--directory <directory>", "place for the temporary nodes (default: beside the data directory)")
    .option("--reads <share>", "share of GETs, 0 to 1; the rest are SETs", realNumber(0, 1), 0.5)
    .option("--value-bytes <bytes>", "length of a value", wholeNumber(0, 1024 * 1024), 100)
    .option("--clients <count>", "connections", wholeNumber(1, 5_000), 50)
    .option("--pipeline <count>", "requests sent together by a connection", wholeNumber(1, 10_000), 1)
    .option("--keys <count>", "different keys; fewer if their values exceed 32 MB", wholeNumber(1, 300_000), 100_000)
    .option("--only <settings>", "settings to try, by commas (default: all)", nameList)
    .option("--seconds <seconds>", "time for all trials", wholeNumber(1, 240), 240)
    .option("--dry-run", "write no settings", false)
    .option("--apply", "grow the running database to the best number of shards, without asking", false)
    .action(async (options: TuneOptions, command: Command) => {
      const { runTune } = await import("./tune.ts");
      finish(
        await runTune({
          ...options,
          config: homePath(options.config),
          // Growth cannot be undone, and ENVELOPEDB_TARGET may name another database than the settings do.
          hasTarget: command.getOptionValueSource("target") === "cli",
        }),
      );
    });
}
