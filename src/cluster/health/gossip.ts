/**
 * Distributes the health and load of nodes. In every round a node creates a new report about itself and sends all
 * reports it has to a few others, chosen at random. So news of any node reaches all within a few rounds, even around a
 * broken link. A node without news for a long time is suspected to have failed. For display and routing, never for
 * safety. Main thread only.
 */
import { type NodeId, nodeId } from "../../core/ids.ts";
import type { Random } from "../../core/random.ts";
import type { Clock } from "../../env/clock.ts";
import { FailureDetector } from "./failure-detector.ts";
import type { Members } from "../members/members.ts";
import { decodeReports, encodeReports, type LedShard, type NodeReport } from "./node-report-format.ts";

export const GOSSIP_MS = 1000;
/** Number of receivers of a round. */
const FANOUT = 3;
/** From this φ on a silent node counts as failed: one error in a hundred million. */
export const SUSPECT_PHI = 8;

/** The leader of a shard according to the newest report. */
export interface Lead extends LedShard {
  readonly node: NodeId;
}

export type OwnReport = Omit<NodeReport, "node" | "session" | "version">;

interface Known {
  report: NodeReport;
  readonly detector: FailureDetector;
}

interface GossipParts {
  readonly own: NodeId;
  /** Identifies this process. */
  readonly session: number;
  readonly members: Pick<Members, "get">;
  readonly clock: Clock;
  readonly random: Random;
  /** A silence counts only from this length on. */
  readonly pauseMs: number;
  send(to: NodeId, body: Uint8Array): void;
}

export class Gossip {
  readonly #parts: GossipParts;
  readonly #known = new Map<number, Known>();
  /** By shard: the leader with the highest reported term. */
  readonly #leads = new Map<number, Lead>();
  #version = 0;
  #ownReport: NodeReport | null = null;

  constructor(parts: GossipParts) {
    this.#parts = parts;
  }

  /** Sends this node's new report to all connected others. */
  announce(report: OwnReport, others: readonly NodeId[]): void {
    const body = encodeReports([this.#newReport(report)]);
    for (const other of others) this.#parts.send(other, body);
  }

  /** Sends all known reports to some connected others. */
  tick(report: OwnReport, others: readonly NodeId[]): void {
    const own = this.#newReport(report);
    const body = encodeReports([own, ...[...this.#known.values()].map((known) => known.report)]);
    const candidates = [...others];
    for (let i = 0; i < FANOUT && candidates.length > 0; i++) {
      const [chosen] = candidates.splice(this.#parts.random.below(candidates.length), 1);
      if (chosen !== undefined) this.#parts.send(chosen, body);
    }
  }

  /** Takes the reports that a peer has sent. Throws PROTOCOL. */
  heard(from: NodeId, body: Uint8Array): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const report of decodeReports(body)) {
      if (report.node !== this.#parts.own && this.#isMember(report.node))
        this.#learn(report, report.node === from, nowMs);
    }
  }

  /** Forgets the nodes that are no longer members. */
  forgetNonMembers(): void {
    for (const id of this.#known.keys()) if (!this.#isMember(id)) this.#known.delete(id);
    for (const [shard, { node }] of this.#leads) if (!this.#isMember(node)) this.#leads.delete(shard);
  }

  /** The last report of this node. */
  get ownReport(): NodeReport | null {
    return this.#ownReport;
  }

  /** The last report of another node, or null. */
  reportOf(node: NodeId): NodeReport | null {
    return this.#known.get(node)?.report ?? null;
  }

  /** The other node that was last reported to lead a shard; null if there is no report. */
  leadOf(shard: number): Lead | null {
    return this.#leads.get(shard) ?? null;
  }

  /** φ of a node (failure-detector.ts); 0 if it has never been heard of. */
  suspicionOf(node: NodeId): number {
    return this.#known.get(node)?.detector.phi(this.#parts.clock.monotonicMs() - this.#parts.pauseMs) ?? 0;
  }

  #newReport(report: OwnReport): NodeReport {
    this.#version += 1;
    this.#ownReport = { node: this.#parts.own, session: this.#parts.session, version: this.#version, ...report };
    return this.#ownReport;
  }

  #isMember(id: number): boolean {
    return this.#parts.members.get(nodeId(id)) !== null;
  }

  #learn(report: NodeReport, isOwnWord: boolean, nowMs: number): void {
    const known = this.#known.get(report.node);
    if (known === undefined) {
      this.#known.set(report.node, { report, detector: new FailureDetector(GOSSIP_MS, nowMs) });
      this.#learnLeads(report);
      return;
    }
    // Only a node itself can tell which of its two processes is the later one. Reports of others about it count if the
    // known process is silent.
    const isSameLife = report.session === known.report.session;
    const isNews = isSameLife
      ? report.version > known.report.version
      : isOwnWord || known.detector.phi(nowMs - this.#parts.pauseMs) >= SUSPECT_PHI;
    if (!isNews) return;
    known.report = report;
    known.detector.heard(nowMs);
    this.#learnLeads(report);
  }

  #learnLeads({ node, leads }: NodeReport): void {
    for (const lead of leads) {
      const known = this.#leads.get(lead.shard);
      if (known === undefined || known.term <= lead.term) this.#leads.set(lead.shard, { ...lead, node: nodeId(node) });
    }
  }
}
