/**
 * Makes a starting node the leader of the first shard. `cluster` asks this of its first node, because most clients
 * connect there, and a follower has to forward their commands. The node asks its peers itself, so it needs no login.
 * Main thread.
 */
import { EnvelopeError } from "../core/errors.ts";
import { runCatching } from "../core/waiting.ts";
import type { NodeCore } from "./node-core.ts";

const POLL_MS = 20;
/** The other members may never start, and this one may be far behind them. */
const WAIT_MS_MAX = 10_000;

/** Resolves when the node leads, when it has no vote in the shard, or when the time is up. */
export async function takeFirstLead({ node, environment: { clock } }: NodeCore, stop: AbortSignal): Promise<void> {
  const { status, members } = node.coordinator;
  const endMs = clock.monotonicMs() + WAIT_MS_MAX;
  let isRefused = false;
  const answered = (outcome: unknown): void => {
    isRefused ||= outcome instanceof EnvelopeError && outcome.code !== "UNAVAILABLE";
  };
  while (!isRefused && !stop.aborted && clock.monotonicMs() < endMs) {
    const { leader } = status.shards()[0]!;
    if (leader === status.nodeName) return;
    // The request is repeated, because a leader ignores it until it has committed an entry of its term.
    if (leader !== null) runCatching(members.transferShard(0, status.nodeName), answered);
    await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
  }
}
