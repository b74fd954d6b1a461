/** The interface of watches, for every protocol (docs/guide/changes.md). Main thread only. */
import type { ErrorCode } from "../../core/errors.ts";
import type { WatchReplyChange } from "../../wire/binary-reply-format.ts";

export interface WatchQuery {
  /** The watch keeps these bytes. */
  readonly key: Uint8Array;
  /** Whether all keys that begin with `key` are watched. */
  readonly isPrefix: boolean;
  /** The token after which the watch begins; null: now. */
  readonly since: string | null;
  readonly withPrevious: boolean;
}

export type WatchedChange = WatchReplyChange;

/** Nothing is called before `watch` has returned, or after `stop`. */
export interface WatchSink {
  /**
   * False pauses the watch until `resume`. A paused watch keeps only its position. `valueBytes` is the size of the
   * values in the next page, or 0 if that is not known yet.
   */
  mayLeave(valueBytes: number): boolean;
  /**
   * `token` resumes after these changes. The first page is empty and tells that the watch has begun; later empty ones
   * report progress. Bytes are valid during the call.
   */
  page(changes: readonly WatchedChange[], token: string): void;
  /** The watch has ended. */
  failed(code: ErrorCode, message: string): void;
}

export interface RunningWatch {
  resume(): void;
  stop(): void;
}
