/** Conversions between bytes and Lua's strings, which have one character for each byte. */
import { slabBytes } from "../../core/bytes/slab-bytes.ts";

/** Up to this length a loop is faster than a call of Buffer. */
const SHORT_BYTES = 64;

export function writeString(text: string, into: Uint8Array, offset: number): void {
  if (text.length > SHORT_BYTES) Buffer.from(into.buffer, into.byteOffset + offset, text.length).write(text, "latin1");
  else for (let i = 0; i < text.length; i++) into[offset + i] = text.charCodeAt(i);
}

export function bytesOf(text: string): Uint8Array {
  const bytes = slabBytes(text.length);
  writeString(text, bytes, 0);
  return bytes;
}

export function sha1Of(text: string): string {
  return Bun.SHA1.hash(bytesOf(text), "hex");
}
