/**
 * The members of the group. Voters elect leaders and commit entries. Learners receive every entry and do not vote. A
 * configuration takes effect when its entry is appended, committed or not, and ends if that entry is truncated (Raft
 * §6; thesis §4.1). Voters change one at a time, so that the majorities before and after have a voter in common.
 *
 * A node in no configuration, because it is new, has an empty one: it accepts entries and vote requests from every
 * node, and never campaigns.
 */
import { assert } from "../core/assert.ts";
import type { LogIndex, NodeId } from "../core/ids.ts";

export interface Configuration {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

/** A configuration and the index of its entry. */
export interface PlacedConfiguration {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

export const NO_MEMBERS: Configuration = { voters: [], learners: [] };

export function isMember({ voters, learners }: Configuration, id: NodeId): boolean {
  return voters.includes(id) || learners.includes(id);
}

/**
 * Whether `to` may follow `from`: at most one voter is added or removed, at least one remains, and no member occurs
 * twice.
 */
export function isSingleChange(from: Configuration, to: Configuration): boolean {
  const members = [...to.voters, ...to.learners];
  if (to.voters.length === 0 || new Set(members).size < members.length) return false;
  const added = to.voters.filter((voter) => !from.voters.includes(voter)).length;
  const removed = from.voters.filter((voter) => !to.voters.includes(voter)).length;
  return added + removed <= 1;
}

/** The configurations in the retained log, ascending, preceded by the one in force at its start. */
export class Configurations {
  current = NO_MEMBERS;
  #placed: PlacedConfiguration[] = [];

  constructor(placed: readonly PlacedConfiguration[]) {
    for (const { index, configuration } of placed) this.push(index, configuration);
  }

  /** Whether `id` is the only voter. */
  isAlone(id: NodeId): boolean {
    const { voters } = this.current;
    return voters.length === 1 && voters[0] === id;
  }

  /** Whether there are other members to send entries to. */
  get hasSeveral(): boolean {
    const { voters, learners } = this.current;
    return voters.length + learners.length > 1;
  }

  /** Log index of the current configuration; 0 for the initial members. */
  get currentIndex(): LogIndex {
    return this.#placed.at(-1)?.index ?? (0 as LogIndex);
  }

  /** The configuration that applies again if the current one is truncated. */
  get previous(): Configuration {
    return this.#placed.at(-2)?.configuration ?? NO_MEMBERS;
  }

  push(index: LogIndex, configuration: Configuration): void {
    assert(this.#placed.length === 0 || index > this.currentIndex, "configurations follow each other along the log");
    this.#placed.push({ index, configuration });
    this.current = configuration;
  }

  truncateFrom(index: number): void {
    while (this.#placed.length > 0 && this.currentIndex >= index) this.#placed.pop();
    this.current = this.#placed.at(-1)?.configuration ?? NO_MEMBERS;
  }

  /** Called when the log begins at `firstIndex`. */
  releaseBelow(firstIndex: number): void {
    while (this.#placed.length > 1 && this.#placed[1]!.index < firstIndex) this.#placed.shift();
  }
}
