/**
 * Stops a node gracefully, after its ports have answered their clients (server/port/drain.ts). The node hands over the
 * leadership of its shards, and answers the operations that it has accepted once the next leader has committed them.
 * It refuses further operations of peers as not executed, so the peers send them to the next leader.
 *
 * The node may stop when nothing has arrived for a heartbeat interval, because by then every peer has heard from the
 * next leader. It also stops when the time is up.
 *
 * Last, shards with ledgers are flushed. The log has no hashes, so only records in tables are protected while the node
 * is stopped. Main thread only.
 */
import type { Clock } from "../env/clock.ts";
import type { ShardGroup } from "./group/shard-group.ts";
import type { LeaderKeeper } from "./health/leader-keeper.ts";
import type { ForwardServers } from "./routing/forward-servers.ts";

/** The time for the transfer, a second attempt and the answers is limited in election timeouts and in milliseconds. */
const ELECTIONS_MAX = 5;
const DEPARTURE_MS_MAX = 2_000;
const FLUSH_MS_MAX = 3_000;
const TIDY_MS = 2_500;

/** The part of a lane that a departure uses. */
interface LeavingLane {
  /** Whether operations of this node's clients are under way to others. */
  readonly isWaiting: boolean;
  readonly group: Pick<ShardGroup, "accepting" | "isHandingOver" | "pendingCount" | "leave" | "ledgers" | "maintain">;
}

interface LeavingNode {
  readonly environment: { readonly clock: Clock };
  readonly settings: { readonly heartbeatMs: number; readonly electionMs: number };
  readonly lanes: readonly LeavingLane[];
  readonly servers: Pick<ForwardServers, "awaitsTurn" | "frameCount">;
  readonly groups: { readonly leaders: Pick<LeaderKeeper, "standings"> };
}

export class Departure {
  /** Until this time of the wall clock, stopping shards may do work that shortens their next start. */
  tidyUntilMs: number;
  readonly #node: LeavingNode;
  readonly #isBusy: () => boolean;
  readonly #deadlineMs: number;
  #frameCount: number;
  #quietSinceMs: number;
  /** Null until the flushes have begun. */
  #flushes: { count: number; readonly deadlineMs: number } | null = null;

  /** Begins the departure. `isBusy`: the node has other unanswered operations than those of its lanes. */
  constructor(node: LeavingNode, isBusy: () => boolean) {
    const { clock } = node.environment;
    this.#node = node;
    this.#isBusy = isBusy;
    this.tidyUntilMs = Math.floor(clock.wallMs()) + TIDY_MS;
    this.#quietSinceMs = clock.monotonicMs();
    this.#deadlineMs = this.#quietSinceMs + Math.min(ELECTIONS_MAX * node.settings.electionMs, DEPARTURE_MS_MAX);
    this.#frameCount = node.servers.frameCount;
    for (const { group } of node.lanes) group.leave(node.groups.leaders.standings);
  }

  /** Whether the node may stop. Called at every tick and after every turn. `hasPeers`: a peer is connected. */
  isOver(hasPeers: boolean): boolean {
    const nowMs = this.#node.environment.clock.monotonicMs();
    if (this.#flushes === null && !this.#hasHandedOver(hasPeers, nowMs)) return false;
    this.#flushes ??= this.#flushLedgers(nowMs);
    return this.#flushes.count === 0 || nowMs >= this.#flushes.deadlineMs;
  }

  #flushLedgers(nowMs: number): { count: number; readonly deadlineMs: number } {
    const lanes = this.#node.lanes.filter(({ group }) => group.ledgers.any);
    const flushes = { count: lanes.length, deadlineMs: nowMs + FLUSH_MS_MAX };
    for (const { group } of lanes) group.maintain("flush", () => flushes.count--);
    return flushes;
  }

  #hasHandedOver(hasPeers: boolean, nowMs: number): boolean {
    if (nowMs >= this.#deadlineMs) return true;
    const { frameCount } = this.#node.servers;
    if (this.#owes() || frameCount !== this.#frameCount) this.#quietSinceMs = nowMs;
    else if (!hasPeers || nowMs - this.#quietSinceMs >= this.#node.settings.heartbeatMs) return true;
    this.#frameCount = frameCount;
    return false;
  }

  /** Whether a transfer or an answer is still pending. */
  #owes(): boolean {
    let owes = this.#node.servers.awaitsTurn || this.#isBusy();
    for (const { group, isWaiting } of this.#node.lanes) {
      // The successor may not have taken over in time; try again.
      if (group.accepting) group.leave(this.#node.groups.leaders.standings);
      if (group.isHandingOver || group.pendingCount > 0 || isWaiting) owes = true;
    }
    return owes;
  }
}
