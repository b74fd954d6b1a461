/** Watches and shortens the steps of queries in the databases of this process. */
import { spyOn } from "bun:test";
import { assert } from "../../../src/core/assert.ts";
import { KeyBatch } from "../../../src/indexing/key-batch.ts";
import { NodeIndexes } from "../../../src/modules/query/node.ts";
import { ShardIndexes } from "../../../src/modules/query/shard/shard-indexes.ts";
import { Stretches } from "../../../src/shard/store/stretches.ts";

/** Lets counts remember ranges of a few keys, so that a small bucket has many of them. */
export function shortenStretches(stretchKeys: number): Disposable {
  const { open } = Stretches.prototype;
  assert(open !== undefined, "a spy on a method that is gone would do nothing");
  return spyOn(Stretches.prototype, "open").mockImplementation(function (space) {
    this.stretchKeys = stretchKeys;
    this.options = { ...this.options, pieceKeys: 2 };
    return open.call(this, space);
  });
}

export function limitVisits(visitsMax: number): Disposable {
  const { query } = ShardIndexes.prototype;
  return spyOn(ShardIndexes.prototype, "query").mockImplementation(function (bucket, step, nowMs) {
    return query.call(this, bucket, { ...step, visitsMax: Math.min(visitsMax, step.visitsMax) }, nowMs);
  });
}

/**
 * The steps that shards take during the work, the kinds of the requests to them, and the documents that are looked up.
 */
export async function counted<Value>(work: () => PromiseLike<Value>) {
  using steps = spyOn(ShardIndexes.prototype, "query");
  using reads = spyOn(NodeIndexes.prototype, "submit");
  using lookUps = spyOn(KeyBatch.prototype, "add");
  const value = await work();
  return {
    value,
    steps: steps.mock.calls.map(([, { scan, from }]) => JSON.stringify([scan.ranges, from])),
    requests: reads.mock.calls.map(([{ query }]) => query.kind),
    lookUpCount: lookUps.mock.calls.length,
  };
}
