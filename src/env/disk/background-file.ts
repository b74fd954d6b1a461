/**
 * Reads and overwrites a small file whose content may be lost. The calling thread does not wait for the disk, and
 * nothing is synced. The file is open only during a call, so it may be removed at any time.
 */
import { constants, open } from "node:fs/promises";

/** Fills `into` from the start of the file, as far as the file reaches. Rejects with the error of the system. */
export async function readInBackground(path: string, into: Uint8Array): Promise<void> {
  await using file = await open(path, "r");
  await file.read(into, 0, into.length, 0);
}

/** Creates the file with this mode if it is missing. Rejects with the error of the system. */
export async function writeInBackground(
  path: string,
  bytes: Uint8Array,
  position: number,
  mode: number,
): Promise<void> {
  await using file = await open(path, constants.O_WRONLY | constants.O_CREAT, mode);
  await file.write(bytes, 0, bytes.length, position);
}
