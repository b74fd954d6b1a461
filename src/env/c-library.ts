/** Functions of the C library, for system calls that the runtime does not offer. Any thread. */
import { dlopen, type FFIFunction, type Library } from "bun:ffi";

/** The C library musl has a different file name on each architecture. */
const NAMES =
  process.platform === "darwin"
    ? ["libSystem.B.dylib"]
    : ["libc.so.6", `libc.musl-${process.arch === "arm64" ? "aarch64" : "x86_64"}.so.1`];

/** Null if this system has no C library with these functions. */
export function cFunctions<const Functions extends Record<string, FFIFunction>>(
  functions: Functions,
): Library<Functions>["symbols"] | null {
  for (const name of NAMES) {
    try {
      return dlopen(name, functions).symbols;
    } catch (failure) {
      // The library does not exist under this name: try the next one.
      if (!(failure instanceof Error)) throw failure;
    }
  }
  return null;
}
