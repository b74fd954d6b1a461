/**
 * Finds out when this node has caught up for the first time since its start, for `/health/caught-up`. Only then can the
 * cluster spare another node. It applies the rule of `cluster wait` to this node, and then stops asking, so later lag
 * does not count. Main thread only.
 */
import type { Clock, Timer } from "../env/clock.ts";
import type { NodeReports } from "../server/port/node-control.ts";
import { CATCH_UP_POLL_MS, CatchUp } from "../core/reports/catch-up.ts";
import type { Figures } from "../core/reports/shard-rows.ts";

const NOT_ASKED = ["The other members have not answered yet."];

export class FirstCatchUp {
  readonly #reports: Pick<NodeReports, "ofCluster">;
  readonly #clock: Clock;
  readonly #rule = new CatchUp();
  #all: readonly string[] = NOT_ASKED;
  #ofQuorumBuckets: readonly string[] = NOT_ASKED;
  #haveQuorumBucketsCaughtUp = false;
  #isStopped = false;
  #timer: Timer | null = null;

  constructor(reports: Pick<NodeReports, "ofCluster">, clock: Clock) {
    this.#reports = reports;
    this.#clock = clock;
  }

  /** Asks regularly, so that the outcome does not depend on when a supervisor asks. */
  start(): void {
    this.#reports.ofCluster("figures", (figures) => {
      if (this.#isStopped) return;
      this.#judge(figures);
      if (this.#all.length > 0) this.#timer = this.#clock.after(CATCH_UP_POLL_MS, () => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** One sentence for each reason why this node has not caught up yet. */
  obstacles(onlyQuorumBuckets: boolean): readonly string[] {
    return onlyQuorumBuckets ? this.#ofQuorumBuckets : this.#all;
  }

  #judge(figures: Figures): void {
    const { all, ofQuorumBuckets } = this.#rule.ownObstacles(figures);
    this.#all = all;
    if (this.#haveQuorumBucketsCaughtUp) return;
    this.#ofQuorumBuckets = ofQuorumBuckets;
    // Every node reaches no other one at first. It may serve then, but it cannot know what it has missed.
    const hasCompany = figures.nodes.filter(({ report }) => report !== null).length > 1;
    this.#haveQuorumBucketsCaughtUp = hasCompany && ofQuorumBuckets.length === 0;
  }
}
