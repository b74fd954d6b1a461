/**
 * Tells which published messages of a peer are newer than a moment on this node. A subscription that returns from
 * another node needs that: it may already have had a message there whose copy is still on its way here.
 *
 * Each such moment begins a round, in which this node asks every peer a question. A peer sends its answer and its
 * messages on one connection, so a message behind the answer was published after the round began. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { NodeParts } from "../node-parts.ts";
import { PROBE_TOPIC } from "../peers/distances.ts";

export class MessageRounds {
  readonly #node: Pick<NodeParts, "identity" | "members" | "questions">;
  /** The latest round that each peer has answered. */
  readonly #answered = new Map<NodeId, number>();
  /** The peers with an open question. Rounds that begin meanwhile share the next one. */
  readonly #asked = new Set<NodeId>();
  #round = 0;

  constructor(node: Pick<NodeParts, "identity" | "members" | "questions">) {
    this.#node = node;
  }

  /** Returns the number of the new round, from 1. */
  begin(): number {
    this.#round += 1;
    this.askPeers();
    return this.#round;
  }

  /** The messages that now arrive from this peer were published after the beginning of this round. */
  roundOf(peer: NodeId): number {
    return this.#answered.get(peer) ?? 0;
  }

  /** Call this at each tick, because a peer may have been unreachable. */
  askPeers(): void {
    const { identity, members, questions } = this.#node;
    const round = this.#round;
    if (round === 0) return;
    for (const { id } of members.list()) {
      if (id === identity.nodeId || this.roundOf(id) === round || this.#asked.has(id)) continue;
      this.#asked.add(id);
      questions.ask(id, PROBE_TOPIC, null, ({ problem }) => {
        this.#asked.delete(id);
        // No node serves the topic, so an answer counts as `outdated`.
        if (problem !== "outdated") return;
        this.#answered.set(id, round);
        this.askPeers();
      });
    }
  }
}
