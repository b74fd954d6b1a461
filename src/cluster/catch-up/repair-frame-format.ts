/**
 * How a member fetches ranges of keys that it has lost from another member: the bodies of `repairAsk` and `repairGiven`
 * frames. Each request has a number, which its answer repeats. If a broken connection loses an answer, the request is
 * repeated or abandoned.
 *
 *   repairAsk     u64 number, u8 0, u64 least index, ranges        open these ranges, as of that entry or later
 *                 u64 number, u8 1, u32 id, u32 ordinal            read one piece of the ranges opened as `id`
 *                 u64 number, u8 2, u32 id                         close
 *   repairGiven   u64 number, u8 0, u32 id, u64 index, u8 whole    open as of this entry; whole: no damage there
 *                 u64 number, u8 1, bytes to the end               the piece (record/range-piece-format.ts)
 *                 u64 number, u8 2, text                           refused, and why
 *
 *   ranges        u32 count, then smallest and largest table key of each, both behind their length u32
 */
import { TABLE_KEY_RANGES } from "../../bridge/shard-messages.ts";
import { flag, indexField, rest, u32, u64, type ValueOf, variants, words } from "../../core/bytes/message-fields.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import type { PeerCall } from "../peers/peer-calls.ts";

const REPAIR_ASK = variants(
  "kind",
  { number: u64 },
  {
    open: [0, { minIndex: indexField, ranges: TABLE_KEY_RANGES }],
    read: [1, { id: u32, ordinal: u32 }],
    close: [2, { id: u32 }],
  },
);
export type RepairAsk = ValueOf<typeof REPAIR_ASK>;

const REPAIR_GIVEN = variants(
  "kind",
  { number: u64 },
  {
    opened: [0, { id: u32, index: indexField, isWhole: flag }],
    piece: [1, { bytes: rest }],
    refused: [2, { why: words }],
  },
);
export type RepairGiven = ValueOf<typeof REPAIR_GIVEN>;

export const REPAIR_CALL: PeerCall<RepairAsk, RepairGiven> = {
  frames: [FrameType.repairAsk, FrameType.repairGiven],
  question: REPAIR_ASK,
  answer: REPAIR_GIVEN,
  pairs: (ask, { number, kind }) =>
    number === ask.number && (kind === "refused" || kind === (ask.kind === "open" ? "opened" : "piece")),
};
