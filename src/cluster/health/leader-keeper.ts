/**
 * Keeps the lead of each shard on a node that can serve it. It gathers the standings from reports and links, and
 * carries out what members/leader-choice.ts decides. Main thread only.
 */
import { NO_NODE, type NodeId, nodeId } from "../../core/ids.ts";
import type { Handicap } from "../../core/reports/link-report.ts";
import { DEFAULT_LEADER_PRIORITY } from "../../core/settings/setting-table.ts";
import type { ClusterSettings } from "../api/cluster-settings.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import {
  ableSuccessors,
  handicapOf,
  type LinkCounts,
  mayDepose,
  nextHandOvers,
  type OwnStanding,
  type Standing,
} from "../members/leader-choice.ts";
import type { Members } from "../members/members.ts";
import type { LinkReport, LinkWatch } from "../peers/link-watch.ts";
import type { LinkWidths } from "../peers/link-widths.ts";
import type { Lane } from "../routing/lane.ts";
import type { Subsystem, Tick } from "../subsystem.ts";
import { GOSSIP_MS } from "./gossip.ts";
import type { NodeReport } from "./node-report-format.ts";

/** Reports of others are one or two seconds old, so they would not show the last hand-over after a shorter time. */
const BALANCE_MS = 5_000;
/** A voter that lacks an entry one period (link-watch.ts) after its commit counts as late for so many periods. */
const LATE_PERIODS = 4;
/** Nodes see a member return at different times, so a link stays in its state for the reports of so many periods. */
const REMEMBERED_PERIODS = 2;

interface KeeperHost {
  readonly identity: { readonly nodeId: NodeId };
  readonly settings: Pick<ClusterSettings, "leaderPriority">;
  readonly members: Pick<Members, "list">;
  readonly lanes: readonly Lane[];
  readonly health: { reportOf(node: NodeId): NodeReport | null; isThere(node: NodeId): boolean };
}

export class LeaderKeeper implements Subsystem {
  readonly #node: KeeperHost;
  readonly #links: LinkWatch;
  readonly #widths: LinkWidths;
  /** The shards that this node led a period ago, as they were then. */
  #marks: readonly { readonly group: ShardGroup; readonly term: number; readonly commitIndex: number }[] = [];
  /** The periods for which each member still counts as late. */
  readonly #latePeriods = new Map<NodeId, number>();
  /** For each shard, the writes that had ended without an answer a period ago. */
  #unknownCounts: readonly number[] = [];
  #pastLinks: readonly LinkReports[] = [];

  constructor(node: KeeperHost, links: LinkWatch, widths: LinkWidths) {
    this.#links = links;
    this.#widths = widths;
    this.#node = node;
  }

  tick({ isDue }: Tick): void {
    const { lanes } = this.#node;
    if (isDue(this.#links.periodMs)) {
      this.#findLateVoters();
      this.#findSuspects();
      this.#pastLinks = [...this.#pastLinks, this.#presentLinks].slice(-REMEMBERED_PERIODS);
    }
    const isBalancing = isDue(BALANCE_MS);
    const isCut = this.#links.cutCount > 0 && isDue(GOSSIP_MS);
    if (isBalancing || isCut || lanes.some(({ group }) => group.succession?.hasObstacle === true))
      this.#handOver(isBalancing);
    this.#depose();
  }

  /** Whether this node leads a shard on a hung disk, and no other node can take it over. */
  get isStuck(): boolean {
    return this.#node.lanes.some(
      ({ group }) =>
        group.ownDisk.isHung &&
        group.role === "leader" &&
        ableSuccessors("hung", group.configuration.voters, this.standings).length === 0,
    );
  }

  handicapOf(member: NodeId): Handicap | null {
    const { standings } = this;
    const standing = standings.find(({ node }) => node === member);
    return standing === undefined ? null : handicapOf(standing, this.#ownStanding, standings);
  }

  /** The standings of the other members that have sent a report. */
  get standings(): readonly Standing[] {
    const { members, health } = this.#node;
    const reports = this.#linkReports;
    return members.list().flatMap(({ id: node }) => {
      const report = health.reportOf(node);
      if (report === null) return [];
      const canVote = health.isThere(node) && !report.isHung;
      const isSound = report.isWritable && !report.isOnProbation && report.quarantined === 0;
      return {
        node,
        canVote,
        isWell: canVote && isSound && !report.isStopping,
        ...linkCountsOf(node, reports),
        isLate: this.#latePeriods.has(node),
        hasJustRestarted: this.#links.hasJustRestarted(node),
        priority: report.leaderPriority,
        leading: report.leads.length,
        cloggedPeers: report.clogged ?? [],
        hasWideLink: this.#widths.isWider(node) && !this.#links.wasClogged(node),
      };
    });
  }

  get #ownStanding(): OwnStanding {
    const { identity, settings } = this.#node;
    return {
      cutCount: this.#links.cutCount,
      ...linkCountsOf(identity.nodeId, this.#linkReports),
      priority: settings.leaderPriority ?? DEFAULT_LEADER_PRIORITY,
    };
  }

  get #linkReports(): LinkReports {
    return [...this.#pastLinks.flat(), ...this.#presentLinks];
  }

  /** The last report of a member that is gone says nothing about its links now. */
  get #presentLinks(): LinkReports {
    const { members, health, identity } = this.#node;
    return members.list().map(({ id }) => {
      if (id === identity.nodeId) return [id, this.#links.report];
      return [id, (health.isThere(id) && health.reportOf(id)) || {}];
    });
  }

  #findLateVoters(): void {
    const late = this.#latePeriods;
    for (const [node, periods] of late) {
      if (periods > 1) late.set(node, periods - 1);
      else late.delete(node);
    }
    for (const { group, term, commitIndex } of this.#marks)
      if (group.term === term) for (const voter of group.votersWithout(commitIndex)) late.set(voter, LATE_PERIODS);
    this.#marks = this.#node.lanes.flatMap(({ group }) =>
      group.accepting ? { group, term: group.term, commitIndex: group.commitIndex } : [],
    );
  }

  #findSuspects(): void {
    const { lanes, members, health } = this.#node;
    const counts = lanes.map(({ forwarder }) => forwarder.figures.outcomes_unknown);
    const failing = lanes.filter((_, shard) => counts[shard]! > (this.#unknownCounts[shard] ?? 0));
    this.#unknownCounts = counts;
    for (const leader of new Set(failing.map((lane) => lane.leader))) this.#links.noteTimeout(leader);
    for (const { id } of members.list()) {
      const clogged = health.reportOf(id)?.clogged;
      if (clogged !== undefined && health.isThere(id)) for (const peer of clogged) this.#links.suspect(nodeId(peer));
    }
  }

  #handOver(isBalancing: boolean): void {
    const { lanes } = this.#node;
    const led = lanes.flatMap(({ group }) => (group.accepting ? group.led : []));
    if (led.length === 0) return;
    for (const handOver of nextHandOvers(this.#ownStanding, led, this.standings, isBalancing))
      lanes[handOver.shard]!.group.succession!.carryOut(handOver);
  }

  #depose(): void {
    const { lanes, identity } = this.#node;
    const { cloggedPeers } = this.#links;
    let standings: readonly Standing[] | undefined;
    for (const { group } of lanes) {
      const { succession } = group;
      if (succession === null) continue;
      const leader = group.leader === NO_NODE ? succession.deposed : group.leader;
      const { voters } = group.configuration;
      const suffers = cloggedPeers.includes(leader) && voters.includes(identity.nodeId);
      if (suffers) standings ??= this.standings;
      for (const { node, cloggedPeers: theirs } of suffers ? standings! : [])
        if (theirs.includes(leader) && !this.#links.wasClogged(node)) this.#widths.compare(node, leader);
      succession.depose(suffers && mayDepose(leader, voters, standings!) ? leader : NO_NODE);
    }
  }
}

type LinkReports = readonly (readonly [reporter: NodeId, LinkReport])[];

function linkCountsOf(node: NodeId, reports: LinkReports): LinkCounts {
  const count = (state: keyof LinkReport): number => {
    const otherEnds = reports.flatMap(([reporter, { [state]: peers = [] }]) => {
      if (reporter === node) return peers;
      return peers.includes(node) ? reporter : [];
    });
    return new Set(otherEnds).size;
  };
  return { doubtedCount: count("doubted"), impairedCount: count("impaired") };
}
