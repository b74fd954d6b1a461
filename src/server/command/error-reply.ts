/** Converts errors to replies for Redis clients: the word of the code (core/errors.ts), then the message. */
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { Result } from "../../record/result.ts";

export function errorReply(code: ErrorCode, message: string): string {
  return `${ERRORS[code].word} ${message}`;
}

/** The text for a client; null if it is no error. */
export function errorOf(result: Result): string | null {
  return result.kind === "error" ? errorReply(result.code, result.message) : null;
}

/** For commands on the past, whose clients have to tell HISTORY_GONE from the other errors with the word ERR. */
export function withGoneNamed(result: Result): Result {
  if (result.kind !== "error" || result.code !== "HISTORY_GONE") return result;
  return { ...result, message: `${result.code} ${result.message}` };
}
