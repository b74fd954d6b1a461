/** A binary heap of items by their deadlines. Each item knows its place, so any of them can be removed. Any thread. */

export interface Deadline {
  /** Must not change while the item is in a heap. */
  dueMs: number;
  /** NOT_IN_HEAP at first. */
  place: number;
}

export const NOT_IN_HEAP = -1;

export class DeadlineHeap<Item extends Deadline> {
  readonly #items: Item[] = [];
  readonly #isBefore: (a: Item, b: Item) => boolean;

  /** `isBefore` may break ties between equal deadlines. */
  constructor(isBefore: (a: Item, b: Item) => boolean = isDueEarlier) {
    this.#isBefore = isBefore;
  }

  /** The item that is due first. */
  get first(): Item | undefined {
    return this.#items[0];
  }

  add(item: Item): void {
    this.#sift(item, this.#items.push(item) - 1);
  }

  delete(item: Item): void {
    if (item.place === NOT_IN_HEAP) return;
    const last = this.#items.pop()!;
    if (last !== item) this.#sift(last, item.place);
    item.place = NOT_IN_HEAP;
  }

  /** Moves a free place up or down until the item fits there. */
  #sift(item: Item, free: number): void {
    const items = this.#items;
    let place = free;
    while (place > 0 && this.#isBefore(item, items[(place - 1) >> 1]!)) place = this.#move((place - 1) >> 1, place);
    for (let child = 2 * place + 1; child < items.length; child = 2 * place + 1) {
      if (child + 1 < items.length && this.#isBefore(items[child + 1]!, items[child]!)) child += 1;
      if (!this.#isBefore(items[child]!, item)) break;
      place = this.#move(child, place);
    }
    items[place] = item;
    item.place = place;
  }

  #move(from: number, to: number): number {
    const item = this.#items[from]!;
    this.#items[to] = item;
    item.place = to;
    return from;
  }
}

function isDueEarlier(a: Deadline, b: Deadline): boolean {
  return a.dueMs < b.dueMs;
}
