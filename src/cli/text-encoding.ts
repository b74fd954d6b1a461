/**
 * Converts text of any encoding to UTF-8. A byte-order mark identifies the encoding, and so do the zero bytes of
 * UTF-16. Anything else is UTF-8 unless the user sets another encoding. UTF-8 passes unchanged and is checked record by
 * record, so that one invalid line does not end an import.
 */
import { EnvelopeError } from "../core/errors.ts";
import { peek } from "./import/peek.ts";

const HEAD_BYTES = 4;
const UTF8_MARK = [0xef, 0xbb, 0xbf] as const;
const UTF32_MARKS = ["fffe0000", "0000feff"];

/** Throws INVALID_ARGUMENT for an unknown encoding. */
export async function* utf8Chunks(
  source: AsyncGenerator<Uint8Array>,
  encoding: string | null,
): AsyncGenerator<Uint8Array> {
  const { head, chunks } = await peek(source, HEAD_BYTES);
  if (UTF32_MARKS.includes(head.subarray(0, HEAD_BYTES).toHex())) {
    throw new EnvelopeError("INVALID_ARGUMENT", "the input is UTF-32: save it as UTF-8");
  }
  const found = markedEncoding(head) ?? decoderName(encoding ?? "utf-8");
  if (found === "utf-8") return yield* withoutMark(chunks);
  const decoder = decoderOf(found);
  const encoder = new TextEncoder();
  try {
    for await (const chunk of chunks) yield encoder.encode(decoder.decode(chunk, { stream: true }));
    yield encoder.encode(decoder.decode());
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    throw new EnvelopeError("CORRUPTION", `the input is not ${found} throughout: ${cause.message}`);
  }
}

export const NOT_UTF8 = "not UTF-8: name the encoding of the file, for instance --encoding latin1 or windows-1252";

/** The runtime supports more encodings than its type declarations. */
function decoderOf(label: string): TextDecoder {
  return new TextDecoder(label as "utf-8", { fatal: true });
}

function decoderName(label: string): string {
  try {
    return decoderOf(label).encoding;
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new EnvelopeError(
      "INVALID_ARGUMENT",
      `--encoding ${label} is not known; for instance utf-8, latin1, shift_jis`,
    );
  }
}

/** Text begins with a byte-order mark, or with a character below 256: then one of its two bytes in UTF-16 is zero. */
function markedEncoding([first, second, third]: Uint8Array): string | null {
  if (first === UTF8_MARK[0] && second === UTF8_MARK[1] && third === UTF8_MARK[2]) return "utf-8";
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && second !== undefined)) return "utf-16be";
  return null;
}

async function* withoutMark(chunks: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
  let isFirst = true;
  for await (const chunk of chunks) {
    yield isFirst ? unmarked(chunk) : chunk;
    isFirst = false;
  }
}

/** Files joined by `cat` also have marks in the middle, each at the start of a line. */
export function unmarked(bytes: Uint8Array): Uint8Array {
  return UTF8_MARK.every((byte, i) => bytes[i] === byte) ? bytes.subarray(UTF8_MARK.length) : bytes;
}
