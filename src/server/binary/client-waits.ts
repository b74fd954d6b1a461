/**
 * The waits of one client of the binary protocol, for an element or a job. They take nothing, so they can end at any
 * time. Like watches, they do not count as operations under way. Main thread only.
 */
import type { Ordering } from "../../cluster/api/request.ts";
import { FOUND, TIMED_OUT } from "../../cluster/waits/waits.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { type Done, errorResult, type Result } from "../../record/result.ts";
import { VersionKind } from "../../record/version.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import type { RequestOf } from "../../wire/binary-request-format.ts";
import { bucketNameProblem } from "./bucket-requests.ts";
import { problemWith } from "./key-commands.ts";
import type { PendingRequest, SessionParts } from "./pending-requests.ts";
import { failure, readFailure } from "./replies.ts";

/** The memory of a wait, here and at its leader, besides the copies of its key and group. */
const WAIT_BYTES = 1024;
const COPIES = 4;
const HELD_BYTES_MAX = 16 * 1024 * 1024;
const WAIT_MS_MAX = 60_000;
const TOO_MANY = failure("OVERLOADED", `the waits of a connection hold at most ${HELD_BYTES_MAX} bytes`, "never");
const NO_COLLECTIONS = errorResult("INVALID_ARGUMENT", "this bucket has no collections to wait for");
const ENDING = failure("SHUTTING_DOWN", "this connection is closing; wait on another one", "safe");

type WaitRequest = RequestOf<"awaitElement" | "awaitJobs">;
/** Starts a wait that ends with FOUND, TIMED_OUT or an error, even during the call. Returns the function to stop it. */
type BeginWait = (waitMs: number, ended: Done) => () => void;

export class ClientWaits {
  heldBytes = 0;
  readonly #session: SessionParts;
  readonly #open = new Set<PendingRequest>();

  constructor(session: SessionParts) {
    this.#session = session;
  }

  /** `popper` orders the writes of this client. */
  start(id: number, asked: RequestOf<"awaitElement">, deadlineMs: number, popper: Ordering): void {
    const { coordinator, sink, limits } = this.#session;
    const problem =
      bucketNameProblem(asked.bucket) ?? problemWith({ type: "get", key: asked.key, versioned: false }, limits, false);
    if (problem !== null) return sink.reply(id, problem);
    const request = { ...asked, key: new Uint8Array(asked.key), group: new Uint8Array(asked.group) };
    this.hold(id, request, deadlineMs, request.key.length + request.group.length, (timeoutMs, ended) => {
      const ordering = coordinator.clients.newOrdering();
      const call = coordinator.waits.prepareNotice({
        ordering,
        bucket: coordinator.buckets.ref(request.bucket),
        key: byteString(request.key),
        kind: VersionKind[request.of],
        group: request.of === "stream" ? byteString(request.group) : null,
        timeoutMs,
        takeCount: request.limit ?? 0,
        popper,
      });
      if (call === null) ended(NO_COLLECTIONS);
      else call.start({ blocked: () => undefined, ended });
      return () => {
        call?.stop(TIMED_OUT);
        coordinator.clients.endOrdering(ordering);
      };
    });
  }

  /** Holds a request that owns its bytes, `nameBytes` of them, until its wait ends or it is answered otherwise. */
  hold(id: number, request: WaitRequest, deadlineMs: number, nameBytes: number, begin: BeginWait): void {
    const { pending, sink, guard } = this.#session;
    const byteCount = WAIT_BYTES + COPIES * nameBytes;
    if (this.heldBytes + byteCount > HELD_BYTES_MAX) return sink.reply(id, TOO_MANY);
    const begun = pending.beginOther(id, deadlineMs, false);
    pending.end(begun.tag);
    const end = begin(Math.min(Math.max(request.waitMs, 1), WAIT_MS_MAX), (result) => {
      // The user may have lost the right since the wait began.
      if (!begun.isAnswered) pending.answerEarly(begun, guard.objection(request) ?? replyOf(result));
    });
    if (begun.isAnswered) return end();
    this.#open.add(begun);
    this.heldBytes += byteCount;
    begun.stop = () => {
      this.#open.delete(begun);
      this.heldBytes -= byteCount;
      end();
    };
  }

  /** Ends all waits. Their clients repeat them on another connection. */
  stop(): void {
    for (const begun of this.#open) this.#session.pending.answerEarly(begun, ENDING);
  }
}

function replyOf(result: Result): BinaryReply {
  if (result.kind === "error") return readFailure(result);
  return { type: "flag", value: result === FOUND };
}
