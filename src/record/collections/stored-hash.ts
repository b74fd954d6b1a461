/**
 * Reads the fields of a hash for indexes, without the limits of a command. keys/collections/tree.ts writes the pages.
 * Any thread.
 */
import type { HashFields } from "../../indexing/rows.ts";
import { VersionKind } from "../version.ts";
import { decodeHead, type Head, type TreeRoot } from "./head-format.ts";
import { childrenIn, EMPTY_PAGE, EntryCursor, entriesIn, memberHash, revisionOf, u32Text } from "./page-format.ts";
import { decodeHashTimes, decodeTime, fieldKey } from "./field-expiry-format.ts";

/** Null if the page is absent. Its bytes must stay valid. */
type PageSource = (id: string, number: number) => Uint8Array | null;

/**
 * Null unless the version is a hash. The head is copied, because reading a page invalidates the version. Fields that
 * have expired by `nowMs` are absent. Entries of indexes follow the stored fields, so their writers give no time.
 */
export function storedHash(kind: number, value: Uint8Array, pageAt: PageSource, nowMs = 0): HashFields | null {
  const head = kind === VersionKind.hash ? decodeHead(value.slice()) : null;
  return head && new StoredHash(head, pageAt, nowMs);
}

class StoredHash implements HashFields {
  isIncomplete = false;
  readonly byteCount: number;
  readonly #head: Head;
  readonly #pageAt: PageSource;
  /** 0 if no field has expired. */
  readonly #nowMs: number;

  constructor(head: Head, pageAt: PageSource, nowMs: number) {
    this.byteCount = head.first.byteCount;
    this.#head = head;
    this.#pageAt = pageAt;
    this.#nowMs = head.hasExpiringFields && decodeHashTimes(head.meta).firstMs <= nowMs ? nowMs : 0;
  }

  get(name: string): string | null {
    return this.#hasExpired(name) ? null : this.#find(this.#head.first, name, u32Text(memberHash(name)) + name);
  }

  all(page = this.#head.first.root, height = this.#head.first.height): string[] {
    if (height === 0) return entriesIn(page).flatMap(({ key, value }) => (this.#hasExpired(key) ? [] : [key, value]));
    return childrenIn(page).flatMap((child) => this.all(this.#read(child), height - 1));
  }

  #hasExpired(name: string): boolean {
    const time = this.#nowMs === 0 ? null : this.#find(this.#head.second, fieldKey(name));
    return time !== null && decodeTime(time) <= this.#nowMs;
  }

  /** `sought` is the key in the order of the inner pages. */
  #find(tree: TreeRoot, name: string, sought = name): string | null {
    let { root: page, height } = tree;
    for (; height > 0; height--) {
      const at = new EntryCursor(page);
      if (!at.next()) return null;
      let { child } = at;
      while (at.next() && at.compare(sought) <= 0) child = at.child;
      page = this.#read(child);
    }
    for (const at = new EntryCursor(page); at.next(); ) if (at.isAt(name)) return at.value;
    return null;
  }

  #read(number: number): Uint8Array {
    const page = this.#pageAt(this.#head.id, number);
    if (page !== null && revisionOf(page) <= this.#head.revision) return page;
    this.isIncomplete = true;
    return EMPTY_PAGE;
  }
}
