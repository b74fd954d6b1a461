/**
 * Finds the write of a transaction that has an entry in a unique index. A transaction may have 33 million entries, so
 * the table holds only a hash and the write's place for each, and compares with the write itself. Any thread.
 */
import { noteAllocated } from "../core/bytes/allocation.ts";

const SLOTS_AT_FIRST = 64;
/** So many entries fit into a table of 16 MiB. */
export const OWNED_ENTRIES_MAX = 1_500_000;

export class EntryOwners {
  count = 0;
  /** Each slot is a hash, and the place of the write plus 1. */
  #slots = new Int32Array(2 * SLOTS_AT_FIRST);
  readonly #has: (place: number, start: string) => boolean;

  /** `has` tells whether the write at a place has an entry that begins with `start`. */
  constructor(has: (place: number, start: string) => boolean) {
    this.#has = has;
  }

  /** The place of a write that was added with this start, or −1. */
  find(start: string): number {
    const slots = this.#slots;
    const hash = hashOf(start);
    for (let at = firstSlot(slots, hash); slots[at + 1] !== 0; at = (at + 2) & (slots.length - 1))
      if (slots[at] === hash && this.#has(slots[at + 1]! - 1, start)) return slots[at + 1]! - 1;
    return -1;
  }

  add(start: string, place: number): void {
    if (8 * ++this.count > 3 * this.#slots.length) this.#grow();
    insert(this.#slots, hashOf(start), place + 1);
  }

  #grow(): void {
    const old = this.#slots;
    noteAllocated(2 * old.byteLength);
    this.#slots = new Int32Array(2 * old.length);
    for (let at = 0; at < old.length; at += 2) if (old[at + 1] !== 0) insert(this.#slots, old[at]!, old[at + 1]!);
  }
}

function insert(slots: Int32Array, hash: number, owner: number): void {
  let at = firstSlot(slots, hash);
  while (slots[at + 1] !== 0) at = (at + 2) & (slots.length - 1);
  slots[at] = hash;
  slots[at + 1] = owner;
}

function firstSlot(slots: Int32Array, hash: number): number {
  return (hash << 1) & (slots.length - 1);
}

function hashOf(start: string): number {
  let hash = 0;
  for (let i = 0; i < start.length; i++) {
    hash = Math.imul(hash ^ start.charCodeAt(i), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash;
}
