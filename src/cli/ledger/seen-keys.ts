/**
 * The keys that a check has met, in at most 32 bytes for each. A key is known by its SHA-256: one byte chooses a table
 * with linear probing, and 95 further bits are stored there.
 */
import { viewOf } from "../../core/bytes/bytes.ts";
import { sha256 } from "../../core/bytes/sha256.ts";

const SLOT_WORDS = 3;
const FIRST_SLOTS = 16;
const LOAD_MAX = 0.75;

export class SeenKeys {
  readonly #tables = Array.from({ length: 256 }, () => ({ count: 0, words: new Int32Array(FIRST_SLOTS * SLOT_WORDS) }));

  /** False if the key was added before. */
  add(key: Uint8Array): boolean {
    const hash = viewOf(sha256(key));
    const table = this.#tables[hash.getUint8(12)]!;
    if (!insert(table.words, hash.getInt32(0) | 1, hash.getInt32(4), hash.getInt32(8))) return false;
    table.count += 1;
    if (table.count * SLOT_WORDS > table.words.length * LOAD_MAX) table.words = doubled(table.words);
    return true;
  }
}

/** The first word is 0 only in a free slot. False if the table has these words already. */
function insert(words: Int32Array, first: number, second: number, third: number): boolean {
  let at = ((second >>> 0) * SLOT_WORDS) % words.length;
  for (; words[at] !== 0; at = (at + SLOT_WORDS) % words.length) {
    if (words[at] === first && words[at + 1] === second && words[at + 2] === third) return false;
  }
  words.set([first, second, third], at);
  return true;
}

function doubled(words: Int32Array): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(2 * words.length);
  for (let at = 0; at < words.length; at += SLOT_WORDS) {
    if (words[at] !== 0) insert(larger, words[at]!, words[at + 1]!, words[at + 2]!);
  }
  return larger;
}
