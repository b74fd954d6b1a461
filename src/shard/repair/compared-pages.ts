/**
 * A replica's part in a comparison (cluster/compare/). Applying `hashPage` hashes one bounded page of keys, and keeps
 * the hashes in memory until the node that compares has read them. Applying `judgePage` makes a replica whose page was
 * not that of the majority mark the keys undecided, so that they are repaired (range-repair.ts).
 *
 * Healthy replicas get equal hashes, because a page is read between two commands and depends only on what a command
 * could see there: the newest version of each key, if it is a value that has not expired by the command's stamp.
 * Stamps, older versions, tombstones, fenced buckets, derived companions and seen pages are left out. Only the end of
 * a page may differ, because the removed keys that a replica still stores count towards its limit.
 *
 * Neither command writes a version, and their results do not depend on the data. Shard thread.
 */
import { noteAllocated } from "../../core/bytes/allocation.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { HASH_BYTES, sha256 } from "../../core/bytes/sha256.ts";
import { companionKindOf, isPageSpace, isUserBucket, owningBucket } from "../../core/companions.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { ID_BYTES, isSeenPage, u40At } from "../../record/collections/page-format.ts";
import { MODIFIER_WITHOUT_SEEN } from "../../record/command-format.ts";
import { errorResult, integerResult, OK, type Result } from "../../record/result.ts";
import {
  addHash,
  comparePlaces,
  emptyPart,
  HASH_PAGE,
  type HashedPage,
  type HashPage,
  JUDGE_PAGE,
  type PagePart,
  partOf,
} from "../../record/system/compare-format.ts";
import { isCollection, isVisible, type VersionCursor } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import type { CompanionWrites } from "../companion-writes.ts";
import { noteDifferentPages } from "../page-damage.ts";
import { NEIGHBOURS_MAX, passKey } from "../store/key-range.ts";

/** The limits of a page, which keep it to one or two milliseconds. */
const KEYS_MAX = 1024;
const BYTES_MAX = 256 * 1024;
const BUCKETS_MAX = 64;
const MOVES_MAX = 8192;
/** The views and objects that hashing one key leaves behind. */
const KEY_GARBAGE_BYTES = 512;
const KEPT_PAGES_MAX = 16;
/** A replica that is further behind skips the page, which has no reader any more and would delay it. */
const BEHIND_ENTRIES_MAX = 256;

const INVALID = errorResult("INVALID_ARGUMENT", "this is no page of a comparison");
const DIFFERENT = "keys between these differ from those of the majority of the replicas";

const hashed = new ByteWriter();
const hash = new Uint8Array(HASH_BYTES);

export class ComparedPages {
  /** The last committed entry. It is infinite while a start replays the log. Then `Generation` sets it. */
  commitIndex: () => number = () => Number.POSITIVE_INFINITY;
  readonly #context: CommandContext;
  readonly #companions: CompanionWrites;
  #kept: { readonly index: number; readonly id: number; readonly page: HashedPage }[] = [];

  constructor(context: CommandContext, companions: CompanionWrites) {
    this.#context = context;
    this.#companions = companions;
  }

  /** Null if this replica does not know: it was damaged, has skipped the command, or has forgotten the page. */
  find(index: number, id: number): HashedPage | null {
    return this.#kept.find((kept) => kept.index === index && kept.id === id)?.page ?? null;
  }

  /** Applies `hashPage` in the entry with this index. */
  hash(index: number): Result {
    const context = this.#context;
    const { store } = context;
    const asked = decodeWhole(HASH_PAGE, context.command.value());
    if (asked === null) return INVALID;
    const isOld = this.commitIndex() - index > BEHIND_ENTRIES_MAX;
    if (isOld || store.tree.hasDamage || store.undecided.any) return integerResult(index);
    const page = caught(() => hashPage(context, asked));
    if (page instanceof EnvelopeError) context.damage.onReadDamage(page);
    else this.#kept = [...this.#kept.slice(1 - KEPT_PAGES_MAX), { index, id: asked.id, page }];
    return integerResult(index);
  }

  /** Applies `judgePage`. If a full disk or a crash loses the mark, the next comparison finds the difference again. */
  judge(): Result {
    const verdict = decodeWhole(JUDGE_PAGE, this.#context.command.value());
    if (verdict === null) return INVALID;
    const { index, id, bucket, sum, low, high } = verdict;
    const page = this.find(index, id);
    if (page === null || equalBytes(partOf(page, bucket).sum, sum)) return OK;
    if (!this.#context.damage.onUndecided(bucket, [low, high], DIFFERENT)) return OK;
    noteDifferentPages(this.#context, bucket, DIFFERENT);
    // The companions were computed from the wrong keys, so one repair replaces them too.
    const cause = caught(() => this.#context.store.undecided.checkBucket(bucket));
    if (cause instanceof EnvelopeError) this.#companions.damaged(owningBucket(bucket), cause);
    return OK;
  }
}

/** Throws CORRUPTION. */
function hashPage(context: CommandContext, { from, to, isWide, isListed }: HashPage): HashedPage {
  const { store, fences, nowMs, command } = context;
  const skipsSeen = (command.modifiers & MODIFIER_WITHOUT_SEEN) !== 0;
  const scale = isWide ? 2 : 1;
  const parts: PagePart[] = [];
  let keyCount = 0;
  let byteCount = 0;
  let moveCount = 0;
  using cursor = store.cursor();
  for (cursor.seek(from.bucket, from.key); cursor.valid && comparePlaces(cursor, to) < 0; ) {
    const { bucket } = cursor;
    const key = cursor.key.slice();
    noteAllocated(KEY_GARBAGE_BYTES + key.length);
    if (moveCount >= MOVES_MAX * scale) return { parts, next: { bucket, key } };
    const isData = isUserBucket(bucket) || companionKindOf(bucket)?.isData === true;
    if (!isData || fences.has(owningBucket(bucket))) {
      cursor.seek(bucket + 1, EMPTY_BYTES);
      moveCount += NEIGHBOURS_MAX;
      continue;
    }
    const isSkipped = skipsSeen && isPageSpace(bucket) && isSeenPage(u40At(key, ID_BYTES));
    if (!isSkipped && isVisible(cursor.kind, cursor.expiryMs, nowMs)) {
      const isFull = keyCount >= KEYS_MAX * scale || byteCount >= BYTES_MAX * scale;
      if (isFull || parts.length >= BUCKETS_MAX * scale) return { parts, next: { bucket, key } };
      if (parts.at(-1)?.bucket !== bucket) parts.push(emptyPart(bucket));
      byteCount += addKey(parts.at(-1)!, key, cursor, isListed);
      keyCount += 1;
    }
    moveCount += passKey(cursor, bucket, key);
  }
  return { parts, next: { bucket: to.bucket, key: to.key.slice() } };
}

/** Returns the bytes of key and value. */
function addKey(part: PagePart, key: Uint8Array, { kind, value, expiryMs }: VersionCursor, isListed: boolean): number {
  hashed.reset(BYTES_MAX);
  if (isCollection(kind)) hashed.u64(Number.MAX_SAFE_INTEGER - kind);
  hashed.u64(expiryMs);
  hashed.raw(sha256(value, hash));
  hashed.raw(key);
  addHash(part.sum, sha256(hashed.written(), hash));
  if (isListed) part.keys.push({ key, hash: hash.slice() });
  part.keyCount += 1;
  part.byteCount += key.length + value.length;
  return key.length + value.length;
}
