/**
 * The one judge of this node's link to each member. A link *fails* while it is not connected, or has been silent for
 * the longest election timeout. A *lapse* is such a time. If the member returns as a new process, the lapse was a
 * restart, which counts against the member and against no link.
 *
 *   doubted   It has failed or been clogged lately. Each further lapse doubles the time.
 *   impaired  It is doubted, and has not worked long enough to make up for its failures.
 *   cut       It has failed for some time, at once or in frequent lapses. It is impaired long before.
 *   breaking  Its connections to one process are lost again and again, as they are if large packets are dropped.
 *   clogged   Bytes arrive, but they have waited so long behind others that no request can be answered in time. A
 *             forwarded write waits twice, with its entry and with its answer. So half the time is enough if the
 *             member is *suspected*: requests to it keep timing out, here or at another node.
 *
 * All times are ticks, so a node does not blame its peers for a pause of its own process. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { LinkState, LinkVerdict } from "../../core/reports/link-report.ts";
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
const RECENT_PERIODS_MIN = 4;
const RECENT_PERIODS_MAX = 64;
const STREAK_PERIODS = 120;
/** A link is breaking after so many losses of a connection, each soon after the one before. */
const LOSSES_MIN = 3;
/** A silent connection is closed after ten election timeouts, so this leaves time to connect again. */
const SOON_ELECTIONS = 30;
/** The two connections of a link often end together. Losses within this many election timeouts count as one. */
const SAME_LOSS_ELECTIONS = 3;
const CLOG_PERIODS_MIN = 2;
/** Requests keep timing out if two do so within this many request timeouts. */
const REPEATED_TIMEOUTS = 4;

/** The peers whose links are in each state. */
export type LinkReport = { readonly [State in "doubted" | "impaired" | "clogged"]?: readonly number[] };

interface Limits {
  readonly periodTicks: number;
  readonly electionTicks: number;
  readonly clogTicks: number;
}

/** Lapses or restarts, each within STREAK_PERIODS of the one before. Only the time in which the link works counts. */
class Streak {
  count = 0;
  /** Whether the last one is recent. Each stays so for twice as long as the one before. */
  isRecent = false;
  #calmTicks = 0;

  add(): void {
    this.count += 1;
    this.isRecent = true;
    this.#calmTicks = 0;
  }

  tick(periodTicks: number): void {
    const periods = ++this.#calmTicks / periodTicks;
    this.isRecent &&= periods < Math.min(RECENT_PERIODS_MAX, RECENT_PERIODS_MIN * 2 ** (this.count - 1));
    if (periods >= STREAK_PERIODS) this.count = 0;
  }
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
  isFailing = true;
  readonly restarts = new Streak();
  /** The ticks since the first of these restarts. */
  restartingTicks = 0;
  readonly #limits: Limits;
  /** The member's process; null before the first contact. */
  #session: number | null = null;
  /** The link to this process has not worked yet. */
  #isNew = true;
  #heardMs = -1;
  #silentTicks = 0;
  #failedTicks = 0;
  #lapses = new Streak();
  #lossCount = 0;
  #ticksSinceLoss = Number.POSITIVE_INFINITY;
  /** Each of these counts down to the end of its state. */
  #clogTicks = 0;
  #clogMemoryTicks = 0;
  #suspicionTicks = 0;
  /** `workedTicks` when a request last timed out. */
  #timeoutTicks = Number.NEGATIVE_INFINITY;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  get isDoubted(): boolean {
    return this.isFailing || this.#lapses.isRecent || this.wasClogged;
  }

  get isImpaired(): boolean {
    return this.isFailing || this.#failedTicks > 0;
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

  /** The state that says most about the cause. */
  get state(): LinkState {
    if (this.#lossCount >= LOSSES_MIN) return "breaking";
    if (this.isCut) return "cut";
    if (this.isClogged) return "clogged";
    return this.isImpaired ? "impaired" : this.isDoubted ? "doubted" : "sound";
  }

  noteProcess(session: number): void {
    if (session === this.#session) return;
    if (this.#session !== null) this.restarts.add();
    this.#session = session;
    this.#isNew = true;
    this.#lapses = new Streak();
    this.#failedTicks = 0;
    this.#lossCount = 0;
  }

  noteLoss(): void {
    if (this.#ticksSinceLoss < SAME_LOSS_ELECTIONS * this.#limits.electionTicks) return;
    this.#lossCount += 1;
    this.#ticksSinceLoss = 0;
  }

  tickContact(isConnected: boolean, heardMs: number): void {
    const { periodTicks, electionTicks } = this.#limits;
    const wasFailing = this.isFailing;
    this.#silentTicks = heardMs === this.#heardMs ? this.#silentTicks + 1 : 0;
    this.#heardMs = heardMs;
    this.isFailing = !isConnected || this.#silentTicks >= 2 * electionTicks;
    this.restartingTicks = this.restarts.count > 0 ? this.restartingTicks + 1 : 0;
    if (++this.#ticksSinceLoss > SOON_ELECTIONS * electionTicks) this.#lossCount = 0;
    if (this.isFailing) {
      this.#failedTicks = Math.min(this.#failedTicks + 1, CUT_PERIODS * periodTicks);
      return;
    }
    if (wasFailing && !this.#isNew) this.#lapses.add();
    this.#isNew = false;
    this.#lapses.tick(periodTicks);
    this.restarts.tick(periodTicks);
    this.#failedTicks = this.#lapses.isRecent ? Math.max(0, this.#failedTicks - RECOVERY_SHARE) : 0;
    this.workedTicks += 1;
  }

  /**
   * The lag falls whenever a long frame has passed, so a clog outlasts it. It is remembered while any link of this node
   * is clogged, because the load may only have moved there with the lead.
   */
  tickClog(isAnyClogged: boolean, trafficBytes: number): void {
    const { periodTicks, clogTicks } = this.#limits;
    const lagTicksMax = this.#suspicionTicks > 0 ? clogTicks / 2 : clogTicks;
    const lagTicks = this.workedTicks - this.answeredTicks;
    const isLagging = !this.isFailing && lagTicks >= lagTicksMax;
    if (isLagging) this.cloggedBytesPerTick = (trafficBytes - this.answeredBytes) / lagTicks;
    this.#suspicionTicks = Math.max(0, this.#suspicionTicks - 1);
    this.#clogTicks = isLagging ? clogTicks : Math.max(0, this.#clogTicks - 1);
    if (this.isClogged) this.#clogMemoryTicks = RECENT_PERIODS_MAX * periodTicks;
    else if (this.wasClogged && !isAnyClogged) this.#clogMemoryTicks -= 1;
  }

  suspect(): void {
    this.#suspicionTicks = this.#limits.clogTicks;
  }

  noteTimeout(): void {
    if (this.workedTicks - this.#timeoutTicks < REPEATED_TIMEOUTS * this.#limits.clogTicks) this.suspect();
    this.#timeoutTicks = this.workedTicks;
  }
}

interface LinkHost {
  readonly identity: { readonly nodeId: NodeId };
  readonly settings: Pick<ClusterSettings, "requestTimeoutMs">;
  readonly times: RaftTimes;
  readonly members: Pick<Members, "list" | "get" | "onChange">;
  readonly transport: Pick<PeerTransport, "connected" | "sessionOf" | "heardMs" | "trafficBytes">;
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
    const periodTicks = Math.max(2 * electionTicks, Math.ceil(PERIOD_MS_MIN / tickMs));
    const clogTicks = Math.max(CLOG_PERIODS_MIN * periodTicks, Math.ceil(node.settings.requestTimeoutMs / tickMs));
    this.#node = node;
    this.#limits = { periodTicks, electionTicks, clogTicks };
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
      ...(this.cloggedPeers.length > 0 && { clogged: this.cloggedPeers }),
    };
  }

  verdictOf(peer: NodeId): LinkVerdict {
    const { state, restarts, restartingTicks } = this.#linkTo(peer);
    const withinMs = Math.round(restartingTicks * this.#node.times.tickMs);
    return { link: state, ...(restarts.count > 0 && { restarts: { count: restarts.count, withinMs } }) };
  }

  /** Whether the link does not fail now. */
  hears(peer: NodeId): boolean {
    return this.#links.get(peer)?.isFailing === false;
  }

  hasJustRestarted(peer: NodeId): boolean {
    return this.#links.get(peer)?.restarts.isRecent === true;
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

  tick(): void {
    const { members, identity, transport } = this.#node;
    const clogged: NodeId[] = [];
    this.cutCount = 0;
    for (const { id } of members.list()) {
      if (id === identity.nodeId) continue;
      const link = this.#linkTo(id);
      link.tickContact(transport.connected(id), transport.heardMs(id));
      link.tickClog(this.cloggedPeers.length > 0, transport.trafficBytes(id));
      if (link.isCut) this.cutCount += 1;
      if (link.isClogged) clogged.push(id);
    }
    this.cloggedPeers = clogged;
  }

  connected(peer: NodeId): void {
    const session = this.#node.transport.sessionOf(peer);
    if (session !== null) this.#linkTo(peer).noteProcess(session);
  }

  lost(peer: NodeId): void {
    this.#links.get(peer)?.noteLoss();
    // The probes of a broken connection are never answered.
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
