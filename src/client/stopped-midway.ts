/** The error of a request says that nothing was done, which is not true of a call that has changed other keys. */
import { EnvelopeError, errorOf, type Retry } from "./errors.ts";

export const NOTHING_DONE = /(?<=[;,] )(?:nothing was \w+|it was not executed)/g;

/** Returns a new error, because requests that fail together may share one. */
export function stoppedMidway(cause: unknown, retryIfSafe: Retry): unknown {
  if (!(cause instanceof EnvelopeError)) return cause;
  const message = cause.message.replace(NOTHING_DONE, "the earlier changes stay");
  return errorOf(cause.code, message, cause.retry === "safe" ? retryIfSafe : cause.retry, cause.cause);
}
