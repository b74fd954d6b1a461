/**
 * Items by prefix: finds all whose prefix begins a key. It hashes the key once (FNV-1a) and looks into a map at each
 * length that some prefix has, so the cost does not grow with the number of prefixes. Any thread.
 */
const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

export interface Prefixed {
  readonly prefix: Uint8Array;
}

/** Items with one hash form a list, which is walked with fewer cache misses than a Set. */
interface Link<Item> {
  readonly item: Item;
  readonly prefix: Uint8Array;
  previous: Link<Item> | null;
  next: Link<Item> | null;
}

interface Level<Item> {
  readonly length: number;
  readonly byHash: Map<number, Link<Item>>;
}

export class PrefixIndex<Item extends Prefixed> {
  /** Shortest first. */
  #levels: readonly Level<Item>[] = [];
  readonly #links = new Map<Item, Link<Item>>();

  add(item: Item): void {
    const { length } = item.prefix;
    let level = this.#levels.find((one) => one.length === length);
    if (level === undefined) {
      level = { length, byHash: new Map() };
      this.#levels = [...this.#levels, level].sort((a, b) => a.length - b.length);
    }
    const hash = hashOn(FNV_OFFSET, item.prefix, 0, length);
    const next = level.byHash.get(hash) ?? null;
    const link = { item, prefix: item.prefix, previous: null, next };
    if (next !== null) next.previous = link;
    level.byHash.set(hash, link);
    this.#links.set(item, link);
  }

  delete(item: Item): void {
    const link = this.#links.get(item);
    if (link === undefined) return;
    const { prefix, previous, next } = link;
    const level = this.#levels.find(({ length }) => length === prefix.length)!;
    const hash = hashOn(FNV_OFFSET, prefix, 0, prefix.length);
    this.#links.delete(item);
    if (next !== null) next.previous = previous;
    if (previous !== null) previous.next = next;
    else if (next !== null) level.byHash.set(hash, next);
    else level.byHash.delete(hash);
    if (level.byHash.size === 0) this.#levels = this.#levels.filter((one) => one !== level);
  }

  /** The key is at [start, end) of `bytes`. The visitor must not change the index. */
  visitMatches(bytes: Uint8Array, start: number, end: number, visit: (item: Item) => void): void {
    let hash = FNV_OFFSET;
    let hashed = start;
    for (const { length, byHash } of this.#levels) {
      if (start + length > end) return;
      hash = hashOn(hash, bytes, hashed, start + length);
      hashed = start + length;
      for (let link = byHash.get(hash) ?? null; link !== null; link = link.next) {
        if (hasPrefix(bytes, link.prefix, start)) visit(link.item);
      }
    }
  }
}

export function hasPrefix(bytes: Uint8Array, prefix: Uint8Array, start = 0): boolean {
  for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}

function hashOn(before: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = before;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, FNV_PRIME);
  return hash;
}
