/**
 * Measures the round trip to each peer. The probe is a question (node-questions.ts), so it needs no leader and no disk.
 * A shorter round trip shows at once, and a longer one after about 2.5 seconds. A rise
 * is ignored while the link may be full, because it is then our own queue. The same probes show whether the link is
 * clogged (link-watch.ts). Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { RecentLeast } from "../../core/recent-least.ts";
import type { Clock } from "../../env/clock.ts";
import { majorityOf } from "../../raft/quorum.ts";
import type { Members } from "../members/members.ts";
import type { Subsystem, Tick } from "../subsystem.ts";
import type { LinkWatch } from "./link-watch.ts";
import type { NodeQuestions, Outcome } from "./node-questions.ts";
import type { PeerTransport } from "./peer-transport.ts";

/** No node serves this topic, so the answer is nil. */
export const PROBE_TOPIC = "ping";
const PROBE_INTERVAL_MS = 300;
/** A probe may have waited behind this much traffic. */
const LOADED_BYTES = 128 * 1024;
/** A link that carries less than this part of its best rate is not full, even if that rate had both directions. */
const FULL_SHARE = 1 / 3;
/** A link can become narrower, so each probe keeps only this part of its best rate. */
const RATE_KEPT = 0.98;
/** With this much traffic the nodes are at work, and their processors may delay every probe by up to WORK_MS_MAX. */
const WORKING_BYTES = 4096;
const WORK_MS_MAX = 10;

class Distance {
  readonly least = new RecentLeast();
  /** The link's traffic and the time when the last answered probe was sent. No later probe waits behind those bytes. */
  passed = { byteCount: 0, ms: Number.MIN_SAFE_INTEGER };
  /** The best recent rate of both directions together. */
  bytesPerMs = 0;

  /** `trafficBytes`: the other traffic around the probe, within `trafficMs`. */
  add(ms: number, trafficBytes: number, trafficMs: number): void {
    const riseMs = ms - (this.least.ms ?? ms);
    const mayBeFull = trafficBytes >= Math.max(LOADED_BYTES, FULL_SHARE * this.bytesPerMs * trafficMs);
    if (riseMs > 0 && riseMs < WORK_MS_MAX && trafficBytes >= WORKING_BYTES) this.least.add(ms - riseMs);
    else if (riseMs <= 0 || !mayBeFull) this.least.add(ms);
  }
}

interface DistanceHost {
  readonly identity: { readonly nodeId: NodeId };
  readonly environment: { readonly clock: Clock };
  readonly members: Members;
  readonly transport: PeerTransport;
  readonly questions: NodeQuestions;
}

export class Distances implements Subsystem {
  readonly #node: DistanceHost;
  readonly #links: LinkWatch;
  readonly #roundTrips = new Map<NodeId, Distance>();

  constructor(node: DistanceHost, links: LinkWatch) {
    this.#links = links;
    this.#node = node;
  }

  /** 0 for this node. Null for a peer that is not connected, and in about the first second of its connection. */
  roundTripMs(node: NodeId): number | null {
    return node === this.#node.identity.nodeId ? 0 : (this.#roundTrips.get(node)?.least.ms ?? null);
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
    const { transport, questions, environment } = this.#node;
    const distance = this.#roundTrips.getOrInsertComputed(peer, () => new Distance());
    const { passed } = distance;
    const sent = { byteCount: transport.trafficBytes(peer), ms: environment.clock.monotonicMs() };
    const noteAnswer = this.#links.beginProbe(peer);
    const done = ({ roundTripMs, problem }: Outcome): void => {
      if (problem !== "timeout") noteAnswer();
      if (roundTripMs === 0 || roundTripMs > questions.answerMsMax) return;
      const trafficMs = sent.ms + roundTripMs - passed.ms;
      distance.bytesPerMs = Math.max((sent.byteCount - passed.byteCount) / trafficMs, distance.bytesPerMs * RATE_KEPT);
      distance.passed = sent;
      distance.add(roundTripMs, transport.trafficBytes(peer) - passed.byteCount, trafficMs);
    };
    questions.ask(peer, PROBE_TOPIC, null, done, this.#links.clogMs);
  }
}
