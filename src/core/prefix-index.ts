/**
 * Items by prefix: finds all whose prefix begins a key. It hashes the key once (FNV-1a) and looks into a map at each length that
 * some prefix has, so the cost does not grow with the number of prefixes. Any thread.
 */
const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

export interface Prefixed {
  readonly prefix: Uint8Array;
}

interface Level<Item> {
  readonly length: number;
  readonly byHash: Map<number, Set<Item>>;
}

export class PrefixIndex<Item extends Prefixed> {
  /** Shortest first. The array is replaced, never changed, so that a visitor may remove items. */
  #levels: readonly Level<Item>[] = [];

  add(item: Item): void {
    const { length } = item.prefix;
    let level = this.#levels.find((one) => one.length === length);
    if (level === undefined) {
      level = { length, byHash: new Map() };
      this.#levels = [...this.#levels, level].sort((a, b) => a.length - b.length);
    }
    const hash = hashOn(FNV_OFFSET, item.prefix, 0, length);
    level.byHash.set(hash, (level.byHash.get(hash) ?? new Set<Item>()).add(item));
  }

  delete(item: Item): void {
    const { length } = item.prefix;
    const level = this.#levels.find((one) => one.length === length);
    const hash = hashOn(FNV_OFFSET, item.prefix, 0, length);
    const items = level?.byHash.get(hash);
    if (level === undefined || items === undefined) return;
    items.delete(item);
    if (items.size === 0) level.byHash.delete(hash);
    if (level.byHash.size === 0) this.#levels = this.#levels.filter((one) => one !== level);
  }

  /** The key is at [start, end) of `bytes`. */
  visitMatches(bytes: Uint8Array, start: number, end: number, visit: (item: Item) => void): void {
    let hash = FNV_OFFSET;
    let hashed = start;
    for (const { length, byHash } of this.#levels) {
      if (start + length > end) return;
      hash = hashOn(hash, bytes, hashed, start + length);
      hashed = start + length;
      const items = byHash.get(hash);
      if (items === undefined) continue;
      for (const item of items) if (hasPrefix(bytes, item.prefix, start)) visit(item);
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
