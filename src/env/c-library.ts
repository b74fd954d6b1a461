/** Functions of the C library, for system calls that the runtime does not offer. Any thread. */
import { dlopen, type FFIFunction, type Library } from "bun:ffi";

/** The file name of musl depends on the architecture. Before 2.34, glibc has some functions in librt. */
const NAMES =
  process.platform === "darwin"
    ? ["libSystem.B.dylib"]
    : ["libc.so.6", "librt.so.1", `libc.musl-${process.arch === "arm64" ? "aarch64" : "x86_64"}.so.1`];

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
