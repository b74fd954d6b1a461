/**
 * SCAN cursors. Clients require integers, and some use doubles, so a cursor has 53 bits:
 *
 *   bit   52   51…42   41…30   29…26   25…0
 *          0   shard   slot    moves   check, never 0      after the key that the slot remembers
 *          0   shard   0       moves   0                   at the start of the shard
 *   bit   52   51…42   41…32   31…0
 *          1   shard   moves   hash                        from this hash of keys on
 *
 * The position of a scan is a key, which does not fit into an integer. So it is stored in one of a limited number of
 * slots of this node. The cursor contains the slot and a check, a hash of bucket, shard and key. This is fast and exact
 * while the slot exists. If the slot has been reused, or if another node or an earlier process created the cursor, the
 * scan continues in an order that needs no memory: by the hashes of keys (hash-page.ts). It begins that order at its
 * start, so keys may be repeated, but none is missed. It never loses its position again, so it ends, however many scans
 * share the slots and whichever nodes execute its steps.
 *
 * `moves` is the bucket's count of moves, modulo 16. After a move the shards have other keys, so the scan begins anew.
 */
import type { BucketRef } from "../../cluster/api/request.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { utf8 } from "../../core/bytes/bytes.ts";

const CHECK_RANGE = 2 ** 26;
const MOVES_RANGE = 2 ** 4;
const SLOT_UNIT = CHECK_RANGE * MOVES_RANGE;
const SLOT_COUNT = 2 ** 12;
const SHARD_UNIT = SLOT_UNIT * SLOT_COUNT;
const HASH_RANGE = 2 ** 32;
const SHARD_RANGE = 2 ** 10;
const HASH_MODE = SHARD_UNIT * SHARD_RANGE;

type ScannedBucket = Pick<BucketRef, "name" | "moveCount" | "shard" | "width">;

export type ScanPosition =
  /** After a key; null: at the start of the shard. */
  | { readonly order: "keys"; readonly shard: number; readonly after: Uint8Array | null }
  /** From this hash on. */
  | { readonly order: "hashes"; readonly shard: number; readonly from: number };

interface Remembered {
  readonly check: number;
  readonly shard: number;
  readonly after: Uint8Array;
}

export class ScanCursors {
  readonly #slots: (Remembered | null)[] = new Array<Remembered | null>(SLOT_COUNT).fill(null);
  #nextSlot = 0;

  /** The cursor of a position; its key is kept without a copy. */
  remember({ name, moveCount }: ScannedBucket, position: ScanPosition): number {
    const { shard } = position;
    const moves = moveCount % MOVES_RANGE;
    if (position.order === "hashes") return HASH_MODE + shard * SHARD_UNIT + moves * HASH_RANGE + position.from;
    const base = shard * SHARD_UNIT + moves * CHECK_RANGE;
    const { after } = position;
    if (after === null) return base;
    const slot = this.#nextSlot;
    this.#nextSlot = (slot + 1) % SLOT_COUNT;
    const check = checkOf(name, shard, after);
    this.#slots[slot] = { check, shard, after };
    return base + slot * SLOT_UNIT + check;
  }

  /** Whether the cursor continues a scan, and does not begin one or begin it anew. */
  isWithin(bucket: ScannedBucket, cursor: number): boolean {
    const found = this.position(bucket, cursor);
    return found.shard > (bucket.shard ?? 0) || (found.order === "keys" ? found.after !== null : found.from > 0);
  }

  /** A position in a shard of the bucket. `cursor` may be any integer; an invalid one leads to the start of a shard. */
  position({ name, moveCount, shard: only, width }: ScannedBucket, cursor: number): ScanPosition {
    const first = only ?? 0;
    if (cursor >= 2 * HASH_MODE) return { order: "hashes", shard: first, from: 0 };
    const shard = Math.floor(cursor / SHARD_UNIT) % SHARD_RANGE;
    const moves = Math.floor(cursor / (cursor >= HASH_MODE ? HASH_RANGE : CHECK_RANGE)) % MOVES_RANGE;
    const hasMoved = moves !== moveCount % MOVES_RANGE;
    if (hasMoved || shard < first || shard >= first + width) return { order: "keys", shard: first, after: null };
    if (cursor >= HASH_MODE) return { order: "hashes", shard, from: cursor % HASH_RANGE };
    const check = cursor % CHECK_RANGE;
    const slot = Math.floor(cursor / SLOT_UNIT) % SLOT_COUNT;
    if (check === 0 && slot === 0) return { order: "keys", shard, after: null };
    const found = this.#slots[slot] ?? null;
    const isOurs = found !== null && found.check === check && found.shard === shard;
    if (!isOurs || checkOf(name, shard, found.after) !== check) return { order: "hashes", shard, from: 0 };
    return { order: "keys", shard, after: found.after };
  }
}

function checkOf(bucket: string, shard: number, key: Uint8Array): number {
  const name = utf8(bucket);
  const hash = murmur3(key, 0, key.length, murmur3(name, 0, name.length, shard));
  return 1 + (hash % (CHECK_RANGE - 1));
}
