/**
 * Applies a transaction within one shard and one bucket. It is one command of the log, so every replica has all of it or nothing.
 * All its versions get the command's stamp. Shard thread.
 */
import { EnvelopeError } from "../core/errors.ts";
import { Evaluation } from "../keys/evaluation.ts";
import { KEY_OVERHEAD_BYTES } from "../keys/transaction-context.ts";
import { FLAG_SESSION } from "../record/command-format.ts";
import { errorResult, type Result } from "../record/result.ts";
import { transactionIn } from "../record/transaction-format.ts";
import { OUTCOME_BYTES_MAX, OUTCOME_VERSIONS_MAX } from "./apply-session.ts";
import type { CommandContext } from "./command-context.ts";

/** Null if there was no room, and then nothing was written. */
export function applyTransaction(context: CommandContext): Result | null {
  const transaction = transactionIn(context.command.value());
  if (transaction instanceof EnvelopeError) return errorResult(transaction.code, transaction.message);
  const run = new Evaluation(context);
  const result = run.outer(transaction);
  if (result.kind === "error") return result;
  const { versions } = run.changes;
  const { bucket, flags } = context.command;
  const isOnce = (flags & FLAG_SESSION) !== 0;
  const byteCount = run.changes.byteCount - versions.size * KEY_OVERHEAD_BYTES + (isOnce ? OUTCOME_BYTES_MAX : 0);
  if (!context.hasRoom(byteCount, versions.size + (isOnce ? OUTCOME_VERSIONS_MAX : 0))) return null;
  const writeAll = (): void => {
    for (const { key, value, expiryMs, cause } of versions.values()) context.set(bucket, key, value, expiryMs, cause);
  };
  if (versions.size > 1) context.store.insertTogether(writeAll);
  else writeAll();
  return result;
}
