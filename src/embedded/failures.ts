/** Passes errors of the node on to the program. Main thread. */
import { errorOf } from "../client/errors.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { NodeGate } from "../env/disk/node-gate.ts";
import { realQueueMicrotask } from "../env/unfaked-timer.ts";

export const GATE_CLOSED = "the database may not answer any more";

/** Converts an error to the class of its code. */
export function classified(cause: unknown): unknown {
  return cause instanceof EnvelopeError ? errorOf(cause.code, cause.message, cause.retry, cause) : cause;
}

/** Stops the node after a defect during a call. The defect is thrown where the caller cannot catch it. */
export function reportDefect(gate: NodeGate, cause: unknown): void {
  gate.break(cause);
  realQueueMicrotask(() => {
    throw cause;
  });
}
