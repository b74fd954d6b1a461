/**
 * Pages of a shard's keys in the order of their hashes: the keys with the smallest hashes from a given one on. The hash
 * of a key never changes and is the same on every node. So the position between two pages is a number that needs no
 * memory, and a key that exists throughout is in exactly one page.
 *
 * Keys are not stored in this order, so a page requires an iteration over the whole shard, in bounded steps
 * (key-walk.ts). The larger the shard, the more keys a page has, so that a scan needs only some dozens of iterations.
 * For scans that have lost their position. Main thread only.
 */
import { murmur3 } from "../../core/bytes/murmur3.ts";
import type { PageResult } from "../../record/result.ts";

const HASH_SEED = 0x5ca17e5d;
const HASH_RANGE = 2 ** 32;
const PAGE_BYTES_MIN = 1024 * 1024;
/** The part of the visited bytes that a page may contain. */
const PAGE_SHARE = 1 / 32;
/** Size of a key in a reply besides its bytes. */
export const REPLY_KEY_BYTES = 16;

interface Hashed {
  readonly hash: number;
  readonly key: Uint8Array;
}

/** The smallest hashes of the added keys, limited by bytes. Hashes from `limit` on are left for a later page. */
export class LeastHashes {
  readonly #from: number;
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  #kept: Hashed[] = [];
  #keptBytes = 0;
  #seenBytes = 0;
  /** All keys with a smaller hash are here. */
  #limit = HASH_RANGE;

  constructor(from: number, bytesMax: number, bytesMin = PAGE_BYTES_MIN) {
    this.#from = from;
    this.#bytesMax = bytesMax;
    this.#bytesMin = bytesMin;
  }

  /** Adds copies of the page's keys. The result lets a walk continue. */
  addPage(page: PageResult): boolean {
    for (const key of page.keys) this.add(key.slice());
    return true;
  }

  /** The key is kept, so its bytes must not be shared. */
  add(key: Uint8Array): void {
    const byteCount = key.length + REPLY_KEY_BYTES;
    this.#seenBytes += byteCount;
    const hash = murmur3(key, 0, key.length, HASH_SEED);
    if (hash < this.#from || hash >= this.#limit) return;
    this.#kept.push({ hash, key });
    this.#keptBytes += byteCount;
    if (this.#keptBytes > this.#budget) this.#cut();
  }

  keys(): Uint8Array[] {
    return this.#kept.map(({ key }) => key);
  }

  /** Start of the next page; null if there is none. */
  get next(): number | null {
    return this.#limit < HASH_RANGE ? this.#limit : null;
  }

  get #budget(): number {
    return Math.min(this.#bytesMax, Math.max(this.#bytesMin, this.#seenBytes * PAGE_SHARE));
  }

  /** Keeps half of the budget. Keys with the same hash stay together, and those with the smallest hash always stay. */
  #cut(): void {
    this.#kept.sort((a, b) => a.hash - b.hash);
    const least = this.#kept[0]?.hash ?? 0;
    let byteCount = 0;
    const beyond = this.#kept.find(({ hash, key }) => {
      byteCount += key.length + REPLY_KEY_BYTES;
      return hash > least && byteCount > this.#budget / 2;
    });
    if (beyond === undefined) return;
    this.#limit = beyond.hash;
    this.#kept = this.#kept.filter(({ hash }) => hash < this.#limit);
    this.#keptBytes = this.#kept.reduce((sum, { key }) => sum + key.length + REPLY_KEY_BYTES, 0);
  }
}
