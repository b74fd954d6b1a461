/** The plan of a growth in words: the buckets that it widens, those that it leaves, and what changes for clients. */
import type { GrowthPlan, LeftBucket } from "../../core/reports/growth-report.ts";
import { showCount } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";

const NUMBERED = /^(\d|1[0-5])$/;
const WIDENING_FROM_ONE = [
  "A bucket that had one shard changes for its clients once it is spread:",
  "  A pipeline keeps its order for each key, but no longer across keys.",
  "  RENAME of a large collection fails if the two names lie in different shards.",
  "  Keys with the same {tag} share a shard, and are not affected.",
];

export function planLines(plan: GrowthPlan): readonly string[] {
  const { shardCount, wantedCount, widened } = plan;
  const present = `The database has ${showCount(shardCount, "shard")}`;
  const [used, empty] = withoutEmptyNumbered(widened);
  const widenedLines = [
    "These buckets will be copied and spread over all shards, while clients use them:",
    ...used.map(subjectOf).map((subject) => `  ${subject}`),
    ...(empty.length === 0 ? [] : [`  ${emptyDatabases(empty)}`]),
  ];
  const paragraphs = [
    [wantedCount > shardCount ? `${present}, and will have ${wantedCount}. Shards cannot be removed.` : `${present}.`],
    widened.length === 0 ? [] : widenedLines,
    leftLines(plan.left),
    widened.some(({ width }) => width === 1) ? WIDENING_FROM_ONE : [],
  ];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .flatMap((lines, at) => (at === 0 ? lines : ["", ...lines]))
    .map((line) => visibleText(line));
}

function leftLines(left: readonly LeftBucket[]): readonly string[] {
  if (left.length === 0) return [];
  const [used, empty] = withoutEmptyNumbered(
    left,
    ({ move, needsForgetPast }) => move?.kind === "spread" && !needsForgetPast,
  );
  return [
    "These buckets stay where they are. To move one afterwards, give its command to envelopedb cli:",
    ...used.flatMap((one) => [`  ${one.reason} (${keysOf(one)})`, ...commandOf(one)]),
    ...(empty.length === 0 ? [] : [`  ${emptyDatabases(empty)}: BUCKET MOVE <number> SPREAD`]),
  ];
}

function commandOf({ bucket, move, needsForgetPast }: LeftBucket): readonly string[] {
  if (move === null) return [];
  const name = /^[\w.:-]+$/.test(bucket) ? bucket : JSON.stringify(bucket);
  const target = move.kind === "shard" ? `SHARD ${move.shard}` : move.kind.toUpperCase();
  return [`    BUCKET MOVE ${name} ${target}${needsForgetPast ? " FORGETPAST" : ""}`];
}

interface Counted {
  readonly bucket: string;
  readonly keyCount: number;
}

/** Every database has sixteen numbered buckets, and most of them are never used. */
function withoutEmptyNumbered<Bucket extends Counted>(
  buckets: readonly Bucket[],
  isOrdinary: (bucket: Bucket) => boolean = () => true,
): readonly [readonly Bucket[], readonly Bucket[]] {
  const empty = buckets.filter((one) => one.keyCount === 0 && NUMBERED.test(one.bucket) && isOrdinary(one));
  return empty.length < 2 ? [buckets, []] : [buckets.filter((one) => !empty.includes(one)), empty];
}

function emptyDatabases(buckets: readonly Counted[]): string {
  const numbers = buckets.map(({ bucket }) => Number(bucket)).sort((a, b) => a - b);
  const isRange = numbers.at(-1)! - numbers[0]! === numbers.length - 1;
  return `the empty databases ${isRange ? `${numbers[0]} to ${numbers.at(-1)}` : numbers.join(", ")}`;
}

function subjectOf(one: Counted): string {
  return `'${one.bucket}' (${keysOf(one)})`;
}

function keysOf({ keyCount }: Counted): string {
  return `about ${showCount(keyCount, "key")}`;
}
