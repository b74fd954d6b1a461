/**
 * The subcommands of `cluster`: those for a running cluster (cluster-admin.ts), and those for directories of stopped
 * nodes (cluster-directories.ts).
 */
import { type Command, Option } from "commander";
import { recoverySteps } from "../../tools/diagnostics/recovery-steps.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { SHARDS_MAX } from "../../core/ids.ts";
import type { GrowthFlags } from "./cluster-shards.ts";
import { duration, wholeNumber } from "../options.ts";
import { addTargetOptions, type TargetFlags, targetsOf } from "../target-options.ts";
import type { KeySettings } from "../../node/directory-keys.ts";
import { addKeyOptions } from "../security/key-options.ts";

/** The defaults of a cluster on this machine. */
export const NODES = 3;
export const FIRST_PORT = 9_001;
export const CLUSTER_DATA = "./data";

/** Without a subcommand, `cluster` starts one on this machine. */
export function addClusterChanges(cluster: Command, finish: (exitCode: number) => void): void {
  const change = async (flags: TargetFlags, ...command: string[]): Promise<void> => {
    const { changeCluster } = await import("./cluster-admin.ts");
    finish(await changeCluster(targetsOf(flags), command));
  };
  addTargetOptions(cluster.command("status"))
    .description("members and shards of a running cluster")
    .option("--json", "print it as one line of JSON", false)
    .action(async (flags: TargetFlags & { json: boolean }) => {
      const { clusterStatus } = await import("./cluster-admin.ts");
      finish(await clusterStatus(targetsOf(flags), flags.json));
    });
  addTargetOptions(cluster.command("check"))
    .description("compare all keys of all replicas, repair a minority, and print one hash of the database")
    .option("--json", "print the result as one line of JSON", false)
    .action(async (flags: TargetFlags & { json: boolean }) => {
      const { checkCluster } = await import("./cluster-check.ts");
      finish(await checkCluster(targetsOf(flags), flags.json));
    });
  addTargetOptions(cluster.command("repair"))
    .description("sweep all quorum buckets now, so that the owners of every key have its newest version")
    .option("--json", "print the result as one line of JSON", false)
    .action(async (flags: TargetFlags & { json: boolean }) => {
      const { repairCluster } = await import("./cluster-repair.ts");
      finish(await repairCluster(targetsOf(flags), flags.json));
    });
  addTargetOptions(cluster.command("add"))
    .description("reserve a name for a node that will join")
    .argument("<name>")
    .argument("<peer>", "host:port where it listens for other nodes")
    .action((name: string, peer: string, flags: TargetFlags) => change(flags, "ADD", name, peer));
  addTargetOptions(cluster.command("remove"))
    .description("move a member's replicas to others, then remove it")
    .argument("<name>")
    .option("--force <name>", "the name again: remove the member even if a shard loses its quorum")
    .action((name: string, flags: TargetFlags & { force?: string }) => {
      if (flags.force === undefined) return change(flags, "REMOVE", name);
      if (flags.force === name) return change(flags, "REMOVE", name, "FORCE");
      throw new EnvelopeError("INVALID_ARGUMENT", `--force names ${flags.force}, but ${name} is the member to remove`);
    });
  addTargetOptions(cluster.command("transfer"))
    .description("transfer the leadership of a shard to another voter")
    .argument("<shard>", "its number", wholeNumber(0, 65_534))
    .argument("<name>")
    .action((shard: number, name: string, flags: TargetFlags) => change(flags, "TRANSFER", String(shard), name));
  addTargetOptions(cluster.command("replicas"))
    .description("set the number of replicas of each shard")
    .argument("<count>", "from 1 to 9", wholeNumber(1, 9))
    .action((count: number, flags: TargetFlags) => change(flags, "REPLICAS", String(count)));
  addWait(cluster, finish);
  addShards(cluster, finish);
  addDirectoryChanges(cluster, finish);
}

function addWait(cluster: Command, finish: (exitCode: number) => void): void {
  const timeout = new Option("--timeout <time>", "give up after this time, with the exit code 4");
  addTargetOptions(cluster.command("wait"))
    .description("wait until every member is up and has caught up, so that the next node may stop")
    .addOption(timeout.argParser(duration).default(duration("10m"), "10m"))
    .action(async (flags: TargetFlags & { timeout: number }) => {
      const { waitForCluster } = await import("./cluster-wait.ts");
      finish(await waitForCluster(targetsOf(flags), flags.timeout));
    });
}

function addShards(cluster: Command, finish: (exitCode: number) => void): void {
  addTargetOptions(cluster.command("shards"))
    .description("add shards to a running database, and widen its spread buckets over them")
    .argument("[count]", "the number of shards afterwards; without it, show the state", wholeNumber(1, SHARDS_MAX))
    .option("--yes", "begin without asking", false)
    .option("--forget-past", "also move buckets with history or changes, and accept a gap in the archive", false)
    .option("--cancel", "end the growth; added shards and moved buckets stay", false)
    .action(async (count: number | undefined, flags: TargetFlags & GrowthFlags & { cancel: boolean }) => {
      if (flags.cancel && count !== undefined) throw new EnvelopeError("CONFIG", "--cancel takes no number of shards");
      const { cancelShards, growShards, showShards } = await import("./cluster-shards.ts");
      const targets = targetsOf(flags);
      if (count !== undefined) finish(await growShards(targets, count, flags));
      else finish(await (flags.cancel ? cancelShards : showShards)(targets));
    });
}

function addDirectoryChanges(cluster: Command, finish: (exitCode: number) => void): void {
  // The option --config of `cluster` does not apply to its subcommands.
  cluster.enablePositionalOptions();
  addKeyOptions(cluster.command("recover"))
    .description("after the loss of a majority: make a stopped node the only member, with all data in its directory")
    .argument("<name>", "of the node")
    .argument("<directory>", "its data directory")
    .option("--config <file>", "the node's TOML file with settings")
    .option("--dry-run", "only describe the directory", false)
    .addHelpText("after", `\nSteps; without quorum buckets only 3 to 5:\n${recoverySteps(true).join("\n")}`)
    .action(async (name: string, directory: string, flags: KeySettings & { config?: string; dryRun: boolean }) => {
      const { recoverCluster } = await import("./cluster-directories.ts");
      const configFile = flags.config ?? process.env["ENVELOPEDB_CONFIG"] ?? null;
      finish(await recoverCluster({ name, directory, configFile, isDryRun: flags.dryRun, key: flags }));
    });
  addKeyOptions(cluster.command("fork"))
    .description("turn copied data directories into a separate cluster")
    .argument("<directory>", "the copy of a stopped node's directory")
    .argument("<label>", "one label for all copies of a cluster, and a new one for each set of copies")
    .action(async (directory: string, label: string, key: KeySettings) => {
      const { forkCluster } = await import("./cluster-directories.ts");
      finish(forkCluster(directory, label, key));
    });
}
