/** Opens the directory of a stopped node and its shards for a tool, without Raft. Part of the composition root. */
import type { ShardBoot, ShardReply } from "../bridge/shard-protocol.ts";
import { raftBoot } from "../cluster/group/group-core.ts";
import type { ShardPort } from "../cluster/link/shard-port.ts";
import { Identity } from "../cluster/members/identity.ts";
import { assert } from "../core/assert.ts";
import { EnvelopeError } from "../core/errors.ts";
import { stampMilliseconds } from "../core/stamp.ts";
import type { Environment } from "../env/environment.ts";
import type { NodeSettings } from "./config.ts";
import { type KeySettings, masterKeyOf } from "./directory-keys.ts";
import { type Claim, type KeyedLock, lockWithKey, underLock } from "./node-core.ts";
import { shardsOnThisThread } from "./node-shards.ts";
import * as local from "./shard-code.ts";

const POLL_MS = 5;
const NO_THREADS = { shard: null, compactor: null, graphs: null };

/** The state of one shard in the directory. */
export interface HeldShard {
  readonly shard: number;
  /** The last entry of its log. Among several survivors, the one with the largest has the most data. */
  readonly lastIndex: number;
  /** Time of its newest write, in milliseconds since 1970; 0 if there is none. */
  readonly newestMs: number;
  /** Why the node cannot continue with its replica alone; null if it can. */
  readonly objection: string | null;
  /** Whether a damaged part of its log is lost. */
  readonly hasGap: boolean;
}

export interface OpenedShard {
  readonly shard: number;
  readonly port: ShardPort;
  readonly boot: ShardBoot;
  readonly replies: ShardReply[];
}

export function lockedDirectory(directory: string, environment: Environment, key: KeySettings): KeyedLock {
  // Locking a missing directory would create it.
  if (!environment.disk.exists(directory))
    throw new EnvelopeError("MISSING_FILE", `there is no directory ${directory}`);
  return lockWithKey(directory, environment, masterKeyOf(key, directory));
}

/** With `nodeName` null, the directory may belong to any node. A failure releases the lock. */
export function takeDirectory(
  given: NodeSettings,
  nodeName: string | null,
  environment: Environment,
  lock = lockedDirectory(given.data, environment, given),
): Claim {
  try {
    const identity = Identity.open(underLock(lock, environment).disk, given.data);
    if (nodeName !== null && identity.nodeName !== nodeName) {
      throw new EnvelopeError("INVALID_ARGUMENT", `${given.data} belongs to ${identity.nodeName}, not to ${nodeName}`);
    }
    if (!identity.isFounded || identity.shardCount === 0) {
      throw new EnvelopeError("INVALID_ARGUMENT", `${given.data} has never taken part in a cluster: it holds nothing`);
    }
    const { nodeName: id, openedShardCount: shards } = identity;
    const peers = [{ name: id, address: given.peer }];
    const settings = { ...given, id, shards, peers, workers: 0, compactors: 0 };
    return { settings, identity, lock, isEmbedded: false };
  } catch (cause) {
    lock.release();
    throw cause;
  }
}

/** Opens the first `shardCount` shards, runs `work`, and closes them. */
export async function withShards<T>(
  { settings, identity, lock }: Claim,
  environment: Environment,
  work: (shards: readonly OpenedShard[]) => Promise<T>,
  shardCount = identity.openedShardCount,
): Promise<T> {
  const host = shardsOnThisThread({
    environment: underLock(lock, environment),
    settings,
    identity,
    hasPeers: true,
    code: { ...NO_THREADS, local },
    hold: undefined,
  });
  const shards: OpenedShard[] = [];
  try {
    for (let shard = 0; shard < shardCount; shard++) {
      const replies: ShardReply[] = [];
      const port = host.open(shard, (reply) => replies.push(reply));
      const opened = replies.find((reply) => reply.type === "opened");
      assert(opened !== undefined, "a shard on this thread has opened when the call returns");
      shards.push({ shard, port, boot: opened.boot, replies });
    }
    return await work(shards);
  } finally {
    for (const opened of shards) {
      opened.port.link.send({ type: "stop", tidyUntilMs: 0 });
      await answered(opened, environment, (reply) => reply.type === "stopped");
    }
    host.stop();
  }
}

export function heldShards(shards: readonly OpenedShard[], identity: Identity): readonly HeldShard[] {
  return shards.map(({ shard, boot }) => {
    const first = { voters: identity.firstVotersOf(shard), learners: [] };
    const voters = raftBoot(boot, first).configurations.at(-1)?.configuration.voters ?? [];
    const isVoter = voters.includes(identity.nodeId) && boot.lastIndex >= boot.votesFrom;
    const objection = isVoter
      ? null
      : `${identity.nodeName} has no full replica of it; look at the directories of other members`;
    const newestMs = stampMilliseconds(boot.stampHigh, boot.stampLow);
    return { shard, lastIndex: boot.lastIndex, newestMs, objection, hasGap: boot.lostEnd !== null };
  });
}

/** Runs the shard until it has replied. Throws its failure. */
export async function answered(
  { port, replies }: OpenedShard,
  { clock }: Environment,
  isAnswer: (reply: ShardReply) => boolean,
): Promise<void> {
  for (;;) {
    port.link.flush();
    port.link.applyCommitted();
    if (replies.some(isAnswer)) return;
    const failure = replies.find((reply) => reply.type === "failed");
    if (failure !== undefined) throw new EnvelopeError(failure.code, failure.message);
    await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
  }
}
