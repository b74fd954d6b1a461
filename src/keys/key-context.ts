/**
 * The state that a command reads and writes: that of the shard (command-context.ts), or that of a transaction in
 * progress (transaction-context.ts). A write returns false if there is no room; then nothing was written. Any thread.
 */

import type { Patch } from "../record/collections/patch-format.ts";
import { type CommandReader, MODIFIER_PERSIST } from "../record/command-format.ts";
import { type ErrorResult, errorResult, type Result } from "../record/result.ts";
import type { KeyVersions } from "./collections/versions.ts";

/**
 * A version that was found: its value lies at [valueStart, valueEnd) of `valueBytes`, whose reading may throw
 * CORRUPTION.
 */
export interface FoundValue {
  readonly valueBytes: Uint8Array;
  readonly valueStart: number;
  readonly valueEnd: number;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  /** One byte of the value. */
  byteAt(offset: number): number;
}

export interface KeyContext {
  readonly command: CommandReader;
  readonly valueBytesMax: number;
  /** Milliseconds of the command's stamp: the only time there is. */
  readonly nowMs: number;
  /** The expiry of a put or a new key that names none, by the `defaultTtl` of its bucket; 0: never. */
  readonly defaultExpiryMs: number;
  /** The last result of `isPresent`: always the same object. */
  readonly store: FoundValue;
  /** Looks the command's key up: true when it is there, and then `store` describes it. Refuses a collection. */
  isPresent(): boolean;
  /** The same for a key of any type. */
  exists(): boolean;
  /** Whether `exists` has failed for damage that no other replica can repair, so that the key may be deleted unread. */
  mayDeleteUnread?(cause: unknown): boolean;
  /** Whether the found version has this stamp. */
  hasStamp(high: number, low: number): boolean;
  /** The value that `isPresent` found, as a copy. */
  presentValue(): Uint8Array;
  /** Writes a value for the command's key. */
  put(bytes: Uint8Array, start: number, end: number, expiryMs: number): boolean;
  /**
   * Writes the found value, or an empty one, with `bytes[start, end)` at the offset. A short value is padded with
   * zeros.
   */
  overwrite(isPresent: boolean, offset: number, bytes: Uint8Array, start: number, end: number): boolean;
  /** The expiry of the found key itself. The version of a hash may expire earlier, with its last field. */
  keyExpiryMs(): number;
  /** Writes the found value with another expiry. */
  rewrite(expiryMs: number): boolean;
  /** Writes a tombstone for the command's key. */
  remove(): boolean;
}

/** The state inside a transaction, where a command may use other keys than its own. */
export interface SeveralKeysContext extends KeyContext, Omit<KeyVersions, "defaultExpiryMs"> {
  /** For a key of any type. `presentValue` refuses a collection. */
  isPresentAt(key: Uint8Array): boolean;
  /** Writes the version of the command's key under another key, too. `isMove`: the caller then removes the first. */
  copyTo(key: Uint8Array, isMove: boolean): void;
  patch(patch: Patch): void;
  /** Writes a string without an expiry, or with null a tombstone. The key has one character for each byte. */
  putAt(key: string, value: Uint8Array | null): void;
  /**
   * Runs one of several consecutive operations that take effect only together. Each may `put` its own key. An error
   * undoes the earlier ones, and is also the result of the later ones.
   */
  allOrNone(isFirst: boolean, operation: () => Result): Result;
}

/** The expiry that a bucket's `defaultTtl` gives at this time. 0 means none, for both. */
export function defaultExpiryAt(nowMs: number, ttlMs: number): number {
  return ttlMs === 0 ? 0 : Math.floor(nowMs) + ttlMs;
}

/** The expiry that a put gives its key. With MODIFIER_PERSIST it is the command's, even if that is none. */
export function expiryOfPut({ expiryMs, modifiers }: CommandReader, context: KeyContext): number {
  return expiryMs !== 0 || (modifiers & MODIFIER_PERSIST) !== 0 ? expiryMs : context.defaultExpiryMs;
}

/** Thrown to end a command that has written nothing. It is no Error, because a stack trace would cost more. */
export class Refusal {
  readonly result: ErrorResult;

  constructor(result: ErrorResult) {
    this.result = result;
  }
}

/** The result of a refusal. Anything else is thrown again. */
export function refused(cause: unknown): ErrorResult {
  if (cause instanceof Refusal) return cause.result;
  throw cause;
}

/** Limit of all results of a transaction together, as a multiple of the longest value. */
export const RESULT_VALUES_MAX = 4;

export const WRONG_TYPE = errorResult("WRONGTYPE", "Operation against a key holding the wrong kind of value");

export const TOO_LARGE = errorResult(
  "TOO_LARGE",
  "the transaction writes more than the longest value, or reads more than four of them; nothing was done",
);
