/**
 * Times the requests of one connection of the binary protocol, each up to its first reply. Replies come in any order, so a run
 * counts those that it still waits for. The clock is read once for each write to the socket. Main thread only.
 */
import { ANSWERING } from "../../cluster/answer-times.ts";
import type { OperationKind } from "../../core/node-figures.ts";
import { parseTraceContext, type TraceContext } from "../../core/trace-context.ts";
import type { BinaryReply, BinaryRequest, KeyOperation } from "../../wire/binary-messages.ts";
import type { TimedConnection } from "./command-timer.ts";
import { boundedName, type Operations } from "./operations.ts";
import { RunsById } from "./runs-by-id.ts";
import type { TimedRun } from "./timed-run.ts";

/** The steps of a transaction only read; its writes wait for the commit. */
const KINDS: Partial<Record<BinaryRequest["type"], OperationKind>> = {
  scan: "read",
  readAt: "read",
  scanAt: "read",
  countAt: "read",
  versions: "read",
  step: "read",
  range: "read",
  commit: "write",
};

export class RequestTimer {
  readonly #operations: Operations;
  readonly #client: TimedConnection;
  readonly #open = new RunsById();
  /** The runs that requests may still join. */
  #last: TimedRun | null = null;
  #beforeLast: TimedRun | null = null;
  /** The list of runs whose replies wait for the write to the socket. */
  #answered: TimedRun | null = null;
  #trace: TraceContext | null = null;
  #tracedId = 0;

  constructor(operations: Operations, client: TimedConnection) {
    this.#operations = operations;
    this.#client = client;
  }

  /** Call it before the request is handled. */
  begin(id: number, request: BinaryRequest): void {
    const trace = this.#tracedId === id ? this.#trace : null;
    this.#trace = null;
    if (request.type === "trace") {
      this.#trace = parseTraceContext(request.traceparent, request.tracestate);
      this.#tracedId = request.target;
    }
    // The others have no reply.
    if (!("deadlineMs" in request)) return;
    const run = (trace === null ? this.#joined(request) : null) ?? this.#newRun(request, trace);
    run.awaited += 1;
    this.#open.add(id, run);
  }

  replied(id: number, reply: BinaryReply): void {
    const run = this.#open.take(id);
    if (run === null || --run.awaited > 0) return;
    if (reply.type === "error") run.error = reply.code;
    if (run === this.#last) this.#last = null;
    if (run === this.#beforeLast) this.#beforeLast = null;
    run.times = ANSWERING.times;
    run.next = this.#answered;
    this.#answered = run;
  }

  /** Replies have been handed to the socket. */
  sent(): void {
    if (this.#answered === null) return;
    const nowMs = this.#operations.clock.monotonicMs();
    while (this.#answered !== null) {
      const run: TimedRun = this.#answered;
      this.#answered = run.next;
      this.#operations.end(run, "binary", this.#client, nowMs);
    }
  }

  #joined(request: BinaryRequest): TimedRun | null {
    if (request.type !== "operation") return null;
    const { operation, bucket } = request;
    const { lastInputMs } = this.#client;
    const last = this.#last;
    if (last !== null && this.#operations.joins(last, operation.type, bucket, lastInputMs)) return last;
    const earlier = this.#beforeLast;
    return earlier !== null && this.#operations.joins(earlier, operation.type, bucket, lastInputMs) ? earlier : null;
  }

  #newRun(request: BinaryRequest, trace: TraceContext | null): TimedRun {
    const run = beginRequest(this.#operations, request, this.#client.lastInputMs, this.#client.resumedMs);
    run.trace = trace;
    if (trace !== null) return run;
    this.#beforeLast = this.#last;
    this.#last = run;
    return run;
  }
}

/** Begins a run with the name, bucket and first key of a request. */
export function beginRequest(
  operations: Operations,
  request: BinaryRequest,
  arrivedMs: number,
  takenMs: number,
): TimedRun {
  const kind = kindOf(request);
  const bucket = "bucket" in request ? boundedName(request.bucket) : "";
  const run = operations.begin(nameOf(request, kind), kind, bucket, arrivedMs, takenMs);
  const key = keyOf(request);
  if (key !== undefined) run.keepKey(key, 0, key.length);
  if (request.type === "batch") run.argumentCount = request.operations.length;
  return run;
}

/** One name has one kind. */
function nameOf(request: BinaryRequest, kind: OperationKind): string {
  if (request.type === "operation") return request.operation.type;
  return request.type === "batch" && kind === "read" ? "readBatch" : request.type;
}

function kindOf(request: BinaryRequest): OperationKind {
  if (request.type === "operation") return isRead(request.operation) ? "read" : "write";
  if (request.type === "batch") return request.operations.every(isRead) ? "read" : "write";
  return KINDS[request.type] ?? "other";
}

function isRead({ type }: KeyOperation): boolean {
  return type === "get" || type === "metadata" || type === "getField" || type === "check";
}

function keyOf(request: BinaryRequest): Uint8Array | undefined {
  if (request.type === "operation") return request.operation.key;
  if (request.type === "batch") return request.operations[0]?.key;
  return request.type === "scan" ? request.prefix : undefined;
}
