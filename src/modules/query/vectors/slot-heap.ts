/** A binary heap of slots in typed arrays, with the highest priority on top. A search reuses it without allocating. */

export class SlotHeap {
  size = 0;
  #slots = new Int32Array(256);
  #priorities = new Float64Array(256);

  get topSlot(): number {
    return this.#slots[0]!;
  }

  get topPriority(): number {
    return this.#priorities[0]!;
  }

  /** A view of all slots, in no order. */
  get slots(): Int32Array {
    return this.#slots.subarray(0, this.size);
  }

  push(slot: number, priority: number): void {
    if (this.size === this.#slots.length) this.#grow();
    const slots = this.#slots;
    const priorities = this.#priorities;
    let at = this.size++;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (priorities[parent]! >= priority) break;
      slots[at] = slots[parent]!;
      priorities[at] = priorities[parent]!;
      at = parent;
    }
    slots[at] = slot;
    priorities[at] = priority;
  }

  pop(): void {
    this.size -= 1;
    this.#replaceTop(this.#slots[this.size]!, this.#priorities[this.size]!);
  }

  /** Keeps the `sizeMax` lowest priorities. Returns the priority that a further slot must stay below. */
  keepLowest(slot: number, priority: number, sizeMax: number): number {
    if (this.size < sizeMax) this.push(slot, priority);
    else if (priority < this.topPriority) this.#replaceTop(slot, priority);
    return this.size < sizeMax ? Number.POSITIVE_INFINITY : this.topPriority;
  }

  /** Replaces the content of another heap by these slots, in the opposite order. */
  copyReversedTo(other: SlotHeap): void {
    other.size = 0;
    for (let i = this.size - 1; i >= 0; i--) other.push(this.#slots[i]!, -this.#priorities[i]!);
  }

  #replaceTop(slot: number, priority: number): void {
    const slots = this.#slots;
    const priorities = this.#priorities;
    const { size } = this;
    let at = 0;
    for (let child = 1; child < size; child = 2 * at + 1) {
      if (child + 1 < size && priorities[child + 1]! > priorities[child]!) child += 1;
      if (priorities[child]! <= priority) break;
      slots[at] = slots[child]!;
      priorities[at] = priorities[child]!;
      at = child;
    }
    slots[at] = slot;
    priorities[at] = priority;
  }

  #grow(): void {
    this.#slots = new Int32Array(this.#slots.buffer.transfer(this.size * 8));
    this.#priorities = new Float64Array(this.#priorities.buffer.transfer(this.size * 16));
  }
}
