/** Executes one client's requests about snapshots, and its counts and versions of the past. Main thread only. */
import { unreachable } from "../../core/assert.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { stampNumber, stampOfNumber } from "../../core/stamp.ts";
import { runCatching } from "../../core/waiting.ts";
import type { Done, Result } from "../../record/result.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import type { PastRequest } from "../../wire/binary-request-format.ts";
import { INVALID_LEASE, isLease, VERSIONS_OF_PAGE_MAX, viewAt } from "../scan/past-points.ts";
import { bucketNameProblem } from "./bucket-requests.ts";
import { detachedRange } from "./client-scans.ts";
import { problemWith } from "./key-commands.ts";
import type { PendingRequest, SessionParts } from "./pending-requests.ts";
import { DONE, failure, readFailure } from "./replies.ts";
import { replyEntry } from "./scan-stream.ts";

/** Counts and pages of versions that one connection may have under way; each is much work or memory. */
const WALKS_MAX = 64;
const TOO_MANY = failure(
  "OVERLOADED",
  `a connection has at most ${WALKS_MAX} requests for counts and versions at a time`,
);

export class PastRequests {
  readonly #session: SessionParts;
  #walkCount = 0;

  constructor(session: SessionParts) {
    this.#session = session;
  }

  handle(id: number, request: PastRequest, deadlineMs: number): void {
    const problem = this.#problem(request);
    if (problem !== null) return this.#session.sink.reply(id, problem);
    const { moments } = this.#session.coordinator;
    const owner = this.#session.guard.sessionOwner;
    const pending = this.#session.pending.beginOther(id, deadlineMs, false);
    const done: Done = (result) => this.#session.pending.finish(pending, replyOf(result));
    const ended = (outcome: unknown): void =>
      this.#session.pending.finish(pending, outcome instanceof EnvelopeError ? readFailure(outcome) : DONE.sync);
    switch (request.type) {
      case "takeSnapshot":
        return this.#take(pending, request.leaseMs, owner);
      case "renewSnapshot":
        return runCatching(
          moments.renew({ stamp: stampOfNumber(request.version), id: request.id, owner }, request.leaseMs),
          ended,
        );
      case "releaseSnapshot":
        return runCatching(moments.release({ stamp: stampOfNumber(request.version), id: request.id, owner }), ended);
      case "countAt":
      case "versions":
        return this.#walk(request, owner, done);
      default:
        unreachable(request);
    }
  }

  #problem(request: PastRequest): BinaryReply | null {
    if ("leaseMs" in request) return isLease(request.leaseMs) ? null : failure("INVALID_ARGUMENT", INVALID_LEASE);
    if (request.type === "releaseSnapshot") return null;
    if (this.#walkCount >= WALKS_MAX) return TOO_MANY;
    const key = request.type === "versions" ? request.key : request.prefix;
    return (
      bucketNameProblem(request.bucket) ??
      problemWith({ type: "get", key, versioned: false }, this.#session.limits, false)
    );
  }

  #take(pending: PendingRequest, leaseMs: number, owner: string): void {
    const { moments } = this.#session.coordinator;
    const node = this.#session.coordinator.status.nodeName;
    const answer = (reply: BinaryReply): void => this.#session.pending.finish(pending, reply);
    runCatching(moments.take({ leaseMs, owner }), (taken) => {
      // At a limit, waiting does not help: the program has to release snapshots.
      if (taken instanceof EnvelopeError)
        return answer(taken.code === "OVERLOADED" ? failure(taken.code, taken.message, "never") : readFailure(taken));
      if (pending.isAnswered) moments.releaseSoon(taken);
      answer({ type: "snapshot", version: stampNumber(taken.stamp), id: taken.id, node });
    });
  }

  #walk(request: Extract<PastRequest, { readonly bucket: string }>, owner: string, done: Done): void {
    const { moments } = this.#session.coordinator;
    const bucket = { name: request.bucket };
    const resolve = (_: number, result: Result): void => {
      this.#walkCount -= 1;
      done(result);
    };
    this.#walkCount += 1;
    if (request.type === "countAt")
      return viewAt(moments, request.at, owner).count(bucket, detachedRange(request), { resolve }, 0);
    const before = request.before === 0n ? null : stampOfNumber(request.before);
    const entriesMax = Math.min(request.limit || VERSIONS_OF_PAGE_MAX, VERSIONS_OF_PAGE_MAX);
    moments.versions(bucket, new Uint8Array(request.key), { before, entriesMax }, { resolve }, 0);
  }
}

function replyOf(result: Result): BinaryReply {
  if (result.kind === "error") return readFailure(result);
  if (result.kind === "entries")
    return { type: "versions", entries: result.entries.map(replyEntry), isLast: !result.isCut };
  return result.kind === "integer" ? { type: "integer", value: result.value } : DONE.sync;
}
