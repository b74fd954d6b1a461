/**
 * Measures the round trip to each peer. The probe is a question (node-questions.ts), so it needs no leader and no disk,
 * and older builds answer it too. A shorter round trip shows at once, and a longer one after about 2.5 seconds. Main
 * thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { RecentLeast } from "../../core/recent-least.ts";
import { majorityOf } from "../../raft/quorum.ts";
import type { Members } from "../members/members.ts";
import type { Subsystem, Tick } from "../subsystem.ts";
import type { NodeQuestions } from "./node-questions.ts";
import type { PeerTransport } from "./peer-transport.ts";

/** No node serves this topic, so the answer is nil. */
const PROBE_TOPIC = "ping";
const PROBE_INTERVAL_MS = 300;

interface DistanceHost {
  readonly identity: { readonly nodeId: NodeId };
  readonly members: Members;
  readonly transport: PeerTransport;
  readonly questions: NodeQuestions;
}

export class Distances implements Subsystem {
  readonly #node: DistanceHost;
  readonly #roundTrips = new Map<NodeId, RecentLeast>();

  constructor(node: DistanceHost) {
    this.#node = node;
  }

  /** 0 for this node. Null for a peer that is not connected, and in about the first second of its connection. */
  roundTripMs(node: NodeId): number | null {
    return node === this.#node.identity.nodeId ? 0 : (this.#roundTrips.get(node)?.ms ?? null);
  }

  /** The round trip within which a majority of these voters answers; 0 if it is unknown. */
  majorityMs(voters: readonly NodeId[]): number {
    const known = voters.map((voter) => this.roundTripMs(voter)).filter((ms) => ms !== null);
    return known.sort((a, b) => a - b)[majorityOf(voters.length) - 1] ?? 0;
  }

  tick({ isDue }: Tick): void {
    if (!isDue(PROBE_INTERVAL_MS)) return;
    const { members, transport } = this.#node;
    for (const { id } of members.list()) if (transport.connected(id)) this.#probe(id);
  }

  lost(peer: NodeId): void {
    this.#roundTrips.delete(peer);
  }

  #probe(peer: NodeId): void {
    const least = this.#roundTrips.get(peer) ?? new RecentLeast();
    this.#roundTrips.set(peer, least);
    this.#node.questions.ask(peer, PROBE_TOPIC, null, ({ roundTripMs }) => {
      if (roundTripMs > 0) least.add(roundTripMs);
    });
  }
}
