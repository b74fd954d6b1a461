/**
 * The result of an operation on one key, or of one page of a shard. The same closed union travels from the shard to
 * main, over the peer link to the node that asked, and to the protocol that encodes it for the client.
 */
import { EnvelopeError, type ErrorCode } from "../core/errors.ts";
import type { Stamp } from "../core/stamp.ts";
import { type DurabilityLevel, durabilityLevel, SYNC } from "../core/durability.ts";
import type { KeyCount } from "./key-count.ts";
import type { Reply } from "./collections/reply-format.ts";
import type { CollectionKind, FoundVersion } from "./version.ts";
import type { CollectionType } from "../core/key-types.ts";

export type Result =
  | OkResult
  | { readonly kind: "nil" }
  | { readonly kind: "integer"; readonly value: bigint }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array }
  /** The result of a command on collections. */
  | { readonly kind: "reply"; readonly reply: Reply }
  | VersionResult
  | PageResult
  | EntriesResult
  | ResultsResult
  | StampedResult
  | WrittenResult
  | ErrorResult;

/** Gets the result of a request, once. */
export type Done<Value = Result> = (result: Value | ErrorResult) => void;

export interface ErrorResult {
  readonly kind: "error";
  readonly code: ErrorCode;
  readonly message: string;
  /** The stamp that has won over a client's own in a quorum bucket. It is not encoded for other nodes. */
  readonly winningStamp?: Stamp;
}

/** The write is done, and as durable as its bucket promises. */
export interface OkResult {
  readonly kind: "ok";
  readonly durability: DurabilityLevel;
}

/** An existing key. `value` is empty if only the metadata was requested. */
export interface VersionResult {
  readonly kind: "version";
  /** In metadata from a quorum bucket, the time from which the TTL counts. Default: the node's wall clock. */
  readonly nowMs?: number;
  /** Only for a collection. `valueBytes` is then the size of the whole, and `value` at most its head. */
  readonly type?: CollectionKind | undefined;
  readonly valueBytes: number;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  readonly value: Uint8Array;
}

/** A value at its place in another owner's memory. A view is created only on demand. */
export class ValueInPlace implements VersionResult {
  // These fields are only declared, because defined fields would be written twice for every GET.
  declare readonly kind: "version";
  declare readonly expiryMs: number;
  declare readonly valueBytes: number;
  declare readonly source: Uint8Array;
  declare readonly start: number;
  declare readonly end: number;

  constructor(source: Uint8Array, start: number, end: number, expiryMs: number) {
    this.kind = "version";
    this.source = source;
    this.start = start;
    this.end = end;
    this.valueBytes = end - start;
    this.expiryMs = expiryMs;
  }

  get value(): Uint8Array {
    return this.source.subarray(this.start, this.end);
  }
}

/** One bounded step of a scan of a bucket in key order. */
export interface PageResult {
  readonly kind: "page";
  /** The keys that matched; empty in the modes that count. */
  readonly keys: readonly Uint8Array[];
  /** How many keys matched. */
  readonly matchCount: number;
  /** Bytes of their keys and values. */
  readonly byteCount: number;
  /** The last key visited, after which the next page starts; null at the end. */
  readonly next: Uint8Array | null;
  /** Only in `expiries` mode. */
  readonly expiries?: Omit<KeyCount, "keys">;
}

export const OK: Result = { kind: "ok", durability: "sync" };
export const OK_INTERVAL: Result = { kind: "ok", durability: "interval" };
export const OK_OS: Result = { kind: "ok", durability: "os" };
export const NO_ENTRIES: EntriesResult = { kind: "entries", entries: [], isCut: false };

/** One bounded step of a scan over keys and values. */
export interface EntriesResult {
  readonly kind: "entries";
  readonly entries: readonly ScanEntry[];
  /** Whether the scan stopped early and continues after the last entry. */
  readonly isCut: boolean;
  /** The bytes stay valid after the call that delivers the result. Never encoded. */
  readonly isOwned?: boolean;
}

export interface ScanEntry {
  readonly key: Uint8Array;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  /** Empty if only keys were requested. */
  readonly value: Uint8Array;
  /** Only for a collection, whose value is empty. */
  readonly keyType?: CollectionType | undefined;
  /** Only in reads of the past, which encode their entries themselves (bridge/past-read-format.ts). */
  readonly stamp?: Stamp;
  readonly change?: "added" | "changed" | "deleted" | null;
}

/** The results of a transaction's operations, in their order. */
export interface ResultsResult {
  readonly kind: "results";
  readonly results: readonly Result[];
}

/** An existing key, with the stamp of the command that wrote it. No other version of the key has the same stamp. */
export interface StampedResult {
  readonly kind: "stamped";
  /** As in `VersionResult`. */
  readonly type?: CollectionKind | undefined;
  readonly stampHigh: number;
  readonly stampLow: number;
  readonly valueBytes: number;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  /** Empty if only the metadata was requested. */
  readonly value: Uint8Array;
}

/** The result of a write with the stamp of its command, which is the version of every key that it has written. */
export interface WrittenResult {
  readonly kind: "written";
  readonly stampHigh: number;
  readonly stampLow: number;
  readonly result: Result;
}

export const NIL: Result = { kind: "nil" };

/** The answer to a write of this durability. */
export function okAt(durability: number): Result {
  if (durability === SYNC) return OK;
  return durabilityLevel(durability) === "os" ? OK_OS : OK_INTERVAL;
}

export function integerResult(value: number | bigint): Result {
  return { kind: "integer", value: BigInt(value) };
}

export function writtenResult({ high, low }: Stamp, result: Result = OK): Result {
  return { kind: "written", stampHigh: high, stampLow: low, result };
}

export function errorResult(code: ErrorCode, message: string): ErrorResult {
  return { kind: "error", code, message };
}

export function stampedResult(found: Omit<FoundVersion, "origin" | "value">, value: Uint8Array): StampedResult {
  const { stampHigh, stampLow, valueStart, valueEnd, expiryMs } = found;
  return { kind: "stamped", stampHigh, stampLow, valueBytes: valueEnd - valueStart, expiryMs, value };
}

/** For callbacks that get a value of their own type or an error. */
export function isError(outcome: unknown): outcome is ErrorResult {
  return (outcome as Result | null)?.kind === "error";
}

/** Throws an error result as an EnvelopeError, and returns anything else. */
export function orThrow<Value>(outcome: Value | ErrorResult): Value {
  if (isError(outcome)) throw new EnvelopeError(outcome.code, outcome.message);
  return outcome;
}

export function errorAmong(results: readonly Result[]): Result | undefined {
  return results.find(({ kind }) => kind === "error");
}
