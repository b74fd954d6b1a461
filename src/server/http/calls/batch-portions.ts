/**
 * Runs independent operations a portion at a time. The size of a value is known only when it has been read, so thousands of reads
 * at once could keep a shard copying for minutes. Rights and rate are judged once, for the whole batch. Main thread only.
 */
import { assert } from "../../../core/assert.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { BatchRequest, ErrorReply, KeyOperation, OperationReply } from "../../../wire/binary-messages.ts";
import { LoginGuard } from "../../binary/guard.ts";
import { failure, formOf } from "../../binary/replies.ts";
import type { Caller } from "./caller.ts";
import { thrown } from "../http-error.ts";
import { checkSizes } from "./request-sizes.ts";

const PORTION_VALUES_MAX = 32;
const RESULT_BYTES_MAX = 32 * 1024 * 1024;
const TOO_MUCH = failure("TOO_LARGE", `not executed: earlier results of the batch have over ${RESULT_BYTES_MAX} bytes`);

/** Once a portion has been executed, errors take the places of the remaining results. */
export async function batchResults(caller: Caller, request: BatchRequest): Promise<OperationReply[]> {
  checkSizes(request, caller.port.settings.keyBytesMax);
  const portions = request.isAtomic ? [request.operations] : portionsOf(request.operations);
  const objection = portions.length === 1 ? null : new LoginGuard(caller.login).objection(request);
  if (objection !== null) throw thrown(objection);
  const results: OperationReply[] = [];
  const fill = (operations: readonly KeyOperation[], error: ErrorReply) => results.push(...operations.map(() => error));
  for (const operations of portions) {
    if (caller.exchange.resultBytes + caller.exchange.longValues.byteCount > RESULT_BYTES_MAX) {
      fill(operations, TOO_MUCH);
      continue;
    }
    try {
      const reply = await caller.ask({ ...request, operations });
      assert(reply.type === "results", "a batch is answered with results");
      results.push(...reply.results);
    } catch (cause) {
      if (results.length === 0 || !(cause instanceof EnvelopeError)) throw cause;
      fill(operations, failure(cause.code, cause.message, cause.retry));
    }
  }
  return results;
}

function portionsOf(operations: readonly KeyOperation[]): KeyOperation[][] {
  const portions: KeyOperation[][] = [[]];
  let valueCount = 0;
  for (const operation of operations) {
    if (formOf(operation).bringsValue && ++valueCount > PORTION_VALUES_MAX) {
      portions.push([]);
      valueCount = 1;
    }
    portions.at(-1)!.push(operation);
  }
  return portions;
}
