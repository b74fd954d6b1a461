/** Reads commands from a pipe: one per line, as bytes. LF or CRLF ends a line; all other bytes may occur in values. */
import { EnvelopeError } from "../../core/errors.ts";

const LINE_BYTES_MAX = 64 * 1024 * 1024;
const LF = 10;
const CR = 13;

export async function* commandLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let pieces: Uint8Array[] = [];
  let heldBytes = 0;
  for await (const chunk of input) {
    let start = 0;
    for (let end = chunk.indexOf(LF); end >= 0; end = chunk.indexOf(LF, start)) {
      pieces.push(chunk.subarray(start, end));
      yield joined(pieces);
      pieces = [];
      heldBytes = 0;
      start = end + 1;
    }
    pieces.push(chunk.subarray(start));
    heldBytes += chunk.length - start;
    if (heldBytes > LINE_BYTES_MAX)
      throw new EnvelopeError("TOO_LARGE", `a line is longer than ${LINE_BYTES_MAX} bytes`);
  }
  if (heldBytes > 0) yield joined(pieces);
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const line = Buffer.concat(pieces);
  return line.at(-1) === CR ? line.subarray(0, -1) : line;
}
