/** A module's entry for the main thread, and what the core asks of its part. node/modules.ts lists them. */
import type { ShardLocks } from "./interactive/shard-locks.ts";
import type { KeyUse } from "./key-use/key-use.ts";
import type { NodeParts } from "./node-parts.ts";
import type { Dispatcher } from "./routing/dispatcher.ts";
import type { Subsystem } from "./subsystem.ts";

export interface NodeModule {
  /** Makes the module's part of a node, before the first tick, frame or event. */
  start(host: ModuleHost): Subsystem;
}

export interface ModuleHost {
  readonly node: NodeParts;
  readonly dispatcher: Dispatcher;
  readonly keyUse: KeyUse;
  /** The locks of interactive transactions in a shard that this node leads. */
  readonly interactive: { locksIn(shard: number): ShardLocks | undefined };
}
