/**
 * The pages that one command or a batch has made its own in one tree. The first change of a page copies it, and later
 * ones happen in place, in an array with room to grow. No stored version is touched, so dropping the tree undoes every
 * change. Any thread.
 */
import { copyBytes } from "../../core/bytes/bytes.ts";
import { scratchBytes } from "../../core/bytes/slab-bytes.ts";
import { OWNER_PAGE, withGap } from "../../record/collections/page-format.ts";
import { HEAD_BYTES, PAGE_BYTES } from "./balance.ts";

/** Stands for the root, which lies in the head. No page of a tree has this number. */
export const ROOT = OWNER_PAGE;

interface OwnPage {
  readonly room: Uint8Array;
  /** The start of `room`, as it was returned last. */
  page: Uint8Array;
}

export class OwnPages {
  readonly #byNumber = new Map<number, OwnPage>();

  /** Like `withGap` of page-format.ts, but the earlier results for this number may become invalid. */
  withGap(number: number, page: Uint8Array, start: number, end: number, gapBytes: number): Uint8Array {
    const length = page.length - (end - start) + gapBytes;
    const bytesMax = number === ROOT ? HEAD_BYTES : PAGE_BYTES;
    // A page that is too long will be split, which compares the pieces with its old content.
    if (length > bytesMax || end > page.length) return withGap(page, start, end, gapBytes);
    let own = this.#byNumber.get(number);
    // Most leaves of a large tree change once, so the first copy has no room.
    if (own === undefined) {
      const copy = withGap(page, start, end, gapBytes);
      this.#byNumber.set(number, { room: copy, page: copy });
      return copy;
    }
    if (own.page === page && length <= own.room.length) {
      if (length === page.length) return page;
      own.room.copyWithin(start + gapBytes, end, page.length);
    } else {
      if (length > own.room.length) {
        own = { room: scratchBytes(Math.min(2 * length, bytesMax)), page };
        this.#byNumber.set(number, own);
      }
      copyBytes(page, 0, start, own.room, 0);
      copyBytes(page, end, page.length, own.room, start + gapBytes);
    }
    own.page = own.room.subarray(0, length);
    return own.page;
  }
}
