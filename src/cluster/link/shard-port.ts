/**
 * The main thread's access to one shard: the link to it and the shared memory. The composition decides whether the
 * shard runs in a worker behind rings or on this thread.
 */
import type { MemtableSet } from "../../engine/memtable/memtable-set.ts";
import type { Pulse } from "../../bridge/pulse.ts";
import type { ShardLink, ShardReply } from "../../bridge/shard-protocol.ts";
import type { SharedState } from "../../engine/memtable/shared-state.ts";

export interface ShardPort {
  readonly link: ShardLink;
  readonly state: SharedState;
  readonly memtables: MemtableSet;
  /** Memory for values from its tables (row-cache.ts). Absent: none. */
  readonly rowCacheBytes?: number;
  /** The pulse of its worker. Absent if the shard runs on this thread. */
  readonly pulse?: Pick<Pulse, "isBlocked">;
  /** Null if the shard has a worker. */
  readonly steps: ShardSteps | null;
}

/** The work that main does for a shard without a thread of its own. */
export interface ShardSteps {
  /** One bounded background step. True if there is more to do. */
  background(): boolean;
  /** The shard has sent a reply, or its time has come: it gets another turn. */
  stir(): void;
  /** Milliseconds until the shard has work even without a request. */
  readonly dueInMs: number;
}

/** Opens the shards of a node. Replies may come during the call. */
export type OpenShard = (shard: number, onReply: (reply: ShardReply) => void) => ShardPort;
