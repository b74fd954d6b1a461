/** Any bytes as one line of visible text: `\xNN` is a byte, `\\` a backslash, and everything else UTF-8. */
import { concatBytes, utf8 } from "../../core/bytes/bytes.ts";
import { escapeInvisible } from "../../core/text/visible-text.ts";
import { strictText } from "../text-encoding.ts";

const SHOWN_BYTES_MAX = 100;

export function escapeBytes(bytes: Uint8Array): string {
  const text = strictText(bytes);
  if (text !== null) return escapeInvisible(text.replaceAll("\\", "\\\\"), (letter) => hexEscapes(utf8(letter)));
  const letters = Buffer.from(bytes).toString("latin1").replaceAll("\\", "\\\\");
  return letters.replace(/[^ -~]+/g, (run) => hexEscapes(Buffer.from(run, "latin1")));
}

/** Null if a backslash begins no escape. */
export function unescapeBytes(text: string): Uint8Array | null {
  const pieces: Uint8Array[] = [];
  for (const [piece, hex] of text.matchAll(/[^\\]+|\\x([0-9a-fA-F]{2})|\\\\?/g)) {
    if (piece === "\\") return null;
    pieces.push(hex === undefined ? utf8(piece === "\\\\" ? "\\" : piece) : Uint8Array.fromHex(hex));
  }
  return concatBytes(pieces);
}

/** A key for a message. */
export function shownKey(key: Uint8Array): string {
  return `key "${escapeBytes(key.subarray(0, SHOWN_BYTES_MAX))}${key.length > SHOWN_BYTES_MAX ? "…" : ""}"`;
}

function hexEscapes(bytes: Uint8Array): string {
  return bytes.toHex().replace(/../g, "\\x$&");
}
