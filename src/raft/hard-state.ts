/**
 * Term and vote, which a voter must never forget. A change takes effect in memory at once. Until the disk has reported
 * it (`isSaved`), no message that depends on it may leave the node. Term and vote only move forward, (term, none) →
 * (term, candidate) → (higher term, …), so a report identifies one state.
 */
import { assert } from "../core/assert.ts";
import { NO_NODE, type NodeId, type Term } from "../core/ids.ts";
import type { HardStateRecord } from "./ready.ts";

export class HardState {
  term: Term;
  vote: NodeId;
  /** Whether the disk has the present state. */
  isSaved = true;
  #handed = true;

  constructor(term: Term, vote: NodeId) {
    this.term = term;
    this.vote = vote;
  }

  enterTerm(term: Term, vote: NodeId): void {
    assert(term > this.term, "the term never falls");
    this.term = term;
    this.#change(vote);
  }

  voteFor(candidate: NodeId): void {
    assert(this.vote === NO_NODE || this.vote === candidate, "one vote a term");
    if (this.vote !== candidate) this.#change(candidate);
  }

  /** The state to be saved, or null if it has not changed since the last call. */
  take(): HardStateRecord | null {
    if (this.#handed) return null;
    this.#handed = true;
    return { term: this.term, vote: this.vote };
  }

  /** The disk's report. True if the present state is saved. */
  saved(term: Term, vote: NodeId): boolean {
    if (term === this.term && vote === this.vote) this.isSaved = true;
    return this.isSaved;
  }

  #change(vote: NodeId): void {
    this.vote = vote;
    this.isSaved = false;
    this.#handed = false;
  }
}
