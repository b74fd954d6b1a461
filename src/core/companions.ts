/**
 * Companion spaces: versions that commands write beside the keys of a bucket. A space lies in the shards of its bucket
 * under a hidden bucket id, which names its kind and its owner. shard/companion-writes.ts writes them. Any thread.
 *
 *   0               the system bucket
 *   1 … 2³⁰ − 1     the buckets of users
 *   2³⁰ … 2³¹ − 1   change feeds
 *   2³¹ … 9·2²⁸ − 1 the records, hashes and blocks of ledgers
 *   9·2²⁸ … 13·2²⁸ − 1  the entries of indexes
 *   13·2²⁸ … 15·2²⁸ − 1  the pages of collections
 *   15·2²⁸ …        free for further kinds, up to EMPTY_BUCKET (ids.ts)
 *
 * For every kind: the fence of the owner ends the space, a Raft snapshot carries it, and a command that meets damage
 * leaves it undecided until one repair has replaced it together with the owner's keys.
 */
import { SYSTEM_BUCKET } from "./ids.ts";

export const USER_BUCKETS_END = 0x4000_0000;

export interface CompanionKind {
  /** As `inspect` shows it. */
  readonly name: string;
  /** The space of a bucket has the id `firstId + bucket`. Ids are stored, so a range is never reused. */
  readonly firstId: number;
  readonly idCount: number;
  /** Data belong to the bucket's content: backups read them. Derived versions begin anew in a restored bucket. */
  readonly isData: boolean;
}

export const COMPANIONS = {
  /** record/feed-format.ts */
  feed: { name: "feed", firstId: 0x4000_0000, idCount: 0x4000_0000, isData: false },
  /** record/ledger/ledger-format.ts */
  ledger: { name: "ledger", firstId: 0x8000_0000, idCount: 0x1000_0000, isData: true },
  /** indexing/entry-format.ts */
  index: { name: "index", firstId: 0x9000_0000, idCount: 0x4000_0000, isData: false },
  /** record/collections/page-format.ts. Commands write them together with their heads. */
  pages: { name: "pages", firstId: 0xd000_0000, idCount: 0x2000_0000, isData: true },
} as const satisfies Record<string, CompanionKind>;

const KINDS: readonly CompanionKind[] = Object.values(COMPANIONS);

export function isUserBucket(id: number): boolean {
  return id !== SYSTEM_BUCKET && id < USER_BUCKETS_END;
}

export function companionId(kind: CompanionKind, bucket: number): number {
  return kind.firstId + bucket;
}

/** The space with the pages of a bucket's collections. */
export function pageSpaceOf(bucket: number): number {
  return companionId(COMPANIONS.pages, bucket);
}

export function isPageSpace(id: number): boolean {
  return companionKindOf(id) === COMPANIONS.pages;
}

/** The kind of a companion space; undefined for any other bucket. */
export function companionKindOf(id: number): CompanionKind | undefined {
  if (id < USER_BUCKETS_END) return undefined;
  return KINDS.find(({ firstId, idCount }) => id >= firstId && id < firstId + idCount);
}

/** The owner of a companion space. Any other bucket is its own owner. */
export function owningBucket(id: number): number {
  return id - (companionKindOf(id)?.firstId ?? 0);
}

/** The ids of all spaces that a bucket may have. */
export function companionIdsOf(bucket: number): readonly number[] {
  return KINDS.filter(({ idCount }) => bucket < idCount).map((kind) => companionId(kind, bucket));
}
