/**
 * Judges this node's link to each member by what it has lately achieved. A link *fails* while it is not connected, or
 * has been silent for the longest election timeout. The member itself may be the cause.
 *
 *   doubted   It has failed or been clogged lately. Each further lapse doubles the time, so a restart is soon forgotten
 *             and a link that keeps failing is not.
 *   impaired  It is doubted, and has not worked long enough to make up for its failures.
 *   cut       It has failed for some time, at once or in frequent lapses. It is impaired long before.
 *   clogged   Bytes arrive, but they have waited so long behind others that no request can be answered in time. A
 *             forwarded write waits twice, with its entry and with its answer. So half the time is enough if the
 *             member is *suspected*: requests to it keep timing out, here or at another node.
 *
 * All times are ticks, so a node does not blame its peers for a pause of its own process. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { ClusterSettings, RaftTimes } from "../api/cluster-settings.ts";
import type { Members } from "../members/members.ts";
import type { Subsystem } from "../subsystem.ts";
import type { PeerTransport } from "./peer-transport.ts";

/** The unit of the times below is a *period*: the longest election timeout, but at least the interval of reports. */
const PERIOD_MS_MIN = 1_000;
/** By then the reports of the others show whether they reach the member. */
const CUT_PERIODS = 5;
/** A tick at which the link works makes up for this part of one at which it has failed. */
const RECOVERY_SHARE = 1 / 8;
const DOUBT_PERIODS_MIN = 4;
const DOUBT_PERIODS_MAX = 64;
/** Lapses within this time double the doubt. */
const LAPSE_PERIODS = 120;
const CLOG_PERIODS_MIN = 2;
/** Requests keep timing out if two do so within this many request timeouts. */
const REPEATED_TIMEOUTS = 4;

/** The peers whose links are in each state. */
export type LinkReport = Record<"doubted" | "impaired", readonly number[]>;

interface Limits {
  readonly periodTicks: number;
  readonly silentTicks: number;
  readonly clogTicks: number;
}

class WatchedLink {
  /** The ticks at which the link has worked. The lag of a probe is measured on this clock. */
  workedTicks = 0;
  /** `workedTicks` when the newest answered probe was sent, or when the connection began. */
  answeredTicks = 0;
  /** The link's traffic at that time. Only later bytes can be in the way of the next probe. */
  answeredBytes = 0;
  /** The traffic in both directions while the link last lagged. */
  cloggedBytesPerTick = 0;
  readonly #limits: Limits;
  #heardMs = -1;
  #silentTicks = 0;
  #isFailing = true;
  #failedTicks = 0;
  /** The ticks at which the recent lapses have ended. */
  #lapseEnds: number[] = [];
  /** Each of these counts down to the end of its state. */
  #doubtTicks = 0;
  #clogTicks = 0;
  #clogMemoryTicks = 0;
  #suspicionTicks = 0;
  /** `workedTicks` when a request last timed out. */
  #timeoutTicks = Number.NEGATIVE_INFINITY;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  get isDoubted(): boolean {
    return this.#isFailing || this.#doubtTicks > 0 || this.wasClogged;
  }

  get isImpaired(): boolean {
    return this.#isFailing || (this.#failedTicks > 0 && this.#doubtTicks > 0);
  }

  get isCut(): boolean {
    return this.#failedTicks >= CUT_PERIODS * this.#limits.periodTicks;
  }

  get isClogged(): boolean {
    return this.#clogTicks > 0;
  }

  get wasClogged(): boolean {
    return this.#clogMemoryTicks > 0;
  }

  tickContact(tick: number, isConnected: boolean, heardMs: number): void {
    const { periodTicks, silentTicks } = this.#limits;
    this.#silentTicks = heardMs === this.#heardMs ? this.#silentTicks + 1 : 0;
    this.#heardMs = heardMs;
    const isFailing = !isConnected || this.#silentTicks >= silentTicks;
    if (this.#isFailing && !isFailing) this.#endLapse(tick);
    this.#isFailing = isFailing;
    if (isFailing) this.#failedTicks = Math.min(this.#failedTicks + 1, CUT_PERIODS * periodTicks);
    else {
      this.#failedTicks = Math.max(0, this.#failedTicks - RECOVERY_SHARE);
      this.#doubtTicks = Math.max(0, this.#doubtTicks - 1);
      this.workedTicks += 1;
    }
  }

  /**
   * The lag falls whenever a long frame has passed, so a clog outlasts it. It is remembered while any link of this node
   * is clogged, because the load may only have moved there with the lead.
   */
  tickClog(isAnyClogged: boolean, trafficBytes: number): void {
    const { periodTicks, clogTicks } = this.#limits;
    const lagTicksMax = this.#suspicionTicks > 0 ? clogTicks / 2 : clogTicks;
    const lagTicks = this.workedTicks - this.answeredTicks;
    const isLagging = !this.#isFailing && lagTicks >= lagTicksMax;
    if (isLagging) this.cloggedBytesPerTick = (trafficBytes - this.answeredBytes) / lagTicks;
    this.#suspicionTicks = Math.max(0, this.#suspicionTicks - 1);
    this.#clogTicks = isLagging ? clogTicks : Math.max(0, this.#clogTicks - 1);
    if (this.isClogged) this.#clogMemoryTicks = DOUBT_PERIODS_MAX * periodTicks;
    else if (this.wasClogged && !isAnyClogged) this.#clogMemoryTicks -= 1;
  }

  suspect(): void {
    this.#suspicionTicks = this.#limits.clogTicks;
  }

  noteTimeout(): void {
    if (this.workedTicks - this.#timeoutTicks < REPEATED_TIMEOUTS * this.#limits.clogTicks) this.suspect();
    this.#timeoutTicks = this.workedTicks;
  }

  #endLapse(tick: number): void {
    const { periodTicks } = this.#limits;
    const earlier = this.#lapseEnds.filter((end) => tick - end < LAPSE_PERIODS * periodTicks);
    const periods = Math.min(DOUBT_PERIODS_MAX, DOUBT_PERIODS_MIN * 2 ** earlier.length);
    this.#doubtTicks = Math.max(this.#doubtTicks, periods * periodTicks);
    // The first connection ends no lapse.
    if (this.workedTicks > 0) this.#lapseEnds = [...earlier.slice(periods === DOUBT_PERIODS_MAX ? 1 : 0), tick];
  }
}

interface LinkHost {
  readonly identity: { readonly nodeId: NodeId };
  readonly settings: Pick<ClusterSettings, "requestTimeoutMs">;
  readonly times: RaftTimes;
  readonly members: Pick<Members, "list" | "get" | "onChange">;
  readonly transport: Pick<PeerTransport, "connected" | "heardMs" | "trafficBytes">;
}

export class LinkWatch implements Subsystem {
  readonly periodMs: number;
  /** A link is clogged if its probes take this long. */
  readonly clogMs: number;
  readonly #node: LinkHost;
  readonly #limits: Limits;
  readonly #links = new Map<NodeId, WatchedLink>();
  /** The members whose links were clogged at the last tick. */
  cloggedPeers: readonly NodeId[] = [];
  cutCount = 0;

  constructor(node: LinkHost) {
    const { tickMs, electionTicks } = node.times;
    const silentTicks = 2 * electionTicks;
    const periodTicks = Math.max(silentTicks, Math.ceil(PERIOD_MS_MIN / tickMs));
    const clogTicks = Math.max(CLOG_PERIODS_MIN * periodTicks, Math.ceil(node.settings.requestTimeoutMs / tickMs));
    this.#node = node;
    this.#limits = { periodTicks, silentTicks, clogTicks };
    this.periodMs = periodTicks * tickMs;
    this.clogMs = clogTicks * tickMs;
    node.members.onChange(() => {
      for (const id of this.#links.keys()) if (node.members.get(id) === null) this.#links.delete(id);
    });
  }

  get report(): LinkReport {
    const { members, identity } = this.#node;
    const peers = members.list().flatMap(({ id }) => (id === identity.nodeId ? [] : id));
    return {
      doubted: peers.filter((id) => this.#linkTo(id).isDoubted),
      impaired: peers.filter((id) => this.#linkTo(id).isImpaired),
    };
  }

  wasClogged(peer: NodeId): boolean {
    return this.#links.get(peer)?.wasClogged === true;
  }

  /** Whether a probe has waited for a period now. A link still counts as clogged for a while after it has drained. */
  isBackedUp(peer: NodeId): boolean {
    const link = this.#links.get(peer);
    return link !== undefined && link.workedTicks - link.answeredTicks >= this.#limits.periodTicks;
  }

  cloggedBytesPerPeriod(peer: NodeId): number {
    return Math.ceil((this.#links.get(peer)?.cloggedBytesPerTick ?? 0) * this.#limits.periodTicks);
  }

  tick({ number }: { readonly number: number }): void {
    const { members, identity, transport } = this.#node;
    const clogged: NodeId[] = [];
    this.cutCount = 0;
    for (const { id } of members.list()) {
      if (id === identity.nodeId) continue;
      const link = this.#linkTo(id);
      link.tickContact(number, transport.connected(id), transport.heardMs(id));
      link.tickClog(this.cloggedPeers.length > 0, transport.trafficBytes(id));
      if (link.isCut) this.cutCount += 1;
      if (link.isClogged) clogged.push(id);
    }
    this.cloggedPeers = clogged;
  }

  /** The probes of a broken connection are never answered. */
  lost(peer: NodeId): void {
    if (this.#links.has(peer)) this.beginProbe(peer)();
  }

  /** Another node has a clogged link to this member. */
  suspect(peer: NodeId): void {
    this.#links.get(peer)?.suspect();
  }

  /** Requests to this member have timed out. Call this at most once in a period. */
  noteTimeout(peer: NodeId): void {
    this.#links.get(peer)?.noteTimeout();
  }

  /** A probe is sent to this peer now. Call the result when it is answered. */
  beginProbe(peer: NodeId): () => void {
    const link = this.#linkTo(peer);
    const sentTicks = link.workedTicks;
    const sentBytes = this.#node.transport.trafficBytes(peer);
    return () => {
      if (sentTicks < link.answeredTicks) return;
      link.answeredTicks = sentTicks;
      link.answeredBytes = sentBytes;
    };
  }

  #linkTo(peer: NodeId): WatchedLink {
    return this.#links.getOrInsertComputed(peer, () => new WatchedLink(this.#limits));
  }
}
