/**
 * The companion space of a ledger (core/companions.ts). The values themselves lie in the bucket, under their keys.
 * Numbers are big-endian, so that keys sort by them.
 *
 *   key                          value
 *   "b", u64 number              block:  hash of the previous block, root up to the block's end, u64 time
 *   "k", key                     the first 8 bytes of the hash of the key's record, u64 its number
 *   "n", u8 level, u64 index     the hash of the 2^level records from index * 2^level on; only for upper levels
 *   "r", u64 number              record: u64 time, SHA-256 of the value, key
 *
 *   hash of a record   SHA-256(0x00, record)                 as in RFC 9162
 *   hash of a node     SHA-256(0x01, left, right)
 *   hash of a block    SHA-256(0x02, u64 number, block)      the first block follows 32 zeros
 *
 * A time is in milliseconds since 1970. Any thread.
 */
import { copyBytes } from "../../core/bytes/bytes.ts";
import { HASH_BYTES, sha256 } from "../../core/bytes/sha256.ts";
import { slabBytes } from "../../core/bytes/slab-bytes.ts";

export const LedgerPart = { block: 0x62, key: 0x6b, node: 0x6e, record: 0x72 } as const;
/** The lowest key of the space, and one above all its keys. */
export const LEDGER_BOUNDS = [Uint8Array.of(LedgerPart.block), Uint8Array.of(LedgerPart.record + 1)] as const;
/** Nodes from this level up are stored. A lower one is computed from at most eight records. */
export const STORED_LEVEL_MIN = 4;
export const NO_BLOCK = new Uint8Array(HASH_BYTES);

const NUMBER_BYTES = 8;
const RECORD_HEAD_BYTES = NUMBER_BYTES + HASH_BYTES;
const BLOCK_BYTES = 2 * HASH_BYTES + NUMBER_BYTES;
const Domain = { record: 0, node: 1, block: 2 } as const;
const NODE = new Uint8Array(1 + 2 * HASH_BYTES).fill(Domain.node, 0, 1);

export interface RecordFields {
  readonly timeMs: number;
  readonly valueHash: Uint8Array;
  readonly key: Uint8Array;
}

export interface BlockFields {
  readonly previous: Uint8Array;
  readonly root: Uint8Array;
  readonly timeMs: number;
}

export function recordKey(number: number): Uint8Array {
  return numbered(LedgerPart.record, number);
}

export function blockKey(number: number): Uint8Array {
  return numbered(LedgerPart.block, number);
}

export function numberKey(key: Uint8Array): Uint8Array {
  return prefixed(LedgerPart.key, key);
}

export function nodeKey(level: number, index: number): Uint8Array {
  return prefixed(LedgerPart.node, numbered(level, index));
}

/** The records below the node of this key: from `from` up to, and without, `to`. */
export function subtreeOf(key: Uint8Array): { readonly from: number; readonly to: number } {
  const count = 2 ** key[1]!;
  return { from: lastNumberIn(key) * count, to: (lastNumberIn(key) + 1) * count };
}

/** With the part of the hash, a check can name a changed record before any node or block covers it. */
export function encodeNumber(number: number, hash: Uint8Array): Uint8Array {
  const entry = setNumber(slabBytes(2 * NUMBER_BYTES), NUMBER_BYTES, number);
  copyBytes(hash, 0, NUMBER_BYTES, entry, 0);
  return entry;
}

/** The u64 at the end of a key or value. */
export function lastNumberIn(bytes: Uint8Array): number {
  return numberAt(bytes, bytes.length - NUMBER_BYTES);
}

export function encodeRecord({ timeMs, valueHash, key }: RecordFields): Uint8Array {
  const record = setNumber(slabBytes(RECORD_HEAD_BYTES + key.length), 0, timeMs);
  copyBytes(valueHash, 0, HASH_BYTES, record, NUMBER_BYTES);
  copyBytes(key, 0, key.length, record, RECORD_HEAD_BYTES);
  return record;
}

/** The fields are views. Those of a record that was cut are short, and match no value. */
export function decodeRecord(record: Uint8Array): RecordFields {
  const valueHash = record.subarray(NUMBER_BYTES, RECORD_HEAD_BYTES);
  return { timeMs: numberAt(record, 0), valueHash, key: record.subarray(RECORD_HEAD_BYTES) };
}

export function encodeBlock({ previous, root, timeMs }: BlockFields): Uint8Array {
  const block = setNumber(new Uint8Array(BLOCK_BYTES), 2 * HASH_BYTES, timeMs);
  block.set(previous, 0);
  block.set(root, HASH_BYTES);
  return block;
}

/** The fields are views. */
export function decodeBlock(block: Uint8Array): BlockFields {
  const root = block.subarray(HASH_BYTES, 2 * HASH_BYTES);
  return { previous: block.subarray(0, HASH_BYTES), root, timeMs: numberAt(block, 2 * HASH_BYTES) };
}

export function recordHash(record: Uint8Array): Uint8Array {
  return sha256(prefixed(Domain.record, record), slabBytes(HASH_BYTES));
}

export function nodeHash(left: Uint8Array, right: Uint8Array): Uint8Array {
  copyBytes(left, 0, HASH_BYTES, NODE, 1);
  copyBytes(right, 0, HASH_BYTES, NODE, 1 + HASH_BYTES);
  return sha256(NODE, slabBytes(HASH_BYTES));
}

export function blockHash(number: number, block: Uint8Array): Uint8Array {
  return sha256(Uint8Array.of(...numbered(Domain.block, number), ...block));
}

// A record on its way through a backup and a restore: u64 number, u64 time, and then its key in the key of a backup's
// row, or its value in the value of the command `restoreRecord`.

export const SAVED_HEAD_BYTES = 2 * NUMBER_BYTES;

export function encodeSaved(number: number, timeMs: number, rest: Uint8Array): Uint8Array {
  const saved = new Uint8Array(SAVED_HEAD_BYTES + rest.length);
  saved.set(rest, SAVED_HEAD_BYTES);
  return setNumber(setNumber(saved, 0, number), NUMBER_BYTES, timeMs);
}

export function decodeSaved(saved: Uint8Array): { number: number; timeMs: number; rest: Uint8Array } {
  return { number: numberAt(saved, 0), timeMs: numberAt(saved, NUMBER_BYTES), rest: saved.subarray(SAVED_HEAD_BYTES) };
}

function prefixed(first: number, rest: Uint8Array): Uint8Array {
  const bytes = slabBytes(1 + rest.length);
  bytes[0] = first;
  copyBytes(rest, 0, rest.length, bytes, 1);
  return bytes;
}

function numbered(first: number, number: number): Uint8Array {
  const bytes = slabBytes(1 + NUMBER_BYTES);
  bytes[0] = first;
  return setNumber(bytes, 1, number);
}

function setNumber(bytes: Uint8Array, offset: number, number: number): Uint8Array {
  const high = Math.floor(number / 2 ** 32);
  for (let i = 0; i < 4; i++) {
    bytes[offset + 3 - i] = high >>> (8 * i);
    bytes[offset + 7 - i] = number >>> (8 * i);
  }
  return bytes;
}

/** Missing bytes count as zeros. */
function numberAt(bytes: Uint8Array, offset: number): number {
  let number = 0;
  for (let i = 0; i < NUMBER_BYTES; i++) number = number * 256 + (bytes[offset + i] ?? 0);
  return number;
}
