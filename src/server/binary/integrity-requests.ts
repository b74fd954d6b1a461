/** Passes one client's requests for heads, proofs and ledgers to server/integrity/. Main thread only. */
import { isError } from "../../record/result.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import type { IntegrityRequest } from "../../wire/binary-request-format.ts";
import { answerIntegrity } from "../integrity/integrity-answers.ts";
import { bucketNameProblem } from "./bucket-requests.ts";
import { problemWith } from "./key-commands.ts";
import type { SessionParts } from "./pending-requests.ts";
import { failure, readRetry } from "./replies.ts";

export class IntegrityRequests {
  readonly #session: SessionParts;

  constructor(session: SessionParts) {
    this.#session = session;
  }

  handle(id: number, request: IntegrityRequest, deadlineMs: number): void {
    const { coordinator, pending, sink } = this.#session;
    const problem = this.#problem(request);
    if (problem !== null) return sink.reply(id, problem);
    const begun = pending.beginOther(id, deadlineMs, false);
    answerIntegrity(coordinator, request, (reply) =>
      pending.finish(begun, isError(reply) ? failure(reply.code, reply.message, readRetry(reply.code)) : reply),
    );
  }

  #problem(request: IntegrityRequest): BinaryReply | null {
    if (request.type === "trust") return null;
    const read = request.type === "prove" ? ({ type: "get", key: request.key, versioned: false } as const) : null;
    return bucketNameProblem(request.bucket) ?? (read && problemWith(read, this.#session.limits, false));
  }
}
