/**
 * A data directory holds password hashes and the key that signs tokens, so only the user of the process may access it:
 * 0700, and 0600 for its files. A group that an operator chose on purpose, for backups say, keeps its rights. The sign
 * of this is a directory that is closed to all others and has another group than the process, or a group that is
 * inherited (setgid).
 */
import { chmodSync, readdirSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../environment.ts";

const SETGID = 0o2000;
const OTHERS = 0o007;
const GROUP = 0o070;
const GROUP_READS = 0o040;
const GROUP_READS_DIRECTORY = 0o050;
const PERMISSIONS = 0o777;

/** Exists in the root of a file system. */
export const LOST_AND_FOUND = "lost+found";

/** Whether a node creates files of this name in its data directory. */
export function isNodeFile(name: string): boolean {
  return /^(LOCK(\.\w+)*|(node|ring|catalog|keys|password)\.meta.*|signing\.key.*|(default-open|login-required).*|settings\.json.*|day\.figures|audit\.(head|log(\.\d+)?)|(shard|local)-\d+)$/.test(
    name,
  );
}

export function modeOfNewFile(directory: string): number {
  return 0o600 | (groupRightsIn(directory) & GROUP_READS);
}

export function modeOfNewDirectory(parent: string): number {
  return 0o700 | (groupRightsIn(parent) & GROUP_READS_DIRECTORY);
}

function groupRightsIn(directory: string): number {
  const stats = statSync(directory);
  return (stats.mode & OTHERS) === 0 && hasChosenGroup(stats) ? stats.mode & GROUP : 0;
}

function hasChosenGroup({ mode, gid }: Stats): boolean {
  return (mode & SETGID) !== 0 || gid !== process.getegid?.();
}

/**
 * Removes other users' rights to an existing data directory, and logs a warning if they could read files. A directory
 * that also holds files of no node keeps its own mode: it may be a user's directory. Some mounts refuse every change,
 * which is logged too.
 */
export function closeToOthers(directory: string, log: Logger): void {
  const names = readdirSync(directory).filter((name) => name !== LOST_AND_FOUND);
  const own = names.filter(isNodeFile);
  const found = new OpenPaths();
  for (const name of own) found.close(join(directory, name));
  const hadOpenFiles = found.count > 0;
  if (own.length === names.length) found.close(directory);
  const { first, count, refusal } = found;
  // `mkdir` lets other users list a directory. They could read no data unless its files were readable too.
  if (first === null || (!hadOpenFiles && refusal === null)) return;
  const fields = { directory, example: first, count };
  if (refusal === null)
    log.warn("other users of this machine could read the data: their rights were taken away", fields);
  else
    log.warn("other users of this machine can read the data, and that cannot be changed", { ...fields, why: refusal });
}

class OpenPaths {
  first: string | null = null;
  count = 0;
  /** Why a file or directory could not be closed to others. */
  refusal: string | null = null;

  close(path: string): void {
    try {
      this.#closeWhole(path);
    } catch (cause) {
      this.refusal ??= (cause as Error).message;
    }
  }

  /** Closes a directory after its contents, so a closed directory has been processed completely. */
  #closeWhole(path: string): void {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return;
    const excess = stats.mode & (hasChosenGroup(stats) ? OTHERS : OTHERS | GROUP);
    if (excess === 0) return;
    if (stats.isDirectory()) for (const name of readdirSync(path)) this.close(join(path, name));
    this.first ??= `${path} ${(stats.mode & PERMISSIONS).toString(8)}`;
    this.count += 1;
    chmodSync(path, stats.mode & ~excess & (PERMISSIONS | SETGID));
    if ((statSync(path).mode & excess) !== 0) this.refusal ??= "the file system keeps no rights";
  }
}
