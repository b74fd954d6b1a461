/**
 * RANDOMKEY: chooses a shard in proportion to its number of keys, and asks it for a sample. The count is bounded, so all shards
 * with many keys have the same weight.
 */
import { gather } from "../../core/waiting.ts";
import type { Result } from "../../record/result.ts";
import type { ConnectedClient } from "../command/command-client.ts";
import { errorOf } from "../command/error-reply.ts";
import { pagedKeys } from "./key-walk.ts";
import { replyLater } from "../command/replies.ts";

/** Limit of keys that are counted in all shards together. */
const COUNTED_KEYS_MAX = 8_192;
/** The fractional parts of its multiples are spread evenly between 0 and 1. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

export function randomKey(client: ConnectedClient): void {
  const { coordinator, session, port } = client;
  const { shardCount } = coordinator.status;
  const answer = replyLater(client);
  // The chosen shard may have no key left. Then the following ones are asked.
  const ask = (shard: number, shardsLeft: number): void => {
    const resolve = (_: number, result: Result): void => {
      if (result.kind === "nil" && shardsLeft > 1) ask((shard + 1) % shardCount, shardsLeft - 1);
      else answer(errorOf(result), result.kind === "bytes" ? result.bytes : null);
    };
    coordinator.keysOf(session.bucket).sample(session.bucket, shard, { resolve }, 0);
  };
  if (shardCount === 1 || session.bucket.shard !== null) return ask(session.bucket.shard ?? 0, 1);
  weighShards(client, (weights) => {
    let rest = ((port.samplesAsked++ * GOLDEN_RATIO) % 1) * weights.reduce((sum, weight) => sum + weight);
    let shard = 0;
    while (shard < shardCount - 1 && rest >= weights[shard]!) rest -= weights[shard++]!;
    ask(shard, shardCount);
  });
}

/** A shard that fails has no weight. */
function weighShards({ coordinator, session, share }: ConnectedClient, done: (weights: number[]) => void): void {
  const { shardCount } = coordinator.status;
  const examineMax = Math.ceil(pagedKeys(share, COUNTED_KEYS_MAX) / shardCount);
  const page = { after: null, examineMax, pattern: null, mode: "count" } as const;
  const weigh = (shard: number, answer: (weight: number) => void): void => {
    const resolve = (_: number, result: Result): void =>
      answer(result.kind !== "page" ? 0 : result.next === null ? result.matchCount : examineMax);
    coordinator.keysOf(session.bucket).page(session.bucket, shard, page, { resolve }, 0);
  };
  gather(shardCount, weigh, done);
}
