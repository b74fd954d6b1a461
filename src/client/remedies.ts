/** A node does not know the language of its caller, so the client adds the call that resolves a common error. */
import type { ErrorCode } from "../core/errors.ts";

export function withRemedy(code: ErrorCode, message: string): string {
  if (code === "BUCKET_EXISTS") return `${message}; to accept that, call db.buckets.create with { ifAbsent: true }`;
  if (code === "INVALID_ARGUMENT" && message.endsWith("`changes` is off"))
    return `${message}; to turn it on, call db.buckets.alter(name, { changes: "1h" })`;
  if (code !== "NO_BUCKET") return message;
  const name = missingBucketIn(message);
  return `${message}; to create it, call db.buckets.create(${name === undefined ? "name" : JSON.stringify(name)})`;
}

/** The command line uses this client, but its user writes no TypeScript. */
export function withoutRemedy(message: string): string {
  return message.replace(/; to [a-z ]+, call db\.buckets\.[^;\n]*/, "");
}

/** The name in the message of NO_BUCKET, which nodes of all releases write in one of these ways. */
function missingBucketIn(message: string): string | undefined {
  return /^(?:no such|there is no) bucket:? '?([^' ;]+)/.exec(message)?.[1];
}
