/** Hints for the page cache of the kernel: when to read and write files, and how long they will be. Any thread. */
import { FFIType, ptr } from "bun:ffi";
import { cFunctions } from "../c-library.ts";

const SYNC_FILE_RANGE_WRITE = 2;
const POSIX_FADV_WILLNEED = 3;
const RUSAGE_THREAD = 1;
/** A `struct rusage` in words of 32 bits, and the lower halves of its `ru_majflt` and `ru_inblock`. */
const USAGE = new Int32Array(new ArrayBuffer(144));
const MAJOR_FAULTS = 18;
const SECTORS_READ = 22;
const SECTORS_PER_PAGE = 8;
/** The collector does not move an array with an explicit buffer. */
const USAGE_ADDRESS = ptr(USAGE);
const FUNCTIONS = {
  posix_fadvise: { args: [FFIType.i32, FFIType.i64, FFIType.i64, FFIType.i32], returns: FFIType.i32 },
  getrusage: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 },
  sync_file_range: { args: [FFIType.i32, FFIType.i64, FFIType.i64, FFIType.u32], returns: FFIType.i32 },
  fallocate: { args: [FFIType.i32, FFIType.i32, FFIType.i64, FFIType.i64], returns: FFIType.i32 },
} as const;

let symbols: ReturnType<typeof cFunctions<typeof FUNCTIONS>> | undefined;

/**
 * Starts to write a range of a file to the disk without waiting for it (sync_file_range(2) on Linux, nothing
 * elsewhere). Without its flags for waiting, the call does not consume write errors, so the next sync still reports
 * them.
 */
export function startWriteback(fd: number, start: number, end: number): void {
  if (symbols === undefined) symbols = cFunctions(FUNCTIONS);
  symbols?.sync_file_range(fd, start, end - start, SYNC_FILE_RANGE_WRITE);
}

/** Starts to read a range of a file without waiting for it (posix_fadvise(2) on Linux). */
export function startReading(fd: number, start: number, end: number): void {
  if (symbols === undefined) symbols = cFunctions(FUNCTIONS);
  symbols?.posix_fadvise(fd, start, end - start, POSIX_FADV_WILLNEED);
}

/** See `Disk.deviceReads`. A file system without a block device may count only the page faults. */
export function deviceReads(): number {
  if (symbols === undefined) symbols = cFunctions(FUNCTIONS);
  symbols?.getrusage(RUSAGE_THREAD, USAGE_ADDRESS);
  return USAGE[MAJOR_FAULTS]! + USAGE[SECTORS_READ]! / SECTORS_PER_PAGE;
}

/** Reserves the blocks of a file without writing zeros (fallocate(2) on Linux). False if it cannot. */
export function allocate(fd: number, byteCount: number): boolean {
  if (symbols === undefined) symbols = cFunctions(FUNCTIONS);
  return symbols?.fallocate(fd, 0, 0, byteCount) === 0;
}
