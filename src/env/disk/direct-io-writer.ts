/**
 * Writes past the page cache (O_DIRECT), each durable when it returns (O_DSYNC). Position and length must be multiples
 * of 4096. The bytes may lie anywhere: they are copied to an aligned buffer, which costs microseconds where a sync
 * costs a hundred. `probe` tells whether a file system supports it (tmpfs and some overlays do not). Any thread;
 * objects are not shared.
 */
import { closeSync, constants, openSync, unlinkSync, writeSync } from "node:fs";
import { join } from "node:path";
import { EnvelopeError } from "../../core/errors.ts";
import { alignedMemory, DIRECT_ALIGNMENT_BYTES } from "./aligned-memory.ts";
import { reasonOf } from "../system-error.ts";

const BUFFER_BYTES = 1024 * 1024;
const FLAGS = constants.O_RDWR | constants.O_DIRECT | constants.O_DSYNC;
const PROBE_NAME = "direct-write.probe";

export class DirectIoWriter {
  readonly #buffer = alignedMemory(BUFFER_BYTES);

  /** A writer for files of this directory, or the reason why there can be none. */
  static probe(directory: string): DirectIoWriter | string {
    const path = join(directory, PROBE_NAME);
    let fd: number;
    try {
      fd = openSync(path, FLAGS | constants.O_CREAT, 0o600);
    } catch (cause) {
      return `cannot open files with O_DIRECT: ${reasonOf(cause)}`;
    }
    try {
      const writer = new DirectIoWriter();
      writeSync(fd, writer.#buffer, 0, DIRECT_ALIGNMENT_BYTES, 0);
      return writer;
    } catch (cause) {
      return `cannot write with O_DIRECT: ${reasonOf(cause)}`;
    } finally {
      closeSync(fd);
      unlinkSync(path);
    }
  }

  open(path: string): number {
    return openSync(path, FLAGS);
  }

  /** Writes all of `bytes`, durable on return. Throws the system's error. */
  write(fd: number, path: string, bytes: Uint8Array, position: number): void {
    if (position % DIRECT_ALIGNMENT_BYTES !== 0 || bytes.length % DIRECT_ALIGNMENT_BYTES !== 0) {
      throw new EnvelopeError("IO", `a direct write of ${bytes.length} bytes at ${position} of ${path} is not aligned`);
    }
    for (let done = 0; done < bytes.length; ) {
      const byteCount = Math.min(BUFFER_BYTES, bytes.length - done);
      this.#buffer.set(bytes.subarray(done, done + byteCount));
      const count = writeSync(fd, this.#buffer, 0, byteCount, position + done);
      if (count === 0 || count % DIRECT_ALIGNMENT_BYTES !== 0) {
        throw new EnvelopeError("IO", `a direct write took ${count} bytes of ${path} at ${position + done}`);
      }
      done += count;
    }
  }
}
