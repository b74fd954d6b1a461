/**
 * Finds the key and the step of a batch whose condition failed. The node reports only that a condition does not hold.
 * If only one step has a condition, it is that one; otherwise the client checks the conditions again.
 */
import { compareBytes } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { Condition, KeyOperation, OperationReply } from "../wire/binary-messages.ts";
import type { CallOptions, ReadOptions } from "./database.ts";
import { ConflictError } from "./errors.ts";
import { quotedKey } from "../core/text/shown-bytes.ts";
import { keyText } from "./keys.ts";

/** Number of conditions that are checked again, in one request. */
const LOOKED_AT_MAX = 64;

/** Executes operations on several keys in one request. */
interface BatchCalls {
  batch(
    operations: readonly KeyOperation[],
    isAtomic: boolean,
    options: ReadOptions,
  ): Promise<readonly OperationReply[]>;
}

interface Guarded {
  readonly key: Uint8Array;
  readonly condition: Condition;
  readonly step: number;
}

/** Adds key and step to a conflict; returns other errors unchanged. */
export function locatedConflict(cause: unknown, key: Uint8Array, step: number | null): unknown {
  if (!(cause instanceof ConflictError)) return cause;
  const of = step === null ? "" : `of step ${step} `;
  const message = `the condition ${of}on the key ${quotedKey(key)} does not hold; nothing was done`;
  return new ConflictError(message, cause.retry, cause.cause, keyText(key), step);
}

/** Like `locatedConflict`, for an atomic batch. The key in the error is null if all conditions hold by now. */
export async function locatedBatchConflict(
  cause: unknown,
  calls: BatchCalls,
  operations: readonly KeyOperation[],
  options: CallOptions,
): Promise<unknown> {
  if (!(cause instanceof ConflictError)) return cause;
  const guarded = operations.flatMap((operation, step): Guarded[] =>
    "condition" in operation && operation.condition.kind !== "always"
      ? [{ key: operation.key, condition: operation.condition, step }]
      : [],
  );
  const found = guarded.length === 1 ? guarded[0] : await firstUnmet(calls, guarded.slice(0, LOOKED_AT_MAX), options);
  return found === undefined ? cause : locatedConflict(cause, found.key, found.step);
}

async function firstUnmet(
  calls: BatchCalls,
  guarded: readonly Guarded[],
  options: CallOptions,
): Promise<Guarded | undefined> {
  const looks = guarded.map(({ key, condition }): KeyOperation => {
    return { type: condition.kind === "value" ? "get" : "metadata", key, versioned: condition.kind === "version" };
  });
  try {
    const replies = await calls.batch(looks, false, { ...options, read: "linearizable" });
    return guarded.find(({ condition }, i) => !holds(condition, replies[i]));
  } catch (cause) {
    // Report the conflict itself, not this failure.
    if (cause instanceof EnvelopeError) return undefined;
    throw cause;
  }
}

function holds(condition: Condition, found: OperationReply | undefined): boolean {
  // Without an answer nothing is known.
  if (found === undefined || found.type === "error") return true;
  switch (condition.kind) {
    case "always":
      return true;
    case "absent":
      return found.type === "absent";
    case "present":
      return found.type !== "absent";
    case "version":
      return found.type === "metadata" && found.version === condition.version;
    case "value":
      return found.type === "value" && compareBytes(found.value, condition.value) === 0;
  }
}
