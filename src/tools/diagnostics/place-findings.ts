/** The findings and advice that depend on the shards in which buckets lie. */
import type { PlaceFigures } from "../../core/reports/node-figures.ts";
import { type Figures, figuresOf } from "../../core/reports/shard-rows.ts";
import { type Finding, warning } from "./finding.ts";
import { overviewOf } from "./overview.ts";

/** A finding names at most so many buckets in each place. */
const NAMES_MAX = 3;

/** Every node reports the same places, but for a short delay. */
function placesIn(figures: Figures): readonly PlaceFigures[] {
  const reports = [figuresOf(figures, figures.node), ...figures.nodes.map(({ report }) => report)];
  return reports.find((report) => report?.places !== undefined)?.places ?? [];
}

/** Names the bucket with the most requests in the busy shards, and its move. Null if none of them has requests. */
export function busyBucketAdvice(
  earlier: Figures | null,
  figures: Figures,
  shards: { readonly busy: readonly number[]; readonly idle: number },
): string | null {
  const rates = new Map(overviewOf(earlier, figures).buckets.map(({ name, opsPerSecond }) => [name, opsPerSecond]));
  const rateOf = ({ bucket }: PlaceFigures): number => rates.get(bucket) ?? 0;
  const [busiest] = placesIn(figures)
    .filter((place) => place.shard !== null && shards.busy.includes(place.shard) && rateOf(place) > 0)
    .sort((a, b) => rateOf(b) - rateOf(a));
  if (busiest === undefined) return null;
  const { bucket, group, moves } = busiest;
  const subject = `The bucket '${bucket}' has the most requests there`;
  const move = moveOf(bucket);
  if (moves === "none")
    return `${subject}, and cannot move. Move other buckets with BUCKET MOVE NAME SHARD ${shards.idle}`;
  if (moves === "shard")
    return `${subject}, and cannot be spread. Give it an idle shard with ${move} SHARD ${shards.idle}`;
  const ofGroup = group === undefined ? "" : `, although that takes it from its group ${group},`;
  return `${subject}. Spread it${ofGroup} with ${move} SPREAD`;
}

/** A move takes only the bucket that it names, so it can separate a group. */
export function groupFindings(figures: Figures): Finding[] {
  const groups = Map.groupBy(placesIn(figures), ({ group }) => group);
  return [...groups].flatMap(([group, members]) => {
    const byShard = Map.groupBy(members, ({ shard }) => shard);
    if (group === undefined || members.length === 1 || (byShard.size === 1 && !byShard.has(null))) return [];
    const parts = Array.from(
      byShard,
      ([shard, some]) => `${namesOf(some)} in ${shard === null ? "several shards" : `shard ${shard}`}`,
    );
    const advice = `Transactions over its buckets are slower. ${reunion(members)}`;
    return warning(null, `The group ${group} lies apart: ${parts.join("; ")}.`, advice);
  });
}

/** The buckets should join one that cannot move, or else the oldest, where new buckets go too. */
function reunion(members: readonly PlaceFigures[]): string {
  const anchor = members.find(({ moves }) => moves === "none") ?? members.find(({ shard }) => shard !== null);
  const target = anchor?.shard ?? 0;
  const stray = members.find(({ shard, moves }) => shard !== target && moves !== "none");
  if (stray === undefined) return "They cannot move, so only a restore of a backup brings them together";
  return `Bring them together, as with ${moveOf(stray.bucket)} SHARD ${target}`;
}

function moveOf(bucket: string): string {
  return `BUCKET MOVE ${/^[\w.:-]+$/.test(bucket) ? bucket : JSON.stringify(bucket)}`;
}

function namesOf(places: readonly PlaceFigures[]): string {
  const names = places.slice(0, NAMES_MAX).map(({ bucket }) => `'${bucket}'`);
  return names.join(", ") + (places.length > NAMES_MAX ? ` and ${places.length - NAMES_MAX} more` : "");
}
