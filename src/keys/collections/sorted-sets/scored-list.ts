/**
 * The members and scores of a result, from which the trees of a sorted set are built. They lie in a few typed arrays,
 * because strings and objects for 100,000 members cost several times as much as the work on them. Any thread.
 */
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import { byteString, copyBytes, copyWithRoom, EMPTY_BYTES, writeLatin1 } from "../../../core/bytes/bytes.ts";
import { scratchBytes } from "../../../core/bytes/slab-bytes.ts";
import { EntryCursor, entryBytes, memberHashAt, writeLengths } from "../../../record/collections/page-format.ts";
import { SCORE_BYTES, type Scored, scoreAt, writeScore } from "../../../record/collections/sorted-set-format.ts";
import { ascendingOrder } from "../ascending-order.ts";
import type { OrderedEntries } from "../build-tree.ts";
import type { Collection } from "../collection.ts";

export class ScoredList {
  count = 0;
  #bytes: Uint8Array = EMPTY_BYTES;
  /** Member i lies between the offsets i and i + 1. */
  #offsets = new Uint32Array(1);
  #scores = new Float64Array(0);
  #hashes = new Float64Array(0);
  /** The places of the members in the order of the first tree, without those that `merge` has dropped. */
  #byHash: Uint32Array | null = null;

  /** A low estimate of the size of both trees. */
  get storedBytes(): number {
    const byHash = this.#byHash;
    let memberBytes = byHash === null ? this.#offsets[this.count]! : 0;
    for (let i = 0; byHash !== null && i < byHash.length; i++) memberBytes += this.#lengthOf(byHash[i]!);
    return 2 * (SCORE_BYTES * this.count + memberBytes);
  }

  addScored(members: readonly Scored[]): this {
    this.#reserve(
      members.length,
      members.reduce((sum, { member }) => sum + member.length, 0),
    );
    for (const { member, score } of members) {
      writeLatin1(member, this.#bytes, this.#offsets[this.count]!);
      this.#append(member.length, score);
    }
    return this;
  }

  /** Adds the members of a sorted set, or those of a set with the score 1. A product that is NaN counts as 0. */
  addCollection({ first, second, hasStale }: Collection, weight = 1): this {
    const tree = hasStale ? second : first;
    const leaves: Uint8Array[] = [];
    tree.forEachLeaf((leaf) => leaves.push(leaf));
    // A malformed head must not decide the memory that is taken.
    const leafBytes = leaves.reduce((sum, { length }) => sum + length, 0);
    this.#reserve(Math.min(tree.count, leafBytes), leafBytes);
    for (const leaf of leaves) this.#addLeaf(leaf, hasStale, weight);
    return this;
  }

  /**
   * Keeps each member once, and combines its scores in the order of their addition. Nothing may be added afterwards.
   * The methods below need it unless all members differ.
   */
  merge(combine: (total: number, score: number) => number): this {
    const order = this.#hashOrder();
    const hashes = this.#hashes;
    const scores = this.#scores;
    let count = Math.min(1, order.length);
    for (let i = 1; i < order.length; i++) {
      const last = order[count - 1]!;
      const place = order[i]!;
      if (hashes[last] !== hashes[place] || this.#compare(last, place) !== 0) order[count++] = place;
      else scores[last] = combine(scores[last]!, scores[place]!);
    }
    this.#byHash = order.subarray(0, count);
    this.count = count;
    return this;
  }

  inScoreOrder(): Scored[] {
    return Array.from(this.#scoreOrder(), (place) => ({
      member: byteString(this.#bytes, this.#offsets[place]!, this.#offsets[place + 1]!),
      score: this.#scores[place]!,
    }));
  }

  /** Replaces both trees. */
  build({ first, second }: Collection): void {
    first.replaceAll(this.byMember());
    second.replaceAll(this.#encoded(this.#scoreOrder(), true));
  }

  /** The entries of the first tree. */
  byMember(): OrderedEntries {
    return this.#encoded(this.#byHash ?? this.#hashOrder(), false);
  }

  #encoded(order: Uint32Array, isByScore: boolean): OrderedEntries {
    const scoreInKey = isByScore ? SCORE_BYTES : 0;
    const offsets = new Uint32Array(order.length + 1);
    for (let i = 0; i < order.length; i++)
      offsets[i + 1] = offsets[i]! + entryBytes(scoreInKey + this.#lengthOf(order[i]!), SCORE_BYTES - scoreInKey);
    const bytes = scratchBytes(offsets[order.length]!);
    for (let i = 0; i < order.length; i++) this.#write(order[i]!, bytes, offsets[i]!, scoreInKey);
    return { bytes, offsets };
  }

  #write(place: number, bytes: Uint8Array, offset: number, scoreInKey: number): void {
    const length = this.#lengthOf(place);
    const keyStart = writeLengths(bytes, offset, scoreInKey + length, SCORE_BYTES - scoreInKey);
    copyBytes(this.#bytes, this.#offsets[place]!, this.#offsets[place + 1]!, bytes, keyStart + scoreInKey);
    writeScore(this.#scores[place]!, bytes, scoreInKey === 0 ? keyStart + length : keyStart);
  }

  #hashOrder(): Uint32Array {
    return ascendingOrder(this.#hashes.subarray(0, this.count), (a, b) => this.#compare(a, b) || a - b);
  }

  #scoreOrder(): Uint32Array {
    const places = this.#byHash;
    if (places === null) return ascendingOrder(this.#scores.subarray(0, this.count), (a, b) => this.#compare(a, b));
    const scores = new Float64Array(places.length);
    for (let i = 0; i < places.length; i++) scores[i] = this.#scores[places[i]!]!;
    const order = ascendingOrder(scores, (a, b) => this.#compare(places[a]!, places[b]!));
    for (let i = 0; i < order.length; i++) order[i] = places[order[i]!]!;
    return order;
  }

  #compare(a: number, b: number): number {
    const bytes = this.#bytes;
    const startA = this.#offsets[a]!;
    const startB = this.#offsets[b]!;
    for (let i = 0, shared = Math.min(this.#lengthOf(a), this.#lengthOf(b)); i < shared; i++) {
      const difference = bytes[startA + i]! - bytes[startB + i]!;
      if (difference !== 0) return difference;
    }
    return this.#lengthOf(a) - this.#lengthOf(b);
  }

  #lengthOf(place: number): number {
    return this.#offsets[place + 1]! - this.#offsets[place]!;
  }

  #addLeaf(leaf: Uint8Array, isByScore: boolean, weight: number): void {
    for (const at = new EntryCursor(leaf); at.next(); ) {
      const { keyStart, keyEnd, end } = at;
      const start = isByScore ? keyStart + SCORE_BYTES : keyStart;
      if (end > leaf.length || start > keyEnd || this.count === this.#scores.length)
        throw new RangeError("the entries of a page do not fit it or its head");
      const score = weight * (isByScore || end > keyEnd ? scoreAt(leaf, isByScore ? keyStart : keyEnd) : 1);
      copyBytes(leaf, start, keyEnd, this.#bytes, this.#offsets[this.count]!);
      this.#append(keyEnd - start, Number.isNaN(score) ? 0 : score);
    }
  }

  /** The bytes of the member are in place. */
  #append(byteCount: number, score: number): void {
    const start = this.#offsets[this.count]!;
    this.#scores[this.count] = score;
    this.#hashes[this.count] = memberHashAt(this.#bytes, start, start + byteCount);
    this.#offsets[++this.count] = start + byteCount;
  }

  /** Makes room for so many more members and bytes. */
  #reserve(count: number, byteCount: number): void {
    const usedBytes = this.#offsets[this.count]!;
    if (usedBytes + byteCount > this.#bytes.length)
      this.#bytes = copyWithRoom(this.#bytes, Math.max(usedBytes + byteCount, 2 * usedBytes));
    if (this.count + count <= this.#scores.length) return;
    const length = this.count + Math.max(count, this.count);
    this.#offsets = withContent(new Uint32Array(length + 1), this.#offsets);
    this.#scores = withContent(new Float64Array(length), this.#scores);
    this.#hashes = withContent(new Float64Array(length), this.#hashes);
  }
}

function withContent<Numbers extends Uint32Array | Float64Array>(larger: Numbers, numbers: Numbers): Numbers {
  noteAllocated(larger.byteLength);
  larger.set(numbers);
  return larger;
}
