/** Counts the elections of one group, as this node sees them. Main thread only. */
import { NO_NODE } from "../../core/ids.ts";
import type { Logger } from "../../env/environment.ts";
import type { Raft } from "../../raft/raft.ts";

export class ElectionCounts {
  /** Terms in which this node was a candidate. */
  elections = 0;
  /** Terms in which it saw a leader. */
  leaderChanges = 0;
  #candidateTerm = 0;
  #ledTerm = 0;

  /** Call it whenever the core has worked. */
  watch(raft: Raft, shard: number, log: Logger): void {
    const { term } = raft;
    if (term === this.#ledTerm) return;
    const { role, leader } = raft;
    if ((role === "candidate" || role === "leader") && term !== this.#candidateTerm) {
      this.#candidateTerm = term;
      this.elections += 1;
      log.debug("standing for election", { shard, term });
    }
    if (leader === NO_NODE) return;
    this.#ledTerm = term;
    this.leaderChanges += 1;
    log.debug("the term has a leader", { shard, term, leader });
  }
}
