/**
 * Splits JSON lines and tables into lines, which end with LF, CRLF, CR or the input. A line that is too long is
 * dropped, except for an unpaired quote: the parser of tables needs it to find the end of a cell that spans several
 * lines.
 */
import { plainBytes } from "../../core/bytes/bytes.ts";
import {
  type InputRecord,
  type InputRecords,
  RECORD_BYTES_MAX,
  splitRecords,
  type Splitter,
  TOO_LONG,
} from "./input-record.ts";
import { unmarked } from "../text-encoding.ts";

const LF = 10;
const CR = 13;
const QUOTE = 0x22;

export function textLines(chunks: AsyncGenerator<Uint8Array>): InputRecords {
  return splitRecords(chunks, new LineSplitter());
}

class LineSplitter implements Splitter {
  #line = 1;
  #pieces: Uint8Array[] = [];
  #heldBytes = 0;
  /** The last chunk ended with a CR, so an LF at the start of this one belongs to it. */
  #endedWithCr = false;

  push(chunk: Uint8Array): InputRecord[] {
    const records: InputRecord[] = [];
    let start = this.#endedWithCr && chunk[0] === LF ? 1 : 0;
    if (chunk.length > 0) this.#endedWithCr = chunk.at(-1) === CR;
    let lf = endAt(chunk, LF, start);
    let cr = endAt(chunk, CR, start);
    while (lf < chunk.length || cr < chunk.length) {
      const end = Math.min(lf, cr);
      this.#hold(chunk.subarray(start, end));
      records.push(this.#take());
      start = end + (end === cr && lf === cr + 1 ? 2 : 1);
      if (lf < start) lf = endAt(chunk, LF, start);
      if (cr < start) cr = endAt(chunk, CR, start);
    }
    this.#hold(chunk.subarray(start));
    return records;
  }

  end(): InputRecord | null {
    return this.#heldBytes === 0 ? null : this.#take();
  }

  #hold(piece: Uint8Array): void {
    this.#heldBytes += piece.length;
    if (piece.length > 0) this.#pieces.push(piece);
    if (this.#heldBytes > RECORD_BYTES_MAX) this.#pieces = hasUnpairedQuote(this.#pieces) ? [Uint8Array.of(QUOTE)] : [];
  }

  /** Copies the line, so that it does not keep its chunk in memory. */
  #take(): InputRecord {
    const isTooLong = this.#heldBytes > RECORD_BYTES_MAX;
    const bytes = unmarked(plainBytes(Buffer.concat(this.#pieces)));
    const record = { line: this.#line, bytes, problem: isTooLong ? TOO_LONG : null };
    this.#line += 1;
    this.#pieces = [];
    this.#heldBytes = 0;
    return record;
  }
}

/** Returns the length if the byte is not found. */
function endAt(chunk: Uint8Array, byte: number, from: number): number {
  const found = chunk.indexOf(byte, from);
  return found < 0 ? chunk.length : found;
}

function hasUnpairedQuote(pieces: readonly Uint8Array[]): boolean {
  let count = 0;
  for (const piece of pieces) {
    for (let at = piece.indexOf(QUOTE); at >= 0; at = piece.indexOf(QUOTE, at + 1)) count += 1;
  }
  return count % 2 === 1;
}
