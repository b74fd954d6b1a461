/**
 * The messages of an attempt that keeps its reads and writes in the client, as a *draft*. Each request brings the
 * earlier reads with it (cluster/interactive/draft-attempts.ts). The comment of a row begins with its reply.
 *
 *   fetch    [deadlineMs, transaction, mark?, [read…], bucket str, [key bin…], [lock…]]
 *   fetched  [mark, mustConfirm bool, bucketId, [version…]]
 *   submit   [deadlineMs, transaction, timeoutMs, once, draft, [job…]]
 *   draft    [mark?, [read…], [write…]]
 *   mark     [shard, term, epoch, arenaEpoch, isPending bool]
 *   read     [bucket str, bucketId, key bin, high, low, expiryMs]
 *   version  [high, low, expiryMs, value bin]
 *   write    [bucket str, key bin, value bin?, ttlMs]
 *   lock     [bucket str, key bin, isExclusive bool]
 *   job      [bucket str, queue bin, attempts, id bin, atMs?, delayMs, order, value bin]
 *
 * Clients on other runtimes share this file, so it does not use Bun.
 */
import type { Once } from "./binary-messages.ts";
import { decodeOnce, encodeOnce } from "./binary-operation-format.ts";
import { packArray, packBoolean, packBytes, packInteger, packNil, packText } from "./message-pack.ts";
import {
  bool,
  bytes,
  closeFields,
  count,
  count32,
  listOf,
  type MessageOf,
  openFields,
  orNil,
  type Packed,
  struct,
  text,
  U32_MAX,
  type Unpacked,
} from "./pack-fields.ts";
import type { NewJob } from "./queue-format.ts";

/** Each fetch checks all earlier reads again, so the work is quadratic. */
export const DRAFT_READS_MAX = 16;
export const DRAFT_WRITES_MAX = 64;
/** The limit of a draft's keys and writes. */
export const DRAFT_BYTES_MAX = 256 * 1024;
/** The limit of the values in one reply. A longer reply would have to wait for the node's memory. */
export const FETCHED_BYTES_MAX = 60 * 1024;
/** The values of `ttlMs` that are no time. `kept` is the expiry of the version that was read. */
export const Ttl = { none: 0, kept: -1, passed: -2 } as const;
export const DRAFT_TTL_MS_MAX = 2 ** 50;
const NAME_BYTES_MAX = 1024;

/** The place in a leader's log at which all reads so far were true (cluster/reads/log-end.ts). */
export interface LogMark {
  readonly shard: number;
  readonly term: number;
  readonly epoch: number;
  readonly arenaEpoch: number;
  /** Whether a read has depended on a version that was not committed. */
  readonly isPending: boolean;
}

/** An absent key has the stamp 0. `expiryMs` is on the clock of the cluster, and 0 means never. */
export interface FetchedVersion {
  readonly high: number;
  readonly low: number;
  readonly expiryMs: number;
  readonly value: Uint8Array;
}

export interface DraftRead extends Omit<FetchedVersion, "value"> {
  readonly bucket: string;
  readonly bucketId: number;
  readonly key: Uint8Array;
}

export interface DraftWrite {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** Null deletes the key. */
  readonly value: Uint8Array | null;
  readonly ttlMs: number;
}

/** A job whose id the client has generated. */
export interface DraftJob extends Omit<NewJob, "isIdChosen"> {
  readonly bucket: string;
  readonly queue: Uint8Array;
  readonly attempts: number;
}

export interface DraftContent {
  readonly mark: LogMark | null;
  readonly reads: readonly DraftRead[];
  readonly writes: readonly DraftWrite[];
}

export interface FetchRequest extends Omit<DraftContent, "writes"> {
  readonly type: "fetch";
  readonly deadlineMs: number;
  readonly transaction: number;
  readonly bucket: string;
  readonly keys: readonly Uint8Array[];
  /** The keys of a draft that was outrun. Their turns are taken together with those of `keys`. */
  readonly locks: InheritedLocks;
}

export interface FetchedReply {
  readonly type: "fetched";
  readonly mark: LogMark;
  readonly mustConfirm: boolean;
  readonly bucketId: number;
  /** One for each key. */
  readonly versions: readonly FetchedVersion[];
}

export interface SubmitRequest {
  readonly type: "submit";
  readonly deadlineMs: number;
  readonly transaction: number;
  readonly timeoutMs: number;
  readonly once: Once | null;
  readonly draft: DraftContent;
  readonly jobs: readonly DraftJob[];
}

/** An array of so many fields, which are encoded by hand. */
function fields<Value>(fieldCount: number, { write, read }: Packed<Value>): Packed<Value> {
  return {
    write(into, value) {
      packArray(into, fieldCount);
      write(into, value);
    },
    read(from) {
      const extra = openFields(from, fieldCount);
      const value = read(from);
      closeFields(from, extra);
      return value;
    },
  };
}

const MARK = fields<LogMark>(5, {
  write(into, { shard, term, epoch, arenaEpoch, isPending }) {
    packInteger(into, shard);
    packInteger(into, term);
    packInteger(into, epoch);
    packInteger(into, arenaEpoch);
    packBoolean(into, isPending);
  },
  read: (from) => ({
    shard: from.count(U32_MAX),
    term: from.count(),
    epoch: from.count(),
    arenaEpoch: from.count(),
    isPending: from.boolean(),
  }),
});
const ANY_MARK = orNil(MARK);

const READ = fields<DraftRead>(6, {
  write(into, { bucket, bucketId, key, high, low, expiryMs }) {
    packText(into, bucket);
    packInteger(into, bucketId);
    packBytes(into, key);
    packInteger(into, high);
    packInteger(into, low);
    packInteger(into, expiryMs);
  },
  read: (from) => ({
    bucket: from.name(NAME_BYTES_MAX),
    bucketId: from.count(U32_MAX),
    key: from.bytes(),
    high: from.count(U32_MAX),
    low: from.count(U32_MAX),
    expiryMs: from.count(),
  }),
});

const VERSION = fields<FetchedVersion>(4, {
  write(into, { high, low, expiryMs, value }) {
    packInteger(into, high);
    packInteger(into, low);
    packInteger(into, expiryMs);
    packBytes(into, value);
  },
  read: (from) => ({
    high: from.count(U32_MAX),
    low: from.count(U32_MAX),
    expiryMs: from.count(),
    value: from.bytes(),
  }),
});

const WRITE = fields<DraftWrite>(4, {
  write(into, { bucket, key, value, ttlMs }) {
    packText(into, bucket);
    packBytes(into, key);
    if (value === null) packNil(into);
    else packBytes(into, value);
    packInteger(into, ttlMs);
  },
  read(from) {
    const bucket = from.name(NAME_BYTES_MAX);
    const key = from.bytes();
    const value = from.nil() ? null : from.bytes();
    const ttlMs = from.integer();
    if (ttlMs < Ttl.passed || ttlMs > DRAFT_TTL_MS_MAX) throw from.invalid(`a time to live of ${ttlMs} ms`);
    return { bucket, key, value, ttlMs };
  },
});

const JOB = fields<DraftJob>(8, {
  write(into, { bucket, queue, attempts, id, atMs, delayMs, order, value }) {
    packText(into, bucket);
    packBytes(into, queue);
    packInteger(into, attempts);
    packBytes(into, id);
    if (atMs === null) packNil(into);
    else packInteger(into, atMs);
    packInteger(into, delayMs);
    packInteger(into, order);
    packBytes(into, value);
  },
  read: (from) => ({
    bucket: from.name(NAME_BYTES_MAX),
    queue: from.bytes(),
    attempts: from.count(U32_MAX),
    id: from.bytes(),
    atMs: from.nil() ? null : from.count(),
    delayMs: from.count(),
    order: from.count(),
    value: from.bytes(),
  }),
});

const bucket = text(NAME_BYTES_MAX);

export const inheritedLocks = listOf(
  struct({ bucket, key: bytes, isExclusive: bool }),
  DRAFT_READS_MAX + DRAFT_WRITES_MAX,
);

const READS = listOf(READ, DRAFT_READS_MAX);
const KEYS = listOf(bytes, DRAFT_READS_MAX);
const VERSIONS = listOf(VERSION, DRAFT_READS_MAX);
const WRITES = listOf(WRITE, DRAFT_WRITES_MAX);
const JOBS = listOf(JOB, DRAFT_WRITES_MAX);

export const draft = fields<DraftContent>(3, {
  write(into, { mark, reads, writes }) {
    ANY_MARK.write(into, mark);
    READS.write(into, reads);
    WRITES.write(into, writes);
  },
  read: (from) => ({ mark: ANY_MARK.read(from), reads: READS.read(from), writes: WRITES.read(from) }),
});

const FETCH = fields<FetchRequest>(7, {
  write(into, { deadlineMs, transaction, mark, reads, bucket, keys, locks }) {
    packInteger(into, deadlineMs);
    packInteger(into, transaction);
    ANY_MARK.write(into, mark);
    READS.write(into, reads);
    packText(into, bucket);
    KEYS.write(into, keys);
    inheritedLocks.write(into, locks);
  },
  read: (from) => ({
    type: "fetch",
    deadlineMs: from.count(),
    transaction: from.count(),
    mark: ANY_MARK.read(from),
    reads: READS.read(from),
    bucket: from.name(NAME_BYTES_MAX),
    keys: KEYS.read(from),
    locks: inheritedLocks.read(from),
  }),
});

const FETCHED = fields<FetchedReply>(4, {
  write(into, { mark, mustConfirm, bucketId, versions }) {
    MARK.write(into, mark);
    packBoolean(into, mustConfirm);
    packInteger(into, bucketId);
    VERSIONS.write(into, versions);
  },
  read: (from) => ({
    type: "fetched",
    mark: MARK.read(from),
    mustConfirm: from.boolean(),
    bucketId: from.count(U32_MAX),
    versions: VERSIONS.read(from),
  }),
});

const SUBMIT = fields<SubmitRequest>(6, {
  write(into, request) {
    packInteger(into, request.deadlineMs);
    packInteger(into, request.transaction);
    packInteger(into, request.timeoutMs);
    encodeOnce(into, request.once);
    draft.write(into, request.draft);
    JOBS.write(into, request.jobs);
  },
  read: (from) => ({
    type: "submit",
    deadlineMs: from.count(),
    transaction: from.count(),
    timeoutMs: from.count(),
    once: decodeOnce(from),
    draft: draft.read(from),
    jobs: JOBS.read(from),
  }),
});

export const DRAFT_REQUESTS = {
  /** `permitted`, or `declined` if only an open transaction can tell the result of a write to the key. */
  permit: [101, { deadlineMs: count, bucket, key: bytes }],
  /** `fetched`, `outrun`, or `declined` if only an open transaction can read the keys. */
  fetch: [102, FETCH],
  /** `done`, `outrun`, or `declined` if the jobs must be added in an open transaction. */
  submit: [103, SUBMIT],
  /** `done` once the reads of the mark are known to be committed and current. */
  confirm: [104, { deadlineMs: count, transaction: count, mark: MARK }],
} as const;

export const DRAFT_REPLIES = {
  /** The request has done nothing. */
  declined: [190, {}],
  /** A draft may read and write all keys that begin with so many bytes of the key. */
  permitted: [191, { prefixBytes: count32 }],
  fetched: [192, FETCHED],
  /** A conflict that a turn would have avoided. The key is hot now, so the next attempt may be a draft too. */
  outrun: [193, {}],
} as const;

export type DraftRequest = MessageOf<typeof DRAFT_REQUESTS>;
export type InheritedLocks = Unpacked<typeof inheritedLocks>;
