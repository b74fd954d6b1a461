/**
 * A *receipt* names a logged command by the request that it came from (command-format.ts has the bytes). Every replica
 * keeps the outcomes of such commands for a while (shard/store/receipts.ts), so a node that has lost its answers can
 * ask any later leader for them (cluster/routing/settlement.ts). Any thread.
 */
import {
  blob,
  decodeWhole,
  encodeWhole,
  list,
  nullable,
  record,
  u64,
  type ValueOf,
} from "../core/bytes/message-fields.ts";
import type { NodeId } from "../core/ids.ts";
import { stampField } from "../core/stamp.ts";
import { integerResult, type Result } from "./result.ts";
import { RESULT } from "./result-format.ts";

const EPOCHS_PER_PROCESS = 2 ** 21;
const PLACEHOLDER_COUNTS = 2 ** 16;
const ODD_MULTIPLIER = 0x9e3779b1;

export interface Receipt {
  /** See `epochId`. */
  readonly epoch: number;
  /** The number of the request. */
  readonly number: number;
  /** The asking node has the answers to all requests of the epoch below this number. */
  readonly confirmed: number;
  /** An earlier read of the same connection has no answer yet, so replicas keep the state before this command. */
  readonly isAfterRead: boolean;
}

/** An answer that applying cannot reproduce. It is logged as `noteAnswer`, directly behind a write. */
export interface Note {
  readonly receipt: Receipt;
  /** The encoded result. A call with scripts may have several notes, each with nil for the replies that it lacks. */
  readonly answer: Uint8Array;
  /** Set if the answer holds only if the write succeeds. The write is refused once this returns false. */
  readonly isAwaited: (() => boolean) | null;
  /** The write is a series, and `answer` is a SERIES_NOTE. */
  readonly isOfSeries?: boolean;
}

/** The modifier of a `noteAnswer` that holds only if the write before it has succeeded. */
export const MODIFIER_IF_WRITTEN = 1;
/** The modifier of such a note behind a series. Its value is SERIES_NOTE (series-format.ts). */
export const MODIFIER_OF_SERIES = 2;

/**
 * Stands for some results of a transaction that has not been applied yet, as the integer `first · 2¹⁶ + count`. In a
 * note with MODIFIER_IF_WRITTEN, each replica puts its own results in that place, so that they need not be logged.
 */
export function placeholder(first: number, count: number): Result {
  return integerResult(first * PLACEHOLDER_COUNTS + count);
}

/** Replaces the placeholders among these replies. `written` is the result of their transaction. */
export function filled(replies: readonly Result[], written: Result): readonly Result[] {
  const outcome = written.kind === "written" ? written.result : written;
  if (outcome.kind !== "results" || !replies.some(({ kind }) => kind === "integer")) return replies;
  return replies.map((reply) => {
    if (reply.kind !== "integer") return reply;
    const place = Number(reply.value);
    const first = Math.floor(place / PLACEHOLDER_COUNTS);
    return { kind: "results", results: outcome.results.slice(first, first + (place % PLACEHOLDER_COUNTS)) };
  });
}

/** The same for the encoded answer of a note. */
export function filledNote(answer: Uint8Array, written: Result): Uint8Array {
  const noted = decodeWhole(RESULT, answer);
  if (noted?.kind !== "results") return answer;
  const results = filled(noted.results, written);
  return results === noted.results ? answer : encodeWhole(RESULT, { kind: "results", results });
}

/** A safe integer that differs between nodes, their processes and their epochs. `session` is random. */
export function epochId(node: NodeId, session: number, epoch: number): number {
  return ((session ^ Math.imul(node, ODD_MULTIPLIER)) >>> 0) * EPOCHS_PER_PROCESS + (epoch % EPOCHS_PER_PROCESS);
}

const OUTCOME = record({
  /** The encoded result of a write, or the notes of a call. */
  answers: list(blob, 4),
  /** The stamp of the command, if the state before it is kept. */
  past: nullable(stampField),
});
export type Outcome = ValueOf<typeof OUTCOME>;

/** The answer to a read of receipts. */
export const FOUND_RECEIPTS = record({
  /** A request without an outcome is in no entry from this one on. */
  wholeFromIndex: u64,
  /** One for each of the first numbers of the question. */
  outcomes: list(nullable(OUTCOME), 1),
});
export type FoundReceipts = ValueOf<typeof FOUND_RECEIPTS>;
