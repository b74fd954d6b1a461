/**
 * Follows one forward walk over the present keys of a range. It offers the stretches (stretches.ts) that the walk
 * reaches, and makes new ones of the keys that the walk visits. Those keys form a *run*, which becomes a stretch when
 * it is cut:
 *
 *   after `stretchKeys` keys      at the next stretch      at the end of the walk      at the bounds of a long group
 *
 * A cut within an old stretch replaces it, and later walks fill what is left of it. So the number of a new stretch
 * always comes from visits of keys, and never from a subtraction of stretches. The store must not change before `end`.
 * Shard thread.
 */
import { assert } from "../../core/assert.ts";
import { byteString, compareWithString } from "../../core/bytes/bytes.ts";
import { isAbove, type Stamp } from "../../core/stamp.ts";
import type { Bounds } from "./range-list.ts";
import type { ReadPoint } from "./read-points.ts";
import {
  type CountedRange,
  type CountedSpace,
  holdsAt,
  type Space,
  type Stretch,
  type Stretches,
} from "./stretches.ts";

interface KeyPlace {
  readonly keyMemory: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
}

/** The current key of a walk, with the place of its value. */
interface WalkedKey extends KeyPlace {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly expiryMs: number;
}

/** The reader of a walk. */
export interface Counter {
  /** Returns whether it has counted the keys of the stretch, so that the walk leaves them out. */
  take(stretch: CountedRange): boolean;
  /** The range of all keys of this key's group; null if the key is in none. Groups do not overlap. */
  readonly groupOf?: ((key: KeyPlace) => Bounds | null) | undefined;
}

export class StretchWalk {
  readonly #all: Stretches;
  readonly #space: Space;
  readonly #high: string;
  readonly #nowMs: number;
  /** The reader sees no version above it. */
  readonly #stamp: Stamp;
  readonly #counter: Counter;
  /** The stretches that were taken; null if no check needs them. */
  readonly #taken: CountedRange[] | null;
  /** The place of the first stretch that ends after the position of the walk. */
  #at: number;
  /** Whether the walk visits the keys of that stretch. */
  #isInside = false;
  /** Where the run begins; null after a key that is not countable. The next three fields describe the run. */
  #low: string | null = null;
  #count = 0;
  #countMax = 0;
  #untilMs = Infinity;
  /** Runs that begin below this bound are pieces of a split stretch. */
  #piecesEnd = "";
  /** The last stretch that was cut only because of its length. */
  #lastFull: Stretch | null = null;
  /** The group of the last key; null if it has none, or after a taken stretch. */
  #group: Bounds | null = null;
  /** The keys of that group so far, or those of the taken stretches. */
  #groupCount = 0;

  constructor(all: Stretches, space: CountedSpace, range: Bounds, { stamp, nowMs }: ReadPoint, counter: Counter) {
    assert(range.high !== "", "a counted range has an end");
    this.#all = all;
    this.#space = all.open(space);
    this.#high = range.high;
    this.#nowMs = nowMs;
    this.#stamp = stamp;
    this.#counter = counter;
    this.#taken = all.options.onUsed === undefined ? null : [];
    this.#at = this.#space.stretches.firstEndingAfter(range.low);
    this.#begin(range.low);
  }

  /** Call it first. It takes the stretches at the start, and returns where the walk begins; null if nothing is left. */
  lead(): string | null {
    const first = this.#space.stretches.get(this.#at);
    if (first?.low === this.#low) this.#takeAdjoining(first.low);
    else if (first !== undefined && first.low < this.#low!) this.#goInside(first, this.#low!);
    return this.#low! < this.#high ? this.#low : null;
  }

  /** Call it before each key. Returns the bound at which the walk continues, or null if it has to visit the key. */
  reach({ keyMemory, keyStart, keyEnd }: WalkedKey): string | null {
    for (let bound = this.#nextBound(); bound !== null; bound = this.#nextBound()) {
      if (compareWithString(keyMemory, keyStart, keyEnd, bound) < 0) break;
      this.#cross();
      if (this.#low !== null && compareWithString(keyMemory, keyStart, keyEnd, this.#low) < 0) return this.#low;
    }
    return null;
  }

  /** Notes a visible key that the walk visits, and returns whether it is countable. */
  pass(key: WalkedKey): boolean {
    if (!this.#space.isCountable(key.bytes, key.start, key.end)) {
      this.#begin(null);
      return false;
    }
    this.#low ??= byteString(key.keyMemory, key.keyStart, key.keyEnd);
    if (this.#counter.groupOf !== undefined) this.#passGroup(this.#counter.groupOf(key));
    if (key.expiryMs !== 0) this.#untilMs = Math.min(this.#untilMs, key.expiryMs);
    if (++this.#count >= this.#countMax) this.#lastFull = this.#cut(boundAfter(key));
    return true;
  }

  /** `last` is the key after which the walk pauses; null at the end of its range. */
  end(last: WalkedKey | null): void {
    while (last === null && (this.#nextBound() ?? this.#high) < this.#high) this.#cross();
    this.#close(last === null ? this.#high : boundAfter(last));
    if (this.#taken?.length) this.#all.noteUsed(this.#space, this.#taken, this.#nowMs);
  }

  /** Where the walk next enters or leaves a stretch. */
  #nextBound(): string | null {
    const next = this.#space.stretches.get(this.#at);
    return next === undefined ? null : this.#isInside ? next.high : next.low;
  }

  /** The walk has reached that bound. */
  #cross(): void {
    const next = this.#space.stretches.get(this.#at)!;
    if (this.#isInside) this.#leave(next);
    else if (!holdsAt(next, this.#nowMs)) this.#all.remove(this.#space, this.#at);
    else {
      this.#close(next.low);
      this.#takeAdjoining(next.low);
    }
  }

  /** Offers the stretches that follow each other from this bound on. The walk enters the first that is not taken. */
  #takeAdjoining(first: string): void {
    const { stretches } = this.#space;
    const endAt = stretches.firstEndingAfter(this.#high);
    let low = first;
    let count = 0;
    let next = stretches.get(this.#at);
    for (; this.#at < endAt && next!.low === low; next = stretches.get(++this.#at)) {
      if (!holdsAt(next!, this.#nowMs) || isAbove(next!.stamp, this.#stamp) || !this.#counter.take(next!)) break;
      this.#taken?.push(next!);
      low = next!.high;
      count += next!.count;
    }
    if (count > 0) {
      this.#group = null;
      this.#groupCount = count;
    }
    if (next?.low === low && low < this.#high && holdsAt(next, this.#nowMs)) this.#goInside(next, low);
    else this.#begin(low);
  }

  /** A long stretch is split into pieces, so that the next walk with a bound in it visits fewer keys. */
  #goInside({ high, count }: Stretch, low: string): void {
    const { byteCount, options } = this.#all;
    const isSplit = this.#counter.groupOf === undefined && count >= 2 * options.pieceKeys;
    this.#piecesEnd = isSplit && byteCount < options.bytesMax / 2 ? high : "";
    this.#isInside = true;
    this.#begin(low);
  }

  #leave({ high }: Stretch): void {
    this.#endGroup(high);
    if (!this.#isInside) return;
    this.#isInside = false;
    this.#at += 1;
    this.#begin(high);
  }

  /** A long group gets stretches of its own, which begin and end with its bounds. */
  #passGroup(group: Bounds | null): void {
    const { pieceKeys } = this.#all.options;
    if (group?.low !== this.#group?.low) {
      if (group !== null && this.#groupCount >= pieceKeys) {
        this.#endGroup(group.low);
        if (group.low > this.#low!) this.#cut(group.low);
      }
      const continuesTaken = this.#group === null && group !== null && group.low < this.#low!;
      if (!continuesTaken) this.#groupCount = 0;
      this.#group = group;
    }
    if (group === null || ++this.#groupCount !== pieceKeys || group.low <= this.#low!) return;
    // The earlier keys of the group are the last ones of the run. They begin the next run.
    const untilMs = this.#untilMs;
    this.#count -= pieceKeys - 1;
    this.#cut(group.low);
    this.#count = pieceKeys - 1;
    this.#untilMs = untilMs;
  }

  /** Cuts the run at the end of a long group. The walk has passed all keys below the bound. */
  #endGroup(bound: string): void {
    const group = this.#group;
    if (group === null || this.#low === null || this.#groupCount < this.#all.options.pieceKeys) return;
    if (group.high > this.#low && group.high < bound) this.#cut(group.high);
  }

  /** Ends the run. A short one is only worth its memory beside another stretch, where it saves a seek. */
  #close(high: string): void {
    this.#endGroup(high);
    if (this.#isInside || this.#low === null || this.#low >= high) return;
    const { stretches } = this.#space;
    const adjoins = stretches.get(this.#at - 1)?.high === this.#low || stretches.get(this.#at)?.low === high;
    if (adjoins || this.#count >= this.#all.options.pieceKeys) this.#cut(high);
  }

  /** Makes a stretch of the run, and begins the next run. */
  #cut(high: string): Stretch {
    const all = this.#all;
    const space = this.#space;
    if (this.#isInside) all.remove(space, this.#at);
    this.#isInside = false;
    const before = this.#joinsLast() ? all.remove(space, --this.#at) : null;
    const stretch = {
      low: before?.low ?? this.#low!,
      high,
      count: (before?.count ?? 0) + this.#count,
      stamp: all.lastStamp,
      sinceMs: this.#nowMs,
      untilMs: Math.min(before?.untilMs ?? Infinity, this.#untilMs),
      writesLeft: all.options.writesMax,
    };
    assert(stretch.low < high && this.#count >= 0, "a run ends after its start");
    if (all.insert(space, this.#at, stretch)) this.#at += 1;
    this.#begin(high);
    return stretch;
  }

  /** Short runs must not pile up. But the bound of a long stretch may be that of another count, or of a group. */
  #joinsLast(): boolean {
    const { pieceKeys } = this.#all.options;
    const before = this.#space.stretches.get(this.#at - 1);
    if (this.#count >= pieceKeys || before?.high !== this.#low || !holdsAt(before, this.#nowMs)) return false;
    if (before === this.#lastFull) return true;
    return this.#counter.groupOf === undefined ? before.count < pieceKeys : before.count + this.#count === 0;
  }

  #begin(low: string | null): void {
    const { stretchKeys, options } = this.#all;
    const isPiece = low !== null && low < this.#piecesEnd;
    this.#low = low;
    this.#count = 0;
    this.#countMax = isPiece ? options.pieceKeys : this.#isInside ? Infinity : stretchKeys;
    this.#untilMs = Infinity;
  }
}

function boundAfter({ keyMemory, keyStart, keyEnd }: WalkedKey): string {
  return `${byteString(keyMemory, keyStart, keyEnd)}\x00`;
}
