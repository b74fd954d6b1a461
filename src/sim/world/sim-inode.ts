/**
 * The content of one simulated file: what readers see, what is durable, and the changes between the two in order. In a
 * crash each 512-byte sector of an unsynced write survives or not, at random. So a torn write can keep its end and lose
 * its beginning.
 */
import type { Random } from "../../core/random.ts";
import { FileContent } from "../../env/disk/memory-disk.ts";

const SECTOR_BYTES = 512;

type Change =
  | { readonly kind: "write"; readonly position: number; readonly bytes: Uint8Array }
  | { readonly kind: "truncate"; readonly byteCount: number };

/** Which part of unsynced data survives a power cut. */
export interface Survival {
  /** Probability for each unsynced sector. */
  readonly sector: number;
}

export class Inode {
  readonly #seen = new FileContent();
  readonly #durable = new FileContent();
  #changes: Change[] = [];
  /** Number of changes before the first of `#changes`, so that a change's number never changes. */
  #durableCount = 0;

  get size(): number {
    return this.#seen.size;
  }

  read(into: Uint8Array, position: number): number {
    return this.#seen.read(into, position);
  }

  whole(): Uint8Array<ArrayBuffer> {
    return this.#seen.whole().slice();
  }

  write(position: number, bytes: Uint8Array): void {
    this.#seen.write(bytes, position);
    this.#changes.push({ kind: "write", position, bytes: bytes.slice() });
  }

  truncate(byteCount: number): void {
    this.#seen.resize(byteCount);
    this.#changes.push({ kind: "truncate", byteCount });
  }

  /** The number after the last change: a sync that starts now covers all before it. */
  get changeEnd(): number {
    return this.#durableCount + this.#changes.length;
  }

  /** Makes all changes before this number durable. */
  makeDurable(changeEnd: number): void {
    for (const change of this.#take(changeEnd)) apply(this.#durable, change);
  }

  /** A failed sync: the system drops the changes from its list, but readers still see them until the next crash. */
  forget(changeEnd: number): void {
    this.#take(changeEnd);
  }

  #take(changeEnd: number): Change[] {
    const count = Math.max(0, changeEnd - this.#durableCount);
    this.#durableCount += count;
    return this.#changes.splice(0, count);
  }

  /** Power cut: only durable data and a random part of the rest survives. */
  crash(random: Random, survival: Survival): void {
    for (const change of this.#take(this.changeEnd)) {
      if (change.kind === "truncate") {
        if (random.chance(survival.sector)) apply(this.#durable, change);
        continue;
      }
      for (const [start, end] of sectors(change.position, change.bytes.length)) {
        if (!random.chance(survival.sector)) continue;
        this.#durable.write(change.bytes.subarray(start - change.position, end - change.position), start);
      }
    }
    this.#seen.resize(0);
    this.#seen.write(this.#durable.whole(), 0);
  }

  /** Bit rot: changes durable data and what readers see. */
  flipBit(position: number, bit: number): void {
    for (const contents of [this.#seen, this.#durable]) {
      if (position < contents.size) contents.data[position]! ^= 1 << bit;
    }
  }
}

function apply(contents: FileContent, change: Change): void {
  if (change.kind === "write") contents.write(change.bytes, change.position);
  else contents.resize(change.byteCount);
}

/** The start and end positions of the sectors that a write covers, limited to the write. */
function* sectors(position: number, byteCount: number): Generator<readonly [number, number]> {
  const end = position + byteCount;
  for (let start = position; start < end; ) {
    const next = Math.min(end, (Math.floor(start / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    yield [start, next];
    start = next;
  }
}
