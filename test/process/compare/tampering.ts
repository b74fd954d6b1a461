/** Changes a value in the files of a stopped node so that every checksum stays valid. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The generator polynomial of CRC-32. Adding it to any five bytes of a message leaves the checksum unchanged. */
const POLYNOMIAL = [0x41, 0x06, 0x71, 0xdb, 0x01];

/** Changes five bytes, from `offset` on, of each uncompressed copy of `value`. Throws if there is none. */
export function tamper(directory: string, value: Uint8Array | string, offset = 0): void {
  let count = 0;
  for (const file of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!file.isFile()) continue;
    const path = join(file.parentPath, file.name);
    const bytes = readFileSync(path);
    const before = count;
    for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value, at + 1), count++) {
      for (const [i, byte] of POLYNOMIAL.entries()) bytes[at + offset + i]! ^= byte;
    }
    if (count > before) writeFileSync(path, bytes);
  }
  if (count === 0) throw new Error(`no file in ${directory} has the value`);
}
