/**
 * Waits until more replicas than a majority have all acknowledged writes, for WAIT. The commit indexes that the leaders
 * name first are the goals, because they cover every write that was answered before. A replica that is absent or behind
 * is not awaited. One that stalls counts as behind after a few seconds (catch-up/shard-lags.ts), so every wait ends.
 * Main thread only.
 */
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import { awaitedAll, type Waiting } from "../../core/waiting.ts";
import type { NodeParts } from "../node-parts.ts";

const TOPIC = "stored";
const PAUSE_MS_MAX = 32;

/** A shard as its leader sees it: its commit index, and the last stored entry of each voter that is worth a wait. */
type Stored = readonly [shard: number, commitIndex: number, storedIndexes: readonly number[]];

export interface ReplicaGoal {
  /** The number of replicas besides one. */
  readonly count: number;
  /** 0 is no limit. */
  readonly timeoutMs: number;
  isAbandoned(): boolean;
}

type WaitParts = Pick<NodeParts, "identity" | "environment" | "lanes" | "health" | "questions">;

export class ReplicaWait {
  readonly #node: WaitParts;

  constructor(node: WaitParts) {
    this.#node = node;
    node.questions.serve(TOPIC, () => this.#ledShards());
  }

  /** Returns how many replicas besides one have the writes in every shard; 0 if a leader does not tell. */
  *wait({ count, timeoutMs, isAbandoned }: ReplicaGoal): Waiting<number> {
    const { lanes, environment } = this.#node;
    const { clock } = environment;
    const endMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + timeoutMs;
    const shardCount = lanes.length;
    const goals = new Map<number, number>();
    let reached = 0;
    for (let pauseMs = 1; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const shards = yield* this.#askLeaders(endMs - clock.monotonicMs());
      if (new Set(shards.map(([shard]) => shard)).size < shardCount) return reached;
      const holders = shards.map(([shard, commitIndex, stored]) => {
        const goal = goals.getOrInsert(shard, commitIndex);
        return stored.filter((index) => index >= goal).length;
      });
      reached = Math.max(reached, Math.min(...holders) - 1);
      const possible = Math.min(...shards.map(([, , stored]) => stored.length)) - 1;
      const leftMs = endMs - clock.monotonicMs();
      if (reached >= Math.min(count, possible) || leftMs <= 0 || isAbandoned()) return reached;
      yield (resume) => clock.after(Math.min(pauseMs, leftMs), resume);
    }
  }

  *#askLeaders(leftMs: number): Waiting<readonly Stored[]> {
    const { lanes, identity, questions } = this.#node;
    const leaders = [...new Set(lanes.map(({ leader }) => leader))].filter((leader) => leader !== NO_NODE);
    const ask = (leader: NodeId, done: (shards: readonly Stored[]) => void): void => {
      if (leader === identity.nodeId) return done(this.#ledShards());
      const waitMs = Math.min(leftMs, questions.answerMsMax);
      questions.ask(leader, TOPIC, null, ({ report }) => done((report as Stored[] | null) ?? []), waitMs);
    };
    const answers = yield* awaitedAll(leaders, ask);
    // A deposed leader may not know of the newest writes.
    return answers.flatMap((shards, at) => shards.filter(([shard]) => lanes[shard]?.leader === leaders[at]));
  }

  #ledShards(): readonly Stored[] {
    const { lanes, identity, health } = this.#node;
    return lanes.flatMap(({ group }): Stored[] => {
      if (!group.isLeading) return [];
      const behind = new Set(group.catchUp?.lags.reports.map(({ node }) => node));
      const voters = group.configuration.voters.filter(
        (voter) => voter === identity.nodeId || (health.isThere(voter) && !behind.has(voter)),
      );
      return [[group.shard, group.commitIndex, voters.map((voter) => group.storedIndexOf(voter))]];
    });
  }
}
