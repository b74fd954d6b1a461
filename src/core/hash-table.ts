/**
 * A map from 32-bit hashes to objects, for entries that come and go quickly. A Map leaves a hole at each removal and is
 * rebuilt again and again; this table uses linear probing and closes the hole at once. Any thread.
 */

const SLOTS_MIN = 32;
/** An empty table with more slots than this begins again with few. */
const KEPT_SLOTS_MAX = 8192;

export class HashTable<Value extends object> {
  /** Two elements for each slot: the hash, and the value or undefined. */
  #cells = newCells<Value>(SLOTS_MIN);
  #count = 0;

  /** `hash` is a signed 32-bit integer. */
  get(hash: number): Value | undefined {
    return this.#cells[this.#find(hash) + 1] as Value | undefined;
  }

  /** Returns the value that it replaces. */
  set(hash: number, value: Value): Value | undefined {
    const cells = this.#cells;
    const at = this.#find(hash);
    const replaced = cells[at + 1] as Value | undefined;
    cells[at] = hash;
    cells[at + 1] = value;
    if (replaced === undefined && ++this.#count * 4 > cells.length) this.#grow();
    return replaced;
  }

  /** Removes the entry if it has this value. */
  delete(hash: number, value: Value): void {
    const cells = this.#cells;
    const mask = cells.length - 1;
    let hole = this.#find(hash);
    if (cells[hole + 1] !== value) return;
    for (let at = (hole + 2) & mask; cells[at + 1] !== undefined; at = (at + 2) & mask) {
      // An entry stays if its first slot lies after the hole.
      if (((at - ((cells[at] as number) << 1)) & mask) < ((at - hole) & mask)) continue;
      cells[hole] = cells[at];
      cells[hole + 1] = cells[at + 1];
      hole = at;
    }
    cells[hole + 1] = undefined;
    if (--this.#count === 0 && cells.length > 2 * KEPT_SLOTS_MAX) this.#cells = newCells(SLOTS_MIN);
  }

  /** The first cell of the slot with this hash, or of the empty slot for it. */
  #find(hash: number): number {
    const cells = this.#cells;
    const mask = cells.length - 1;
    let at = (hash << 1) & mask;
    while (cells[at + 1] !== undefined && cells[at] !== hash) at = (at + 2) & mask;
    return at;
  }

  #grow(): void {
    const old = this.#cells;
    const cells = newCells<Value>(old.length);
    this.#cells = cells;
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === undefined) continue;
      const at = this.#find(old[from] as number);
      cells[at] = old[from];
      cells[at + 1] = old[from + 1];
    }
  }
}

function newCells<Value>(slotCount: number): (number | Value | undefined)[] {
  return new Array(2 * slotCount).fill(undefined);
}
