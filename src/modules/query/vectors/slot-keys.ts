/**
 * The key of each slot, and a hash table from keys to slots. Everything lies in a few typed arrays, because a string
 * and an entry of a Map for each key would take more memory than the links of the graph.
 */
import { copyBytes } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { freeBytes } from "../../../core/bytes/slab-bytes.ts";

export const NO_SLOT = -1;

export class SlotKeys {
  static readonly BYTES_PER_SLOT = 16;
  /** The keys, one after another. A removed key leaves a gap until `repack`. */
  #bytes = new Uint8Array(0);
  #usedBytes = 0;
  #liveBytes = 0;
  #starts = new Uint32Array(0);
  /** −1 for a slot without a key. */
  #lengths = new Int32Array(0);
  /** The first slot of each chain of the hash table, and the next slot in the chain of each slot. */
  #heads = new Int32Array(0);
  #next = new Int32Array(0);

  get capacityBytes(): number {
    return this.#bytes.length;
  }

  get liveBytes(): number {
    return this.#liveBytes;
  }

  hasRoomFor(key: Uint8Array): boolean {
    return this.#usedBytes + key.length <= this.#bytes.length;
  }

  /** A view that is valid until the next change. */
  keyOf(slot: number): Uint8Array {
    return this.#bytes.subarray(this.#starts[slot]!, this.#starts[slot]! + this.#lengths[slot]!);
  }

  find(key: Uint8Array): number {
    if (this.#heads.length === 0) return NO_SLOT;
    let slot = this.#heads[this.#chainOf(key, 0, key.length)]!;
    while (slot !== NO_SLOT && !this.#has(slot, key)) slot = this.#next[slot]!;
    return slot;
  }

  add(slot: number, key: Uint8Array): void {
    this.#bytes.set(key, this.#usedBytes);
    this.#starts[slot] = this.#usedBytes;
    this.#lengths[slot] = key.length;
    this.#usedBytes += key.length;
    this.#liveBytes += key.length;
    this.#chain(slot);
  }

  remove(slot: number): void {
    const chain = this.#chainOfSlot(slot);
    let before = this.#heads[chain]!;
    if (before === slot) this.#heads[chain] = this.#next[slot]!;
    else {
      while (this.#next[before] !== slot) before = this.#next[before]!;
      this.#next[before] = this.#next[slot]!;
    }
    this.#liveBytes -= this.#lengths[slot]!;
    this.#lengths[slot] = -1;
  }

  grow(capacity: number): void {
    const before = this.#lengths.length;
    this.#starts = new Uint32Array(this.#starts.buffer.transfer(capacity * 4));
    this.#lengths = new Int32Array(this.#lengths.buffer.transfer(capacity * 4)).fill(-1, before);
    this.#next = new Int32Array(this.#next.buffer.transfer(capacity * 4));
    this.#heads = new Int32Array(this.#heads.buffer.transfer(capacity * 4));
    this.rehash();
  }

  /** Moves the keys into an array of a new size, without gaps. */
  repack(capacityBytes: number): void {
    const old = this.#bytes;
    this.#bytes = new Uint8Array(capacityBytes);
    this.#usedBytes = 0;
    for (let slot = 0; slot < this.#lengths.length; slot++) {
      const length = this.#lengths[slot]!;
      if (length < 0) continue;
      copyBytes(old, this.#starts[slot]!, this.#starts[slot]! + length, this.#bytes, this.#usedBytes);
      this.#starts[slot] = this.#usedBytes;
      this.#usedBytes += length;
    }
    freeBytes(old);
  }

  /** The arrays that are saved. After they were filled from a file, `rehash` derives the rest. */
  arrays(slotCount: number): readonly ArrayBufferView[] {
    return [this.#bytes, this.#starts.subarray(0, slotCount), this.#lengths.subarray(0, slotCount)];
  }

  rehash(): void {
    this.#heads.fill(NO_SLOT);
    this.#liveBytes = 0;
    for (let slot = 0; slot < this.#lengths.length; slot++) {
      const length = this.#lengths[slot]!;
      if (length < 0) continue;
      this.#chain(slot);
      this.#liveBytes += length;
      this.#usedBytes = Math.max(this.#usedBytes, this.#starts[slot]! + length);
    }
  }

  #chain(slot: number): void {
    const chain = this.#chainOfSlot(slot);
    this.#next[slot] = this.#heads[chain]!;
    this.#heads[chain] = slot;
  }

  #chainOfSlot(slot: number): number {
    return this.#chainOf(this.#bytes, this.#starts[slot]!, this.#starts[slot]! + this.#lengths[slot]!);
  }

  #chainOf(bytes: Uint8Array, start: number, end: number): number {
    return (murmur3(bytes, start, end, 0) >>> 1) % this.#heads.length;
  }

  #has(slot: number, key: Uint8Array): boolean {
    if (this.#lengths[slot] !== key.length) return false;
    const start = this.#starts[slot]!;
    for (let i = key.length - 1; i >= 0; i--) if (this.#bytes[start + i] !== key[i]) return false;
    return true;
  }
}
