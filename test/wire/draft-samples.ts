/** A sample of each message about drafts. */
import { utf8 } from "../../src/core/bytes/bytes.ts";
import type { BinaryReply } from "../../src/wire/binary-reply-format.ts";
import type { BinaryRequest } from "../../src/wire/binary-request-format.ts";

const HEAD = { deadlineMs: 0, transaction: 7 };
const key = utf8("ann");
const mark = { shard: 2, term: 5, epoch: 1, arenaEpoch: 3, isPending: true };
const version = { high: 0x1_9000, low: 0xffff_0001, expiryMs: 1_800_000_000_000 };
const reads = [{ bucket: "accounts", bucketId: 9, key, ...version }];
const writes = [
  { bucket: "accounts", key, value: utf8("70"), ttlMs: -1 },
  { bucket: "journal", key: utf8("t1"), value: null, ttlMs: 0 },
];
const locks = [{ bucket: "accounts", key, isExclusive: true }];
const job = { bucket: "queues", queue: utf8("mail"), attempts: 3, id: utf8("j1"), atMs: null, delayMs: 50, order: 8 };

export const DRAFT_REQUESTS: BinaryRequest[] = [
  { type: "permit", deadlineMs: 0, bucket: "accounts", key },
  { type: "fetch", ...HEAD, mark: null, reads: [], bucket: "accounts", keys: [key], locks },
  { type: "fetch", ...HEAD, mark, reads, bucket: "accounts", keys: [utf8("bob"), utf8("")], locks: [] },
  {
    type: "submit",
    ...HEAD,
    timeoutMs: 5_000,
    once: { session: 4, sequence: 1 },
    draft: { mark, reads, writes },
    jobs: [{ ...job, value: utf8("{}") }],
  },
  { type: "confirm", ...HEAD, mark },
  { type: "begin", ...HEAD, timeoutMs: 5_000, draft: { mark, reads, writes } },
  { type: "begin", ...HEAD, timeoutMs: 5_000, locks },
];

export const DRAFT_REPLIES: BinaryReply[] = [
  { type: "declined" },
  { type: "permitted", prefixBytes: 2 },
  { type: "fetched", mark, mustConfirm: true, bucketId: 9, versions: [{ ...version, value: utf8("100") }] },
  { type: "outrun" },
];
