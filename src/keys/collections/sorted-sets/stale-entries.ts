/**
 * Large trims of a sorted set. The members of a range are spread over all leaves of the first tree, and deleting them
 * would rewrite most of it. So a trim only cuts the second tree, and leaves *stale* entries in the first
 * (record/collections/sorted-set-format.ts).
 *
 * The commands that change the set remove them. If few members are left, they build the first tree anew. Otherwise they
 * sweep a few of its leaves. Nothing happens in the background, so only the commands of clients change the key's
 * version. The constants here decide the stored pages. Any thread.
 */
import type { Random } from "../../../core/random.ts";
import type { Entry } from "../../../record/collections/page-format.ts";
import {
  CUT_KEY_BYTES,
  type Cut,
  decodeStaleness,
  encodeStaleness,
  SCORE_BYTES,
} from "../../../record/collections/sorted-set-format.ts";
import type { PageStore } from "../balance.ts";
import type { Collection } from "../collection.ts";
import type { Keyspace } from "../keyspace.ts";
import type { BTree, Members } from "../tree.ts";
import { ScoredList } from "./scored-list.ts";

const CUTS_MAX = 4;
/** The first tree is built anew up to this work, at which each member counts so much besides its bytes. */
const REBUILD_BYTES_MAX = 1024 * 1024;
const REBUILD_MEMBER_BYTES = 16;
/**
 * A sweep visits so many entries for each changed member. So it passes the whole tree before the set has been renewed.
 */
const SWEPT_PER_MEMBER = 4;
const PART_MEMBERS = 32;

/** The first tree of any collection, without stale entries. */
export function membersOf(collection: Collection): Members {
  return collection.hasStale ? new LiveMembers(collection) : collection.first;
}

/** Removes the members with ranks in [from, to), which must not be empty. Call `sweep` afterwards. */
export function cutMembers(collection: Collection, from: number, to: number): void {
  const { second } = collection;
  const { cursor, cuts } = decodeStaleness(collection.meta);
  const cut = { low: shortened(second.at(from).key), high: shortened(second.at(to - 1).key) };
  second.removeRange(from, to);
  collection.meta = encodeStaleness({ cursor, cuts: withinLimit([...cuts, cut], second) });
}

/** Removes some stale entries, at the end of a command that has changed so many members. */
export function sweep(keys: Keyspace, collection: Collection, changedCount: number): void {
  const { first, second } = collection;
  if (second.count === 0) return;
  const rebuildBytes = second.byteCount + REBUILD_MEMBER_BYTES * second.count;
  if (rebuildBytes <= Math.min(REBUILD_BYTES_MAX, keys.valueBytesMax / 4) && keys.hasSpareRoom)
    first.replaceAll(new ScoredList().addCollection(collection).byMember());
  let { cursor, cuts } = decodeStaleness(collection.meta);
  for (let left = SWEPT_PER_MEMBER * changedCount; left > 0 && first.count > second.count && keys.hasSpareRoom; ) {
    const part = first.scan(cursor, 1);
    for (const { key, value } of part.entries) if (isStale(second, cuts, value + key)) first.delete(key);
    left -= Math.max(1, part.entries.length);
    cursor = part.cursor;
  }
  collection.meta = first.count > second.count ? encodeStaleness({ cursor, cuts }) : "";
}

/** A member may have been added within a cut afterwards, so only the second tree can tell. */
function isStale(second: BTree, cuts: readonly Cut[], scoredKey: string): boolean {
  const short = shortened(scoredKey);
  return cuts.some(({ low, high }) => low <= short && short <= high) && second.get(scoredKey) === null;
}

function shortened(scoredKey: string): string {
  return scoredKey.slice(0, CUT_KEY_BYTES);
}

/** Joins the two cuts with the fewest members between them, because a member within a cut costs a second look-up. */
function withinLimit(cuts: Cut[], second: BTree): Cut[] {
  if (cuts.length <= CUTS_MAX) return cuts;
  cuts.sort((a, b) => (a.low < b.low ? -1 : Number(a.low > b.low)));
  const gaps = cuts.slice(1).map(({ low }, i) => second.rankOf(low) - second.rankOf(cuts[i]!.high));
  const at = gaps.indexOf(Math.min(...gaps));
  const left = cuts[at]!;
  const right = cuts[at + 1]!;
  return cuts.toSpliced(at, 2, left.high > right.high ? left : { low: left.low, high: right.high });
}

/** Turns an entry of the second tree into that of the first. */
function byMember({ key }: Entry): Entry {
  return { key: key.slice(SCORE_BYTES), value: key.slice(0, SCORE_BYTES) };
}

/** Reads the second tree wherever the order of hashes does not matter, so that stale entries cost nothing. */
class LiveMembers implements Members {
  readonly pages: PageStore;
  readonly #first: BTree;
  readonly #second: BTree;
  readonly #cuts: readonly Cut[];

  constructor(collection: Collection) {
    this.pages = collection;
    this.#first = collection.first;
    this.#second = collection.second;
    this.#cuts = decodeStaleness(collection.meta).cuts;
  }

  get count(): number {
    return this.#second.count;
  }

  get byteCount(): number {
    return this.#second.byteCount;
  }

  get(member: string): string | null {
    const score = this.#first.get(member);
    return score === null || isStale(this.#second, this.#cuts, score + member) ? null : score;
  }

  entries(): Entry[] {
    return this.#second.entries().map(byMember);
  }

  *parts(): Generator<readonly Entry[], void> {
    for (let from = 0; from < this.count; from += PART_MEMBERS)
      yield this.#second.slice(from, from + PART_MEMBERS).map(byMember);
  }

  scan(from: number, count: number): ReturnType<Members["scan"]> {
    const { cursor, entries } = this.#first.scan(from, count);
    return { cursor, entries: entries.filter(({ key, value }) => !isStale(this.#second, this.#cuts, value + key)) };
  }

  sample(random: Random): Entry {
    return byMember(this.#second.at(random.below(this.count)));
  }
}
