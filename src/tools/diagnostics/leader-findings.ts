/**
 * Explains why leaders are not spread. The nodes say to which members they hand no shard
 * (cluster/members/leader-choice.ts), so no transfer is advised that they would undo.
 */
import type { Handicap } from "../../core/reports/link-report.ts";
import { storesOf } from "../../core/reports/node-figures.ts";
import { showCount } from "../../core/text/quantities.ts";
import { cutPeers } from "./contact.ts";
import { type Finding, type Remark, warning } from "./finding.ts";
import { type Figures, figuresOf, laggingIn, shardRows, viewsOf } from "../../core/reports/shard-rows.ts";

const HANDICAPS: readonly (readonly [Handicap, reason: string, advice: string])[] = [
  ["restart", "it has just restarted", "It leads again within a minute, if it keeps running."],
  ["links", "other members have steadier links", "It leads again when its links have been steady for up to a minute."],
  ["late", "it stores its entries late", "It leads again when it keeps up. Check its disk and its link."],
];

/** A follower that should get this shard from its leader, by their priorities and their work alone. */
interface Claim {
  readonly shard: number;
  readonly leader: string;
  readonly follower: string;
  readonly leaderCount: number;
  readonly followerCount: number;
  /** The follower has the higher priority. */
  readonly isPreferred: boolean;
}

function* claimsIn(figures: Figures): Iterable<Claim> {
  const shards = shardRows(figures);
  const led = Map.groupBy(shards, ({ leader }) => leader);
  const countOf = (name: string): number => led.get(name)?.length ?? 0;
  const priorityOf = (name: string): number => figuresOf(figures, name)?.leaderPriority ?? -1;
  for (const { shard, leader, replicas } of shards) {
    if (leader === null || figuresOf(figures, leader) === null) continue;
    for (const { node: follower } of replicas.filter(({ role }) => role === "follower")) {
      const counts = { leaderCount: countOf(leader), followerCount: countOf(follower) };
      const advantage = priorityOf(follower) - priorityOf(leader);
      if (advantage > 0 || (advantage === 0 && counts.leaderCount - counts.followerCount >= 2))
        yield { shard, leader, follower, ...counts, isPreferred: advantage > 0 };
    }
  }
}

/** Other findings name such a node. */
function isUnfit(figures: Figures, name: string): boolean {
  return (
    storesOf(figuresOf(figures, name)!).some(({ disk }) => disk !== "well") ||
    cutPeers(figures, name).length > 0 ||
    laggingIn(figures).some((lag) => lag.name === name)
  );
}

export function* leaderBalance(figures: Figures): Iterable<Finding> {
  const isDue = ({ leader, follower, isPreferred }: Claim): boolean =>
    !isPreferred &&
    !isUnfit(figures, leader) &&
    !isUnfit(figures, follower) &&
    viewsOf(figures, follower).every(({ handicap }) => handicap === undefined);
  for (const claims of Map.groupBy([...claimsIn(figures)].filter(isDue), ({ leader }) => leader).values()) {
    const [idlest] = claims.sort((a, b) => a.followerCount - b.followerCount);
    const { shard, leader, follower, leaderCount, followerCount } = idlest!;
    yield warning(
      leader,
      `Leaders are unbalanced: ${leader} leads ${showCount(leaderCount, "shard")}, ${follower} leads ${followerCount}.`,
      `They normally spread within a minute. If not: envelopedb cluster transfer ${shard} ${follower}`,
    );
  }
}

/** The members that would get a shard but for their standing. */
export function* passedOverMembers(figures: Figures): Iterable<Remark> {
  for (const name of new Set(Array.from(claimsIn(figures), ({ follower }) => follower))) {
    const views = viewsOf(figures, name);
    const [, reason, advice] = HANDICAPS.find(([handicap]) => views.some((view) => view.handicap === handicap)) ?? [];
    if (advice !== undefined) yield { node: name, message: `${name} is handed no shard, because ${reason}.`, advice };
  }
}
