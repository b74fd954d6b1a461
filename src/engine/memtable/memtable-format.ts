/**
 * The memory of one memtable: an arena in a SharedArrayBuffer, written by one thread and read by any without a lock.
 * Addresses are word offsets (4 bytes) from the arena's start. Word 0 is never a target, so 0 means "none".
 *
 *     word  words
 *        0      1  unused
 *        1      1  1 if the arena has a key: a search of an empty one skips the directory   atomic
 *        2     14  unused
 *       16     18  the head: a node without a key, its tower MAX_HEIGHT high
 *       34      D  hash directory: D slots, a power of two, about 1/16 of the arena
 *   34 + D         nodes and versions in the order of their insertion, up to the end of the arena
 *
 *   node (one for each user key, at an even word)
 *        0      1  bucket id
 *        1      2  the first 8 key bytes, zero-padded: two big-endian u32, each with its top bit flipped, so that the
 *                  order of signed numbers is the order of the bytes
 *        3      1  key bytes in the low 24 bits, height of the tower in the high 8
 *        4      1  newest version                                                  atomic
 *        5      1  for the writer only: words of the newest version if it has no older one, else 0
 *        6  height tower: the next node on each level, level 0 first               atomic
 *                  the key, padded to a word
 *
 *   version
 *        0      1  next older version of the same key                              atomic
 *        1      2  stamp: high, low
 *        3      1  origin node in the low 16 bits, kind in the next 8
 *        4      2  expiry: low, high
 *        6      1  value bytes
 *        7         the value, padded to a word
 *
 *   directory slot                                                                 atomic
 *        the low bits: half the word offset of a node; the bits above: those of the key's hash, so that a probe rarely
 *        reads another key's node. A key's probe starts at slot hash modulo D and continues to the next empty slot.
 *
 * Only words marked atomic change after readers can reach them. A version or node is written completely and then
 * published by one Atomics.store of the word that leads to it. A reader that follows this word by Atomics.load sees all
 * of it. Nothing is removed before `reset`, and no reader may use the arena then (see memtable-set.ts).
 */
import { assert } from "../../core/assert.ts";

export const MAX_HEIGHT = 12;

export const NODE_BUCKET = 0;
export const NODE_PREFIX = 1;
export const NODE_SHAPE = 3;
export const NODE_VERSIONS = 4;
export const NODE_ALONE = 5;
export const NODE_TOWER = 6;
/** Offset into a node that is on its key's cache line. A node with its first version is longer. */
export const WARM_WORDS = 12;

export const VERSION_OLDER = 0;
export const VERSION_STAMP = 1;
export const VERSION_ORIGIN = 3;
export const VERSION_EXPIRY = 4;
export const VERSION_VALUE_BYTES = 6;
export const VERSION_VALUE = 7;

export const HAS_KEYS = 1;
export const HEAD = 16;
export const DIRECTORY = 34;

const TWO_32 = 0x1_0000_0000;
const ARENA_BYTES_MIN = 4096;
const ARENA_BYTES_MAX = 2 ** 31;
/**
 * Bytes of the arena per slot. A node and its version take 60 bytes besides key and value. The directory accepts keys
 * for 7/8 of its slots, so it is full before the arena only if keys and values have a few bytes.
 */
const ARENA_BYTES_PER_SLOT = 64;

/** The division of an arena. */
export interface ArenaShape {
  /** Number of slots − 1. */
  readonly slotMask: number;
  /** Mask for the node part of a slot. */
  readonly nodeMask: number;
  /** First word after the directory. */
  readonly firstWord: number;
  readonly wordCount: number;
}

export function arenaShape(arenaBytes: number): ArenaShape {
  assert(arenaBytes >= ARENA_BYTES_MIN && arenaBytes <= ARENA_BYTES_MAX, "an arena has 4 KiB to 2 GiB");
  // The last word of 2 GiB stays unused, so that all byte offsets, including the end, are positive i32.
  const wordCount = Math.min(arenaBytes >>> 2, 2 ** 29 - 1);
  const slotCount = 2 ** Math.floor(Math.log2(arenaBytes / ARENA_BYTES_PER_SLOT));
  const nodeBits = 32 - Math.clz32((wordCount - 1) >>> 1);
  return { slotMask: slotCount - 1, nodeMask: 2 ** nodeBits - 1, firstWord: DIRECTORY + slotCount, wordCount };
}

/** Four key bytes from `start` as a signed number with the same order. Missing bytes count as zero. */
export function prefixWord(key: Uint8Array, start: number, end: number): number {
  const left = end - start;
  if (left >= 4) {
    return ((key[start]! << 24) | (key[start + 1]! << 16) | (key[start + 2]! << 8) | key[start + 3]!) ^ 0x8000_0000;
  }
  let word = 0;
  for (let i = 0; i < left; i++) word |= key[start + i]! << (24 - 8 * i);
  return word ^ 0x8000_0000;
}

/**
 * Loads the four cache lines from a node on at once, instead of one after the other: its key, and usually its first
 * version. Use the meaningless result, so that the loads are not optimized away.
 */
export function warmNode(words: Int32Array, node: number): number {
  return node + 48 < words.length ? words[node]! ^ words[node + 16]! ^ words[node + 32]! ^ words[node + 48]! : 0;
}

/** Offset of a node's key in the arena. */
export function nodeKeyStart(words: Int32Array, node: number): number {
  return (node + NODE_TOWER + (words[node + NODE_SHAPE]! >>> 24)) << 2;
}

export function nodeKeyBytes(words: Int32Array, node: number): number {
  return words[node + NODE_SHAPE]! & 0xff_ffff;
}

/** Negative if the node sorts before (bucket, key), positive if after. `high` and `low` are the key's prefix words. */
export function compareNode(
  words: Int32Array,
  bytes: Uint8Array,
  node: number,
  bucket: number,
  prefixHigh: number,
  prefixLow: number,
  key: Uint8Array,
  keyStart: number,
  keyEnd: number,
): number {
  const nodeBucket = words[node + NODE_BUCKET]!;
  if (nodeBucket !== (bucket | 0)) return (nodeBucket >>> 0) - bucket;
  const high = words[node + NODE_PREFIX]!;
  if (high !== prefixHigh) return high - prefixHigh;
  const low = words[node + NODE_PREFIX + 1]!;
  if (low !== prefixLow) return low - prefixLow;
  const nodeBytes = nodeKeyBytes(words, node);
  const keyBytes = keyEnd - keyStart;
  const shared = Math.min(nodeBytes, keyBytes);
  const start = nodeKeyStart(words, node);
  for (let i = 8; i < shared; i++) {
    const difference = bytes[start + i]! - key[keyStart + i]!;
    if (difference !== 0) return difference;
  }
  return nodeBytes - keyBytes;
}

/** Negative if the key of `node` sorts before that of `other`. */
export function compareNodes(words: Int32Array, bytes: Uint8Array, node: number, other: number): number {
  const start = nodeKeyStart(words, other);
  const bucket = words[other + NODE_BUCKET]! >>> 0;
  const high = words[other + NODE_PREFIX]!;
  const low = words[other + NODE_PREFIX + 1]!;
  return compareNode(words, bytes, node, bucket, high, low, bytes, start, start + nodeKeyBytes(words, other));
}

/** Whether the node belongs to (bucket, key). */
export function isNodeOf(
  words: Int32Array,
  bytes: Uint8Array,
  node: number,
  bucket: number,
  key: Uint8Array,
  keyStart: number,
  keyEnd: number,
): boolean {
  const keyBytes = keyEnd - keyStart;
  if (nodeKeyBytes(words, node) !== keyBytes || words[node + NODE_BUCKET]! !== (bucket | 0)) return false;
  const start = nodeKeyStart(words, node);
  for (let i = 0; i < keyBytes; i++) if (bytes[start + i]! !== key[keyStart + i]!) return false;
  return true;
}

/**
 * Compares a version with a stamp and origin. Positive if the version is newer, which places it earlier in its chain;
 * zero if it is the same write.
 */
export function compareVersionAge(
  words: Int32Array,
  version: number,
  stampHigh: number,
  stampLow: number,
  origin: number,
): number {
  const high = words[version + VERSION_STAMP]! >>> 0;
  if (high !== stampHigh) return high - stampHigh;
  const low = words[version + VERSION_STAMP + 1]! >>> 0;
  if (low !== stampLow) return low - stampLow;
  return (words[version + VERSION_ORIGIN]! & 0xffff) - origin;
}

export function versionExpiry(words: Int32Array, version: number): number {
  const high = words[version + VERSION_EXPIRY + 1]! >>> 0;
  const low = words[version + VERSION_EXPIRY]! >>> 0;
  return high === 0 ? low : high * TWO_32 + low;
}
