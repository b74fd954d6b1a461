/**
 * Replaces small files as a whole: writes a new file under another name, syncs and renames it. So the name never refers
 * to a partial file, and after a crash it refers to the old or the new one. An unfinished file is ignored. Shard
 * thread, and tools.
 */
import type { Disk } from "../../env/disk.ts";
import { unfinishedPath } from "./log-files.ts";

/** Replaces the file of this path in the directory, durably. Throws DISKFULL, IO. */
export function replaceFile(disk: Disk, directory: string, path: string, bytes: Uint8Array): void {
  writeAside(disk, path, bytes);
  takeName(disk, directory, path);
}

/** Writes the new content durably under a temporary name (`unfinishedPath`). Throws DISKFULL, IO. */
export function writeAside(disk: Disk, path: string, bytes: Uint8Array): void {
  const aside = unfinishedPath(path);
  if (disk.exists(aside)) disk.remove(aside);
  const file = disk.open(aside, "create");
  try {
    file.write(bytes, 0);
    file.sync();
  } finally {
    file.close();
  }
}

/**
 * Renames the temporary file, durably. After an error it is unknown whether the rename is durable. Throws DISKFULL, IO.
 */
export function takeName(disk: Disk, directory: string, path: string): void {
  disk.rename(unfinishedPath(path), path);
  disk.syncDirectory(directory);
}
