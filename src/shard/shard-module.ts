/** A module's entry for the thread of a shard. node/shard-modules.ts lists them. Shard thread. */
import type { ApplyModule, ModuleReads } from "./module-parts.ts";
import type { Recovered } from "./recovery.ts";
import type { ShardEnvironment, ShardOptions } from "./shard-options.ts";

export interface ShardModule extends ApplyModule {
  /** Runs once, after the first recovery. */
  serve?(host: ServiceHost): ShardService;
}

export interface ModularEnvironment extends ShardEnvironment {
  readonly modules: readonly ShardModule[];
}

export interface ServiceHost {
  readonly parts: Recovered;
  readonly env: ShardEnvironment;
  readonly options: ShardOptions;
  /** The shard's storage meters. */
  readonly figures: Float64Array;
}

/** A module's reads and its work in the background. It outlives the generations of its shard. */
export interface ShardService {
  readonly reads: Partial<ModuleReads>;
  /** Milliseconds until it has work without a request. */
  readonly dueInMs: number;
  /** A turn begins. */
  resume(): void;
  /** One bounded step. `hasAppliedLog`: the log that the shard had at its start is applied. True if there is more. */
  step(hasAppliedLog: boolean): boolean;
  /** Versions have changed without a write. */
  repaired(): void;
  /** A snapshot has replaced the shard's data. */
  continueOn(parts: Recovered): void;
  /** The shard stops or has failed. True when the service has ended; until then, a stop calls it again. */
  close(hasFailed: boolean): boolean;
}

/** A thread of a module that works for the shards of one other thread. */
export interface SideThread {
  /** Whether `drain` has something to do. */
  readonly hasWork: boolean;
  /** Passes its replies to the shards. */
  drain(): void;
  /** Call this after the shards have stopped. */
  stop(): void;
}
