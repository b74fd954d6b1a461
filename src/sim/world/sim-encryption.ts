/** Runs with high seeds encrypt their disks. The seed alone decides, so a seed still replays its run. */
import { Random } from "../../core/random.ts";
import type { Disk } from "../../env/disk.ts";
import { withDataKey } from "../../env/encryption/encrypted-disk.ts";
import { newDataKey } from "../../env/encryption/keyring-format.ts";

const FIRST_ENCRYPTED_SEED = 4_000_000_000;

export function isEncryptedSeed(runSeed: number): boolean {
  return runSeed >= FIRST_ENCRYPTED_SEED;
}

/** The disk that the production code gets. Faults hit the stored bytes below it. */
export function encrypted(disk: Disk, keySeed: number): Disk {
  const random = new Random(keySeed);
  const bytes = (length: number) => Uint8Array.from({ length }, () => random.below(256));
  return withDataKey(disk, newDataKey(bytes), bytes);
}
