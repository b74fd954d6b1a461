/**
 * The messages between main and a shard: two closed unions. The direct link passes them as objects, the ring link as
 * bytes. Requests take effect in the order in which they are sent.
 */
import type { LogIndex, NodeId, Term } from "../core/ids.ts";
import type { ValueOf } from "../core/bytes/message-fields.ts";
import type { Stamp } from "../core/stamp.ts";
import type { Result } from "../record/result.ts";
import type { BackupRead } from "./backup-read-format.ts";
import type { IndexRead } from "./index-read-format.ts";
import type { TypeName } from "../record/version.ts";
import type { IntegrityRead } from "./integrity-read-format.ts";
import type { PastQuery } from "./past-read-format.ts";
import type {
  BOOT,
  INSTALL_FILE,
  LOST_END,
  RARE_REPLIES,
  RARE_REQUESTS,
  STATS,
  SYSTEM_CHANGE,
} from "./shard-messages.ts";
import type { GarbageRead } from "../record/collections/garbage-format.ts";

/** A read of one shard. Each is answered by a Result. */
export type ReadRequest =
  /**
   * Result: version or nil. With `metadataOnly` the value is not read, and `value` is empty. With a `query` the result
   * may be that of the query instead (keys/query.ts).
   */
  | {
      readonly type: "get";
      readonly bucket: number;
      readonly key: Uint8Array;
      readonly metadataOnly: boolean;
      readonly query?: Uint8Array | undefined;
    }
  /**
   * Result: stamped or nil, like `get` with the version's stamp. With `isWatched` the shard's leader answers an integer
   * instead of nil: the mark of the absent key (cluster/writes/watched-keys.ts).
   */
  | {
      readonly type: "stamped";
      readonly bucket: number;
      readonly key: Uint8Array;
      readonly metadataOnly: boolean;
      readonly isWatched: boolean;
    }
  /**
   * Result: entries, the pages of a collection that an encoded `call` needs (shard/reads/page-reads.ts). `bucket` is
   * the companion space.
   */
  | {
      readonly type: "pages";
      readonly bucket: number;
      readonly key: Uint8Array;
      readonly id: Uint8Array;
      readonly number: number;
      readonly aheadCount: number;
      readonly call: Uint8Array;
    }
  /**
   * Result: page, with the visible keys of a bucket after `after` (null: from the start). Visits at most `examineMax`
   * keys and returns at most `bytesMax` bytes of keys, but at least one. `pattern` is a Redis glob, or null for all.
   */
  | {
      readonly type: "page";
      readonly bucket: number;
      readonly after: Uint8Array | null;
      readonly examineMax: number;
      readonly bytesMax: number;
      readonly pattern: Uint8Array | null;
      /** `expiries` is `count` with the field `expiries` in its result (Feature.keyCounts). */
      readonly mode: "keys" | "count" | "expiries";
      /** With the mode `keys`: only keys of this type (Feature.collections). */
      readonly only?: TypeName | undefined;
    }
  /** Result: bytes, the KEY_COUNTS of `buckets` (record/key-count.ts). `bucket` is the system bucket. */
  | { readonly type: "estimate"; readonly bucket: number; readonly buckets: readonly number[] }
  /** A read at a pinned moment, or in the history of the bucket. */
  | { readonly type: "past"; readonly bucket: number; readonly query: PastQuery }
  /** Result: bytes (a visible key of the bucket, selected by `random`, a u32), or nil if there is none. */
  | { readonly type: "sample"; readonly bucket: number; readonly random: number }
  | FeedRequest
  | BackupRead
  | GarbageRead
  | IntegrityRead
  | IndexRead
  | ScanRequest;

/**
 * Result: bytes, a page of the bucket's change feed (record/feed-format.ts) with the matching changes after a sequence
 * (null: after the last one). HISTORY_GONE if they are not kept; INVALID_ARGUMENT if the bucket has no feed.
 */
export interface FeedRequest {
  readonly type: "feed";
  readonly bucket: number;
  readonly after: number | null;
  readonly prefix: Uint8Array;
  readonly isExact: boolean;
  readonly withPrevious: boolean;
}

/** An end of a range of keys. */
export interface KeyBound {
  readonly key: Uint8Array;
  readonly isInclusive: boolean;
}

/**
 * Result: entries, with the visible keys of a bucket that begin with `prefix` and are within both bounds (null: no
 * bound), in key order or reversed, with their values unless `keysOnly`. Returns at most `entriesMax` of them and about
 * `bytesMax` bytes, but at least one. The next page begins after (or before) the last key of this one. With `asOf` it
 * reads the state at that stamp, or fails with HISTORY_GONE if it is not kept any more.
 */
export interface ScanRequest {
  readonly type: "scan";
  readonly bucket: number;
  readonly prefix: Uint8Array;
  readonly lower: KeyBound | null;
  readonly upper: KeyBound | null;
  readonly isReverse: boolean;
  readonly keysOnly: boolean;
  readonly entriesMax: number;
  readonly bytesMax: number;
  readonly asOf: Stamp | null;
}

export type ShardRequest =
  /**
   * Consecutive verified entries, to be written as one group and made durable. A lower index than the log's last
   * supersedes existing entries. The shard may then apply entries up to `applyThrough` itself. With `wantResults` it
   * sends the results of their commands when it applies them.
   */
  | {
      readonly type: "append";
      readonly entries: readonly Uint8Array[];
      readonly commitIndex: LogIndex;
      readonly applyThrough: LogIndex;
      readonly wantResults: boolean;
    }
  | { readonly type: "commit"; readonly commitIndex: LogIndex }
  | { readonly type: "saveHardState"; readonly term: Term; readonly vote: NodeId }
  /**
   * Answered by `readResult` once the shard has applied `minIndex`, and before it applies anything that is sent later.
   * Keys expire by `nowMs`, the cluster's time; without it by the clock of the shard's thread.
   */
  | {
      readonly type: "read";
      readonly requestId: number;
      readonly minIndex: LogIndex;
      readonly nowMs?: number;
      readonly read: ReadRequest;
    }
  | ValueOf<typeof RARE_REQUESTS>;

export type ShardBoot = ValueOf<typeof BOOT>;
export type LostEnd = ValueOf<typeof LOST_END>;
export type InstallFile = ValueOf<typeof INSTALL_FILE>;
export type SystemChange = ValueOf<typeof SYSTEM_CHANGE>;
export type ShardStats = ValueOf<typeof STATS>;

/** The result of one command, identified by its entry and its position in it (from 0). */
export interface CommandResult {
  readonly index: LogIndex;
  readonly ordinal: number;
  readonly result: Result;
}

/** The numbers for each write in the reply `written`. */
export const WRITTEN_FIELDS = 4;

export const WriteEffect = {
  /** The write only adds elements. */
  adds: 1,
  /** The write may also take elements, as that of a woken waiter does. */
  changes: 2,
  /** A step of a two-phase commit. Its result must not wait, because later steps release the other locks. */
  commits: 3,
} as const;

export type ShardReply =
  /** Everything up to this entry is durable. */
  | { readonly type: "persisted"; readonly lastIndex: LogIndex; readonly lastTerm: Term }
  | { readonly type: "hardStateSaved"; readonly term: Term; readonly vote: NodeId }
  | {
      readonly type: "applied";
      readonly appliedIndex: LogIndex;
      /** The largest stamp applied. */
      readonly stampHigh: number;
      readonly stampLow: number;
      readonly results: readonly CommandResult[];
      readonly system: readonly SystemChange[];
    }
  | { readonly type: "readResult"; readonly requestId: number; readonly result: Result }
  /** The next answers to `gets` (gets-format.ts). The bytes are valid only during the call that delivers them. */
  | {
      readonly type: "values";
      readonly requestId: number;
      readonly isLast: boolean;
      readonly bytes: Uint8Array;
      readonly tail: Uint8Array;
    }
  /** Empty if the entries have been released. */
  | { readonly type: "entriesRead"; readonly from: LogIndex; readonly entries: readonly Uint8Array[] }
  | ValueOf<typeof RARE_REPLIES>;

/** Main's side of one shard: a ring to a worker, or a direct link on the same thread. */
export interface ShardLink {
  /** Passes on a request, which takes effect at the next `flush` at the latest. */
  send(request: ShardRequest): void;
  /** Publishes all requests since the last flush. The direct link executes and writes them now. */
  flush(): void;
  /**
   * The direct link applies durable, committed entries now, after all replies that need not wait for them have been
   * sent.
   */
  applyCommitted(): void;
  /** Whether the shard is further behind than the link can buffer: its clients must be paused. */
  readonly congested: boolean;
}
