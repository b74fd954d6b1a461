/**
 * Two questions to the kernel that need the C library: a lock on a whole file (flock(2)), and whether a process of this
 * machine has a file open for writing. Any thread.
 */
import { FFIType, read } from "bun:ffi";
import { cFunctions } from "../c-library.ts";

type Call = (first: number, second: number, third: number) => number;
type Errno = () => number;

interface Library {
  /** Called with one superfluous argument, which is harmless, so that all calls have the same type. */
  readonly flock: Call;
  readonly fcntl: Call;
  readonly errno: Errno;
}

export const LOCK_EXCLUSIVE = 2;
export const LOCK_SHARED = 1;
const LOCK_NONBLOCKING = 4;

const IS_DARWIN = process.platform === "darwin";
const ERRNO_SYMBOL = IS_DARWIN ? "__error" : "__errno_location";
/** EWOULDBLOCK and EAGAIN, which have the same value. */
const WOULD_BLOCK = IS_DARWIN ? 35 : 11;
const INTERRUPTED = 4;

const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_READ_LEASE = 0;
const F_NO_LEASE = 2;
/** SIGWINCH: its default action is to be ignored, unlike that of SIGIO. */
const HARMLESS_SIGNAL = 28;

let library: Library | null | undefined;

/** Locks a file until it is closed. `unsupported`: there is no C library, or the file system has no such locks. */
export function lockFile(
  fd: number,
  kind: typeof LOCK_EXCLUSIVE | typeof LOCK_SHARED,
): "taken" | "inUse" | "unsupported" {
  library ??= openLibrary();
  if (library === null) return "unsupported";
  for (;;) {
    if (library.flock(fd, kind | LOCK_NONBLOCKING, 0) === 0) return "taken";
    const errno = library.errno();
    if (errno === INTERRUPTED) continue;
    return errno === WOULD_BLOCK ? "inUse" : "unsupported";
  }
}

/**
 * Whether a process of this machine, in any container, has the file open for writing; `fd` is open for reading only.
 * The kernel grants a read lease (fcntl(2), F_SETLEASE) only if no process has. False if the kernel gives no answer.
 * Linux only.
 */
export function isOpenForWriting(fd: number): boolean {
  library ??= openLibrary();
  if (library === null || process.platform !== "linux") return false;
  // A process that opens the file for writing now breaks the lease, and the kernel sends this process a signal.
  if (library.fcntl(fd, F_SETSIG, HARMLESS_SIGNAL) !== 0) return false;
  if (library.fcntl(fd, F_SETLEASE, F_READ_LEASE) === 0) {
    library.fcntl(fd, F_SETLEASE, F_NO_LEASE);
    return false;
  }
  return library.errno() === WOULD_BLOCK;
}

function openLibrary(): Library | null {
  const three = { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 } as const;
  const symbols = cFunctions({ flock: three, fcntl: three, [ERRNO_SYMBOL]: { args: [], returns: FFIType.ptr } });
  if (symbols === null) return null;
  const where = symbols[ERRNO_SYMBOL] as () => Parameters<typeof read.i32>[0];
  return { flock: symbols["flock"] as Call, fcntl: symbols["fcntl"] as Call, errno: () => read.i32(where()) };
}
