/**
 * Reads past the page cache (O_DIRECT), any range into any memory. It reads the aligned blocks that contain the range
 * into a buffer, and copies the range from there. The copy costs a microsecond for each 10 KiB, a read from the disk
 * fifty or more. `probe` tells whether a file system supports it. Any thread; objects are not shared.
 */
import { closeSync, constants, openSync, readSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { alignedMemory, DIRECT_ALIGNMENT_BYTES } from "./aligned-memory.ts";
import { nullOn, reasonOf } from "../system-error.ts";

/** Bytes of one read; a longer range takes several. */
const BUFFER_BYTES = 512 * 1024;
const FLAGS = constants.O_RDONLY | constants.O_DIRECT;
const PROBE_NAME = "direct-read.probe";

export class DirectIoReader {
  readonly #buffer = alignedMemory(BUFFER_BYTES);

  /** Why files of this directory cannot be read like this; null if they can. */
  probe(directory: string): string | null {
    if (FLAGS === constants.O_RDONLY) return "this system has no O_DIRECT";
    const path = join(directory, PROBE_NAME);
    try {
      writeFileSync(path, new Uint8Array(DIRECT_ALIGNMENT_BYTES).fill(1));
      const fd = this.open(path);
      try {
        const count = this.read(fd, new Uint8Array(DIRECT_ALIGNMENT_BYTES), 0);
        return count === DIRECT_ALIGNMENT_BYTES ? null : `a read with O_DIRECT brought ${count} bytes`;
      } finally {
        closeSync(fd);
      }
    } catch (cause) {
      return `cannot read with O_DIRECT: ${reasonOf(cause)}`;
    } finally {
      // The file does not exist if the directory cannot be written.
      nullOn(["ENOENT"], () => unlinkSync(path));
    }
  }

  open(path: string): number {
    return openSync(path, FLAGS);
  }

  /**
   * Fills `into` from `position`. Returns the bytes read, fewer only at the end of the file. Throws the system's error.
   */
  read(fd: number, into: Uint8Array, position: number): number {
    let done = 0;
    while (done < into.length) {
      const skipped = (position + done) % DIRECT_ALIGNMENT_BYTES;
      const wanted = skipped + into.length - done;
      const byteCount = Math.min(BUFFER_BYTES, Math.ceil(wanted / DIRECT_ALIGNMENT_BYTES) * DIRECT_ALIGNMENT_BYTES);
      const count = readSync(fd, this.#buffer, 0, byteCount, position + done - skipped);
      const taken = Math.min(count, wanted) - skipped;
      if (taken <= 0) break;
      into.set(this.#buffer.subarray(skipped, skipped + taken), done);
      done += taken;
    }
    return done;
  }
}
