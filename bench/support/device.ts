/** The device below a directory: its times, its counters, and its files in the page cache. Linux only. */
import { FFIType } from "bun:ffi";
import { randomBytes, randomInt } from "node:crypto";
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { cFunctions } from "../../src/env/c-library.ts";
import { median } from "./turns.ts";

const POSIX_FADV_DONTNEED = 4;
const PAGE_BYTES = 4096;
const PROBE_PAGES = 256;
const PROBE_COUNT = 21;

const library = cFunctions({
  posix_fadvise: { args: [FFIType.i32, FFIType.i64, FFIType.i64, FFIType.i32], returns: FFIType.i32 },
});

/** Drops the files below a directory from the page cache. Mapped pages stay, so their server must have ended. */
export function evict(directory: string): void {
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const fd = openSync(join(entry.parentPath, entry.name), "r");
    evictFile(fd);
    closeSync(fd);
  }
}

function evictFile(fd: number): void {
  fdatasyncSync(fd);
  if (library?.posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) !== 0) throw new Error("cannot empty the page cache");
}

export interface DiskTimes {
  /** The median time to overwrite one page and sync it. */
  readonly syncMs: number;
  /** The median time to read one page that is not cached. NaN where the page cache cannot be emptied. */
  readonly readMs: number;
}

export function diskTimes(directory: string): DiskTimes {
  const path = join(directory, "times.probe");
  writeFileSync(path, randomBytes(PROBE_PAGES * PAGE_BYTES));
  const fd = openSync(path, "r+");
  const page = randomBytes(PAGE_BYTES);
  const medianMs = (prepare: (fd: number) => void, work: (offset: number) => void): number => {
    const times = Array.from({ length: PROBE_COUNT }, () => {
      prepare(fd);
      const startMs = performance.now();
      work(randomInt(1, PROBE_PAGES) * PAGE_BYTES);
      return performance.now() - startMs;
    });
    return median(times);
  };
  const syncMs = medianMs(fdatasyncSync, (offset) => {
    writeSync(fd, page, 0, PAGE_BYTES, offset);
    fdatasyncSync(fd);
  });
  const readMs = library ? medianMs(evictFile, (offset) => readSync(fd, page, 0, PAGE_BYTES, offset)) : Number.NaN;
  closeSync(fd);
  rmSync(path);
  return { syncMs, readMs };
}

/** The reads that the device has served for all programs. NaN for a file system without a block device of its own. */
export function readCount(directory: string): number {
  const { dev } = statSync(directory);
  const path = `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}/stat`;
  return existsSync(path) ? Number.parseInt(readFileSync(path, "utf8"), 10) : Number.NaN;
}
