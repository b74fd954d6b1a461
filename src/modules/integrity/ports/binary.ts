/** The requests of the binary protocol for heads, proofs and ledgers. Main thread only. */
import { EnvelopeError } from "../../../core/errors.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import { awaited, catching, runCatching, type Waiting } from "../../../core/waiting.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import { INTEGRITY_REQUESTS, type IntegrityRequest } from "../../../wire/binary-request-format.ts";
import { answerIntegrity } from "./integrity-answers.ts";
import { bytesIn } from "../../../server/port/value-bytes.ts";
import { bucketNameProblem } from "../../../server/binary/bucket-requests.ts";
import { problemWith } from "../../../server/binary/key-commands.ts";
import type { SessionParts } from "../../../server/binary/pending-requests.ts";
import { DONE, readFailure } from "../../../server/binary/replies.ts";
import { handlersFor } from "../../../server/binary/module-requests.ts";
import { NodeIntegrity } from "../node.ts";

/** The least reservation for an answer with values, whose size is known only afterwards. */
const ANSWER_BYTES_MIN = 128 * 1024;

export const INTEGRITY_HANDLERS = handlersFor(INTEGRITY_REQUESTS, (session, id, request, deadlineMs) => {
  const { coordinator, pending, sink } = session;
  const problem = problemOf(request, session);
  if (problem !== null) return sink.reply(id, problem);
  const begun = pending.beginOther(id, deadlineMs, false);
  const done = (outcome: BinaryReply | EnvelopeError): void =>
    pending.finish(begun, outcome instanceof EnvelopeError ? readFailure(outcome) : outcome);
  if (request.type === "ledgerWait") {
    const bucket = coordinator.buckets.ref(request.bucket);
    return runCatching(
      coordinator.partOf(NodeIntegrity).ledgerWaits.until(bucket, request.size, request.waitMs),
      (error) => done(error ?? DONE.sync),
    );
  }
  // The bytes of a request are valid only during this call.
  const own = { ...request, ...("nonce" in request && { nonce: request.nonce && new Uint8Array(request.nonce) }) };
  const question = own.type === "prove" ? { ...own, key: new Uint8Array(own.key) } : own;
  pending.openReadCount += 1;
  const answering = answerIntegrity(coordinator, question);
  const hasValues = question.type === "ledgerRecords" || question.type === "prove";
  const start = (): void =>
    runCatching(hasValues ? withinAccount(sink.readAccount, answering) : answering, (outcome) => {
      pending.readAnswered(bytesIn(outcome));
      done(outcome);
    });
  pending.afterWrites("bucket" in request ? request.bucket : null, start, "andDelayed");
});

function problemOf(request: IntegrityRequest, { limits }: SessionParts): BinaryReply | null {
  if (request.type === "trust") return null;
  const read = request.type === "prove" ? ({ type: "get", key: request.key, versioned: false } as const) : null;
  return bucketNameProblem(request.bucket) ?? (read && problemWith(read, limits, false));
}

/** Begins the work when the connection has room for its answer. */
function* withinAccount(account: MemoryAccount, answering: Waiting<BinaryReply>): Waiting<BinaryReply | EnvelopeError> {
  const byteCount = Math.max(ANSWER_BYTES_MIN, account.expectedBytes);
  const isReserved =
    account.take(byteCount) ||
    (yield* awaited<boolean>((done) => account.wait(byteCount, Number.POSITIVE_INFINITY, done)));
  if (!isReserved) return new EnvelopeError("UNAVAILABLE", "the connection has ended");
  const outcome = yield* catching(answering);
  account.end(byteCount, bytesIn(outcome));
  return outcome;
}
