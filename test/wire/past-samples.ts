/** Messages of the binary protocol about snapshots and history. */
import type { BinaryReply, BinaryRequest } from "../../src/wire/binary-messages.ts";

const IN_BUCKET = { deadlineMs: 1000, bucket: "b" };

export const PAST_REQUESTS: readonly BinaryRequest[] = [
  { type: "configureBucket", ...IN_BUCKET, durability: "", historyMs: 3_600_000, changesMs: null },
  { type: "configureBucket", ...IN_BUCKET, durability: null, historyMs: null, changesMs: 0 },
];

export const PAST_REPLIES: readonly BinaryReply[] = [
  {
    type: "buckets",
    buckets: [{ name: "b", id: 64, seed: 64, durability: "sync", keyCount: -1, historyMs: 3_600_000, changesMs: 0 }],
  },
];
