/** Adjacent leaves of a tree that a command is about to read, so that a shard can fetch them together. Any thread. */
import { EntryCursor, HASH_BYTES, u32At } from "../../record/collections/page-format.ts";

export const HASH_LIMIT = 2 ** 32;

export interface LeafSpan {
  /** An inner page. */
  readonly root: Uint8Array;
  readonly height: number;
  /** Whether `from` and `to` are hashes. Otherwise they are ranks below the root. `to` is exclusive. */
  readonly isHashed: boolean;
  readonly from: number;
  readonly to: number;
}

/** A child of the root, with the bounds of the span as it sees them. */
interface Subtree extends Pick<LeafSpan, "from" | "to"> {
  readonly number: number;
}

/** The children of the root that have leaves of the span. */
export function subtreesOf({ root, isHashed, from, to }: LeafSpan): readonly Subtree[] {
  const subtrees: Subtree[] = [];
  for (let at = new EntryCursor(root), rank = 0; at.next() && at.end <= root.length; ) {
    const isFirst = subtrees.length === 0;
    const start = isHashed && !isFirst ? u32At(at.key.padEnd(HASH_BYTES, "\0"), 0) : rank;
    if (start >= to) break;
    // The children before this one end before the span.
    if (start <= from) subtrees.length = 0;
    subtrees.push({ number: at.child, from: from - rank, to: to - rank });
    if (!isHashed) rank += at.childCount;
  }
  return subtrees;
}
