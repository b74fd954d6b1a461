/** The requests and replies of the binary protocol about buckets with integrity. */
import { utf8 } from "../../src/core/bytes/bytes.ts";
import type { IntegrityReply } from "../../src/wire/binary-reply-format.ts";
import type { IntegrityRequest } from "../../src/wire/binary-request-format.ts";

const IN_BUCKET = { deadlineMs: 250, bucket: "audit" };
const KEY = utf8("login:1");
const hash = (byte: number): Uint8Array => new Uint8Array(32).fill(byte);

export const INTEGRITY_REQUESTS: readonly IntegrityRequest[] = [
  { type: "trust", deadlineMs: 0 },
  { type: "root", ...IN_BUCKET, nonce: null, since: 70_000 },
  { type: "prove", ...IN_BUCKET, key: KEY, nonce: new Uint8Array(16).fill(7), since: 0 },
  { type: "ledgerInfo", ...IN_BUCKET },
  { type: "ledgerRecords", ...IN_BUCKET, from: 2 ** 40, limit: 10 },
  { type: "ledgerBlocks", ...IN_BUCKET, from: 0, limit: 0 },
  { type: "ledgerWait", ...IN_BUCKET, size: 6, waitMs: 5000 },
];

const timeMs = 1_900_000_000_000;

export const INTEGRITY_REPLIES: readonly IntegrityReply[] = [
  { type: "document", json: utf8('{"version":1}') },
  { type: "ledger", records: 5, blocks: 2, batch: 2, root: hash(1), lastBlockHash: hash(2), origins: ["c/audit/1"] },
  {
    type: "records",
    size: 5,
    records: [{ number: 4, timeMs, key: KEY, value: utf8("ada"), valueHash: hash(3) }],
    bucketId: 64,
  },
  {
    type: "blocks",
    size: 5,
    batch: 2,
    blocks: [{ number: 1, first: 2, count: 2, timeMs, previous: hash(4), root: hash(5), hash: hash(2) }],
    bucketId: 64,
  },
];
