/**
 * Bytes that are encrypted and authenticated as a whole, with AES-256-GCM: the keys of a data directory, and each file
 * of an encrypted backup. The checksum of the header tells a wrong key from damage.
 *
 *   offset  bytes
 *        0      4  magic "EVPE"
 *        4      4  format version, u32
 *        8      8  id of the key: HKDF of it, which does not reveal it
 *       16     16  random salt: key and nonce of GCM are HKDF(key, salt), so a key can seal any number of files
 *       32      4  CRC-32 of bytes 0–31
 *       36         ciphertext, then the tag of 16 bytes. The tag also covers the file's name
 */
import { concatBytes, equalBytes, plainBytes, utf8, viewOf } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { randomBytes } from "./master-key.ts";

const MAGIC = 0x45505645;
const VERSION = 1;
const HEADER_BYTES = 36;
const TAG_BYTES = 16;
export const SEAL_BYTES = HEADER_BYTES + TAG_BYTES;

export type SealProblem = "wrong key" | "newer format" | "damaged";

export function seal(key: Uint8Array, name: string, plain: Uint8Array): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  const view = viewOf(header);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, VERSION, true);
  header.set(derived(key, "key id", 8), 8);
  header.set(randomBytes(16), 16);
  view.setUint32(32, crc32(header.subarray(0, 32)), true);
  const cipher = nodeCrypto()
    .createCipheriv("aes-256-gcm", ...keyAndNonce(key, header))
    .setAAD(utf8(name));
  return concatBytes([header, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Whether the bytes begin with a sound header. */
export function isSealed(bytes: Uint8Array): boolean {
  if (bytes.length < SEAL_BYTES) return false;
  const view = viewOf(bytes);
  return view.getUint32(0, true) === MAGIC && view.getUint32(32, true) === crc32(bytes.subarray(0, 32));
}

export function unseal(key: Uint8Array, name: string, bytes: Uint8Array): Uint8Array | SealProblem {
  if (!isSealed(bytes)) return "damaged";
  if (viewOf(bytes).getUint32(4, true) > VERSION) return "newer format";
  if (!equalBytes(bytes.subarray(8, 16), derived(key, "key id", 8))) return "wrong key";
  const decipher = nodeCrypto().createDecipheriv("aes-256-gcm", ...keyAndNonce(key, bytes));
  decipher.setAAD(utf8(name)).setAuthTag(bytes.subarray(-TAG_BYTES));
  const plain = decipher.update(bytes.subarray(HEADER_BYTES, -TAG_BYTES));
  try {
    decipher.final();
    return plainBytes(plain);
  } catch {
    return "damaged";
  }
}

/** Independent bytes for each purpose. */
export function derived(key: Uint8Array, purpose: string, byteCount: number, salt: Uint8Array | "" = ""): Uint8Array {
  return new Uint8Array(nodeCrypto().hkdfSync("sha256", key, salt, `envelopedb ${purpose}`, byteCount));
}

function keyAndNonce(key: Uint8Array, header: Uint8Array): [Uint8Array, Uint8Array] {
  const bytes = derived(key, "seal", 44, header.subarray(16, 32));
  return [bytes.subarray(0, 32), bytes.subarray(32)];
}

/** Loaded at its first use, because that takes some milliseconds and most databases never need it. */
function nodeCrypto() {
  return process.getBuiltinModule("node:crypto");
}
