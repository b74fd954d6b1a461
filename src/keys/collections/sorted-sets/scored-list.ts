/**
 * The members and scores of a result, from which the trees of a sorted set are built. The members lie in one array of
 * bytes, because strings and objects for 100,000 members cost several times as much as the work on them. Any thread.
 */
import { byteString, copyBytes, copyWithRoom, EMPTY_BYTES, writeLatin1 } from "../../../core/bytes/bytes.ts";
import { EntryCursor, entryBytes, memberHashAt, writeLengths } from "../../../record/collections/page-format.ts";
import {
  encodeScore,
  SCORE_BYTES,
  type Scored,
  scoreAt,
  writeScore,
} from "../../../record/collections/sorted-set-format.ts";
import { ascendingOrder } from "../ascending-order.ts";
import type { OrderedEntries } from "../build-tree.ts";
import type { Collection } from "../collection.ts";

const ROOM_BYTES_MIN = 256;

export class ScoredList {
  #bytes: Uint8Array = EMPTY_BYTES;
  /** Member i lies between the offsets i and i + 1. */
  readonly #offsets = [0];
  readonly #scores: number[] = [];
  readonly #hashes: number[] = [];
  #isInHashOrder = false;

  get count(): number {
    return this.#scores.length;
  }

  /** A low estimate of the size of both trees. */
  get storedBytes(): number {
    return 2 * (SCORE_BYTES * this.count + this.#offsets[this.count]!);
  }

  addScored(members: readonly Scored[]): this {
    for (const { member, score } of members) {
      const start = this.#reserve(member.length);
      writeLatin1(member, this.#bytes, start);
      this.#append(member.length, score, memberHashAt(this.#bytes, start, start + member.length));
    }
    return this;
  }

  /** Adds the members of a sorted set, or those of a set with the score 1. `weigh` gives the score that is kept. */
  addCollection({ first, second, hasStale }: Collection, weigh = (score: number): number => score): this {
    const tree = hasStale ? second : first;
    tree.forEachLeaf((leaf) => {
      for (const at = new EntryCursor(leaf); at.next(); ) {
        const { keyStart, keyEnd } = at;
        if (at.end > leaf.length || (hasStale && keyEnd - keyStart < SCORE_BYTES)) throw new RangeError("a cut entry");
        const start = hasStale ? keyStart + SCORE_BYTES : keyStart;
        const score = hasStale ? scoreAt(leaf, keyStart) : at.end === keyEnd ? 1 : scoreAt(leaf, keyEnd);
        this.#copy(leaf, start, keyEnd, weigh(score), memberHashAt(leaf, start, keyEnd));
      }
    });
    return this;
  }

  /** A list with each member once. The scores of a repeated member are combined in the order of their addition. */
  merged(combine: (total: number, score: number) => number): ScoredList {
    const merged = new ScoredList();
    const hashes = this.#hashes;
    const scores = this.#scores;
    merged.#reserve(this.#offsets[this.count]!);
    let last = -1;
    for (const i of ascendingOrder(hashes, (a, b) => this.#compare(a, b) || a - b)) {
      const isRepeated = last >= 0 && hashes[last] === hashes[i] && this.#compare(last, i) === 0;
      if (isRepeated) merged.#scores[merged.count - 1] = combine(merged.#scores[merged.count - 1]!, scores[i]!);
      else merged.#copy(this.#bytes, this.#offsets[i]!, this.#offsets[i + 1]!, scores[i]!, hashes[i]!);
      last = i;
    }
    merged.#isInHashOrder = true;
    return merged;
  }

  /** The members must differ, here and below. */
  inScoreOrder(): Scored[] {
    return this.#scoreOrder().map((i) => ({ member: this.#memberAt(i), score: this.#scores[i]! }));
  }

  /** Replaces both trees. */
  build({ first, second }: Collection): void {
    first.replaceAll(this.byMember());
    second.replaceAll(this.#byScore());
  }

  /** The entries of the first tree. */
  byMember(): OrderedEntries {
    const hashes = this.#hashes;
    const order = this.#isInHashOrder ? null : ascendingOrder(hashes, (a, b) => this.#compare(a, b));
    const placeOf = (position: number): number => (order === null ? position : order[position]!);
    return {
      count: this.count,
      bytesAt: (position) => entryBytes(this.#lengthOf(placeOf(position)), SCORE_BYTES),
      keyAt: (position) => this.#memberAt(placeOf(position)),
      write: (position, page, offset) => {
        const i = placeOf(position);
        const valueStart = this.#writeMember(i, page, writeLengths(page, offset, this.#lengthOf(i), SCORE_BYTES));
        writeScore(this.#scores[i]!, page, valueStart);
        return valueStart + SCORE_BYTES;
      },
    };
  }

  #byScore(): OrderedEntries {
    const order = this.#scoreOrder();
    return {
      count: this.count,
      bytesAt: (position) => entryBytes(SCORE_BYTES + this.#lengthOf(order[position]!), 0),
      keyAt: (position) => encodeScore(this.#scores[order[position]!]!) + this.#memberAt(order[position]!),
      write: (position, page, offset) => {
        const i = order[position]!;
        const keyStart = writeLengths(page, offset, SCORE_BYTES + this.#lengthOf(i), 0);
        writeScore(this.#scores[i]!, page, keyStart);
        return this.#writeMember(i, page, keyStart + SCORE_BYTES);
      },
    };
  }

  #scoreOrder(): number[] {
    return ascendingOrder(this.#scores, (a, b) => this.#compare(a, b));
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

  #lengthOf(i: number): number {
    return this.#offsets[i + 1]! - this.#offsets[i]!;
  }

  #memberAt(i: number): string {
    return byteString(this.#bytes, this.#offsets[i]!, this.#offsets[i + 1]!);
  }

  /** Returns the offset after the member. */
  #writeMember(i: number, page: Uint8Array, offset: number): number {
    copyBytes(this.#bytes, this.#offsets[i]!, this.#offsets[i + 1]!, page, offset);
    return offset + this.#lengthOf(i);
  }

  #copy(bytes: Uint8Array, start: number, end: number, score: number, hash: number): void {
    const offset = this.#reserve(end - start);
    copyBytes(bytes, start, end, this.#bytes, offset);
    this.#append(end - start, score, hash);
  }

  /** Makes room after the last member, and returns its offset. */
  #reserve(byteCount: number): number {
    const start = this.#offsets[this.count]!;
    if (start + byteCount > this.#bytes.length)
      this.#bytes = copyWithRoom(this.#bytes, Math.max(ROOM_BYTES_MIN, start + byteCount, 2 * start));
    return start;
  }

  #append(byteCount: number, score: number, hash: number): void {
    this.#offsets.push(this.#offsets[this.count]! + byteCount);
    this.#scores.push(score);
    this.#hashes.push(hash);
    this.#isInHashOrder = false;
  }
}
