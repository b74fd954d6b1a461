/** Reads the first bytes of a stream, and then still provides the whole stream. */
import { plainBytes } from "../../core/bytes/bytes.ts";

export interface Peeked {
  /** At least as many bytes as requested, unless the stream is shorter. */
  readonly head: Uint8Array;
  readonly chunks: AsyncGenerator<Uint8Array>;
}

export async function peek(source: AsyncGenerator<Uint8Array>, byteCount: number): Promise<Peeked> {
  const seen: Uint8Array[] = [];
  let seenBytes = 0;
  while (seenBytes < byteCount) {
    const next = await source.next();
    if (next.done === true) break;
    seen.push(next.value);
    seenBytes += next.value.length;
  }
  const head = plainBytes(Buffer.concat(seen));
  async function* chunks(): AsyncGenerator<Uint8Array> {
    if (head.length > 0) yield head;
    yield* source;
  }
  return { head, chunks: chunks() };
}
