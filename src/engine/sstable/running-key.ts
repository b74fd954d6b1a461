/**
 * The current table key (block-format.ts) of a sequence of versions. Moving to the next key compares and copies in one
 * pass, and copies only the bytes that differ. One thread.
 */
import { BUCKET_BYTES, writeTableKey } from "./block-format.ts";
import { copyWithRoom } from "../../core/bytes/bytes.ts";

export class RunningKey {
  bytes = new Uint8Array(256);
  /** 0 before the first key. */
  byteCount = 0;
  /** Length of the common prefix with the previous key. */
  sharedBytes = 0;
  #bucket = -1;
  #view = this.bytes;

  /** Positive if the new key sorts after the previous one, zero if they are equal. */
  moveTo(bucket: number, key: Uint8Array): number {
    const before = this.byteCount;
    const end = BUCKET_BYTES + key.length;
    if (end > this.bytes.length) this.#view = this.bytes = copyWithRoom(this.bytes, 2 * end);
    const bytes = this.bytes;
    this.byteCount = end;
    if (bucket !== this.#bucket) {
      const byBucket = bucket - this.#bucket;
      this.sharedBytes = before === 0 ? 0 : Math.clz32(bucket ^ this.#bucket) >>> 3;
      this.#bucket = bucket;
      writeTableKey(bytes, bucket, key);
      return byBucket;
    }
    const limit = Math.min(before, end);
    let i = BUCKET_BYTES;
    while (i < limit && bytes[i] === key[i - BUCKET_BYTES]) i++;
    this.sharedBytes = i;
    const order = i < limit ? key[i - BUCKET_BYTES]! - bytes[i]! : end - before;
    for (; i < end; i++) bytes[i] = key[i - BUCKET_BYTES]!;
    return order;
  }

  /** A view, valid until the next move. Keys of one length share it. */
  view(): Uint8Array {
    if (this.#view.length !== this.byteCount) this.#view = this.bytes.subarray(0, this.byteCount);
    return this.#view;
  }
}
