/**
 * Reads the fields of a hash for indexes, without the limits of a command. keys/collections/tree.ts writes the pages.
 * Any thread.
 */
import type { HashFields } from "../../indexing/rows.ts";
import { VersionKind } from "../version.ts";
import { decodeHead, type Head } from "./head-format.ts";
import { childrenIn, EMPTY_PAGE, EntryCursor, entriesIn, memberHash, revisionOf, u32Text } from "./page-format.ts";

/** Null if the page is absent. Its bytes must stay valid. */
type PageSource = (id: string, number: number) => Uint8Array | null;

/** Null unless the version is a hash. The head is copied, because reading a page invalidates the version. */
export function storedHash(kind: number, value: Uint8Array, pageAt: PageSource): HashFields | null {
  const head = kind === VersionKind.hash ? decodeHead(value.slice()) : null;
  return head && new StoredHash(head, pageAt);
}

class StoredHash implements HashFields {
  isIncomplete = false;
  readonly byteCount: number;
  readonly #head: Head;
  readonly #pageAt: PageSource;

  constructor(head: Head, pageAt: PageSource) {
    this.byteCount = head.first.byteCount;
    this.#head = head;
    this.#pageAt = pageAt;
  }

  get(name: string): string | null {
    const sought = u32Text(memberHash(name)) + name;
    let { root: page, height } = this.#head.first;
    for (; height > 0; height--) {
      const at = new EntryCursor(page);
      if (!at.next()) return null;
      let { child } = at;
      while (at.next() && at.compare(sought) <= 0) child = at.child;
      page = this.#read(child);
    }
    for (const at = new EntryCursor(page); at.next(); ) if (at.hasKey(name)) return at.value;
    return null;
  }

  all(page = this.#head.first.root, height = this.#head.first.height): string[] {
    if (height === 0) return entriesIn(page).flatMap(({ key, value }) => [key, value]);
    return childrenIn(page).flatMap((child) => this.all(this.#read(child), height - 1));
  }

  #read(number: number): Uint8Array {
    const page = this.#pageAt(this.#head.id, number);
    if (page !== null && revisionOf(page) <= this.#head.revision) return page;
    this.isIncomplete = true;
    return EMPTY_PAGE;
  }
}
