/**
 * The state that a command reads and writes: that of the shard (command-context.ts), or that of a transaction in
 * progress (transaction-context.ts). A write returns false if there is no room; then nothing was written. Any thread.
 */
import type { CommandReader } from "../record/command-format.ts";
import { errorResult } from "../record/result.ts";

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
  /** The last result of `isPresent`: always the same object. */
  readonly store: FoundValue;
  /** Looks the command's key up: true when it is there, and then `store` describes it. */
  isPresent(): boolean;
  /** The value that `isPresent` found, as a copy. */
  presentValue(): Uint8Array;
  /** Writes a value for the command's key. */
  put(bytes: Uint8Array, start: number, end: number, expiryMs: number): boolean;
  /**
   * Writes the found value, or an empty one, with `bytes[start, end)` at the offset. A short value is padded with
   * zeros.
   */
  overwrite(isPresent: boolean, offset: number, bytes: Uint8Array, start: number, end: number): boolean;
  /** Writes the found value with another expiry. */
  rewrite(expiryMs: number): boolean;
  /** Writes a tombstone for the command's key. */
  remove(): boolean;
}

/** The state inside a transaction, where a command may use other keys than its own. */
export interface SeveralKeysContext extends KeyContext {
  isPresentAt(key: Uint8Array): boolean;
  /** Writes the version that `isPresent` found under another key, too. */
  copyTo(key: Uint8Array): void;
}

export const TOO_LARGE = errorResult(
  "TOO_LARGE",
  "the transaction writes more than the longest value, or reads more than four of them; nothing was done",
);
