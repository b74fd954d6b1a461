/**
 * Removes unneeded files and directories, one file at a time between other work: dropped snapshots, and what an
 * installation has replaced or left. They may still be in use, so they lose their names and are never truncated. After
 * a crash the next start finds the rest. Shard thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { Disk } from "../../env/disk.ts";
import { removeGarbage } from "../../engine/garbage.ts";

interface Cleared {
  readonly directory: string;
  /** Null: all files, and the directory itself. */
  names: string[] | null;
  readonly isWhole: boolean;
}

export class FileClearing {
  readonly #disk: Disk;
  /** Oldest first. */
  readonly #waiting: Cleared[] = [];

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Removes these files of a directory. */
  addFiles(directory: string, names: readonly string[]): void {
    if (names.length > 0) this.#waiting.push({ directory, names: [...names], isWhole: false });
  }

  /** Removes a directory with all its files. */
  addDirectory(directory: string): void {
    this.#waiting.push({ directory, names: null, isWhole: true });
  }

  /** Whether the directory is waiting for its removal. */
  has(directory: string): boolean {
    return this.#waiting.some((cleared) => cleared.isWhole && cleared.directory === directory);
  }

  /** Removes one file, or an empty directory. True if there are more. Throws IO. */
  step(): boolean {
    const cleared = this.#waiting[0];
    if (cleared === undefined) return false;
    cleared.names ??= this.#disk.list(cleared.directory);
    const name = cleared.names.shift();
    if (name !== undefined) removeGarbage(this.#disk, `${cleared.directory}/${name}`);
    else {
      this.#waiting.shift();
      this.#complete(cleared);
    }
    return this.#waiting.length > 0;
  }

  /**
   * The space counts as free from now on, so a crash must not bring the files back.
   * If the disk is too full even for this, the next start tries again.
   */
  #complete({ directory, isWhole }: Cleared): void {
    try {
      if (isWhole) this.#disk.removeTree(directory);
      this.#disk.syncDirectory(isWhole ? directory.slice(0, directory.lastIndexOf("/")) : directory);
    } catch (failure) {
      if (!(failure instanceof EnvelopeError) || failure.code !== "DISKFULL") throw failure;
    }
  }
}
