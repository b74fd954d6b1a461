/**
 * A *series*: several transactions in one command of type `transaction`, so that they share a log entry and a receipt.
 * Each has its own stamp, and is judged by itself.
 *
 *   u32 0xffffffff, which is no count of conditions
 *   to the end, for each transaction: u8 kind, blob transaction (transaction-format.ts)
 *         kind 1   the series stops if it fails
 *              2   it has one operation, on which no later transaction depends. If it is refused, the error is the
 *                  result of that operation. Only damage and the limits of a transaction stop the series.
 *
 * The stamps are consecutive, and the last one is the command's. The result is `results`:
 *
 *   the results of the operations of the applied transactions │ integer: their number │ the error of the next, or ok
 *
 * Ok with fewer transactions than were sent means that the leader has refused the next one. If the first one fails, the
 * result is its error. Any thread.
 */
import { readU32 } from "../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole, list, record, u32 } from "../core/bytes/message-fields.ts";
import type { ByteRange } from "./command-format.ts";
import { filled } from "./receipt-format.ts";
import { type ErrorResult, integerResult, NIL, OK, type Result } from "./result.ts";
import { RESULT } from "./result-format.ts";

export const SERIES_MARK = 0xffff_ffff;
const MARK_BYTES = 4;
const HEAD_BYTES = 5;
const TRAILING_RESULTS = 2;

export const SeriesKind = { stopping: 1, independent: 2 } as const;

/** An encoded transaction of a series. */
export interface SeriesItem extends ByteRange {
  readonly isIndependent: boolean;
}

export function isSeries({ bytes, start, end }: ByteRange): boolean {
  return end - start >= MARK_BYTES && readU32(bytes, start) === SERIES_MARK;
}

/** Null for any other value, and for a series that is empty or invalid. */
export function seriesIn(value: ByteRange): readonly SeriesItem[] | null {
  if (!isSeries(value)) return null;
  const { bytes } = value;
  const transactions: SeriesItem[] = [];
  let end = value.start + MARK_BYTES;
  while (end + HEAD_BYTES <= value.end) {
    const kind = bytes[end];
    if (kind !== SeriesKind.stopping && kind !== SeriesKind.independent) return null;
    const start = end + HEAD_BYTES;
    end = start + readU32(bytes, end + 1);
    transactions.push({ bytes, start, end, isIndependent: kind === SeriesKind.independent });
  }
  return end === value.end && transactions.length > 0 ? transactions : null;
}

export interface SeriesOutcome {
  readonly appliedCount: number;
  /** The error of the transaction behind the applied ones, if the shard has stopped there. */
  readonly failure: ErrorResult | null;
}

/** Takes over `results`. */
export function seriesResult(results: Result[], { appliedCount, failure }: SeriesOutcome): Result {
  if (appliedCount === 0 && failure !== null) return failure;
  results.push(integerResult(appliedCount), failure ?? OK);
  return { kind: "results", results };
}

/** `result` is that of a series, also with its version. */
export function outcomeOfSeries(result: Result): SeriesOutcome {
  if (result.kind === "written") return outcomeOfSeries(result.result);
  if (result.kind === "error") return { appliedCount: 0, failure: result };
  const [count, last] = result.kind === "results" ? result.results.slice(-TRAILING_RESULTS) : [];
  return {
    appliedCount: count?.kind === "integer" ? Number(count.value) : 0,
    failure: last?.kind === "error" ? last : null,
  };
}

/** A note behind a series (receipt-format.ts). Each reply holds only if so many transactions have been applied. */
export const SERIES_NOTE = record({ neededCounts: list(u32, 4), answer: RESULT });

/** The encoded answer of such a note, with nil for the replies that do not hold. `written` is the series' result. */
export function answerOfSeries(note: Uint8Array, written: Result): Uint8Array {
  const noted = decodeWhole(SERIES_NOTE, note);
  if (noted?.answer.kind !== "results") return note;
  const { appliedCount } = outcomeOfSeries(written);
  const holds = (place: number): boolean => (noted.neededCounts[place] ?? 0) <= appliedCount;
  const replies = noted.answer.results.map((reply, place) => (holds(place) ? reply : NIL));
  return encodeWhole(RESULT, { kind: "results", results: filled(replies, written) });
}
