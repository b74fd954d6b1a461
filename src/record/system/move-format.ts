/**
 * The orders to grow and to move buckets, and the state of the one move that is under way (docs/internals/growth.md).
 *
 *   key moves              in the catalog: the fields of MOVES
 *   command changeMoves    the next value of that key. It is stored only if its version is the stored one plus 1
 *
 * The difference between the two values tells the catalog what else to do:
 *
 *   a move appears             its new id is reserved
 *   it becomes switched        the entry of the bucket gets the new id, and the mark `isArriving`
 *   it disappears, switched    the mark is lifted, and the old id is to be fenced everywhere
 *   it disappears earlier      the new id is to be fenced everywhere
 *
 * Any thread.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import {
  decodeWhole,
  type Field,
  flag,
  list,
  nullable,
  record,
  u32,
  u64,
  type ValueOf,
  variants,
  words,
} from "../../core/bytes/message-fields.ts";
import { stampField } from "../../core/stamp.ts";
import type { BucketPlace } from "../../core/token-table.ts";

export const MOVES_KEY = utf8("moves");

export const PLACE: Field<BucketPlace> = record({ seed: u32, shard: nullable(u32), width: u32, hasSlots: flag });
const TARGET = variants("kind", {}, { shard: [1, { shard: u32 }], spread: [2, {}], slots: [3, {}] });
/** A durable moment. */
const PIN = record({ stamp: stampField, id: u64 });

const ORDER = record({ ticket: u32, bucket: words, target: TARGET, forgetPast: flag });

const GOAL = record({
  ticket: u32,
  shardCount: u32,
  forgetPast: flag,
  /** Buckets are widened in the order of their names. This is the last one that is finished. */
  passed: nullable(words),
  /** Why the first bucket that could not be widened has failed. */
  failure: nullable(words),
});

const MOVE = record({
  /** The ticket of its order, or of the goal. */
  ticket: u32,
  bucket: words,
  oldId: u32,
  newId: u32,
  /** The revision of the bucket's entry at the beginning. */
  revision: u32,
  from: PLACE,
  to: PLACE,
  /** Whether the bucket gets the placement `single`. A spread bucket may have one shard too. */
  isSingle: flag,
  /** The round copies the versions above `since` and up to `pin`. Earlier rounds are complete. The first is 1. */
  round: u32,
  since: nullable(PIN),
  pin: nullable(PIN),
  /** From now on the move only goes forward. */
  isSwitched: flag,
});

export const MOVES = record({
  version: u32,
  lastTicket: u32,
  goal: nullable(GOAL),
  /** An order stays until its move has ended. */
  orders: list(ORDER, 10),
  move: nullable(MOVE),
  outcomes: list(record({ ticket: u32, bucket: nullable(words), failure: nullable(words) }), 6),
});

export type Goal = ValueOf<typeof GOAL>;
export type Order = ValueOf<typeof ORDER>;
export type Move = ValueOf<typeof MOVE>;
export type Moves = ValueOf<typeof MOVES>;

const NO_MOVES: Moves = { version: 0, lastTicket: 0, goal: null, orders: [], move: null, outcomes: [] };

/** Takes the stored value, which has been checked. */
export function decodeMoves(value: Uint8Array | null): Moves {
  return value === null ? NO_MOVES : decodeWhole(MOVES, value)!;
}
