/**
 * The modules of every node's main thread. A process loads a list only if it needs that layer, so shard-modules.ts,
 * port-modules.ts and http-modules.ts have the other ones.
 */
import type { NodeModule } from "../cluster/node-module.ts";
import { QUERIES } from "../modules/query/node.ts";
import { FIND_HANDLERS } from "../modules/query/ports/binary.ts";
import type { ModuleHandlers } from "../server/binary/module-requests.ts";
import { LIBRARIES } from "../modules/scripts/node/library-catalog.ts";
import { SCRIPTS } from "../modules/scripts/node.ts";
import { QUORUM } from "../modules/quorum/node.ts";
import { INTEGRITY } from "../modules/integrity/node.ts";
import { INTEGRITY_HANDLERS } from "../modules/integrity/ports/binary.ts";
import { SCHEMAS } from "../modules/schemas/node.ts";
import { SCHEMA_HANDLERS } from "../modules/schemas/ports/binary.ts";
import { CACHE } from "../modules/cache/node.ts";
import { QUEUES } from "../modules/queues/node.ts";
import { putsOfJob } from "../modules/queues/ports/adding.ts";
import { QUEUE_HANDLERS } from "../modules/queues/ports/binary.ts";

/** Their parts tick in this order, so a change of it changes the run of every simulator seed. */
export const NODE_MODULES: readonly NodeModule[] = [
  QUERIES,
  SCRIPTS,
  QUORUM,
  INTEGRITY,
  SCHEMAS,
  CACHE,
  LIBRARIES,
  QUEUES,
];

export const REQUEST_HANDLERS: ModuleHandlers = {
  ...FIND_HANDLERS,
  ...INTEGRITY_HANDLERS,
  ...SCHEMA_HANDLERS,
  ...QUEUE_HANDLERS,
  putsOfJob,
};
