/** The buckets that refuse collections: their proofs and rules are about the value of a string. Any thread. */
import { type ErrorResult, errorResult } from "../../record/result.ts";

export type OnlyStrings = "a ledger" | "a state bucket" | "a bucket with a schema";

/** Null if the bucket takes collections. */
export function onlyStringsIn(integrity: unknown, hasSchema: boolean): OnlyStrings | null {
  if (integrity === "ledger") return "a ledger";
  return integrity === "state" ? "a state bucket" : hasSchema ? "a bucket with a schema" : null;
}

/** `what` is the name of a command, or the type of a collection. */
export function notIn(bucket: OnlyStrings, what: string): ErrorResult {
  return errorResult("INVALID_ARGUMENT", `${what} is refused, because ${bucket} holds only strings; nothing was done`);
}
