/**
 * The orderly stop of a node. It hands over the leadership of its shards, and answers what it has accepted as soon as the next
 * leader has committed it. It refuses further operations of peers as not executed, and they send them to the next leader. It is
 * done when nothing has arrived for a heartbeat interval, because by then every peer has heard the next leader, or when the time
 * is up. Main thread only.
 */
import type { NodeId } from "../core/ids.ts";
import type { Clock } from "../env/clock.ts";
import type { ForwardServers } from "./routing/forward-servers.ts";
import type { ShardGroup } from "./group/shard-group.ts";

/** Time for the transfer, a second attempt, and the answers: limited in election timeouts and in absolute time. */
const ELECTIONS_MAX = 5;
const DEPARTURE_MS_MAX = 2_000;

/** The used part of the way to a shard. */
interface LeavingLane {
  /** Whether operations of this node's clients are under way to others. */
  readonly isWaiting: boolean;
  readonly group: Pick<ShardGroup, "accepting" | "isHandingOver" | "pendingCount" | "leave">;
}

export class Departure {
  readonly #clock: Clock;
  readonly #lanes: readonly LeavingLane[];
  readonly #servers: Pick<ForwardServers, "awaitsTurn" | "frameCount">;
  readonly #isConnected: (peer: NodeId) => boolean;
  readonly #quietMs: number;
  readonly #deadlineMs: number;
  #frameCount: number;
  #quietSinceMs: number;

  /** Begins the departure. */
  constructor(
    clock: Clock,
    lanes: readonly LeavingLane[],
    servers: Pick<ForwardServers, "awaitsTurn" | "frameCount">,
    isConnected: (peer: NodeId) => boolean,
    times: { readonly heartbeatMs: number; readonly electionMs: number },
  ) {
    this.#clock = clock;
    this.#lanes = lanes;
    this.#servers = servers;
    this.#isConnected = isConnected;
    this.#quietMs = times.heartbeatMs;
    this.#quietSinceMs = clock.monotonicMs();
    this.#deadlineMs = this.#quietSinceMs + Math.min(ELECTIONS_MAX * times.electionMs, DEPARTURE_MS_MAX);
    this.#frameCount = servers.frameCount;
    for (const { group } of lanes) group.leave(isConnected);
  }

  /** Whether the node may go. Called at every tick and after every turn. `hasPeers`: another member is connected. */
  isOver(hasPeers: boolean): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#deadlineMs) return true;
    const { frameCount } = this.#servers;
    if (this.#owes() || frameCount !== this.#frameCount) this.#quietSinceMs = nowMs;
    else if (!hasPeers || nowMs - this.#quietSinceMs >= this.#quietMs) return true;
    this.#frameCount = frameCount;
    return false;
  }

  /** Whether a transfer or an answer is still pending. */
  #owes(): boolean {
    let owes = this.#servers.awaitsTurn;
    for (const { group, isWaiting } of this.#lanes) {
      // The successor may not have taken over in time; try again.
      if (group.accepting) group.leave(this.#isConnected);
      if (group.isHandingOver || group.pendingCount > 0 || isWaiting) owes = true;
    }
    return owes;
  }
}
