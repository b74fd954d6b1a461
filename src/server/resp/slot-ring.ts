/**
 * The order of replies of one connection. Every command takes the next slot, and replies are sent in the order of
 * slots, whatever the order of their results. A slot consists of a few numbers in typed arrays, and of the bytes of its
 * answer only if that came before an earlier one. The tag of a slot is its running number; its place is the tag modulo
 * the capacity.
 *
 *         head                     tail
 *   … ────┬───────┬───────┬───────┬────          pending: no answer yet
 *         │pending│ ready │pending│              ready: answered, waits for the head
 *   … ────┴───────┴───────┴───────┴────
 */
import { assert } from "../../core/assert.ts";

/** The largest tag. */
const TAG_MASK = 0x3fff_ffff;
const CAPACITY_AT_FIRST = 16;

export function nextTag(tag: number): number {
  return (tag + 1) & TAG_MASK;
}

/** Compares two tags of open slots. */
export function isAtOrBefore(tag: number, other: number): boolean {
  return ((other - tag) & TAG_MASK) <= TAG_MASK / 2;
}

export class SlotRing {
  head: number;
  tail: number;
  count = 0;
  /** Bytes of answers that wait for an earlier one. */
  waitingBytes = 0;
  #mask = CAPACITY_AT_FIRST - 1;
  #shapes = new Uint8Array(CAPACITY_AT_FIRST);
  #answers: (Uint8Array | null)[] = new Array<Uint8Array | null>(CAPACITY_AT_FIRST).fill(null);

  constructor(firstTag: number) {
    this.head = firstTag & TAG_MASK;
    this.tail = this.head;
  }

  /** Takes the next slot. `shape` is stored for the conversion of the answer. */
  open(shape: number): number {
    if (this.count > this.#mask) this.#grow();
    const tag = this.tail;
    this.#shapes[tag & this.#mask] = shape;
    this.tail = nextTag(tag);
    this.count += 1;
    return tag;
  }

  /** Whether the slot with this tag is open. */
  has(tag: number): boolean {
    return ((tag - this.head) & TAG_MASK) < this.count;
  }

  /** Drops all slots. Tags continue. */
  clear(): void {
    this.#answers.fill(null);
    this.head = this.tail;
    this.count = 0;
    this.waitingBytes = 0;
  }

  /** Frees the memory of many slots while none is open. */
  giveBack(): void {
    if (this.count > 0 || this.#mask < CAPACITY_AT_FIRST) return;
    this.#mask = CAPACITY_AT_FIRST - 1;
    this.#shapes = new Uint8Array(CAPACITY_AT_FIRST);
    this.#answers = new Array<Uint8Array | null>(CAPACITY_AT_FIRST).fill(null);
  }

  shapeOf(tag: number): number {
    assert(this.has(tag), "an answer belongs to an open slot");
    return this.#shapes[tag & this.#mask]!;
  }

  /**
   * Removes the answered head. Returns the stored answer of the next one; null if that is pending or does not exist.
   */
  pop(): Uint8Array | null {
    const place = this.head & this.#mask;
    const answer = this.#answers[place]!;
    if (answer !== null) {
      this.waitingBytes -= answer.length;
      this.#answers[place] = null;
    }
    this.head = (this.head + 1) & TAG_MASK;
    this.count -= 1;
    return this.#answers[this.head & this.#mask]!;
  }

  /** Stores the answer of a slot that is not the head. `answer` may be shared or empty. */
  keep(tag: number, answer: Uint8Array): void {
    const place = tag & this.#mask;
    assert(this.#answers[place] === null, "a slot is answered once");
    this.#answers[place] = answer;
    this.waitingBytes += answer.length;
  }

  #grow(): void {
    const capacity = (this.#mask + 1) * 2;
    const shapes = new Uint8Array(capacity);
    const answers = new Array<Uint8Array | null>(capacity).fill(null);
    for (let tag = this.head; tag !== this.tail; tag = (tag + 1) & TAG_MASK) {
      const from = tag & this.#mask;
      const to = tag & (capacity - 1);
      shapes[to] = this.#shapes[from]!;
      answers[to] = this.#answers[from]!;
    }
    this.#mask = capacity - 1;
    this.#shapes = shapes;
    this.#answers = answers;
  }
}
