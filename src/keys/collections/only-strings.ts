/** The buckets that refuse collections: their proofs and rules are about the value of a string. Any thread. */
import { kindName, supports } from "../../core/bucket-kinds.ts";
import { type ErrorResult, errorResult } from "../../record/result.ts";

/** Such a bucket as messages name it, for example "a ledger". */
export type OnlyStrings = string;

/** Null if the bucket takes collections. */
export function onlyStringsIn(integrity: unknown, hasSchema: boolean): OnlyStrings | null {
  if (integrity !== undefined && !supports({ integrity }, "collections")) return kindName({ integrity });
  return hasSchema ? "a bucket with a schema" : null;
}

/** `what` is the name of a command, or the type of a collection. */
export function notIn(bucket: OnlyStrings, what: string): ErrorResult {
  return errorResult("INVALID_ARGUMENT", `${what} is refused, because ${bucket} holds only strings; nothing was done`);
}
