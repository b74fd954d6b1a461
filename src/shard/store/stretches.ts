/**
 * What counts have learned about the keys of a space. A *stretch* is a range of about 256 visible keys with their
 * number. A later count adds up the stretches within its range, and walks only the keys outside them.
 *
 * Invariant: at each time from `sinceMs` on and before `untilMs`, a walk over a stretch meets `count` visible keys, and
 * each has a countable value. Three things could break it:
 *
 *   a write            `adjust` corrects the number by what the writer knows, or forgets the stretch
 *   an expiry          no stretch is used from the first expiry of one of its keys on
 *   any other change   the tree reports it (`Tree.onChange`), and the store calls `clear`
 *
 * A snapshot of another member brings a new store, and so no stretches. Flushes and compactions do not matter, because
 * a stretch describes keys and not files. Stretches are in memory only, and change no result. Shard thread.
 */
import { assert } from "../../core/assert.ts";
import { byteString, compareWithString } from "../../core/bytes/bytes.ts";
import type { NewVersion } from "../../engine/memtable/new-version.ts";
import { isVisible, type VersionCursor, VersionKind } from "../../record/version.ts";
import { type Bounds, RangeList } from "./range-list.ts";

/** The memory is enough for about ten million short keys of one shard. */
const USUAL: StretchOptions = { stretchKeys: 256, writesMax: 256, bytesMax: 8 * 1024 * 1024 };
/** The object of a stretch, its place in the list and the headers of its two strings. */
const OVERHEAD_BYTES = 192;

export interface CountedRange extends Bounds {
  readonly count: number;
}

interface Stretch extends CountedRange {
  count: number;
  readonly sinceMs: number;
  untilMs: number;
  writesLeft: number;
}

/** Whether a count may take a key with the value `bytes[start, end)` without a visit. */
export type IsCountable = (bytes: Uint8Array, start: number, end: number) => boolean;

export interface CountedSpace {
  readonly id: number;
  /** It is the same function in all calls for one space. */
  readonly isCountable: IsCountable;
}

interface Space extends CountedSpace {
  readonly stretches: RangeList<Stretch>;
}

/** The simulator sets other ones than the usual. */
export interface StretchOptions {
  /** The keys of a new stretch. */
  readonly stretchKeys: number;
  /** One more write forgets a stretch. That bounds its length, and frees those that no count uses. */
  readonly writesMax: number;
  /** No stretch is added from this memory on, and the next count forgets them all. */
  readonly bytesMax: number;
  /** Gets the stretches on which one walk has relied. */
  onUsed?(store: CountedStore, space: CountedSpace, used: readonly CountedRange[], nowMs: number): void;
}

/**
 * What the writer of a version knows about the key before it. A look-up would tell the same, but makes a put with an
 * index up to a third slower. The writer also knows that its version becomes the newest.
 */
export interface Replaced {
  readonly wasVisible: boolean;
  /** The time at which the writer has judged that. */
  readonly atMs: number;
  /** The expiry of the old version, if it was visible. */
  readonly expiryMs: number;
}

/** The part of a store that the check of stretches reads. */
export interface CountedStore {
  cursor(): VersionCursor & Disposable;
}

/** The current key of a walk, with the place of its value. */
interface WalkedKey {
  readonly keyMemory: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly expiryMs: number;
}

export class Stretches {
  /** The memory of all stretches; 0 if there are none. */
  byteCount = 0;
  readonly options: StretchOptions;
  readonly #store: CountedStore;
  /** Only spaces that have stretches. */
  readonly #spaces = new Map<number, Space>();

  constructor(store: CountedStore, options: StretchOptions = USUAL) {
    this.#store = store;
    this.options = options;
  }

  /** Begins to follow a forward walk over the present keys of a range. `take` says whether it has counted a stretch. */
  follow(space: CountedSpace, range: Bounds, nowMs: number, take: (stretch: CountedRange) => boolean): StretchWalk {
    assert(range.high !== "", "a counted range has an end");
    if (this.byteCount >= this.options.bytesMax) this.clear();
    return new StretchWalk(this, this.#spaceOf(space), range, nowMs, take);
  }

  /** Whether the range is known to have no visible key. */
  isEmpty(space: CountedSpace, { low, high }: Bounds, nowMs: number): boolean {
    const stretches = this.#spaces.get(space.id)?.stretches;
    const stretch = stretches?.get(stretches.firstEndingAfter(low));
    if (stretch?.count !== 0 || stretch.low > low || stretch.high < high || !holdsAt(stretch, nowMs)) return false;
    this.noteUsed(space, [stretch], nowMs);
    return true;
  }

  /** A walk over the present has met no visible key in the range. */
  noteEmpty(counted: CountedSpace, { low, high }: Bounds, nowMs: number): void {
    const space = this.#spaceOf(counted);
    const at = space.stretches.firstEndingAfter(low);
    while ((space.stretches.get(at)?.low ?? high) < high) this.remove(space, at);
    const writesLeft = this.options.writesMax;
    this.insert(space, at, { low, high, count: 0, sinceMs: nowMs, untilMs: Infinity, writesLeft });
  }

  /** A version has been written. Without `replaced`, the stretch around its key is forgotten. */
  adjust(version: NewVersion, replaced: Replaced | null): void {
    const space = this.#spaces.get(version.bucket);
    const at = space?.stretches.placeOf(version.keyBytes, version.keyStart, version.keyEnd) ?? -1;
    if (space === undefined || at < 0) return;
    if (replaced === null || !adjusted(space.stretches.get(at)!, version, replaced, space.isCountable))
      this.remove(space, at);
  }

  clear(): void {
    for (const space of this.#spaces.values())
      while (space.stretches.length > 0) this.remove(space, space.stretches.length - 1);
    assert(this.byteCount === 0, "each stretch is charged once");
  }

  /** For `StretchWalk`. False if the memory is used up. */
  insert(space: Space, at: number, stretch: Stretch): boolean {
    if (this.byteCount >= this.options.bytesMax) return false;
    assert(this.#spaces.getOrInsert(space.id, space) === space, "a space has one list of stretches");
    space.stretches.insert(at, stretch);
    this.byteCount += bytesOf(stretch);
    return true;
  }

  /** For `StretchWalk`. */
  remove({ id, stretches }: Space, at: number): void {
    this.byteCount -= bytesOf(stretches.remove(at));
    if (stretches.length === 0) this.#spaces.delete(id);
  }

  /** For `StretchWalk`. */
  noteUsed(space: CountedSpace, used: readonly CountedRange[], nowMs: number): void {
    this.options.onUsed?.(this.#store, space, used, nowMs);
  }

  #spaceOf({ id, isCountable }: CountedSpace): Space {
    return this.#spaces.get(id) ?? { id, isCountable, stretches: new RangeList() };
  }
}

/**
 * Follows one walk. It offers the stretches that the walk reaches, and makes new ones of the keys between them. The
 * store must not change before `end`.
 */
export class StretchWalk {
  readonly #all: Stretches;
  readonly #space: Space;
  readonly #high: string;
  readonly #nowMs: number;
  readonly #take: (stretch: CountedRange) => boolean;
  /** The stretches that were taken; null if no check needs them. */
  readonly #taken: CountedRange[] | null;
  /** The place of the first stretch that ends after the position of the walk. */
  #at: number;
  /** Whether the walk visits the keys of that stretch. */
  #isInside: boolean;
  /** Where the next new stretch begins; null after a key that is not countable. The next two fields describe it. */
  #low: string | null;
  #count = 0;
  #untilMs = Infinity;

  constructor(all: Stretches, space: Space, range: Bounds, nowMs: number, take: (stretch: CountedRange) => boolean) {
    this.#all = all;
    this.#space = space;
    this.#high = range.high;
    this.#nowMs = nowMs;
    this.#take = take;
    this.#taken = all.options.onUsed === undefined ? null : [];
    this.#at = space.stretches.firstEndingAfter(range.low);
    this.#isInside = (space.stretches.get(this.#at)?.low ?? range.low) < range.low;
    this.#low = range.low;
  }

  /** Call it before each key. Returns the bound at which the walk continues, or null if it has to visit the key. */
  reach({ keyMemory, keyStart, keyEnd }: WalkedKey): string | null {
    const { stretches } = this.#space;
    let takenEnd: string | null = null;
    for (let next = stretches.get(this.#at); next !== undefined; next = stretches.get(this.#at)) {
      const bound = this.#isInside ? next.high : next.low;
      if (bound !== takenEnd && compareWithString(keyMemory, keyStart, keyEnd, bound) < 0) break;
      if (this.#isInside) this.#leave(next);
      else if (!holdsAt(next, this.#nowMs)) this.#all.remove(this.#space, this.#at);
      else if (this.#enter(next)) takenEnd = next.high;
    }
    return takenEnd !== null && compareWithString(keyMemory, keyStart, keyEnd, takenEnd) < 0 ? takenEnd : null;
  }

  /** Notes a visible key that the walk visits. */
  pass(key: WalkedKey): void {
    if (this.#isInside) return;
    if (!this.#space.isCountable(key.bytes, key.start, key.end)) return this.#begin(null);
    this.#low ??= byteString(key.keyMemory, key.keyStart, key.keyEnd);
    if (key.expiryMs !== 0) this.#untilMs = Math.min(this.#untilMs, key.expiryMs);
    if (++this.#count < this.#all.options.stretchKeys) return;
    const high = `${byteString(key.keyMemory, key.keyStart, key.keyEnd)}\x00`;
    this.#add(this.#low, high);
    this.#begin(high);
  }

  end(): void {
    if (this.#taken?.length) this.#all.noteUsed(this.#space, this.#taken, this.#nowMs);
  }

  /** Returns whether the stretch was taken. */
  #enter(stretch: Stretch): boolean {
    this.#closeHole(stretch.low);
    this.#isInside = true;
    if (stretch.high > this.#high || !this.#take(stretch)) return false;
    this.#taken?.push(stretch);
    this.#leave(stretch);
    return true;
  }

  #leave({ high }: Stretch): void {
    this.#isInside = false;
    this.#at += 1;
    this.#begin(high);
  }

  #begin(low: string | null): void {
    this.#low = low;
    this.#count = 0;
    this.#untilMs = Infinity;
  }

  /** Remembers the few keys between two stretches. They join the first one if it is short enough. */
  #closeHole(high: string): void {
    const before = this.#space.stretches.get(this.#at - 1);
    if (this.#low === high || before?.high !== this.#low) return;
    const isJoined = holdsAt(before, this.#nowMs) && before.count + this.#count < 1.5 * this.#all.options.stretchKeys;
    if (isJoined) {
      this.#all.remove(this.#space, --this.#at);
      this.#count += before.count;
      this.#untilMs = Math.min(this.#untilMs, before.untilMs);
    }
    this.#add(isJoined ? before.low : before.high, high);
  }

  #add(low: string, high: string): void {
    const writesLeft = this.#all.options.writesMax;
    const stretch = { low, high, count: this.#count, sinceMs: this.#nowMs, untilMs: this.#untilMs, writesLeft };
    if (this.#all.insert(this.#space, this.#at, stretch)) this.#at += 1;
  }
}

/** False if the stretch has to be forgotten. */
function adjusted(stretch: Stretch, version: NewVersion, replaced: Replaced, isCountable: IsCountable): boolean {
  const { kind, expiryMs, valueBytes, valueStart, valueEnd } = version;
  if (kind !== VersionKind.tombstone && !isCountable(valueBytes, valueStart, valueEnd)) return false;
  // The writer takes an expired key for absent, although the stretch may count it.
  if (stretch.writesLeft-- === 0 || replaced.atMs >= stretch.untilMs) return false;
  if (replaced.wasVisible && isVisible(VersionKind.value, replaced.expiryMs, stretch.sinceMs)) stretch.count -= 1;
  if (isVisible(kind, expiryMs, stretch.sinceMs)) {
    stretch.count += 1;
    if (expiryMs !== 0) stretch.untilMs = Math.min(stretch.untilMs, expiryMs);
  }
  return stretch.count >= 0;
}

/** The clock of a reader may go back, and then shows keys that had expired. */
function holdsAt({ sinceMs, untilMs }: Stretch, nowMs: number): boolean {
  return nowMs >= sinceMs && nowMs < untilMs;
}

function bytesOf({ low, high }: Stretch): number {
  return OVERHEAD_BYTES + low.length + high.length;
}
