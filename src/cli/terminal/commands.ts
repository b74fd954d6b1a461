/** The subcommands `top`, `explore` and `doctor`. Each is loaded only when it is called. */
import { type Command, InvalidArgumentError } from "commander";
import { realNumber, wholeNumber } from "../options.ts";
import { addTargetOptions, type TargetFlags, targetsOf } from "../target-options.ts";
import type { ExploreOptions } from "./explore.ts";
import type { TopOptions } from "./top.ts";

export function addTerminalViews(parent: Command, finish: (exitCode: number) => void): void {
  addTargetOptions(parent.command("top"))
    .description("a live view of a cluster: nodes, shards, buckets and their hottest keys")
    .option("--interval <seconds>", "time between two updates", realNumber(0.1, 20), 1)
    .option("--bucket <name>", "show the hottest keys of this bucket")
    .option("--count <updates>", "exit after this many updates (default without a terminal: 1)", wholeNumber(1, 1e9))
    .option("--json", "print each update as one line of JSON", false)
    .action(async (flags: TargetFlags & TopOptions) => {
      const { runTop } = await import("./top.ts");
      finish(await runTop(targetsOf(flags), flags));
    });
  addTargetOptions(parent.command("explore"))
    .description("browse the keys of a bucket by prefix, with sizes and values")
    .option("--bucket <name>", "bucket to start in (default: 0)")
    .option("--prefix <prefix>", "prefix to start at", "")
    .option("--separators <characters>", "each of them ends a level of prefixes", separators, ":/")
    .option("--limit <count>", "keys and prefixes on one page", wholeNumber(1, 10_000), 1_000)
    .option("--from <key>", "first key of the page, or with --key the cursor of a page of members")
    .option("--exact", "count all keys of each prefix, not only the first 10,000", false)
    .option("--key <key>", "print the value of this key and exit")
    .option("--json", "print one line of JSON and exit", false)
    .action(async (flags: TargetFlags & ExploreOptions) => {
      const { runExplore } = await import("./explore.ts");
      finish(await runExplore(targetsOf(flags), flags));
    });
  addTargetOptions(parent.command("doctor"))
    .description("check clocks, disks, limits, versions and balance of a cluster, and say what to do")
    .option("--json", "print the result as one line of JSON", false)
    .action(async (flags: TargetFlags & { json: boolean }) => {
      const { runDoctor } = await import("./doctor.ts");
      finish(await runDoctor(targetsOf(flags), flags.json));
    });
}

function separators(text: string): string {
  if (/^[ -~]*$/.test(text)) return text;
  throw new InvalidArgumentError("It must be printable ASCII characters.");
}
