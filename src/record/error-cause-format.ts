/**
 * Errors whose cause a node must tell from other errors with the same code. A result has no field for a cause, so the
 * text is its encoding: members of every release send and expect these texts, and sessions store the first. Never
 * change one. No other file may decide by the text of a result.
 */
import { type ErrorResult, errorResult, isError } from "./result.ts";

export const CAUSED = {
  /** A session has executed the command, but has not stored its result. */
  resultNotKept: errorResult("UNKNOWN_OUTCOME", "the command was carried out; its result was too large to be kept"),
  /** The replica is rebuilding its trie, or does not have the bucket's settings yet. */
  notBuilt: errorResult("UNAVAILABLE", "the hashes of the bucket are being rebuilt; it is safe to retry"),
  /** The bucket's entry in the catalog has the mark `isArriving`. */
  switching: errorResult("UNAVAILABLE", "the bucket is being switched to its new shards; nothing was done"),
  /** A lock or a hold would have to wait for a delayed operation of its connection (cluster/locks/lock-gate.ts). */
  followsDelayed: errorResult("UNAVAILABLE", "an earlier write of the connection waits for a lock; nothing was done"),
  /** A leader wants two phases instead of sections. No bucket is fenced, but the code is part of the protocol. */
  sectionsDeclined: errorResult("FENCED", "the leader cannot commit to several buckets in one step; nothing was done"),
  /** A shard has refused to open a session. */
  tooManySessions: errorResult("OVERLOADED", "too many sessions are open"),
} as const satisfies Record<string, ErrorResult>;

export function hasCause(outcome: unknown, cause: keyof typeof CAUSED): boolean {
  return isError(outcome) && outcome.message === CAUSED[cause].message;
}
