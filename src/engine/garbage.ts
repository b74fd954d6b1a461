/**
 * Replaced files that are waiting to be deleted. Unmapping and removing a file takes a millisecond for every 16 MiB,
 * and a compaction replaces dozens at once. So large files wait here, and each background step closes or removes one.
 * After a crash the next start removes those that are left. One thread.
 */
import type { Disk } from "../env/disk.ts";
import { EnvelopeError } from "../core/errors.ts";

/** Smaller files are removed at once. */
const WAITING_BYTES_MIN = 1024 * 1024;

interface WaitingFile {
  readonly path: string;
  /** Unmaps or closes the file; null after that. */
  close: (() => void) | null;
}

export class Garbage {
  readonly #disk: Disk;
  readonly #waitingBytesMin: number;
  /** Oldest first. */
  readonly #waiting: WaitingFile[] = [];

  constructor(disk: Disk, waitingBytesMin: number = WAITING_BYTES_MIN) {
    this.#disk = disk;
    this.#waitingBytesMin = waitingBytesMin;
  }

  /** Adds a file of `byteCount` bytes; `close` closes it. Throws IO. */
  add(path: string, byteCount: number, close: () => void): void {
    if (byteCount >= this.#waitingBytesMin) {
      this.#waiting.push({ path, close });
      return;
    }
    close();
    removeGarbage(this.#disk, path);
  }

  /** Closes or removes one file. True if there are more. Throws IO. */
  step(): boolean {
    const file = this.#waiting[0];
    if (file === undefined) return false;
    if (file.close !== null) {
      file.close();
      file.close = null;
      return true;
    }
    this.#waiting.shift();
    removeGarbage(this.#disk, file.path);
    return this.#waiting.length > 0;
  }

  /** Removes all files at once. Throws IO. */
  clear(): void {
    for (const { path, close } of this.#waiting.splice(0)) {
      close?.();
      removeGarbage(this.#disk, path);
    }
  }
}

// Removes a file that does not belong to any state. A copy-on-write file system may be too full to remove a name. The
// file then stays until the next start, which removes all files that are not live. A missing file is no error.

/** Throws IO. */
export function removeGarbage(disk: Disk, path: string): void {
  try {
    disk.remove(path);
  } catch (failure) {
    const isExcused =
      failure instanceof EnvelopeError && (failure.code === "DISKFULL" || failure.code === "MISSING_FILE");
    if (!isExcused) throw failure;
  }
}
