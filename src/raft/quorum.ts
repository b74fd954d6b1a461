/**
 * The arithmetic of majorities. A group without voters agrees to everything, which makes the empty half of a joint
 * configuration neutral.
 */
import type { NodeId } from "../core/ids.ts";

export type VoteOutcome = "won" | "lost" | "pending";

export function majorityOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/**
 * The largest value that a majority of voters has reached. `reached` holds one value per voter and is sorted in place.
 * Infinity without voters. Hot path: groups are small, so an insertion sort is fastest.
 */
export function majorityReached(reached: Float64Array): number {
  const voterCount = reached.length;
  if (voterCount === 0) return Infinity;
  for (let i = 1; i < voterCount; i++) {
    const value = reached[i]!;
    let slot = i;
    while (slot > 0 && reached[slot - 1]! > value) {
      reached[slot] = reached[slot - 1]!;
      slot--;
    }
    reached[slot] = value;
  }
  return reached[voterCount - majorityOf(voterCount)]!;
}

export function voteOutcome(voterCount: number, granted: number, refused: number): VoteOutcome {
  if (voterCount === 0 || granted >= majorityOf(voterCount)) return "won";
  return voterCount - refused < majorityOf(voterCount) ? "lost" : "pending";
}

/**
 * The votes of one campaign. Only the first answer of a voter counts. Answers of other members are ignored, and the
 * candidate itself need not be a voter.
 */
export class VoteTally {
  #voters: readonly NodeId[] = [];
  readonly #answered = new Set<NodeId>();
  #granted = 0;

  /** Begins a campaign with these voters. */
  reset(voters: readonly NodeId[]): void {
    this.#voters = voters;
    this.#answered.clear();
    this.#granted = 0;
  }

  record(voter: NodeId, granted: boolean): VoteOutcome {
    if (this.#voters.includes(voter) && !this.#answered.has(voter)) {
      this.#answered.add(voter);
      if (granted) this.#granted += 1;
    }
    return voteOutcome(this.#voters.length, this.#granted, this.#answered.size - this.#granted);
  }
}
