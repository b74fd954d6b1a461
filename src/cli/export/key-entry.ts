/** A key with its value and expiry, as import, export and restore move it, and its forms as request and text. */
import { concatBytes, plainBytes, utf8 } from "../../core/bytes/bytes.ts";
import { escapeInvisible } from "../../core/text/visible-text.ts";
import { quotedKey, textIn } from "../../core/text/shown-bytes.ts";
import { shownTuple } from "../../core/text/tuple-format.ts";
import type { RdbPart } from "../../record/rdb/value-format.ts";

/** A part of a collection and its place (collection-parts.ts). A text tells why the collection ends unfinished. */
export interface Piece<Content = RdbPart | string> {
  readonly part: Content;
  readonly index: number;
  readonly isLast: boolean;
}

export interface KeyEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Milliseconds since 1970; 0: never. */
  readonly expiryMs: number;
  /** How much `expiryMs` may differ between two readings of a source that reports only the time left. */
  readonly expirySlackMs?: number;
  /** Only for a collection. The value is then the part as a payload of RESTORE. */
  readonly piece?: Piece;
}

/** An entry to store, or with a null value a key to delete. */
export type KeyWrite = Omit<KeyEntry, "value"> & {
  readonly value: Uint8Array | null;
  /** A command that takes key and value in place of SET. */
  readonly command?: string;
};

/** SET in RESP. The expiry is absolute, so the request can be sent at any time. */
export function setRequest({ key, value, expiryMs }: KeyEntry): Uint8Array {
  const head = `*${expiryMs === 0 ? 3 : 5}\r\n$3\r\nSET\r\n$${key.length}\r\n`;
  const middle = `\r\n$${value.length}\r\n`;
  const tail = expiryMs === 0 ? "\r\n" : `\r\n$4\r\nPXAT\r\n$${String(expiryMs).length}\r\n${expiryMs}\r\n`;
  const request = Buffer.allocUnsafe(head.length + key.length + middle.length + value.length + tail.length);
  let offset = request.write(head, 0, "latin1");
  request.set(key, offset);
  offset += key.length + request.write(middle, offset + key.length, "latin1");
  request.set(value, offset);
  request.write(tail, offset + value.length, "latin1");
  return plainBytes(request);
}

// Any bytes as one line of visible text: `\xNN` is a byte, `\\` a backslash, and everything else UTF-8.

const SHOWN_BYTES_MAX = 100;

export function escapeBytes(bytes: Uint8Array): string {
  const text = textIn(bytes);
  if (text !== null) return escapeInvisible(text.replaceAll("\\", "\\\\"), (letter) => hexEscapes(utf8(letter)));
  const letters = Buffer.from(bytes).toString("latin1").replaceAll("\\", "\\\\");
  return letters.replace(/[^ -~]+/g, (run) => hexEscapes(plainBytes(Buffer.from(run, "latin1"))));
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
  if (shownTuple(key) !== null) return `key ${quotedKey(key)}`;
  return `key "${escapeBytes(key.subarray(0, SHOWN_BYTES_MAX))}${key.length > SHOWN_BYTES_MAX ? "…" : ""}"`;
}

function hexEscapes(bytes: Uint8Array): string {
  return bytes.toHex().replace(/../g, "\\x$&");
}
