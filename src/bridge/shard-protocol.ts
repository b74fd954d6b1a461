/**
 * The messages between main and a shard: two closed unions. The direct link passes them as objects, the ring link as
 * bytes. Requests take effect in the order in which they are sent.
 */
import type { LogIndex, NodeId, Term } from "../core/ids.ts";
import type { ValueOf } from "../core/bytes/message-fields.ts";
import type { Result } from "../record/result.ts";
import type { ReadOf, ReadRequest } from "./read-request-format.ts";
import type {
  BOOT,
  INSTALL_FILE,
  LOST_END,
  RARE_REPLIES,
  RARE_REQUESTS,
  STATS,
  SYSTEM_CHANGE,
} from "./shard-messages.ts";

export type { ReadRequest };
export type ScanRequest = ReadOf<"scan">;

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
   * Keys expire by `nowMs`, the cluster's time; without it by the clock of the shard's thread. A read whose
   * result exceeds `reservationBytes` is answered by `readDeferred`.
   */
  | {
      readonly type: "read";
      readonly requestId: number;
      readonly minIndex: LogIndex;
      readonly nowMs?: number;
      readonly reservationBytes: number;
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

/** A shard, as used by the thread that runs it. Its replies go to the callback with which it was opened. */
export interface DirectShard {
  /** Milliseconds until it has work without a request. */
  readonly idleMs: number;
  handle(request: ShardRequest): void;
  takeAndWrite(): void;
  applyCommitted(): void;
  backgroundStep(): boolean;
}
