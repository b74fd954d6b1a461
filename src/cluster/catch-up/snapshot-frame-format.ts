/**
 * How a follower fetches a snapshot from its leader: the bodies of `snapshotAsk` and `snapshotGiven` frames. It asks
 * for the description, then for the pieces of its files. Each question is answered once; if a broken
 * connection loses an answer, the follower asks again.
 *
 *   snapshotAsk     u64 snapshot, u8 0                                               the description
 *                   u64 snapshot, u8 1, u32 file, u64 offset, u32 bytes              a piece of a described file
 *   snapshotGiven   u64 snapshot, u8 0, description                                  engine/lsm/snapshot-format.ts
 *                   u64 snapshot, u8 1, u32 file, u64 offset, bytes to the end       the piece
 *                   u64 snapshot, u8 2                                               the snapshot is gone
 *
 * The frame's checksum covers each piece, and those in the description cover each file as a whole.
 */
import { nullable, record, rest, u32, u64, type ValueOf, variants } from "../../core/bytes/message-fields.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import type { PeerCall } from "../peers/peer-calls.ts";

/** A null `piece` asks for the description. */
const SNAPSHOT_ASK = record({
  snapshot: u64,
  piece: nullable(record({ file: u32, offset: u64, byteCount: u32 })),
});
export type SnapshotAsk = ValueOf<typeof SNAPSHOT_ASK>;

const SNAPSHOT_GIVEN = variants(
  "kind",
  { snapshot: u64 },
  { description: [0, { description: rest }], piece: [1, { file: u32, offset: u64, bytes: rest }], gone: [2, {}] },
);
export type SnapshotGiven = ValueOf<typeof SNAPSHOT_GIVEN>;

export const SNAPSHOT_CALL: PeerCall<SnapshotAsk, SnapshotGiven> = {
  frames: [FrameType.snapshotAsk, FrameType.snapshotGiven],
  question: SNAPSHOT_ASK,
  answer: SNAPSHOT_GIVEN,
  pairs: ({ snapshot, piece }, given) => {
    if (given.snapshot !== snapshot) return false;
    if (given.kind === "piece") return given.file === piece?.file && given.offset === piece.offset;
    return given.kind === "gone" || piece === null;
  },
};
