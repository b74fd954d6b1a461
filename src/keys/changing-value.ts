/**
 * A value that several commands change before it is written once. The cost of a change depends on the bytes it writes,
 * not on the length of the value: a long value is kept in pages, and a page is copied when it is first written to. A
 * copy of the whole value shares all pages. So a transaction of many small changes, copies and renames of a long value
 * costs little more than writing that value. Any thread.
 */
import { noteAllocated } from "../core/bytes/allocation.ts";
import { copyBytes } from "../core/bytes/bytes.ts";

export const PAGE_BYTES = 8 * 1024;
const ZEROS = new Uint8Array(PAGE_BYTES);

export class ChangingValue {
  #byteCount: number;
  /** All but the last are PAGE_BYTES long, and the last one is long enough. */
  readonly #pages: Uint8Array[];
  /** The pages that belong to this value alone and may be written to. */
  readonly #isOwn: boolean[];

  private constructor(byteCount: number, pages: Uint8Array[], isOwn: boolean[]) {
    this.#byteCount = byteCount;
    this.#pages = pages;
    this.#isOwn = isOwn;
  }

  /** The bytes must not change while this value is used. */
  static of(bytes: Uint8Array, start: number, end: number): ChangingValue {
    // The first view of a small array allocates its ArrayBuffer.
    if (start === 0 && end === bytes.length && end > 0 && end <= PAGE_BYTES)
      return new ChangingValue(end, [bytes], [false]);
    const pages: Uint8Array[] = [];
    for (let at = start; at < end; at += PAGE_BYTES) pages.push(bytes.subarray(at, Math.min(end, at + PAGE_BYTES)));
    return new ChangingValue(end - start, pages, new Array<boolean>(pages.length).fill(false));
  }

  get byteCount(): number {
    return this.#byteCount;
  }

  byteAt(offset: number): number {
    return this.#pages[Math.floor(offset / PAGE_BYTES)]![offset % PAGE_BYTES]!;
  }

  /** A copy that shares all pages until one of the two changes. */
  share(): ChangingValue {
    this.#isOwn.fill(false);
    return new ChangingValue(this.#byteCount, [...this.#pages], [...this.#isOwn]);
  }

  /** Writes `bytes[start, end)` at the offset; a value that is too short grows, with zeros where nothing is written. */
  write(offset: number, bytes: Uint8Array, start: number, end: number): void {
    const until = offset + end - start;
    if (until > this.#byteCount) this.#grow(until);
    let from = start;
    for (let at = offset; at < until; ) {
      const place = at % PAGE_BYTES;
      const count = Math.min(until - at, PAGE_BYTES - place);
      copyBytes(bytes, from, from + count, this.#ownPage(Math.floor(at / PAGE_BYTES)), place);
      from += count;
      at += count;
    }
  }

  /** A copy, for use as the result of a look-up. Check the length first. */
  get valueBytes(): Uint8Array {
    return this.toBytes();
  }

  /** All bytes, which the caller must not change. A shared page never changes, so it needs no copy. */
  peek(): Uint8Array {
    const page = this.#pages[0];
    return page?.length === this.#byteCount && !this.#isOwn[0] ? page : this.toBytes();
  }

  /** All bytes in one piece of their own. */
  toBytes(): Uint8Array {
    noteAllocated(this.#byteCount);
    const whole = new Uint8Array(this.#byteCount);
    this.copyTo(whole, 0);
    return whole;
  }

  /** `target` has room for all bytes. */
  copyTo(target: Uint8Array, offset: number): void {
    for (let i = 0; i < this.#pages.length; i++) {
      const start = i * PAGE_BYTES;
      copyBytes(this.#pages[i]!, 0, Math.min(PAGE_BYTES, this.#byteCount - start), target, offset + start);
    }
  }

  #grow(byteCount: number): void {
    const last = this.#pages.length - 1;
    const pageCount = Math.ceil(byteCount / PAGE_BYTES);
    // Behind the value's end its last page may hold less than is needed now.
    if (last >= 0) this.#ownPage(last, pageCount - 1 > last ? PAGE_BYTES : byteCount - last * PAGE_BYTES);
    while (this.#pages.length < pageCount) {
      this.#pages.push(ZEROS);
      this.#isOwn.push(false);
    }
    this.#byteCount = byteCount;
  }

  /** The page, to be written to, with room for so many bytes. */
  #ownPage(index: number, leastBytes = 0): Uint8Array {
    const page = this.#pages[index]!;
    if (this.#isOwn[index] === true && page.length >= leastBytes) return page;
    const usedBytes = Math.min(PAGE_BYTES, this.#byteCount - index * PAGE_BYTES);
    // Short values grow by doubling.
    const roomBytes = Math.min(PAGE_BYTES, Math.max(leastBytes, 2 * usedBytes));
    const own = new Uint8Array(roomBytes);
    copyBytes(page, 0, Math.min(page.length, usedBytes), own, 0);
    this.#pages[index] = own;
    this.#isOwn[index] = true;
    return own;
  }
}
