/**
 * A queue of received chunks. A client that sends a few bytes at a time while its requests wait would produce one chunk
 * for each. Small chunks are joined with the last one, so that their memory is close to their length.
 *
 *   ├ chunk ┤├ chunk ┤├ chunk ┤├ small, small, small …      ┤
 *    first                      joined, with room for more
 */
import { EMPTY_BYTES } from "../core/bytes/bytes.ts";

const SMALL_BYTES_MAX = 4096;
const JOINED_BYTES = 32 * 1024;
/** Number of removed chunks at the front after which the array is compacted. */
const LEFT_MAX = 1024;

export class ChunkQueue {
  /** Total of all chunks. */
  byteCount = 0;
  readonly #chunks: Uint8Array[] = [];
  #first = 0;
  /** Used bytes of the last chunk if it has room for more; otherwise 0. */
  #joinedBytes = 0;

  /** Adds a chunk, which now belongs to the queue. */
  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    const isJoined = chunk.length <= SMALL_BYTES_MAX && this.byteCount > 0;
    this.byteCount += chunk.length;
    if (isJoined) this.#join(chunk);
    else {
      this.#seal();
      this.#chunks.push(chunk);
    }
  }

  /** Removes the oldest chunk; null if there is none. */
  shift(): Uint8Array | null {
    if (this.byteCount === 0) return null;
    if (this.#first === this.#chunks.length - 1) this.#seal();
    const chunk = this.#chunks[this.#first]!;
    this.#chunks[this.#first] = EMPTY_BYTES;
    this.#first += 1;
    this.byteCount -= chunk.length;
    if (this.byteCount === 0) {
      this.#chunks.length = 0;
      this.#first = 0;
    } else if (this.#first === LEFT_MAX) {
      this.#chunks.splice(0, LEFT_MAX);
      this.#first = 0;
    }
    return chunk;
  }

  #join(chunk: Uint8Array): void {
    if (this.#joinedBytes === 0 || this.#joinedBytes + chunk.length > JOINED_BYTES) {
      this.#seal();
      this.#chunks.push(new Uint8Array(JOINED_BYTES));
    }
    this.#chunks[this.#chunks.length - 1]!.set(chunk, this.#joinedBytes);
    this.#joinedBytes += chunk.length;
  }

  /** Closes the last chunk for joining and frees its spare room. */
  #seal(): void {
    if (this.#joinedBytes === 0) return;
    const last = this.#chunks.length - 1;
    this.#chunks[last] = this.#chunks[last]!.slice(0, this.#joinedBytes);
    this.#joinedBytes = 0;
  }
}
