/**
 * Divides a range of a merge into *pieces* that follow each other in the order of the query. Any thread.
 *
 * The first fields of the order follow each other in the entries. But a field may run against the others, and MISSING
 * is the lowest value in an entry, although it comes last. So a piece has fixed values for the first few of these
 * fields, and holds whole *runs* of ties in the next one. For the index (a, b) and the order "a up, b down":
 *
 *   entries   1 –   1 x   1 y │ 2 x   3 x   3 y │ 4 x   4 y
 *   pieces    a = 1, b down: 1 y, 1 x │ a = 1, no b: 1 – │ a up: 2 x, 3 x, 3 y, 4 x, 4 y
 *
 * The walk (merge-scan.ts) reads a piece with short runs as a whole and sorts its hits. It splits a piece at a long
 * run.
 */
import { assert } from "../../../core/assert.ts";
import type { MergeScan, OrderField, Scope } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix, restOf, unionOfRanges } from "../../../indexing/rows.ts";
import { ABOVE_ALL, CUT_BYTES, endOf, endOfValue, MISSING } from "../../../indexing/value-format.ts";
import { sortKeyOf } from "../language/filter.ts";

/** Begins the `from` of a step that has ended in a piece whose entries are not in order. No entry begins with it. */
const UNORDERED = "\xff";

/** It holds no entry with MISSING in the field after its `values`. */
export interface Piece extends Range {
  /** The bytes with which all its entries begin. They end with `values`. */
  readonly start: string;
  readonly values: readonly string[];
}

/** A place among the entries: the values of the first few fields. Only all of them can be followed by a `rest`. */
interface Bound {
  readonly values: readonly string[];
  /** The remaining bytes of an entry, which is left out. With null, the whole run of these values is kept. */
  readonly rest: string | null;
}

export class MergedOrder {
  readonly #scan: MergeScan;
  readonly #scope: Scope;
  /** The fields of the order that the entries have. */
  readonly #fields: readonly OrderField[];

  constructor(scan: MergeScan, scope: Scope) {
    this.#scan = scan;
    this.#scope = scope;
    this.#fields = scan.sorted.slice(0, scan.fieldCount);
  }

  /** The pieces of a range between two positions, which are left out. */
  between(at: number, after: string | null, before: string | null): readonly Piece[] {
    const { low, high } = this.#scan.ranges[at]!;
    const start = low.slice(0, this.#scan.starts[at]);
    const whole =
      this.#fields[0]!.absent === null
        ? [{ low, high, start, values: [] }]
        : this.#run(start, [], rangeOfPrefix(start));
    return this.before(after === null ? whole : this.#cut(whole, this.#boundAt(after), true), before);
  }

  before(pieces: readonly Piece[], position: string | null): readonly Piece[] {
    return position === null ? pieces : this.#cut(pieces, this.#boundAt(position), false);
  }

  /** The entries on which the hits depend that follow `after`, up to and including `before`. */
  covering(after: string | null, before: string | null): readonly Range[] {
    const pieces = this.#scan.ranges.flatMap((_, at) => this.between(at, after, before));
    if (before === null || !this.#scan.isLastField) return unionOfRanges(pieces);
    const { values, rest } = this.#boundAt(before);
    const lasts = this.#scan.ranges.map(({ low }, at) => {
      const entry = low.slice(0, this.#scan.starts[at]) + values.join("") + (rest ?? "");
      return { low: entry, high: `${entry}\x00` };
    });
    return unionOfRanges([...pieces, ...lasts]);
  }

  /** Whether the piece is walked from its high end. */
  isDescending({ values }: Piece): boolean {
    if (values.length === this.#fields.length && this.#scan.isLastField) return this.#scope.isReverse;
    return this.#isDescending(Math.min(values.length, this.#fields.length - 1));
  }

  /** Whether a walk may end anywhere in the piece, because no split would give its entries a better order. */
  isOrdered(piece: Piece): boolean {
    const leftCount = this.#fields.length - piece.values.length;
    if (leftCount !== 1) return leftCount === 0;
    return !this.#scan.isLastField || this.isDescending(piece) === this.#scope.isReverse;
  }

  /** Splits a piece into the runs before that of an entry, and the pieces from that run on. */
  splitAt(piece: Piece, entry: string): readonly [earlier: Piece | undefined, later: readonly Piece[]] {
    const { length } = piece.start;
    const [earlier, run, later] = this.#split(piece, entry.slice(length, endOfValue(entry, length)));
    return [earlier[0], [...run, ...later]];
  }

  /** The `from` of the step after one that has ended at this entry. */
  fromAt(piece: Piece, entry: string): string {
    return this.isOrdered(piece) ? entry : UNORDERED + String.fromCharCode(piece.values.length + 1) + entry;
  }

  /**
   * The pieces of a range that are left after a step; null if that step has ended in another range. A run that was not
   * walked in order begins again, and is split this time. gathered.ts drops the hits that come twice.
   */
  resume(at: number, from: string, after: string | null, before: string | null): readonly Piece[] | null {
    const isOrdered = from[0] !== UNORDERED;
    const entry = isOrdered ? from : from.slice(2);
    if (!this.between(at, null, null).some(({ low, high }) => low <= entry && entry < high)) return null;
    const values: string[] = [];
    let offset = this.#scan.starts[at]!;
    for (const count = isOrdered ? this.#fields.length : from.charCodeAt(1); values.length < count; ) {
      values.push(entry.slice(offset, endOfValue(entry, offset)));
      offset += values.at(-1)!.length;
    }
    return this.#cut(this.between(at, after, before), { values, rest: isOrdered ? entry.slice(offset) : null }, true);
  }

  #isDescending(depth: number): boolean {
    return this.#scope.isReverse !== (this.#fields[depth]!.isOpposed === true);
  }

  /** A cursor comes from a client, so its position may be any bytes. */
  #boundAt(position: string): Bound {
    const values: string[] = [];
    let rest = position;
    for (const field of this.#fields) {
      const plain = sortKeyOf(field, rest.slice(0, CUT_BYTES));
      const end = endOfValue(plain, 0);
      // A part of a value would start a piece in the middle of the entries' values.
      if (end > plain.length) return { values, rest: null };
      const value = plain.slice(0, end);
      values.push(value === ABOVE_ALL ? MISSING : value);
      rest = rest.slice(value.length);
    }
    return { values, rest: this.#scan.isLastField ? rest : null };
  }

  /** The pieces of the run with these values, as far as it lies within a range. */
  #run(start: string, values: readonly string[], within: Range): Piece[] {
    const field = this.#fields[values.length];
    if (field === undefined) return clipped({ ...rangeOfPrefix(start), start, values }, within);
    const present = clipped({ low: start + endOf(MISSING), high: start + ABOVE_ALL, start, values }, within);
    const missing = field.absent === null ? [] : this.#run(start + MISSING, [...values, MISSING], within);
    return this.#scope.isBackward ? [...missing, ...present] : [...present, ...missing];
  }

  #split(piece: Piece, value: string): readonly [earlier: Piece[], run: Piece[], later: Piece[]] {
    assert(piece.values.length < this.#fields.length, "a piece is split only by a field of the order");
    if (value === MISSING) return this.#scope.isBackward ? [[], [], [piece]] : [[piece], [], []];
    const { low, high } = rangeOfPrefix(piece.start + value);
    const lower = clipped(piece, { low: piece.low, high: low });
    const upper = clipped(piece, { low: high, high: piece.high });
    const run = this.#run(low, [...piece.values, value], piece);
    return this.#isDescending(piece.values.length) ? [upper, run, lower] : [lower, run, upper];
  }

  /** The parts of the pieces on one side of a bound. */
  #cut(pieces: readonly Piece[], bound: Bound, keepsLater: boolean): Piece[] {
    const kept: Piece[] = [];
    for (const piece of pieces) {
      const depth = piece.values.length;
      const differing = piece.values.findIndex((value, at) => at < bound.values.length && value !== bound.values[at]);
      if (differing >= 0) {
        if (this.#comesBefore(differing, bound.values[differing]!, piece.values[differing]!) === keepsLater)
          kept.push(piece);
      } else if (depth < bound.values.length) {
        const [earlier, run, later] = this.#split(piece, bound.values[depth]!);
        const own = this.#cut(run, bound, keepsLater);
        kept.push(...(keepsLater ? own : earlier), ...(keepsLater ? later : own));
      } else if (bound.rest === null) kept.push(piece);
      else kept.push(...beyond(piece, piece.start + bound.rest, this.isDescending(piece) === keepsLater));
    }
    return kept;
  }

  #comesBefore(depth: number, value: string, other: string): boolean {
    if (value === MISSING || other === MISSING) return (value === MISSING) === this.#scope.isBackward;
    return value > other === this.#isDescending(depth);
  }
}

/** The part of a piece above an entry, or below it. */
export function beyond(piece: Piece, entry: string, isBelow: boolean): Piece[] {
  const rest = restOf(piece, entry, isBelow);
  return rest === null ? [] : [{ ...piece, ...rest }];
}

function clipped({ low, high, start, values }: Piece, within: Range): Piece[] {
  const piece = {
    low: low > within.low ? low : within.low,
    high: high < within.high ? high : within.high,
    start,
    values,
  };
  return piece.low < piece.high ? [piece] : [];
}
