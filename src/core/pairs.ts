/** Flat lists of names and values, as the replies of Redis have them. Any thread. */

export function pairsIn<Item>(items: readonly Item[]): [Item, Item][] {
  return Array.from({ length: items.length >> 1 }, (_, i) => [items[2 * i]!, items[2 * i + 1]!]);
}
