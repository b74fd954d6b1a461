/**
 * The arguments of one request: offsets into one array, so that a command on its way from socket to shard needs no
 * slices and strings. The parser owns and reuses the object; its content is valid until the parser continues.
 */
import { copyBytes, EMPTY_BYTES, text } from "../core/bytes/bytes.ts";
import { freeBytes } from "../core/bytes/slab-bytes.ts";
import { parseI64 } from "../core/text/integer.ts";

const ARGUMENTS_AT_FIRST = 8;
const FREED_AT_ONCE = 1024;

export class RequestArguments {
  bytes: Uint8Array = EMPTY_BYTES;
  count = 0;
  starts = new Int32Array(ARGUMENTS_AT_FIRST);
  ends = new Int32Array(ARGUMENTS_AT_FIRST);
  /** Memory of the offsets. */
  offsetBytes = this.starts.byteLength * 2;

  push(start: number, end: number): void {
    if (this.count === this.starts.length) this.#grow();
    this.starts[this.count] = start;
    this.ends[this.count] = end;
    this.count += 1;
  }

  /** Copies the arguments of another request from `first` on, for commands that contain a command. */
  take(request: RequestArguments, first: number): this {
    this.bytes = request.bytes;
    this.count = 0;
    for (let i = first; i < request.count; i++) this.push(request.starts[i]!, request.ends[i]!);
    return this;
  }

  /** The same arguments with their own bytes, which stay valid when the parser continues. */
  detached(): RequestArguments {
    const own = new RequestArguments();
    let byteCount = 0;
    for (let i = 0; i < this.count; i++) byteCount += this.byteCount(i);
    own.bytes = new Uint8Array(byteCount);
    let end = 0;
    for (let i = 0; i < this.count; i++) {
      copyBytes(this.bytes, this.starts[i]!, this.ends[i]!, own.bytes, end);
      own.push(end, end + this.byteCount(i));
      end += this.byteCount(i);
    }
    return own;
  }

  /** Moves all offsets after their bytes have been moved by this distance. */
  shift(distance: number): void {
    for (let i = 0; i < this.count; i++) {
      this.starts[i]! += distance;
      this.ends[i]! += distance;
    }
  }

  byteCount(index: number): number {
    return this.ends[index]! - this.starts[index]!;
  }

  /** A view, valid until the parser continues. */
  view(index: number): Uint8Array {
    return this.bytes.subarray(this.starts[index]!, this.ends[index]!);
  }

  /** A copy that may be overwritten. */
  copy(index: number): Uint8Array {
    return new Uint8Array(this.view(index));
  }

  text(index: number): string {
    return text(this.view(index));
  }

  /** The texts of the arguments from `first` on. */
  texts(first: number): string[] {
    return Array.from({ length: this.count - first }, (_, i) => this.text(first + i));
  }

  copies(first: number): Uint8Array[] {
    return Array.from({ length: this.count - first }, (_, i) => this.copy(first + i));
  }

  /** Lower-case text, for options and subcommands. */
  word(index: number): string {
    return this.text(index).toLowerCase();
  }

  /** The argument as a 64-bit integer in canonical decimal form, or null. */
  integer(index: number): bigint | null {
    return parseI64(this.bytes, this.starts[index]!, this.ends[index]!);
  }

  /** Drops the reference to the bytes, which may be a whole network chunk, and large offset arrays. */
  clear(): void {
    this.count = 0;
    this.bytes = EMPTY_BYTES;
    if (this.starts.length === ARGUMENTS_AT_FIRST) return;
    this.#freeOffsets();
    this.starts = new Int32Array(ARGUMENTS_AT_FIRST);
    this.ends = new Int32Array(ARGUMENTS_AT_FIRST);
    this.offsetBytes = this.starts.byteLength * 2;
  }

  #grow(): void {
    const starts = new Int32Array(this.starts.length * 2);
    const ends = new Int32Array(this.starts.length * 2);
    starts.set(this.starts);
    ends.set(this.ends);
    this.#freeOffsets();
    this.starts = starts;
    this.ends = ends;
    this.offsetBytes = this.starts.byteLength * 2;
  }

  #freeOffsets(): void {
    if (this.starts.length < FREED_AT_ONCE) return;
    freeBytes(this.starts);
    freeBytes(this.ends);
  }
}
