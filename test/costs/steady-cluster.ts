/**
 * A simulated cluster whose leaders and delays do not depend on random numbers. Otherwise a change that draws one more
 * of them would move every figure.
 */
import { type SetUp, SetUpCluster } from "../server/resp/set-ups.ts";
import { SYNC_MS } from "../server/resp/simulated-ports.ts";
import type { Cell } from "./cells.ts";

/** By shard. The nodes do not move these leaders, because they are spread as evenly as possible. */
const LEADERS = ["n2", "n2", "n1", "n3"];
const WIRE_MS = 0.15;
const SETTLE_MS = 400;

export interface Delays {
  readonly syncMs?: number;
  /** Between any two nodes. */
  readonly roundTripMs?: number;
}

export class SteadyCluster extends SetUpCluster {
  #turn = 0;

  constructor(setUp: SetUp) {
    super(setUp);
    this.setDelays({});
    if (this.running.length === 1) return;
    for (const [shard, name] of LEADERS.slice(0, this.running[0].lanes.length).entries()) {
      this.until(() => this.running.some(({ lanes }) => lanes[shard].group.accepting));
      if (this.leaderOf(shard) !== name) this.must(name, ({ members }) => members.transferShard(shard, name));
      this.until(() => this.nodes[name].lanes[shard].group.accepting);
    }
  }

  /** Connections to all nodes go to each in turn. The one connection that clients share goes to a follower. */
  override nodeAt(place: Cell["place"]): string {
    if (place === "all nodes") return this.running[this.#turn++ % this.running.length].name;
    return super.nodeAt(place === "a leader" ? place : "a follower");
  }

  setDelays({ syncMs = SYNC_MS, roundTripMs = 2 * WIRE_MS }: Delays): void {
    Object.assign(this.world.syncDelayMs, { min: syncMs, max: syncMs });
    this.wire.options = { ...this.wire.options, delayMs: { min: roundTripMs / 2, max: roundTripMs / 2 } };
  }

  /** The base class would idle for seconds at its start, which takes longer than most loads. */
  override settle(ms = SETTLE_MS): void {
    super.settle(ms);
  }

  /** Writes everything that has been committed to tables on all nodes, and compacts these if asked to. */
  maintain(what: "flush" | "compact"): void {
    this.settle(SETTLE_MS / 2);
    for (const { name } of this.running) this.must(name, ({ status }) => status.maintain(what));
  }
}
