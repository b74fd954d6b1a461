/** The body of the peer frame `changes`: a stream of notices about one shard, or a published message. */
import { blob, flag, record, rest, u32, u64, type ValueOf, variants, words } from "../../core/bytes/message-fields.ts";
import { INTEREST } from "../../record/notice-format.ts";

/** `bucket` is the one that the publisher had selected. It decides who may receive the message. */
const PUBLICATION = record({ bucket: words, channel: blob, payload: blob, isSharded: flag });
export type Publication = ValueOf<typeof PUBLICATION>;

export const CHANGES_FRAME = variants(
  "kind",
  {},
  {
    /** To the leader: opens a stream if `isFirst`, otherwise renews it. `revision` grows with each new interest. */
    listen: [1, { stream: u32, isFirst: flag, revision: u64, interest: INTEREST }],
    /** The next part of a stream, numbered from 0. All later writes are reported as this revision asks. */
    notices: [2, { stream: u32, ordinal: u64, revision: u64, batch: rest }],
    /** The sender does not lead the shard, or does not know the stream. */
    closed: [3, { stream: u32 }],
    publish: [4, { message: PUBLICATION }],
  },
);
export type ChangesFrame = ValueOf<typeof CHANGES_FRAME>;
