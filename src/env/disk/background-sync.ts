/**
 * Syncs a file on a thread of the C library (aio_fsync(3) on Linux). The runtime's own pool cannot serve a thread that
 * never returns to its event loop. Any thread.
 */
import { FFIType, type Pointer, toArrayBuffer } from "bun:ffi";
import { constants as files } from "node:fs";
import { constants as system } from "node:os";
import { getSystemErrorName } from "node:util";
import { cFunctions } from "../c-library.ts";

/**
 * A request is a `struct aiocb` of 168 bytes, and behind it the arguments of `aio_suspend`: a list of one address,
 * and a `struct timespec`. glibc and musl agree on the two fields that a sync needs.
 */
const DESCRIPTOR_OFFSET = 0;
const NOTIFICATION_OFFSET = 44;
const LIST_OFFSET = 168;
const SECONDS_OFFSET = 176;
const NANOSECONDS_OFFSET = 184;
const REQUEST_BYTES = 192;
const SIGEV_NONE = 1;
const FUNCTIONS = {
  calloc: { args: [FFIType.u64, FFIType.u64], returns: FFIType.ptr },
  aio_fsync: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 },
  aio_suspend: { args: [FFIType.ptr, FFIType.i32, FFIType.ptr], returns: FFIType.i32 },
  aio_error: { args: [FFIType.ptr], returns: FFIType.i32 },
} as const;

type Library = NonNullable<ReturnType<typeof cFunctions<typeof FUNCTIONS>>>;

export interface BackgroundSync {
  hasEnded(): boolean;
  /** Waits for the end, at most for this time, which is less than a second. */
  wait(timeoutMs: number): void;
  /** Waits for the end, and throws if the sync has failed. It must be called once, as the last call. */
  finish(): void;
}

interface Request {
  readonly address: Pointer;
  readonly fields: DataView;
}

let library: Library | null | undefined;
/** Requests are never freed, because the C library may still write to one after this thread has been terminated. */
const spareRequests: Request[] = [];

/** Starts an fdatasync, or returns null if the system cannot. The descriptor must stay open until `finish`. */
export function startBackgroundSync(fd: number): BackgroundSync | null {
  if (library === undefined) library = process.platform === "linux" ? cFunctions(FUNCTIONS) : null;
  const c = library;
  if (c === null) return null;
  const request = spareRequests.pop() ?? newRequest(c);
  if (request === null) return null;
  request.fields.setInt32(DESCRIPTOR_OFFSET, fd, true);
  if (c.aio_fsync(files.O_DSYNC, request.address) === 0) return syncOf(c, request);
  spareRequests.push(request);
  return null;
}

function newRequest(c: Library): Request | null {
  const address = c.calloc(1, REQUEST_BYTES) as Pointer | null;
  if (address === null) return null;
  const fields = new DataView(toArrayBuffer(address, 0, REQUEST_BYTES));
  fields.setInt32(NOTIFICATION_OFFSET, SIGEV_NONE, true);
  fields.setBigUint64(LIST_OFFSET, BigInt(address), true);
  return { address, fields };
}

function syncOf(c: Library, request: Request): BackgroundSync {
  const { address, fields } = request;
  const list = (address + LIST_OFFSET) as Pointer;
  const hasEnded = (): boolean => c.aio_error(address) !== system.errno.EINPROGRESS;
  return {
    hasEnded,
    wait(timeoutMs: number): void {
      fields.setUint32(NANOSECONDS_OFFSET, 1e6 * timeoutMs, true);
      c.aio_suspend(list, 1, (address + SECONDS_OFFSET) as Pointer);
    },
    finish(): void {
      // A signal can end the wait early.
      while (!hasEnded()) c.aio_suspend(list, 1, null);
      const errno = c.aio_error(address);
      spareRequests.push(request);
      if (errno !== 0) throw Object.assign(new Error("the sync has failed"), { code: getSystemErrorName(-errno) });
    },
  };
}
