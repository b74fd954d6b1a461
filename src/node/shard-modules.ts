/** The modules of a thread with shards. Companions are written in the order of the list. */
import { queriesInShard } from "../modules/query/shard.ts";
import type { GraphLink } from "../modules/query/shard/graph-protocol.ts";
import { graphThread, type Wake } from "../modules/query/shard/graph-thread.ts";
import type { ModuleCommand, ModuleRead } from "../shard/module-parts.ts";
import type { ShardModule, SideThread } from "../shard/shard-module.ts";
import type { GraphOptions } from "../shard/shard-options.ts";
import { INTEGRITY_IN_SHARD } from "../modules/integrity/shard.ts";
import { SCHEMAS_IN_SHARD } from "../modules/schemas/shard.ts";
import { CACHE_IN_SHARD } from "../modules/cache/shard.ts";
import { QUEUES_IN_SHARD } from "../modules/queues/shard.ts";
import { SCRIPTS_IN_SHARD } from "../modules/scripts/shard.ts";

function listWith(graphs?: GraphLink) {
  return [
    INTEGRITY_IN_SHARD,
    queriesInShard(graphs),
    SCHEMAS_IN_SHARD,
    CACHE_IN_SHARD,
    SCRIPTS_IN_SHARD,
    QUEUES_IN_SHARD,
  ] as const;
}

/** The commands and reads that a module has functions for. */
type Handled<Module> =
  | (Module extends { open(host: never): { commands: infer Commands } } ? keyof Commands : never)
  | (Module extends { open(host: never): { reads: infer Reads } } ? keyof Reads : never)
  | (Module extends { serve(host: never): { reads: infer Reads } } ? keyof Reads : never);
type Unhandled = Exclude<ModuleCommand | ModuleRead["type"], Handled<ReturnType<typeof listWith>[number]>>;

/** The list without side threads. It does not compile while a log command or a read lacks its function. */
export const SHARD_MODULES: [Unhandled] extends [never] ? readonly ShardModule[] : Unhandled = listWith();

/** The list for the shards of one thread, with the thread of their graphs if these get one. */
export function modulesOfThread(
  options: GraphOptions | undefined,
  wake: Wake,
): { readonly modules: readonly ShardModule[]; readonly sideThread: SideThread | undefined } {
  const sideThread = graphThread(options, wake);
  return { modules: listWith(sideThread), sideThread };
}
