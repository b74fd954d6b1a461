/**
 * One bounded step of the search for pages that no head reaches. It changes nothing: the leader logs their deletion.
 *
 *   the owner (page 0) has another id, or is gone   all pages, and page 0 last. So an id without page 0 has no pages,
 *                                                   and its tombstones are skipped with one seek
 *   the owner has this id                           the subtrees that its trash pages list, children before their
 *                                                   parents. So a missing page has no children left
 *
 * It also lists the owners that are hashes with expired fields.
 *
 * A page that is unreachable stays so, because ids and page numbers are never reused. Shard thread.
 */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { bytesOfString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { COMPANIONS, isPageSpace, owningBucket } from "../../core/companions.ts";
import { GARBAGE_STEP, type GarbageStep } from "../../record/collections/garbage-format.ts";
import { idOf } from "../../record/collections/head-format.ts";
import {
  childrenIn,
  contentOf,
  decodePageKey,
  decodeTrash,
  OWNER_PAGE,
  pageKey,
  TRASH_FIRST,
} from "../../record/collections/page-format.ts";
import { PAGE_OVERHEAD_BYTES } from "../../record/collections/patch-format.ts";
import type { Result } from "../../record/result.ts";
import { arrivalKey, isArriving } from "../../record/system/arrival-format.ts";
import { copiedValue, isCollection, isVisible, type VersionCursor, VersionKind } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import { storedPage } from "../collection-versions.ts";
import { passKey } from "../store/key-range.ts";
import { hashTimesIn } from "../../record/collections/field-expiry-format.ts";
import type { StepTimer } from "../store/step-timer.ts";

const PAGES_MAX = 512;
/** The work of one step in moves of the cursor: about a millisecond. */
const STEP_COST = 4096;
/** The look-ups and seeks of one collection. */
const COLLECTION_COST = 32;
const ABOVE_NUMBERS = "\xff";

/** Throws CORRUPTION. */
export function findGarbage(context: CommandContext, read: ReadOf<"garbage">): Result {
  using cursor = context.store.cursor();
  return { kind: "bytes", bytes: encodeWhole(GARBAGE_STEP, new GarbageWalk(context, cursor, read).run()) };
}

class GarbageWalk {
  readonly #context: CommandContext;
  readonly #cursor: VersionCursor;
  readonly #read: ReadOf<"garbage">;
  readonly #pages: GarbageStep["pages"][number][] = [];
  readonly #hashes: GarbageStep["hashes"][number][] = [];
  /** A memtable has room for a transaction of `valueBytesMax`, and so for these deletions. */
  readonly #pagesMax: number;
  readonly #timer: StepTimer;
  #cost = 0;
  #dueMs = 0;
  #bucketInUse = 0;
  #space = 0;
  #id = "";

  constructor(context: CommandContext, cursor: VersionCursor, read: ReadOf<"garbage">) {
    this.#context = context;
    this.#cursor = cursor;
    this.#read = read;
    this.#timer = context.store.beginStep();
    this.#pagesMax = Math.min(PAGES_MAX, Math.ceil(context.valueBytesMax / (2 * PAGE_OVERHEAD_BYTES)));
  }

  run(): GarbageStep {
    const cursor = this.#cursor;
    const { from } = this.#read;
    let next: GarbageStep["next"] = null;
    cursor.seek(from?.space ?? COMPANIONS.pages.firstId, from?.key ?? EMPTY_BYTES);
    if (from === null) this.#context.store.pages.note(cursor.valid && isPageSpace(cursor.bucket));
    else if (from.isDeleting) next = this.#collect(from.space, decodePageKey(from.key).id, true);
    while (next === null && cursor.valid && isPageSpace(cursor.bucket)) {
      if (this.#isFull) next = this.#place(false);
      else if (!this.#isInUse(owningBucket(cursor.bucket))) cursor.seek(cursor.bucket + 1, EMPTY_BYTES);
      else next = this.#visit(cursor.bucket, decodePageKey(cursor.key));
    }
    return { pages: this.#pages, next, dueMs: this.#dueMs, hashes: this.#hashes };
  }

  /** While a bucket arrives in a move, a head may come after its pages, or be replaced by one that expires later. */
  #isInUse(bucket: number): boolean {
    if (bucket === this.#bucketInUse) return true;
    if (this.#context.fences.has(bucket) || isArriving(this.#context.systemValue(arrivalKey(bucket)))) return false;
    this.#bucketInUse = bucket;
    return true;
  }

  /** Returns the place of the next step, or null if the cursor has passed the collection. */
  #visit(space: number, { id, number }: ReturnType<typeof decodePageKey>): GarbageStep["next"] {
    const { store } = this.#context;
    this.#cost += COLLECTION_COST;
    const owner = storedPage(store, owningBucket(space), id, OWNER_PAGE);
    if (owner === null) {
      this.#cursor.seek(space, bytesOfString(id + ABOVE_NUMBERS));
      return null;
    }
    const isLive = this.#owns(owningBucket(space), bytesOfString(contentOf(owner)), id);
    this.#cursor.seek(space, pageKey(id, isLive ? Math.max(number, TRASH_FIRST) : OWNER_PAGE + 1));
    return this.#collect(space, id, !isLive);
  }

  #owns(bucket: number, key: Uint8Array, id: string): boolean {
    const { store } = this.#context;
    if (!store.findKey(bucket, key) || !isCollection(store.kind)) return false;
    const { kind, expiryMs } = store;
    const head = copiedValue(store);
    if (!isVisible(kind, expiryMs, this.#read.settledMs) || idOf(head) !== id) return false;
    const fieldMs = hashTimesIn(kind, head)?.firstMs ?? 0;
    if (fieldMs !== 0 && fieldMs <= this.#read.settledMs) this.#hashes.push({ bucket, key });
    for (const ms of [expiryMs, fieldMs]) if (ms !== 0) this.#dueMs = Math.min(ms, this.#dueMs || ms);
    return true;
  }

  /** Takes the pages of a collection from the cursor on. Unless `isDeleting`, they are its trash pages. */
  #collect(space: number, id: string, isDeleting: boolean): GarbageStep["next"] {
    const cursor = this.#cursor;
    this.#context.store.undecided.checkBucket(space);
    this.#space = space;
    this.#id = id;
    while (cursor.valid && cursor.bucket === space && decodePageKey(cursor.key).id === id) {
      if (this.#isFull) return this.#place(isDeleting);
      const key = cursor.key.slice();
      if (cursor.kind !== VersionKind.tombstone) {
        if (!isDeleting && !this.#takeTrash(key)) return this.#place(false);
        this.#pages.push({ space, key });
      }
      this.#cost += 1;
      passKey(cursor, space, key);
    }
    if (isDeleting) this.#pages.push({ space, key: pageKey(id, OWNER_PAGE) });
    return null;
  }

  /** False if the step is full before all subtrees are taken. */
  #takeTrash(key: Uint8Array): boolean {
    const roots = decodeTrash(this.#page(decodePageKey(key).number)!);
    return roots.every(({ number, height }) => this.#takeSubtree(number, height));
  }

  #takeSubtree(number: number, height: number): boolean {
    const page = this.#page(number);
    if (page === null) return true;
    if (height > 0 && !childrenIn(page).every((child) => this.#takeSubtree(child, height - 1))) return false;
    if (this.#pages.length >= this.#pagesMax) return false;
    // The next step walks down the same subtree, so it advances only if this one has taken a page.
    if (this.#pages.length > 0 && this.#timer.isOver()) return false;
    this.#pages.push({ space: this.#space, key: pageKey(this.#id, number) });
    return true;
  }

  #page(number: number): Uint8Array | null {
    return storedPage(this.#context.store, owningBucket(this.#space), this.#id, number);
  }

  #place(isDeleting: boolean): GarbageStep["next"] {
    return { space: this.#cursor.bucket, key: this.#cursor.key.slice(), isDeleting };
  }

  get #isFull(): boolean {
    return this.#pages.length >= this.#pagesMax || this.#cost >= STEP_COST || this.#timer.isOver();
  }
}
