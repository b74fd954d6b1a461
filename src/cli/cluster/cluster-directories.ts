/**
 * `cluster recover` and `cluster fork`: turn data directories of stopped nodes into a separate cluster.
 */
import { holdProcess } from "../../env/disk/hold-process.ts";
import { pinoLog } from "../../env/pino-log.ts";
import { realEnvironment } from "../../env/real-environment.ts";
import { forkDirectory, lookAtDirectory, recoverDirectory } from "../../node/node-recovery.ts";
import type { HeldShard } from "../../node/stopped-directory.ts";
import { recoverySteps } from "../../tools/diagnostics/recovery-steps.ts";
import { RING_FILE } from "../../record/system/ring-format.ts";
import { settingsOf } from "../node-settings.ts";
import { textTable } from "../text-table.ts";
import type { KeySettings } from "../../node/directory-keys.ts";

const PARTIAL_TRANSACTIONS =
  "If this node was behind the others, it may have only a part of the last transactions over several shards.\n";
const PARTIAL_QUORUM_BUCKETS = "Quorum buckets keep only the keys that this node has stored.\n";
const KEEP_DIRECTORIES = `Do not delete the directories of the other survivors before their keys are saved.
If you have not done steps 1 and 2, start the other survivors as before and do them now, before you start this node.
`;

export interface RecoverOptions {
  /** Name of the directory's node. */
  readonly name: string;
  readonly directory: string;
  /** The node's TOML file, if it has one. */
  readonly configFile: string | null;
  /** Only describe the directory and change nothing. */
  readonly isDryRun: boolean;
  readonly key?: KeySettings;
}

/** Makes a node the only member of its own cluster. Throws if the directory cannot be opened or recovered. */
export async function recoverCluster({ name, directory, configFile, isDryRun, key }: RecoverOptions): Promise<number> {
  const { encryptionKeyFile, encryptionKeyCommand } = key ?? {};
  const settings = settingsOf({ flags: { data: directory, encryptionKeyFile, encryptionKeyCommand }, configFile });
  const environment = realEnvironment(pinoLog("warn", { node: name }));
  // Timers of the environment do not keep a process alive.
  const letGo = holdProcess();
  const work = isDryRun ? lookAtDirectory : recoverDirectory;
  const shards = await work(settings, name, environment).finally(letGo);
  process.stdout.write(`${textTable([["shard", "last entry", "newest write", ""], ...shards.map(cellsOf)])}\n\n`);
  if (shards.length > 1) process.stdout.write(PARTIAL_TRANSACTIONS);
  const hasRing = environment.disk.exists(`${directory}/${RING_FILE.name}`);
  if (hasRing) {
    process.stdout.write(
      `${PARTIAL_QUORUM_BUCKETS}These steps keep the keys of all survivors:\n${recoverySteps(true).join("\n")}\n`,
    );
    if (!isDryRun) process.stdout.write(KEEP_DIRECTORIES);
  }
  if (isDryRun) {
    process.stdout.write("nothing was changed\n");
    return shards.some(({ objection }) => objection !== null) ? 1 : 0;
  }
  process.stdout.write(
    `${name} is the only member of a cluster of its own now.\nStart it as before, then other nodes, each with an empty directory and --join.\nWith users and without tlsPeer, first run cluster add for each.\n`,
  );
  return 0;
}

/** Assigns a copied directory to another cluster, which all copies with the same label form. */
export function forkCluster(directory: string, label: string, key: KeySettings): number {
  const name = forkDirectory(directory, label, realEnvironment(pinoLog("warn", {})), key);
  process.stdout.write(`${name} belongs to the cluster of copies called ${label} now\n`);
  return 0;
}

function cellsOf({ shard, lastIndex, newestMs, objection, hasGap }: HeldShard): string[] {
  const newest = newestMs === 0 ? "none" : new Date(newestMs).toISOString();
  return [String(shard), String(lastIndex), newest, objection ?? (hasGap ? "damaged: a part of its log is lost" : "")];
}
