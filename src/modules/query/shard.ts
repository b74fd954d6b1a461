/** Search in a shard: the entries of indexes follow its writes, and graphs follow the entries of vectors. */
import type { ShardModule } from "../../shard/shard-module.ts";
import type { GraphLink } from "./shard/graph-protocol.ts";
import { ShardIndexes } from "./shard/shard-indexes.ts";
import { ShardVectors } from "./shard/shard-vectors.ts";

/** Without a link, the graphs work on the shard's own thread. */
export function queriesInShard(link?: GraphLink) {
  return {
    open: (host) => new ShardIndexes(host),
    serve: (host) => new ShardVectors(host, link),
  } satisfies ShardModule;
}
