/**
 * The requests of one binary client about attempts that keep their state in that client (wire/draft-format.ts). The
 * session has checked rights and deadlines. Main thread only.
 */
import type { ClientDraft, Drafts, KeyWrite } from "../../cluster/interactive/interactive.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { ErrorReply } from "../../wire/binary-messages.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import type { RequestOf } from "../../wire/binary-request-format.ts";
import type { DraftContent, DraftJob, FetchRequest } from "../../wire/draft-format.ts";
import { bucketNameProblem } from "./bucket-requests.ts";
import { problemWith, WriteCommand } from "./key-commands.ts";
import type { PendingRequest, SessionParts } from "./pending-requests.ts";
import { failure } from "./replies.ts";

export const DECLINED: BinaryReply = { type: "declined" };
const NOT_PLAIN = failure("INVALID_ARGUMENT", "a draft has only puts and deletes, without conditions or old values");
const COMMAND = new WriteCommand();

export class DraftRequests {
  /** Rises when the permits that the client has got become void. */
  permitEpoch = 1;
  readonly attempts: Drafts;
  readonly #session: SessionParts;
  #hasPermitted = false;

  constructor(session: SessionParts) {
    const { coordinator, guard, sink } = session;
    this.#session = session;
    this.attempts = coordinator.interactive.drafts({
      mayLock: (bucket, key) => guard.mayLock(bucket, key),
      mayRead: (bucket, key) => guard.principal.mayRead(bucket, key),
      get account() {
        return sink.readAccount;
      },
    });
  }

  /** Returns whether the client has to learn of a new epoch. */
  voidPermits(): boolean {
    if (!this.#hasPermitted) return false;
    this.#hasPermitted = false;
    this.permitEpoch += 1;
    return true;
  }

  permit({ bucket, key }: RequestOf<"permit">): BinaryReply {
    const prefixBytes = bucketNameProblem(bucket) === null ? this.attempts.permit(bucket, key) : null;
    if (prefixBytes === null) return DECLINED;
    this.#hasPermitted = true;
    return { type: "permitted", prefixBytes };
  }

  /** An open transaction gives the errors of invalid keys, so such a fetch is declined. */
  fetch(begun: PendingRequest, request: FetchRequest): void {
    const { pending, limits } = this.#session;
    const { transaction, bucket, keys, reads } = request;
    const isValid =
      keys.length > 0 &&
      keys.every(({ length }) => length <= limits.keyBytesMax) &&
      (bucketNameProblem(bucket) ?? this.keysProblem(reads)) === null;
    if (!isValid) return pending.finish(begun, DECLINED);
    let isWaiting = true;
    begun.stop = () => isWaiting && this.attempts.endTurn(transaction);
    this.attempts.fetch(request, (outcome) => {
      isWaiting = false;
      if (outcome === null || !("kind" in outcome)) pending.finish(begun, outcome ?? DECLINED);
      else pending.finish(begun, failure(outcome.code, outcome.message));
    });
  }

  problemWith({ reads, writes }: DraftContent): BinaryReply | null {
    let problem = this.keysProblem(reads);
    for (const { bucket, operation } of writes) {
      const isPlain =
        (operation.type === "put" || operation.type === "delete") &&
        operation.condition.kind === "always" &&
        !operation.returnOld;
      problem ??= bucketNameProblem(bucket) ?? (isPlain ? this.#operationProblem(operation) : NOT_PLAIN);
    }
    return problem;
  }

  keysProblem(keys: readonly { readonly bucket: string; readonly key: Uint8Array }[]): BinaryReply | null {
    let problem: BinaryReply | null = null;
    for (const { bucket, key } of keys)
      problem ??= bucketNameProblem(bucket) ?? this.#operationProblem({ type: "persist", key });
    return problem;
  }

  /** Converts a valid draft. Null if a job cannot be added without a look-up of its bucket, or is invalid. */
  draftOf({ mark, reads, writes }: DraftContent, jobs: readonly DraftJob[]): ClientDraft | null {
    const { coordinator, handlers } = this.#session;
    const appended: KeyWrite[] = [];
    for (const job of jobs) {
      const puts = bucketNameProblem(job.bucket) === null ? (handlers.putsOfJob?.(coordinator, job) ?? null) : null;
      if (puts === null) return null;
      for (const put of puts) appended.push(keyWrite(job.bucket, put.key, put));
    }
    return { mark, reads, writes: writes.map((write) => this.#writeOf(write)), appended };
  }

  #writeOf({ bucket, operation }: DraftContent["writes"][number]): KeyWrite {
    const { coordinator } = this.#session;
    const { key } = operation;
    let nowMs = 0;
    if (operation.type === "put" && operation.expiry.kind === "ttl") {
      const ref = coordinator.buckets.ref(bucket);
      nowMs = coordinator.keysOf(ref).timeOf(ref, rangeOf(key));
    }
    return keyWrite(bucket, key, COMMAND.become(operation as Parameters<WriteCommand["become"]>[0], nowMs, true));
  }

  #operationProblem(operation: Parameters<typeof problemWith>[0]): ErrorReply | null {
    return problemWith(operation, this.#session.limits, false);
  }
}

function keyWrite(
  bucket: string,
  key: Uint8Array,
  { type, modifiers, value, expiryMs }: Pick<KeyWrite, "type" | "modifiers" | "value" | "expiryMs">,
): KeyWrite {
  return { kind: "write", type, modifiers, bucket, key, value, expiryMs };
}
