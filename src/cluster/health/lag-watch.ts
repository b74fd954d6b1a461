/**
 * Watches the members that are behind in the shards that this node leads (catch-up/shard-lags.ts). It tells each shard
 * about the disks and links of its members, shares the room for kept logs among the shards, and puts the progress of
 * the members into this node's report. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { PeerState } from "../catch-up/shard-lags.ts";
import type { NodeParts } from "../node-parts.ts";
import type { Subsystem, Tick } from "../subsystem.ts";
import { GOSSIP_MS } from "./gossip.ts";

type WatchedParts = Pick<NodeParts, "lanes" | "health" | "transport" | "groups">;

export class LagWatch implements Subsystem {
  readonly #node: WatchedParts;

  constructor(node: WatchedParts) {
    this.#node = node;
  }

  lost(peer: NodeId): void {
    for (const { group } of this.#node.lanes) group.catchUp?.lost(peer);
  }

  tick({ nowMs, isDue }: Tick): void {
    const { lanes, health } = this.#node;
    let hasNews = false;
    let keeperCount = 0;
    for (const { group } of lanes) {
      if (group.catchUp?.watchMembers(nowMs, this.#stateOf) === true) hasNews = true;
      if (group.catchUp?.lags.keptIndex) keeperCount += 1;
    }
    for (const { group } of lanes) group.keepLog(keeperCount);
    if (!hasNews && !isDue(GOSSIP_MS)) return;
    // A member that is down is reported as such.
    const lags = lanes.flatMap(({ group }) => group.catchUp?.lags.reports ?? []);
    health.lags = lags.filter(({ node, shard }) => this.#stateOf(node as NodeId, shard).link !== "down");
    health.hasNews ||= hasNews;
  }

  readonly #stateOf: PeerState = (node, shard) => {
    const { health, transport, groups } = this.#node;
    const report = health.reportOf(node);
    const { link, restarts } = groups.links.verdictOf(node);
    const isFull = report?.tightShards?.includes(shard) === true;
    return {
      link: link === "breaking" ? link : transport.connected(node) ? "up" : "down",
      restartCount: restarts?.count ?? 0,
      disk: isFull ? "full" : report?.isHung === true ? "hung" : "well",
    };
  };
}
