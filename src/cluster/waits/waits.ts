/** The interface of blocking commands, for every port (docs/reference/collections.md). Main thread only. */
import type { Args } from "../../keys/collections/command.ts";
import type { Call } from "../../keys/collections/commands.ts";
import { NULL_ARRAY } from "../../record/collections/reply-format.ts";
import type { Result } from "../../record/result.ts";
import type { CollectionKind } from "../../record/version.ts";
import type { BucketRef, Ordering } from "../api/request.ts";

export const TIMED_OUT: Result = { kind: "reply", reply: NULL_ARRAY };
/** The result of a notice whose key has an element. */
export const FOUND: Result = { kind: "reply", reply: 1 };

export interface Waits {
  /** The commands of this node's clients that are waiting. */
  readonly blockedCount: number;
  /**
   * Returns a call that the caller starts. Null if the command never waits, or cannot wait in this bucket: then the
   * caller runs it as an ordinary command, which also reports the reason.
   */
  prepare(request: WaitRequest): WaitingCall | null;
  /** Like `prepare`, for a call that takes nothing. It ends with FOUND, and its client then sends an ordinary pop. */
  prepareNotice(request: NoticeRequest): WaitingCall | null;
  /** Resets the idle time of the consumer that an ordinary command names. Call it before that command is submitted. */
  noteConsumer(bucket: BucketRef, call: Call): void;
}

export interface NoticeRequest extends Omit<WaitRequest, "args"> {
  /** The key and the group have one character for each byte. */
  readonly key: string;
  readonly kind: CollectionKind;
  /** The consumer group, if the key is a stream. */
  readonly group: string | null;
  readonly timeoutMs: number;
  /** The most elements that the client's pop takes; 0 if that is unknown. */
  readonly takeCount: number;
  /** The connection on which the pop is expected. */
  readonly popper: Ordering;
}

export interface WaitingCall {
  /** The events may come during the call. */
  start(events: WaitEvents): void;
  /** Ends the call with this result, unless a command that is under way brings another one. */
  stop(result: Result): void;
}

export interface WaitRequest {
  /** The first attempt keeps the order of this connection. The caller submits nothing more until the call has ended. */
  readonly ordering: Ordering;
  readonly bucket: BucketRef;
  /** The caller has checked the arity and the rights, and stops the call if the rights end. */
  readonly args: Args;
  /** Whether an XREADGROUP without BLOCK also looks first, so that it stays out of the log if it finds nothing. */
  readonly looksFirst?: boolean;
}

export interface WaitEvents {
  /** The first attempt has found nothing. */
  blocked(): void;
  /** Called once: reply, an error, or the result that was given to `stop`. */
  ended(result: Result): void;
}
