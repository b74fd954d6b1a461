/** The error replies of RESP. Where Redis has a text it is used, because clients and operators search for it. */
import { TRANSACTION_OPERATIONS_MAX } from "../../record/transaction-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { rawText } from "../../wire/resp-writer.ts";
import { EnvelopeError, type ErrorCode, ERRORS } from "../../core/errors.ts";
import type { Result } from "../../record/result.ts";
import { NOT_RECORDED } from "../access/audit-log.ts";
import { NO_INTEGER, SYNTAX_ERROR, VALUE_TOO_LONG } from "../../keys/command.ts";
import { INVALID_BUCKET } from "../access/bucket-name.ts";
import { rightHint } from "./command-rights.ts";

export const OVER_RATE = new EnvelopeError(
  "RATE_LIMITED",
  "too many commands a second; it was not executed, and it is safe to retry",
);
export const RATE_LIMITED = textOf(OVER_RATE);
export const SYNTAX = textOf(SYNTAX_ERROR);
export const NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL.";
export const NOT_AN_INTEGER = textOf(NO_INTEGER);
/** Clients know `valueBytesMax` by Redis's name. */
export const VALUE_TOO_LARGE = textOf(VALUE_TOO_LONG);
export const NO_SUCH_DATABASE = "ERR DB index is out of range";
export const INVALID_BUCKET_NAME = textOf(INVALID_BUCKET);
export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
export const NOT_LOGGED_IN = "NOAUTH Authentication required.";
export const WRONG_PASSWORD = "WRONGPASS invalid username-password pair or user is disabled.";
export const ACT_NOT_RECORDED = textOf(NOT_RECORDED);
export const ACT_INSIDE = "ERR this command cannot be a part of another";

const ECHO_MAX = 128;
const LONG_ECHO_MAX = 1024;
const NUL = 0;

export function unknownCommand(request: RequestArguments): string {
  let shown = "";
  for (let i = 1; i < request.count && shown.length < ECHO_MAX; i++) {
    shown += `'${cut(request, i, ECHO_MAX - shown.length)}' `;
  }
  return `ERR unknown command '${cut(request, 0, ECHO_MAX)}', with args beginning with: ${shown}`;
}

export const FORBIDDEN_BUCKET = "this user has no permissions to access this bucket";

/** `what`: whether the command, or a key or bucket of it, is not permitted. */
export function noPermission(user: string, what: "command" | "key" | "channel", name: string): string {
  // Every user may run these commands, so the refusal is about their bucket.
  if (name === "use" || name === "select") return `NOPERM ${FORBIDDEN_BUCKET}`;
  return `NOPERM ${denial(user, what, name)}`;
}

export function denial(user: string, what: "command" | "key" | "channel", name: string): string {
  return what === "command"
    ? `User ${user} has no permissions to run the '${name}' command${rightHint(name)}`
    : `No permissions to access a ${what}`;
}

export function notWhileSubscribed(name: string): string {
  return `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

export function keyTooLarge(byteCount: number, bytesMax: number): string {
  return `ERR key of ${byteCount} bytes is too large, the limit is ${bytesMax}`;
}

export function manyArguments(name: string, count: number, countMax: number): string {
  return `ERR too many arguments for '${name}': ${count}, the limit is ${countMax}`;
}

export function wrongArity(name: string): string {
  return `ERR wrong number of arguments for '${name}' command`;
}

/** For a command that changes several keys atomically. */
export function manyKeysAtOnce(name: string): string {
  return `ERR too many keys for '${name}', which changes them as one: the limit is ${TRANSACTION_OPERATIONS_MAX}`;
}

export function unknownSubcommand(request: RequestArguments, command: string): string {
  return `ERR unknown subcommand '${cut(request, 1, ECHO_MAX)}'. Try ${command} HELP.`;
}

/** The older text, for subcommands that check their arguments themselves. */
export function unknownForm(request: RequestArguments, command: string): string {
  return `ERR unknown subcommand or wrong number of arguments for '${cut(request, 1, ECHO_MAX)}'. Try ${command} HELP.`;
}

export function invalidExpiry(command: string): string {
  return `ERR invalid expire time in '${command}' command`;
}

/** An argument as in Redis's errors: its bytes up to the first NUL, and only the start of a long one. */
export function echo(request: RequestArguments, index: number): string {
  return cut(request, index, LONG_ECHO_MAX);
}

/** The beginning of an argument, without decoding all of it. */
function cut(request: RequestArguments, index: number, byteCount: number): string {
  const bytes = request.view(index).subarray(0, byteCount);
  const end = bytes.indexOf(NUL);
  return rawText(end < 0 ? bytes : bytes.subarray(0, end));
}

// The reply for an error code is its word (core/errors.ts), then the message.

export function errorReply(code: ErrorCode, message: string): string {
  const hasWord = code === "INVALID_ARGUMENT" && /^(NOGROUP|BUSYGROUP|BUSYKEY|INVALIDOBJ|UNBLOCKED) /.test(message);
  return hasWord ? message : `${ERRORS[code].word} ${message}`;
}

export const STOPPED_BEFORE_RESULT = "the node stopped before it had the result; it may have been executed";

/** The text for a client; null if it is no error. */
export function errorOf(result: Result | null): string | null {
  return result?.kind === "error" ? errorReply(result.code, result.message) : null;
}

/** For commands on the past, whose clients have to tell HISTORY_GONE from the other errors with the word ERR. */
export function withGoneNamed(result: Result): Result {
  if (result.kind !== "error" || result.code !== "HISTORY_GONE") return result;
  return { ...result, message: `${result.code} ${result.message}` };
}

function textOf({ code, message }: Pick<EnvelopeError, "code" | "message">): string {
  return errorReply(code, message);
}
