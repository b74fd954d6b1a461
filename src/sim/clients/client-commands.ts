/**
 * Converts operations of a simulated client to requests to the coordinator, and decides from the answers whether they
 * were executed.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { isErrorCode, retryOf } from "../../core/errors.ts";
import type { Random } from "../../core/random.ts";
import { CommandType, MODIFIER_NX } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { Call } from "../checks/history.ts";
import { isRead, type KeyInput } from "../checks/key-model.ts";
import { isPairInput, type PairInput, pairTransaction } from "../checks/pair-model.ts";
import { EPOCH_MS } from "../world/sim-clock.ts";
import type { ReadMode } from "../../cluster/api/request.ts";
import { i64Bytes, type Request, transact, write, type WriteOperation, writing } from "../requests.ts";
import type { WriteOptions } from "../../cluster/api/write.ts";
import type { ReadChoice } from "../../server/port/session.ts";

/** Longer than all clock jumps together. */
const LONG_MS = 1000 * 24 * 3_600_000;
const SOON_MS = { min: -500, max: 2500 };

export type WriteInput = Exclude<KeyInput, { kind: "get" | "list" | "look" | "swap" }>;

/** `gone`: the operation has happened, or never will. */
export type Outcome = "returned" | "noBucket" | "notExecuted" | "unknown" | "gone";

/** The request for a write, or for an operation on a pair. */
export function requestOf(
  call: Call,
  input: WriteInput | PairInput,
  expiryMs: number,
  options?: WriteOptions,
): Request {
  if (isPairInput(input)) return transact(call.bucket, pairTransaction(call.key, input), options);
  return write(call.bucket, operationOf(utf8("member" in input ? input.member : call.key), input, expiryMs), options);
}

function operationOf(key: Uint8Array, input: Exclude<WriteInput, PairInput>, expiryMs: number): WriteOperation {
  switch (input.kind) {
    case "set":
    case "setExpiring":
    case "add":
      return writing(CommandType.put, key, utf8(input.value), expiryMs);
    case "setIfAbsent":
      return { ...writing(CommandType.conditionalPut, key, utf8(input.value)), modifiers: MODIFIER_NX };
    case "delete":
    case "remove":
      return writing(CommandType.delete, key);
    case "increment":
      return writing(CommandType.increment, key, i64Bytes(input.by));
  }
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
 * Like `outcomeOf`, for an attempt at a session command. A refusal proves nothing about earlier attempts. Unknown: send
 * it again.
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
  const retry = isErrorCode(result.code) ? retryOf(result.code) : "unknown";
  return retry === "safe" || retry === "decide" || result.code === "NO_BUCKET";
}

export function isError(result: Result, code: string): boolean {
  return result.kind === "error" && result.code === code;
}

// The read modes of a simulated client.

export const LINEARIZABLE: ReadChoice = { mode: "linearizable", staleMs: 0 };
export const LEASE: ReadChoice = { mode: "lease", staleMs: 0 };
/** Chance that a read has another mode than its connection. */
export const OTHER_READS = 0.1;

const SHARES: readonly (readonly [number, ReadMode])[] = [
  [0.25, "lease"],
  [0.3, "follower"],
  [0.2, "stale"],
  [0.25, "linearizable"],
];
/** These bounds range from less than a message's delay to several election timeouts. */
const STALE_MS: readonly number[] = [0, 5, 20, 60, 150];

export function chooseReadMode(random: Random): ReadChoice {
  const mode = random.weighted(SHARES);
  return { mode, staleMs: mode === "stale" ? random.pick(STALE_MS) : 0 };
}
