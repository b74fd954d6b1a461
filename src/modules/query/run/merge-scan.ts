/**
 * One step of an ordered merge. It walks one range after the other, each only between the cursor and the last of the
 * best hits so far. merged-order.ts divides a range into pieces. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { BATCH_KEYS_MAX } from "../../../indexing/key-batch.ts";
import type { MergeScan, QueryStep } from "../../../indexing/query-types.ts";
import { keyOf, type Rows, UNREAD_PER_VISIT } from "../../../indexing/rows.ts";
import type { EntryWalk } from "./entry-walk.ts";
import type { StepMatches } from "./matches.ts";
import { beyond, MergedOrder, type Piece } from "./merged-order.ts";

/** Reading so many values too many costs less than the seeks that would avoid it. */
const UNORDERED_ENTRIES_MIN = 8;

interface Merging {
  readonly rows: Rows;
  readonly order: MergedOrder;
  readonly entries: EntryWalk;
  readonly found: StepMatches;
}

/** Returns the `from` of the next step, or null at the end. Throws CORRUPTION. */
export function scanMerged(
  rows: Rows,
  step: QueryStep,
  scan: MergeScan,
  entries: EntryWalk,
  found: StepMatches,
): string | null {
  const { scope, after } = step;
  const order = new MergedOrder(scan, scope);
  let { from } = step;
  for (let passed = 0; passed < scan.ranges.length; passed++) {
    const at = scope.isReverse ? scan.ranges.length - 1 - passed : passed;
    const before = found.sink.bound() ?? step.before;
    const pieces = from === null ? order.between(at, after, before) : order.resume(at, from, after, before);
    if (pieces === null) continue;
    from = walkPieces({ rows, order, entries, found }, pieces);
    if (from !== null) return from;
  }
  assert(from === null, "a step continues in one of the ranges of its scan");
  return null;
}

/** Returns the `from` of the next step, or null at the end of the pieces. */
function walkPieces(merging: Merging, all: readonly Piece[]): string | null {
  const { order, entries, found } = merging;
  const enoughCount = found.matchCount + found.sink.limit;
  let pieces = all;
  for (let growth = 1; pieces.length > 0; ) {
    const { matchCount } = found;
    const wantedCount = growth * Math.max(1, enoughCount - matchCount);
    const [piece, later] = nextPiece(merging, pieces, wantedCount);
    pieces = later;
    if (piece === undefined) continue;
    const isReverse = order.isDescending(piece);
    const entriesMax = order.isOrdered(piece) ? wantedCount : Number.POSITIVE_INFINITY;
    const reached = entries.walk({ ranges: [piece], isReverse, from: null, entriesMax });
    if (reached !== null) {
      if (entries.isSpent) return order.fromAt(piece, reached);
      pieces = [...beyond(piece, reached, isReverse), ...pieces];
      growth *= 2;
    }
    if (found.matchCount > matchCount) pieces = order.before(pieces, found.sink.bound());
  }
  return null;
}

/** Takes the first piece, or its short runs if it is not in order. It reads no value to tell these from a long one. */
function nextPiece(
  { rows, order, entries, found }: Merging,
  pieces: readonly Piece[],
  wantedCount: number,
): [Piece | undefined, readonly Piece[]] {
  const [piece, ...rest] = pieces as [Piece, ...Piece[]];
  if (order.isOrdered(piece)) return [piece, rest];
  assert(Number.isFinite(found.sink.limit), "a total walks each entry once, so its entries must be in order");
  let leftCount = Math.min(Math.max(wantedCount, UNORDERED_ENTRIES_MIN), BATCH_KEYS_MAX);
  entries.budget.left -= leftCount / UNREAD_PER_VISIT;
  let entry = "";
  const isShort = rows.walk("entries", piece, order.isDescending(piece), (row) => {
    if (leftCount-- > 0) return true;
    entry = keyOf(row);
    return false;
  });
  if (isShort) return [piece, rest];
  const [earlier, later] = order.splitAt(piece, entry);
  return [earlier, [...later, ...rest]];
}
