/** Short ASCII texts in messages, without a TextDecoder. */

/** Decodes short ASCII text, like most names; null if it needs a decoder. */
export function asciiText(bytes: Uint8Array): string | null {
  if (bytes.length > 24) return null;
  let made = "";
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i]!;
    if (byte >= 0x80) return null;
    made += String.fromCharCode(byte);
  }
  return made;
}

/** Whether the text is ASCII, and its bytes are at `start`. */
export function isAsciiAt(text: string, bytes: Uint8Array, start: number): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 0x80 || code !== bytes[start + i]) return false;
  }
  return true;
}
