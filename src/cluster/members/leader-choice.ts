/**
 * Decides which voter should lead a shard. Each node has one *standing*, and these parts of it count in this order:
 *
 *   1. its disk      It has room, is prompt and has no damage (link/own-disk.ts). A node that stops has no standing.
 *   2. its links     It has fewer links that are impaired, and then fewer that are doubted (peers/link-watch.ts).
 *   3. its priority  It has the higher `leaderPriority`.
 *   4. its work      It leads fewer shards, because a leader does more work than a follower and fails with its node.
 *
 * A leader hands over to a voter with a better standing. A doubt or a recent restart is enough to withhold a shard from
 * a node, but a leader gives one up only for a disk or link that fails now. Standings are only compared, so the lead
 * stays where it is if all nodes are equally unfit, and a member that is down counts against all others alike.
 *
 * Elections ignore the standing, and the winner hands over afterwards. A leader whose links are clogged cannot do that,
 * so its followers replace it (`mayDepose`). Any thread.
 */
import { unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Handicap } from "../../core/reports/link-report.ts";
import type { DiskCondition } from "../../core/reports/node-figures.ts";
import { majorityOf } from "../../raft/quorum.ts";

/** The links of a node that either end reports in each state. */
export interface LinkCounts {
  readonly impairedCount: number;
  readonly doubtedCount: number;
}

/** The standing of another node, by its report. */
export interface Standing extends LinkCounts {
  readonly node: NodeId;
  /** It is connected, and its disk does not hang. */
  readonly canVote: boolean;
  /** It can vote, has a prompt disk with room, has no known damage, and does not stop. */
  readonly isWell: boolean;
  /** It has lately been slow to store entries of this node. A disk that has never led shows itself only so. */
  readonly isLate: boolean;
  /** Its process is too new to be relied on. The time grows with each restart. */
  readonly hasJustRestarted: boolean;
  readonly priority: number;
  /** The number of shards that it leads. */
  readonly leading: number;
  /** The members to which its links are clogged. */
  readonly cloggedPeers: readonly number[];
  /** Its link to this node has not been clogged lately, and has proved much wider than one that is. */
  readonly hasWideLink: boolean;
}

export interface OwnStanding extends LinkCounts {
  readonly priority: number;
  /** Its links that are cut. They are impaired too. */
  readonly cutCount: number;
}

/** The reason why this node cannot serve a shard, whatever its links are like. */
export type Obstacle = Exclude<DiskCondition, "well"> | "stopping";

/** A shard that this node leads. */
export interface Led {
  readonly shard: number;
  readonly voters: readonly NodeId[];
  /** The other voters that have caught up and will stay. */
  readonly readyVoters: readonly NodeId[];
  readonly obstacle: Obstacle | null;
  /** A member catches up from this node's snapshot and the log behind it. With another leader it would begin again. */
  readonly feedsMember: boolean;
}

export interface HandOver {
  readonly shard: number;
  /** These voters are equally good, so the one with most of the log takes over. */
  readonly to: readonly NodeId[];
  readonly reason: Obstacle | "links" | "balance";
}

/** The shards that this node should hand over now. Priorities and work count only with `isBalancing`. */
export function nextHandOvers(
  own: OwnStanding,
  led: readonly Led[],
  others: readonly Standing[],
  isBalancing: boolean,
): readonly HandOver[] {
  const urgent = led.flatMap((one) => fromObstacle(one, others) ?? fromCutLinks(own, one, others) ?? []);
  if (urgent.length > 0 || !isBalancing) return urgent;
  const choices = led.map(({ shard, readyVoters, feedsMember }) => {
    const ready = feedsMember ? [] : readyAmong(readyVoters, others);
    return { shard, candidates: ready.filter((other) => handicapOf(other, own, ready) === null) };
  });
  const preferred = toPreferred(own, choices);
  return preferred.length > 0 ? preferred : toEqual(own, choices);
}

/** Why priorities and balance move no shard to a node, apart from its disk; null if they may. */
export function handicapOf(standing: Standing, own: LinkCounts, others: readonly Standing[]): Handicap | null {
  if (standing.hasJustRestarted) return "restart";
  if (standing.isLate) return "late";
  return [own, ...others.filter(isReady)].some((rival) => steadiestFirst(rival, standing) < 0) ? "links" : null;
}

/** Null if the shard has no obstacle, or no other voter would serve it better. */
export function fromObstacle(led: Led, others: readonly Standing[]): HandOver | null {
  const { shard, readyVoters, obstacle } = led;
  if (obstacle === null) return null;
  const able = ableSuccessors(obstacle, led.voters, others);
  const to = steadiest(preferReady(readyVoters, able)).map(({ node }) => node);
  return to.length > 0 ? { shard, to, reason: obstacle } : null;
}

/** The voters that would serve a shard better than a leader with this obstacle. */
export function ableSuccessors(
  obstacle: Obstacle,
  voters: readonly NodeId[],
  others: readonly Standing[],
): readonly Standing[] {
  const well = others.filter(({ node, isWell }) => isWell && voters.includes(node));
  const voting = others.filter(({ node, canVote }) => canVote && voters.includes(node));
  switch (obstacle) {
    case "full":
    case "slow":
      return well;
    case "hung": // A hung disk cannot store a vote. Without a majority of others, even the reads from memory would end.
      return voting.length >= majorityOf(voters.length) ? well : [];
    case "stopping":
      return well.length > 0 ? well : voting;
    default:
      return unreachable(obstacle);
  }
}

/** The successor must be better even if all its impaired links turn out to be cut, so the shard does not come back. */
function fromCutLinks(own: OwnStanding, { shard, readyVoters }: Led, others: readonly Standing[]): HandOver | null {
  const prompt = others.filter(({ node, isWell, isLate }) => isWell && !isLate && readyVoters.includes(node));
  const better = prompt.filter(({ impairedCount }) => impairedCount < own.cutCount);
  const [best] = steadiest(preferReady(readyVoters, better)).sort(bestFirst);
  return best === undefined ? null : { shard, to: [best.node], reason: "links" };
}

/**
 * Whether a follower whose link to its leader is clogged should help to elect another one. That needs a majority that
 * suffers from the same leader, and has wider links within itself. Otherwise the next leader would serve no better.
 */
export function mayDepose(leader: NodeId, voters: readonly NodeId[], others: readonly Standing[]): boolean {
  const allies = others.filter(
    ({ node, canVote, cloggedPeers, hasWideLink }) =>
      voters.includes(node) && canVote && cloggedPeers.includes(leader) && hasWideLink,
  );
  return allies.length + 1 >= majorityOf(voters.length);
}

/** The voters of a shard whose disks and links are as good as any. */
interface Choice {
  readonly shard: number;
  readonly candidates: readonly Standing[];
}

/** Every shard goes to the best of its candidates that have a higher priority. */
function toPreferred({ priority }: OwnStanding, choices: readonly Choice[]): readonly HandOver[] {
  const gains = new Map<NodeId, number>();
  return choices.flatMap(({ shard, candidates }) => {
    const [best] = candidates
      .filter((other) => other.priority > priority)
      .map((other) => ({ ...other, leading: other.leading + (gains.get(other.node) ?? 0) }))
      .sort(bestFirst);
    if (best === undefined) return [];
    gains.set(best.node, (gains.get(best.node) ?? 0) + 1);
    return { shard, to: [best.node], reason: "balance" };
  });
}

/**
 * One shard goes to the candidate that leads least, if that makes the two more equal. A difference of one stays, so
 * leaders come to rest.
 */
function toEqual({ priority }: OwnStanding, choices: readonly Choice[]): readonly HandOver[] {
  const [best] = choices
    .flatMap(({ candidates }) => candidates)
    .filter((other) => other.priority === priority && choices.length - other.leading >= 2)
    .sort(bestFirst);
  if (best === undefined) return [];
  const { shard } = choices.findLast(({ candidates }) => candidates.includes(best))!;
  return [{ shard, to: [best.node], reason: "balance" }];
}

function readyAmong(readyVoters: readonly NodeId[], others: readonly Standing[]): Standing[] {
  return others.filter((other) => isReady(other) && readyVoters.includes(other.node));
}

function preferReady(readyVoters: readonly NodeId[], able: readonly Standing[]): readonly Standing[] {
  const prompt = able.filter(({ node, isLate }) => readyVoters.includes(node) && !isLate);
  return [prompt.filter(isReady), prompt].find((some) => some.length > 0) ?? able;
}

function isReady({ isWell, isLate, hasJustRestarted }: Standing): boolean {
  return isWell && !isLate && !hasJustRestarted;
}

function steadiest(standings: readonly Standing[]): Standing[] {
  const [best] = standings.toSorted(steadiestFirst);
  return standings.filter((standing) => steadiestFirst(standing, best!) === 0);
}

function steadiestFirst(a: LinkCounts, b: LinkCounts): number {
  return a.impairedCount - b.impairedCount || a.doubtedCount - b.doubtedCount;
}

function bestFirst(a: Standing, b: Standing): number {
  return b.priority - a.priority || a.leading - b.leading || a.node - b.node;
}
