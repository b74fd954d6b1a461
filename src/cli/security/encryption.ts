/** `keygen` prints a new key, `rekey` changes the encryption of a stopped node, and tools find their disk here. */
import { fchmodSync, fstatSync, type Stats, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import { showBytes } from "../../core/text/quantities.ts";
import type { Disk } from "../../env/disk.ts";
import { diskUnder } from "../../env/disk/held-disk.ts";
import { isNodeFile } from "../../env/disk/private-files.ts";
import { RealDisk } from "../../env/disk/real-disk.ts";
import { isPlainFile, withDataKey } from "../../env/encryption/encrypted-disk.ts";
import { KEYRING_FILE } from "../../env/encryption/keyring-format.ts";
import { loadKey, MASTER_KEY_BYTES, randomBytes } from "../../env/encryption/master-key.ts";
import { findDataKey, headerOf, type KeySettings, masterKeyOf, readKeyring } from "../../node/directory-keys.ts";
import { rekeyDirectory } from "../../node/rekey.ts";
import { hasDatabase } from "../node-settings.ts";
import { ProgressLine } from "../progress.ts";
import { printWarning } from "../surroundings.ts";

const STANDARD_OUTPUT = 1;
const MIB = 1024 * 1024;
/** The deepest files are those of a snapshot in a generation of a shard. */
const DEPTH_MAX = 4;

export function newKeyText(): string {
  return `${randomBytes(MASTER_KEY_BYTES).toHex()}\n`;
}

export function runKeygen(): number {
  // The shell has created the file with its usual rights, which let others read it.
  const output = fstatSync(STANDARD_OUTPUT);
  if (output.isFile() && output.size === 0 && output.uid === process.geteuid?.()) fchmodSync(STANDARD_OUTPUT, 0o600);
  process.stdout.write(newKeyText());
  return 0;
}

export interface RekeyFlags extends KeySettings {
  readonly newKeyFile?: string;
  readonly newKeyCommand?: string;
  readonly newDataKey?: true;
  readonly decrypt?: true;
}

/** Throws unless this is a data directory whose node could read the files that the command creates. */
export function requireOwnDirectory(directory: string, command: string): void {
  if (!hasDatabase(directory)) throw invalidArgument(`${directory} is not the data directory of a node`);
  if (process.geteuid?.() === 0 && statSync(`${directory}/node.meta`).uid !== 0)
    throw invalidArgument(`run ${command} as the user who owns ${directory}, or the node could not read the new files`);
}

export function runRekey(directory: string, flags: RekeyFlags): number {
  requireOwnDirectory(directory, "rekey");
  const next = { file: flags.newKeyFile, command: flags.newKeyCommand, directory };
  const masterKeys = [masterKeyOf(flags, directory), loadKey(next)].filter((key) => key !== undefined);
  const disk = new RealDisk();
  // A wrong key is refused before the lock changes its file.
  readKeyring(disk, directory, masterKeys);
  const lock = disk.lock(directory);
  const progress = new ProgressLine("rekey", "MiB", process.stderr);
  let byteCount = 0;
  const onProgress = (copiedBytes: number, totalBytes: number): void => {
    byteCount = copiedBytes;
    progress.update(Math.floor(copiedBytes / MIB), copiedBytes / totalBytes);
  };
  try {
    const dataKey = flags.decrypt ? "remove" : flags.newDataKey ? "renew" : "keep";
    const fileCount = rekeyDirectory(diskUnder(lock.hold?.share), directory, { masterKeys, dataKey, onProgress });
    if (fileCount > 0) progress.finish(Math.floor(byteCount / MIB));
    const state = flags.decrypt ? "not encrypted" : `encrypted with the ${masterKeys.length > 1 ? "new" : "given"} key`;
    process.stdout.write(`${directory} is ${state}; ${fileCount} files (${showBytes(byteCount)}) were rewritten\n`);
    const skipped = flags.decrypt ? [] : disk.list(directory).filter((name) => !isNodeFile(name));
    if (skipped.length > 0) printWarning(`these are no files of a node, and stay as they are: ${skipped.join(", ")}`);
    return 0;
  } finally {
    progress.endLine();
    lock.release();
  }
}

/** The disk for reading a data directory or anything in it. Throws CONFIG if that needs another key. */
export function diskForReading(path: string, flags: KeySettings): Disk {
  const disk = new RealDisk();
  let directory = resolve(path);
  if (isPlainFile(directory)) return disk;
  for (let depth = 0; depth <= DEPTH_MAX; depth++, directory = dirname(directory)) {
    if (disk.exists(`${directory}/${KEYRING_FILE}`))
      return withDataKey(disk, findDataKey(disk, directory, masterKeyOf(flags, directory)));
    if (hasDatabase(directory)) return withDataKey(disk, findDataKey(disk, directory, undefined));
  }
  if (!holdsEncryptedFile(disk, path)) return disk;
  throw new EnvelopeError("MISSING_FILE", `${path} is encrypted: copy ${KEYRING_FILE} of its data directory beside it`);
}

/** Looks at the path itself, or at the files directly in it. */
function holdsEncryptedFile(disk: Disk, path: string): boolean {
  const statsOf = (one: string): Stats | undefined => statSync(one, { throwIfNoEntry: false });
  const paths = statsOf(path)?.isDirectory() ? disk.list(path).map((name) => `${path}/${name}`) : [path];
  return paths.some((one) => statsOf(one)?.isFile() && headerOf(disk, one) !== null);
}
