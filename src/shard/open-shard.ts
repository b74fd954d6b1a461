/**
 * Opens a shard for callers that use only messages. An error at the opening becomes its `failed` reply, like later errors, and an
 * inert shard takes its place. Shard thread.
 */
import { EnvelopeError } from "../core/errors.ts";
import type { ShardMemory } from "../bridge/shard-memory.ts";
import type { ShardReply, ShardRequest } from "../bridge/shard-protocol.ts";
import type { ShardEnvironment } from "./shard-environment.ts";
import { Shard } from "./shard.ts";
import type { ShardOptions } from "./shard-options.ts";

/** A shard, as used by the worker's loop. */
export interface HostedShard {
  readonly stopped: boolean;
  /** Milliseconds until it has work without a request. */
  readonly idleMs: number;
  handle(request: ShardRequest): void;
  takeAndWrite(): void;
  applyCommitted(): void;
  backgroundStep(): boolean;
}

export function openShard(
  env: ShardEnvironment,
  options: ShardOptions,
  memory: ShardMemory,
  reply: (reply: ShardReply) => void,
): HostedShard {
  try {
    return Shard.open(env, options, memory, reply);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    env.log.error("the shard cannot be opened", { shard: options.shard, code: cause.code, error: cause.message });
    reply({ type: "failed", code: cause.code, message: cause.message });
    return UNOPENED;
  }
}

const UNOPENED: HostedShard = {
  stopped: true,
  idleMs: Number.POSITIVE_INFINITY,
  handle: () => undefined,
  takeAndWrite: () => undefined,
  applyCommitted: () => undefined,
  backgroundStep: () => false,
};
