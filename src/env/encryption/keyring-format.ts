/**
 * `keys.meta`: the data keys of an encrypted directory, sealed with the master key (sealed-format.ts). Nothing can be
 * read without this file, so it consists of two copies of equal length. The sealed content:
 *
 *   0   1   1 while `rekey` converts from or to plain files, otherwise 0
 *   1       one or two data keys, the newest first: 8 bytes of id, 32 of secret. Two: `rekey` changes the key
 */
import { concatBytes, equalBytes } from "../../core/bytes/bytes.ts";
import type { DataKey } from "../disk.ts";
import { randomBytes } from "./master-key.ts";
import { KEY_ID_BYTES } from "./encrypted-file-format.ts";
import { seal, type SealProblem, unseal } from "./sealed-format.ts";

export const KEYRING_FILE = "keys.meta";
const ENTRY_BYTES = KEY_ID_BYTES + 32;

export interface Keyring {
  readonly keys: readonly DataKey[];
  readonly hasPlainFiles: boolean;
}

export function newDataKey(random = randomBytes): DataKey {
  return keyOf(random(ENTRY_BYTES));
}

export function encodeKeyring({ keys, hasPlainFiles }: Keyring, masterKey: Uint8Array): Uint8Array {
  const content = concatBytes([
    Uint8Array.of(Number(hasPlainFiles)),
    ...keys.flatMap(({ id, secret }) => [id, secret]),
  ]);
  const copy = seal(masterKey, KEYRING_FILE, content);
  return concatBytes([copy, copy]);
}

export function decodeKeyring(file: Uint8Array, masterKey: Uint8Array): Keyring | SealProblem {
  const middle = file.length >>> 1;
  const first = unseal(masterKey, KEYRING_FILE, file.subarray(0, middle));
  const content = first === "damaged" ? unseal(masterKey, KEYRING_FILE, file.subarray(middle)) : first;
  if (typeof content === "string") return content;
  const keys: DataKey[] = [];
  for (let start = 1; start < content.length; start += ENTRY_BYTES) keys.push(keyOf(content.subarray(start)));
  return { keys, hasPlainFiles: content[0] === 1 };
}

export function areCopiesEqual(file: Uint8Array): boolean {
  return equalBytes(file.subarray(0, file.length >>> 1), file.subarray(file.length >>> 1));
}

function keyOf(entry: Uint8Array): DataKey {
  const bytes = Uint8Array.from(entry.subarray(0, ENTRY_BYTES));
  return { id: bytes.subarray(0, KEY_ID_BYTES), secret: bytes.subarray(KEY_ID_BYTES) };
}
