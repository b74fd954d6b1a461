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

/** A link is breaking after so many losses of a connection, each soon after the one before. */
const LOSSES_MIN = 3;
/** A silent connection is closed after ten election timeouts, so this leaves time to connect again. */
const SOON_ELECTIONS = 30;
/** The two connections of a link often end together. Losses within this many election timeouts count as one. */
const SAME_LOSS_ELECTIONS = 3;

type WatchedParts = Pick<NodeParts, "settings" | "lanes" | "health" | "transport">;

export class LagWatch implements Subsystem {
  readonly #node: WatchedParts;
  readonly #losses = new Map<NodeId, { readonly count: number; readonly lastMs: number }>();
  #nowMs = 0;

  constructor(node: WatchedParts) {
    this.#node = node;
  }

  lost(peer: NodeId): void {
    for (const { group } of this.#node.lanes) group.catchUp?.lost(peer);
    const { count = 0, lastMs = Number.NEGATIVE_INFINITY } = this.#losses.get(peer) ?? {};
    if (this.#nowMs - lastMs < SAME_LOSS_ELECTIONS * this.#node.settings.electionMs) return;
    this.#losses.set(peer, { count: count + 1, lastMs: this.#nowMs });
  }

  tick({ nowMs, isDue }: Tick): void {
    const { lanes, health, settings } = this.#node;
    this.#nowMs = nowMs;
    for (const [peer, { lastMs }] of this.#losses)
      if (nowMs - lastMs > SOON_ELECTIONS * settings.electionMs) this.#losses.delete(peer);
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
    health.lags = lags.filter(({ node }) => this.#stateOf(node as NodeId).link !== "down");
    health.hasNews ||= hasNews;
  }

  readonly #stateOf: PeerState = (node) => {
    const { health, transport } = this.#node;
    const report = health.reportOf(node);
    const isBreaking = (this.#losses.get(node)?.count ?? 0) >= LOSSES_MIN;
    return {
      link: isBreaking ? "breaking" : transport.connected(node) ? "up" : "down",
      disk: report?.isWritable === false ? "full" : report?.isHung === true ? "hung" : "well",
    };
  };
}
