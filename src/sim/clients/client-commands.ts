/**
 * Converts operations of a simulated client to requests to the coordinator, and decides from the answers whether they were
 * executed.
 */
import { EMPTY_BYTES, utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError, isErrorCode } from "../../core/errors.ts";
import type { Random } from "../../core/random.ts";
import { type ByteRange, CommandType, MODIFIER_NX } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { Condition, Transaction } from "../../record/transaction-format.ts";
import type { Call } from "../checks/history.ts";
import { isRead, type KeyInput } from "../checks/key-model.ts";
import type { PairInput } from "../checks/pair-model.ts";
import { EPOCH_MS } from "../world/sim-clock.ts";
import type { ReadMode } from "../../cluster/api/request.ts";

/** Longer than all clock jumps together. */
const LONG_MS = 1000 * 24 * 3_600_000;
const SOON_MS = { min: -500, max: 2500 };

export type WriteInput = Exclude<KeyInput, { kind: "get" | "list" | "look" | "swap" }>;

/** `gone`: the operation has happened, or never will. */
export type Outcome = "returned" | "noBucket" | "notExecuted" | "unknown" | "gone";

/** Its key, if it has a single one. */
export function keyRangeOf({ key, input }: Call): ByteRange {
  return rangeOf(utf8("member" in input ? input.member : key));
}

export function commandOf(input: Exclude<WriteInput, PairInput>): readonly [CommandType, number, ByteRange] {
  switch (input.kind) {
    case "set":
    case "setExpiring":
    case "add":
      return [CommandType.put, 0, rangeOf(utf8(input.value))];
    case "setIfAbsent":
      return [CommandType.conditionalPut, MODIFIER_NX, rangeOf(utf8(input.value))];
    case "delete":
    case "remove":
      return [CommandType.delete, 0, rangeOf(EMPTY_BYTES)];
    case "increment": {
      const value = new Uint8Array(8);
      new DataView(value.buffer).setBigInt64(0, input.by, true);
      return [CommandType.increment, 0, rangeOf(value)];
    }
  }
}

/** Writes the value on condition that the key still has the version in `read`. */
export function swapTransaction(key: string, value: string, read: Result): Transaction {
  const name = utf8(key);
  const condition: Condition =
    read.kind === "stamped"
      ? { kind: "stamp", key: name, high: read.stampHigh, low: read.stampLow }
      : { kind: "absent", key: name };
  const put = {
    kind: "write",
    type: CommandType.put,
    modifiers: 0,
    key: name,
    value: utf8(value),
    expiryMs: 0,
  } as const;
  return { conditions: [condition], operations: [put] };
}

/** The expiry of the written value, 0: never. `nowMs`: virtual time. */
export function expiryMsOf(input: KeyInput, nowMs: number, random: Random): number {
  if (input.kind !== "setExpiring") return 0;
  if (input.expiry === "long ago") return EPOCH_MS - LONG_MS;
  if (input.expiry === "long hence") return EPOCH_MS + LONG_MS;
  return Math.floor(EPOCH_MS + nowMs + SOON_MS.min + random.fraction() * (SOON_MS.max - SOON_MS.min));
}

export function outcomeOf(result: Result, input: KeyInput): Outcome {
  if (result.kind === "page" && result.next !== null) return "notExecuted";
  if (isDefinite(result)) return "returned";
  if (isError(result, "NO_BUCKET")) return "noBucket";
  return isRead(input) || isRefused(result) ? "notExecuted" : "unknown";
}

/**
 * Like `outcomeOf`, for an attempt at a session command. A refusal proves nothing about earlier attempts. Unknown: send it again.
 */
export function onceOutcomeOf(result: Result, isFirst: boolean): Outcome {
  if (isDefinite(result)) return "returned";
  if (isError(result, "SESSION_GONE")) return isFirst ? "notExecuted" : "gone";
  // Buckets are never dropped. Before the bucket existed, nothing can have been executed in it.
  return isError(result, "NO_BUCKET") ? "noBucket" : "unknown";
}

/** Whether the result tells the outcome of the operation. */
export function isDefinite(result: Result): boolean {
  return result.kind !== "error" || result.code === "NOT_AN_INTEGER" || result.code === "CONFLICT";
}

/** Whether the result proves that nothing was executed. */
export function isRefused(result: Result): boolean {
  if (result.kind !== "error") return false;
  const retry = isErrorCode(result.code) ? new EnvelopeError(result.code, result.message).retry : "unknown";
  return retry === "safe" || retry === "decide" || result.code === "NO_BUCKET";
}

export function isError(result: Result, code: string): boolean {
  return result.kind === "error" && result.code === code;
}

/** A copy that stays valid after the call that returned the result. */
export function detached(result: Result): Result {
  if (result.kind === "results") return { kind: "results", results: result.results.map(detached) };
  if (result.kind === "stamped") return { ...result, value: result.value.slice() };
  if (result.kind !== "version") return result;
  const { kind, valueBytes, expiryMs, value } = result;
  return { kind, valueBytes, expiryMs, value: value.slice() };
}

function rangeOf(bytes: Uint8Array): ByteRange {
  return { bytes, start: 0, end: bytes.length };
}

// The read modes of a simulated client.

export interface ReadChoice {
  readonly mode: ReadMode;
  readonly staleMs: number;
}

export const LINEARIZABLE: ReadChoice = { mode: "linearizable", staleMs: 0 };
export const LEASE: ReadChoice = { mode: "lease", staleMs: 0 };
/** Chance that a read has another mode than its connection. */
export const OTHER_READS = 0.1;

const SHARES: readonly (readonly [ReadMode, number])[] = [
  ["lease", 0.25],
  ["follower", 0.3],
  ["stale", 0.2],
];
/** From less than a message takes to several election timeouts. */
const STALE_MS: readonly number[] = [0, 5, 20, 60, 150];

export function chooseReadMode(random: Random): ReadChoice {
  let rest = random.fraction();
  for (const [mode, share] of SHARES) {
    rest -= share;
    if (rest >= 0) continue;
    return { mode, staleMs: mode === "stale" ? (STALE_MS[random.below(STALE_MS.length)] ?? 0) : 0 };
  }
  return LINEARIZABLE;
}
