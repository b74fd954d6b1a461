/**
 * The messages of an attempt that keeps its reads and writes in the client, as a *draft*. Each request brings the
 * earlier reads with it (cluster/interactive/draft-attempts.ts). The comment of a row begins with its reply. Clients on
 * other runtimes share this file, so it does not use Bun.
 */
import { decodeOnce, decodeOperation, encodeOnce, encodeOperation } from "./binary-operation-format.ts";
import {
  bool,
  bytes,
  count,
  count32,
  listOf,
  type MessageOf,
  orNil,
  struct,
  text,
  type Unpacked,
} from "./pack-fields.ts";
import { newJob } from "./queue-format.ts";

/** Each fetch checks all earlier reads again, so the work is quadratic. */
export const DRAFT_READS_MAX = 16;
export const DRAFT_WRITES_MAX = 64;
/** The limit of a draft's writes, and of the values in one reply. */
export const DRAFT_BYTES_MAX = 256 * 1024;

const bucket = text(1024);
const HEAD = { deadlineMs: count, transaction: count };

/** An absent key has the stamp 0. `expiryMs` is on the clock of the cluster, and 0 means never. */
const VERSION = { high: count32, low: count32, expiryMs: count };
const read = struct({ bucket, bucketId: count32, key: bytes, ...VERSION });
/** The place in a leader's log at which all reads so far were true (cluster/reads/log-end.ts). */
const mark = struct({ shard: count32, term: count, epoch: count, arenaEpoch: count, isPending: bool });
const READS = { mark: orNil(mark), reads: listOf(read, DRAFT_READS_MAX) };
/** A put or a delete without a condition. */
const write = struct({ bucket, operation: { write: encodeOperation, read: decodeOperation } });
const job = struct({ bucket, queue: bytes, attempts: count32, job: newJob });

export const draft = struct({ ...READS, writes: listOf(write, DRAFT_WRITES_MAX) });
export const inheritedLocks = listOf(
  struct({ bucket, key: bytes, isExclusive: bool }),
  DRAFT_READS_MAX + DRAFT_WRITES_MAX,
);

export const DRAFT_REQUESTS = {
  /** `permitted`, or `declined` if only an open transaction can tell the result of a write to the key. */
  permit: [101, { deadlineMs: count, bucket, key: bytes }],
  /** `fetched`, or `declined` if only an open transaction can read the keys. */
  fetch: [102, { ...HEAD, ...READS, bucket, keys: listOf(bytes, DRAFT_READS_MAX) }],
  /** `done`, or `declined` if the jobs must be added in an open transaction. */
  submit: [
    103,
    {
      ...HEAD,
      timeoutMs: count,
      once: { write: encodeOnce, read: decodeOnce },
      draft,
      jobs: listOf(job, DRAFT_WRITES_MAX),
    },
  ],
  /** `done` once the reads of the mark are known to be committed and current. */
  confirm: [104, { ...HEAD, mark: orNil(mark) }],
} as const;

export const DRAFT_REPLIES = {
  /** The request has done nothing. */
  declined: [190, {}],
  /** A draft may read and write all keys that begin with so many bytes of the key. */
  permitted: [191, { prefixBytes: count32 }],
  /** `versions` has one item for each key. */
  fetched: [
    192,
    { mark, mustConfirm: bool, bucketId: count32, versions: listOf(struct({ ...VERSION, value: bytes })) },
  ],
} as const;

export type DraftRequest = MessageOf<typeof DRAFT_REQUESTS>;
export type FetchRequest = Extract<DraftRequest, { type: "fetch" }>;
export type FetchedReply = Extract<MessageOf<typeof DRAFT_REPLIES>, { type: "fetched" }>;
export type FetchedVersion = FetchedReply["versions"][number];
export type DraftContent = Unpacked<typeof draft>;
export type DraftRead = Unpacked<typeof read>;
export type DraftWrite = Unpacked<typeof write>;
export type DraftJob = Unpacked<typeof job>;
export type InheritedLocks = Unpacked<typeof inheritedLocks>;
export type LogMark = Unpacked<typeof mark>;
