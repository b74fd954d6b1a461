/**
 * AES-256-XTS (IEEE 1619) on top of ECB, because Bun has no XTS. A data unit has 4096 bytes, and its number is its
 * position divided by that. Only whole blocks of 16 bytes are processed, so there is no ciphertext stealing:
 *
 *   mask(unit, j) = AES(key2, unit) · αʲ in GF(2¹²⁸)        stored = AES(key1, plain ⊕ mask) ⊕ mask
 *
 * Each block thus depends on its own position alone, and any range of blocks can be read or written by itself. Words
 * are little-endian, as on all supported processors. Any thread; objects are not shared between threads.
 */
import type { Cipheriv, Decipheriv } from "node:crypto";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { assert } from "../../core/assert.ts";

export const XTS_KEY_BYTES = 64;
export const CIPHER_BLOCK_BYTES = 16;
const UNIT_BYTES = 4096;
const BLOCKS_PER_UNIT = UNIT_BYTES / CIPHER_BLOCK_BYTES;
/** Bytes of one call of AES. They stay in the processor's cache together with their masks. */
const PIECE_BYTES = 32 * 1024;

const masks = new Int32Array(PIECE_BYTES / 4);
const masked = new Int32Array(PIECE_BYTES / 4);
const maskedBytes = new Uint8Array(masked.buffer);
const unitNumbers = new Uint32Array(4 * (PIECE_BYTES / UNIT_BYTES + 1));

export class Xts {
  readonly #encryption: Cipheriv;
  readonly #decryption: Decipheriv;
  readonly #tweaks: Cipheriv;

  constructor(key: Uint8Array) {
    assert(key.length === XTS_KEY_BYTES, "XTS has two keys of 256 bits");
    const { createCipheriv, createDecipheriv } = process.getBuiltinModule("node:crypto");
    this.#encryption = createCipheriv("aes-256-ecb", key.subarray(0, 32), null).setAutoPadding(false);
    this.#decryption = createDecipheriv("aes-256-ecb", key.subarray(0, 32), null).setAutoPadding(false);
    this.#tweaks = createCipheriv("aes-256-ecb", key.subarray(32), null).setAutoPadding(false);
  }

  /** Encrypts in place the blocks that lie at `position`. The words are those of whole blocks. */
  encrypt(words: Int32Array, position: number): void {
    this.#run(words, position, this.#encryption, false);
  }

  /** The reverse of `encrypt`. A stored block of zeros was never written, as in a hole of a file, and stays zeros. */
  decrypt(words: Int32Array, position: number): void {
    this.#run(words, position, this.#decryption, true);
  }

  #run(words: Int32Array, position: number, aes: Cipheriv | Decipheriv, keepsZeros: boolean): void {
    assert(words.length % 4 === 0 && position % CIPHER_BLOCK_BYTES === 0, "XTS works on whole blocks");
    for (let start = 0; start < words.length; start += masks.length) {
      const count = Math.min(masks.length, words.length - start);
      const at = position + 4 * start;
      const firstBlock = (at % UNIT_BYTES) / CIPHER_BLOCK_BYTES;
      mask(words, start, count, this.#tweaksOf(at, 4 * count), firstBlock);
      unmask(words, start, count, wordsOf(plainBytes(aes.update(maskedBytes.subarray(0, 4 * count)))), keepsZeros);
    }
  }

  /** The first mask of each unit that the range touches. */
  #tweaksOf(position: number, byteCount: number): Int32Array {
    const first = Math.floor(position / UNIT_BYTES);
    const count = Math.ceil((position + byteCount) / UNIT_BYTES) - first;
    for (let i = 0; i < count; i++) {
      unitNumbers[4 * i] = first + i;
      unitNumbers[4 * i + 1] = (first + i) / 2 ** 32;
    }
    return wordsOf(plainBytes(this.#tweaks.update(new Uint8Array(unitNumbers.buffer, 0, count * CIPHER_BLOCK_BYTES))));
  }
}

/** Fills `masks`, and `masked` with the words under them. */
function mask(words: Int32Array, start: number, count: number, tweaks: Int32Array, firstBlock: number): void {
  let i = -4 * firstBlock;
  for (let unit = 0; i < count; unit += 4) {
    let a = tweaks[unit]!;
    let b = tweaks[unit + 1]!;
    let c = tweaks[unit + 2]!;
    let d = tweaks[unit + 3]!;
    for (const end = Math.min(count, i + 4 * BLOCKS_PER_UNIT); i < end; i += 4) {
      if (i >= 0) {
        masks[i] = a;
        masks[i + 1] = b;
        masks[i + 2] = c;
        masks[i + 3] = d;
        masked[i] = words[start + i]! ^ a;
        masked[i + 1] = words[start + i + 1]! ^ b;
        masked[i + 2] = words[start + i + 2]! ^ c;
        masked[i + 3] = words[start + i + 3]! ^ d;
      }
      // Multiplies by α: a shift by one bit, modulo x¹²⁸ + x⁷ + x² + x + 1.
      const reduction = (d >> 31) & 0x87;
      d = (d << 1) | (c >>> 31);
      c = (c << 1) | (b >>> 31);
      b = (b << 1) | (a >>> 31);
      a = (a << 1) ^ reduction;
    }
  }
}

function unmask(words: Int32Array, start: number, count: number, result: Int32Array, keepsZeros: boolean): void {
  for (let i = 0, to = start; i < count; i += 4, to += 4) {
    if (keepsZeros && words[to] === 0 && (words[to + 1]! | words[to + 2]! | words[to + 3]!) === 0) continue;
    words[to] = result[i]! ^ masks[i]!;
    words[to + 1] = result[i + 1]! ^ masks[i + 1]!;
    words[to + 2] = result[i + 2]! ^ masks[i + 2]!;
    words[to + 3] = result[i + 3]! ^ masks[i + 3]!;
  }
}

function wordsOf(bytes: Uint8Array): Int32Array {
  return new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4);
}
