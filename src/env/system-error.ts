/** Errors of system calls, as the runtime throws them. Any thread. */

/** The name of a system error, such as ENOENT; undefined for any other error. */
export function errnoOf(cause: unknown): string | undefined {
  return (cause as NodeJS.ErrnoException | null)?.code;
}

/** The name of a system error, or the text of any other error. */
export function reasonOf(cause: unknown): string {
  return errnoOf(cause) ?? String(cause);
}

/** The result of `run`; null if it fails with one of these system errors. */
export function nullOn<T>(errnos: readonly string[] | "any", run: () => T): T | null {
  try {
    return run();
  } catch (cause) {
    const errno = errnoOf(cause);
    if (errno !== undefined && (errnos === "any" || errnos.includes(errno))) return null;
    throw cause;
  }
}

/** For `catch` of a promise: null if the file does not exist. */
export function nullIfMissing(cause: unknown): null {
  if (errnoOf(cause) === "ENOENT") return null;
  throw cause;
}
