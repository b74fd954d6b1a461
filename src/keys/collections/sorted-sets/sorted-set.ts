/** A sorted set over the two trees of its collection, and the replies that several commands share. Any thread. */
import { formed, type Reply } from "../../../record/collections/reply-format.ts";
import {
  decodeScore,
  decodeScored,
  encodeScore,
  SCORE_BYTES,
  type Scored,
} from "../../../record/collections/sorted-set-format.ts";
import type { KeyEvent } from "../../../record/notice-format.ts";
import { VersionKind } from "../../../record/version.ts";
import { PAGE_BYTES } from "../balance.ts";
import type { Collection } from "../collection.ts";
import type { Keyspace } from "../keyspace.ts";
import type { BTree } from "../tree.ts";
import { scoreReply } from "./scores.ts";

export class SortedSet {
  readonly #byMember: BTree;
  readonly #byScore: BTree;

  constructor({ first, second }: Collection) {
    this.#byMember = first;
    this.#byScore = second;
  }

  get count(): number {
    return this.#byMember.count;
  }

  scoreOf(member: string): number | null {
    const encoded = this.#byMember.get(member);
    return encoded === null ? null : decodeScore(encoded);
  }

  /** Returns the previous score. */
  set(member: string, score: number): number | null {
    const encoded = encodeScore(score);
    const previous = this.#byMember.set(member, encoded);
    if (previous !== null && previous !== encoded) this.#byScore.delete(previous + member);
    if (previous !== encoded) this.#byScore.set(encoded + member, "");
    return previous === null ? null : decodeScore(previous);
  }

  delete(member: string): boolean {
    const previous = this.#byMember.delete(member);
    if (previous !== null) this.#byScore.delete(previous + member);
    return previous !== null;
  }

  rankOf(member: string): number | null {
    const encoded = this.#byMember.get(member);
    return encoded === null ? null : this.#byScore.rankOf(encoded + member);
  }

  /** The number of members with a lower score; with `isAfter` also those with this one. */
  countBelow(score: number, isAfter = false): number {
    if (!Number.isFinite(score) && score > 0 === isAfter) return isAfter ? this.count : 0;
    return this.#byScore.rankOf(encodeScore(score, isAfter));
  }

  /** The number of members that sort before this one. It is only defined if the members are in their own order. */
  countBefore(member: string): number {
    const { score } = this.#at(0);
    if (score === this.#at(this.count - 1).score) return this.#byScore.rankOf(encodeScore(score) + member);
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = Math.floor((low + high) / 2);
      if (this.#at(middle).member < member) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The members with ranks in [from, to). */
  slice(from: number, to: number, isReverse = false): Scored[] {
    return this.#byScore.slice(from, to, isReverse).map(({ key }) => decodeScored(key));
  }

  /** Like `slice`, for a caller that may stop early. */
  *range(from: number, to: number): Generator<Scored, void> {
    for (const { key } of this.#byScore.range(from, to)) yield decodeScored(key);
  }

  /** The size of so many average members in one of the trees. */
  bytesOf(count: number): number {
    return (count * this.#byMember.byteCount) / this.count;
  }

  /** Removes the members with ranks in [from, to), and returns them. */
  take(keys: Keyspace, from: number, to: number): Scored[] {
    // The members are spread over all pages of the first tree. This is a low estimate of the pages that remain.
    keys.willWrite(Math.min((to - from) * PAGE_BYTES, this.bytesOf(this.count - (to - from))) / 3);
    const taken = this.slice(from, to);
    this.#byScore.removeRange(from, to);
    for (const { member } of taken) this.#byMember.delete(member);
    return taken;
  }

  #at(rank: number): Scored {
    return decodeScored(this.#byScore.at(rank).key);
  }
}

export function findSortedSet(keys: Keyspace, key: string): SortedSet | null {
  const collection = keys.find(key, VersionKind.zset);
  return collection === null ? null : new SortedSet(collection);
}

/** Replaces the key, of any type, and returns the number of members. Without members the key is removed. */
export function storeScored(keys: Keyspace, key: string, members: readonly Scored[], event: KeyEvent): number {
  keys.willWrite(members.reduce((sum, { member }) => sum + 2 * (SCORE_BYTES + member.length), 0));
  const set = new SortedSet(keys.replace(key, VersionKind.zset));
  for (const { member, score } of members) set.set(member, score);
  if (members.length > 0) keys.notify(key, event);
  return members.length;
}

/** Members and scores in turn. */
export function flatScored(members: readonly Scored[]): Reply[] {
  const items: Reply[] = [];
  for (const { member, score } of members) items.push(member, scoreReply(score));
  return items;
}

export function scoredReply(members: readonly Scored[], withScores: boolean): Reply {
  return withScores ? formed("pairs", flatScored(members)) : members.map(({ member }) => member);
}
