/**
 * Operations on keys as REST and gRPC share them. Each of the two adds its parsing and its reply shape. Main thread
 * only.
 */
import { assert, unreachable } from "../../../core/assert.ts";
import type {
  BatchRequest,
  BinaryReadMode,
  ErrorReply,
  KeyOperation,
  OperationReply,
  ScanReplyEntry,
} from "../../../wire/binary-messages.ts";
import { type Caller, checkSizes } from "./caller.ts";
import { badRequest, HttpError, thrown } from "../http-reply.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { LoginGuard } from "../../binary/login-guard.ts";
import { failure, formOf } from "../../binary/replies.ts";

export const OPERATIONS_MAX = 10_000;

/** The result of an operation. Each kind of operation fills some of the fields. */
export interface Outcome {
  readonly found?: boolean | undefined;
  readonly changed?: boolean | undefined;
  readonly value?: Uint8Array | undefined;
  readonly valueBytes?: number | undefined;
  readonly number?: bigint | undefined;
  readonly version?: bigint | undefined;
  readonly expiresAtMs?: number | undefined;
  readonly error?: ErrorReply | undefined;
  /** Set for a `call`, whose client could not otherwise distinguish a number from text or from no answer. */
  readonly kind?: OperationReply["type"] | undefined;
  readonly items?: readonly Outcome[] | undefined;
}

export interface ReadOptions {
  readonly consistency?: BinaryReadMode | undefined;
  readonly staleMs?: number | undefined;
  /** Writes have one too. */
  readonly level?: string | undefined;
}

export interface BatchOptions extends ReadOptions {
  /** The bucket of each operation. */
  readonly buckets: readonly string[];
  readonly operations: readonly KeyOperation[];
  readonly isAtomic: boolean;
}

export interface ScanOptions {
  readonly bucket: string;
  readonly prefix: Uint8Array;
  /** The range is from `start` to before `end`, in either direction. */
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
  /** The last key of an earlier scan in the same direction. */
  readonly after?: Uint8Array | undefined;
  readonly reverse: boolean;
  readonly keysOnly: boolean;
  /** 0: all. */
  readonly limit: number;
  readonly level?: string | undefined;
  readonly partition?: number | undefined;
}

/** Rejects with the operation's error. */
export async function operate(
  caller: Caller,
  bucket: string,
  given: KeyOperation,
  read: ReadOptions = {},
): Promise<Outcome> {
  const operation = withVersion(given, read);
  const reply = await caller.ask({ type: "operation", bucket, operation, ...requestOptions(read) });
  return outcomeOf(operation, reply as OperationReply);
}

/** In a plain batch, an operation that fails has its error in its outcome. */
export async function operateAll(caller: Caller, options: BatchOptions): Promise<Outcome[]> {
  const { buckets, isAtomic } = options;
  const [bucket] = buckets;
  if (bucket === undefined) return [];
  const isMixed = buckets.some((other) => other !== bucket);
  if (isMixed && !isAtomic) throw badRequest("a batch stays within its bucket; a transaction takes several");
  if (options.operations.length > OPERATIONS_MAX) {
    throw new HttpError(413, "TOO_LARGE", `a request has at most ${OPERATIONS_MAX} operations`);
  }
  const operations = isAtomic
    ? options.operations
    : options.operations.map((operation) => withVersion(operation, options));
  const results = await batchResults(caller, {
    type: "batch",
    bucket,
    ...(isMixed ? { buckets } : {}),
    operations,
    isAtomic,
    ...requestOptions(options),
  });
  return results.map((result, i) => outcomeOf(operations[i]!, result));
}

export function succeeded(outcome: Outcome): Outcome {
  if (outcome.error !== undefined) throw thrown(outcome.error);
  return outcome;
}

/** Each page is read when the one before has been taken. */
export async function* scanPages(caller: Caller, options: ScanOptions): AsyncGenerator<readonly ScanReplyEntry[]> {
  const { bucket, prefix, start, end, after, reverse: isReverse, keysOnly, limit, level, partition } = options;
  let lower = start === undefined ? null : { key: start, isInclusive: true };
  let upper = end === undefined ? null : { key: end, isInclusive: false };
  if (after !== undefined) {
    const resumed = { key: after, isInclusive: false };
    if (!isReverse && (start === undefined || Buffer.compare(after, start) >= 0)) lower = resumed;
    if (isReverse && (end === undefined || Buffer.compare(after, end) < 0)) upper = resumed;
  }
  const range = { bucket, prefix, lower, upper, isReverse, level, partition };
  const call = caller.open({ type: "scan", deadlineMs: 0, ...range, keysOnly, limit, pageEntries: 0, credits: 1 });
  for (;;) {
    const reply = await call.next();
    assert(reply.type === "page", "a scan is answered with pages");
    yield reply.entries;
    if (reply.isLast) return;
    call.grant();
  }
}

function requestOptions({ consistency = "linearizable", staleMs, level }: ReadOptions) {
  if ((consistency === "stale") !== (staleMs !== undefined))
    throw badRequest("staleMs and the consistency stale go together");
  return { deadlineMs: 0, mode: consistency, staleMs: staleMs ?? 0, once: null, tellsVersion: true, level };
}

/** Only the leader knows versions, so the cheaper read modes return none. */
function withVersion(operation: KeyOperation, { consistency = "linearizable" }: ReadOptions): KeyOperation {
  return "versioned" in operation ? { ...operation, versioned: consistency === "linearizable" } : operation;
}

function outcomeOf(operation: KeyOperation, reply: OperationReply): Outcome {
  const outcome = fieldsOf(operation, reply);
  return operation.type === "call" ? { kind: reply.type, ...outcome } : outcome;
}

function fieldsOf(operation: KeyOperation, reply: OperationReply): Outcome {
  const { type } = operation;
  switch (reply.type) {
    case "list":
      return { items: reply.items.map((item) => outcomeOf(operation, item)) };
    case "error":
      return { error: reply };
    case "done":
      return { version: reply.version };
    case "absent":
      return { found: false };
    case "flag":
      return type === "delete" ? { found: reply.value } : { changed: reply.value };
    case "integer":
      return {
        version: reply.version,
        ...(type === "append" ? { valueBytes: Number(reply.value) } : { number: reply.value }),
      };
    case "value":
    case "metadata": {
      const content = reply.type === "value" ? { value: reply.value } : { valueBytes: reply.valueBytes };
      if (type === "incrementFloat") return content;
      return { found: true, ...content, version: reply.version || undefined, expiresAtMs: reply.expiryMs || undefined };
    }
    default:
      return unreachable(reply);
  }
}

// Runs independent operations a portion at a time. The size of a value is known only when it has been read, so
// thousands of reads at once could keep a shard copying for minutes. Rights and rate are judged once, for the whole
// batch.

const PORTION_VALUES_MAX = 32;
const RESULT_BYTES_MAX = 32 * 1024 * 1024;
const TOO_MUCH = failure("TOO_LARGE", `not executed: earlier results of the batch have over ${RESULT_BYTES_MAX} bytes`);

/** Once a portion has been executed, errors take the places of the remaining results. */
async function batchResults(caller: Caller, request: BatchRequest): Promise<OperationReply[]> {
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
