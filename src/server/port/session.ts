/** The choices of a connection. */
import type { BucketRef, Ordering, QuorumOptions, ReadMode } from "../../cluster/api/request.ts";
import type { RespVersion } from "../../wire/resp-writer.ts";

/** The consistency of reads; `staleMs` applies only to the mode `stale`. */
export interface ReadChoice {
  readonly mode: ReadMode;
  readonly staleMs: number;
}

export interface Session {
  bucket: BucketRef;
  read: ReadChoice;
  /** READ LEVEL and WRITE LEVEL. */
  levels: QuorumOptions;
  ordering: Ordering;
  version: RespVersion;
  name: string;
  /** CLIENT NO-EVICT and NO-TOUCH, by their letters in CLIENT LIST. They have no other effect. */
  switches: Record<string, boolean>;
  libraryName: string;
  libraryVersion: string;
  /** CLIENT REPLY: off until changed, or only the next reply is omitted. */
  replies: "on" | "off" | "skipNext" | "skip";
}

export const LINEARIZABLE: ReadChoice = { mode: "linearizable", staleMs: 0 };
export const BUCKET_LEVELS: QuorumOptions = { readLevel: null, writeLevel: null, fixedStamp: null };
export const FIRST_BUCKET = "0";
