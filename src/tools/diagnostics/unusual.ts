/**
 * Finds lasting steps of latency and errors in the last day of each node. Load itself is never unusual.
 *
 * The rule, which docs/reference/monitoring.md states for users: a figure is unusual if nine of its last ten minutes
 * are above a limit, and the day does not explain that. The limit is the largest of three times the median before the
 * step, twice the 90th percentile before the step, and the median plus a margin. Only minutes with enough requests
 * count.
 */
import { type ClusterReport, type DayFigure, type DayReport, MINUTE_MS } from "../../core/reports/node-figures.ts";
import { showMs, showPercent } from "../../core/text/quantities.ts";

export type Days = ClusterReport<DayReport>;

const REQUESTS_PER_MINUTE_MIN = 100;
const PRESENT_MINUTES = 10;
const REFERENCE_MINUTES_MIN = 60;
const REFERENCE_MINUTES_MAX = 180;
const MEDIAN_FACTOR = 3;
const HIGH_FACTOR = 2;
/** A daily job may move by this much, as it does when summer time begins. */
const DAILY_SHIFT_MINUTES = 60;
const LOAD_FACTOR = 1.25;
const DAY_MS = 24 * 60 * MINUTE_MS;

export interface Unusual {
  readonly node: string;
  readonly figure: keyof typeof JUDGED;
  /** The medians of the last ten minutes, and of the time before the step. */
  readonly value: number;
  readonly usual: number;
  /** Null if the usual value is 0. */
  readonly factor: number | null;
  readonly sinceMs: number;
  /** What else changed at that time. */
  readonly changes: readonly string[];
  readonly message: string;
  readonly advice: string;
}

type Figures = DayReport["figures"];

interface Judged {
  readonly title: string;
  /** The value in the minute at this place, and the requests per second on which it is based. */
  readonly at: (figures: Figures, place: number) => readonly [value: number | null, perSecond: number];
  readonly margin: number;
  readonly show: (value: number) => string;
  readonly advice: string;
}

const JUDGED = {
  readP99Ms: latency("p99 of reads", "readP99Ms", "readsPerSecond"),
  writeP99Ms: latency("p99 of writes", "writeP99Ms", "writesPerSecond"),
  errorShare: {
    title: "the share of errors",
    at: ({ errorsPerSecond, readsPerSecond, writesPerSecond }, i) => {
      const errors = errorsPerSecond[i] ?? 0;
      // A refused request may count neither as a read nor as a write.
      const all = Math.max(errors, (readsPerSecond[i] ?? 0) + (writesPerSecond[i] ?? 0));
      return [errors / all, all];
    },
    margin: 0.01,
    show: showPercent,
    advice: "INFO errorstats counts the errors by their kind.",
  },
} satisfies Readonly<Record<string, Judged>>;

/** Figures that may explain a step, and the least difference that is worth naming. */
const CIRCUMSTANCES: readonly (readonly [figure: DayFigure, title: string, margin: number])[] = [
  ["debtBytes", "compaction debt", 16 * 1024 ** 2],
  ["syncMs", "the time of a sync", 1],
  ["readsPerSecond", "the rate of reads", 10],
  ["writesPerSecond", "the rate of writes", 10],
  ["connections", "the number of connections", 10],
  ["cpu", "CPU use", 0.2],
  ["residentBytes", "memory use", 128 * 1024 ** 2],
];

interface Point {
  readonly startMs: number;
  readonly value: number;
}

function latency(title: string, figure: DayFigure, rate: DayFigure): Judged {
  const advice = "REPORT SLOW and the console show in which stage slow operations spend their time.";
  return { title, at: (all, i) => [all[figure][i] ?? null, all[rate][i] ?? 0], margin: 2, show: showMs, advice };
}

/** Times in the messages are in the time zone of the caller. */
export function unusualIn(days: Days): Unusual[] {
  const figures = Object.keys(JUDGED) as Unusual["figure"][];
  return days.nodes.flatMap(({ name, report }) =>
    report === null ? [] : figures.flatMap((figure) => judge(name, report, figure) ?? []),
  );
}

function judge(node: string, day: DayReport, figure: Unusual["figure"]): Unusual | null {
  const { title, at, margin, show, advice }: Judged = JUDGED[figure];
  const points = day.startsMs.flatMap((startMs, i) => {
    const [value, perSecond] = at(day.figures, i);
    return value === null || 60 * perSecond < REQUESTS_PER_MINUTE_MIN ? [] : { startMs, value };
  });
  const present = points.slice(-PRESENT_MINUTES);
  if ((present[0]?.startMs ?? 0) < day.timeMs - 2 * PRESENT_MINUTES * MINUTE_MS) return null;
  const value = quantile(present, 0.5);
  const step = stepOf(points, value / 2);
  const reference = points.slice(Math.max(0, step - REFERENCE_MINUTES_MAX), step);
  if (reference.length < REFERENCE_MINUTES_MIN) return null;
  const usual = quantile(reference, 0.5);
  const limit = Math.max(MEDIAN_FACTOR * usual, HIGH_FACTOR * quantile(reference, 0.9), usual + margin);
  if (present.filter((point) => point.value > limit).length < PRESENT_MINUTES - 1) return null;
  if (isDaily(day, points, reference, value)) return null;
  const sinceMs = points[step]!.startMs;
  const changes = changesAt(day, sinceMs);
  const factor = usual === 0 ? null : Number((value / usual).toPrecision(2));
  const size = factor === null ? show(value) : `${factor.toLocaleString("en-US")} times its usual value`;
  const when = changes.length === 0 ? "" : `, when ${new Intl.ListFormat("en-GB").format(changes)}`;
  const message = `On ${node}, ${title} is ${size} since ${new Date(sinceMs).toTimeString().slice(0, 5)}${when}.`;
  const values = `It is ${show(value)}, and was ${show(usual)} before.`;
  return { node, figure, value, usual, factor, sinceMs, changes, message, advice: `${values} ${advice}` };
}

/** The place since which the points above `level` outnumber the others most. A lead of ten for the others ends it. */
function stepOf(points: readonly Point[], level: number): number {
  let [step, best, lead] = [points.length - 1, 0, 0];
  for (let i = points.length - 1; i >= 0 && lead > best - PRESENT_MINUTES; i--) {
    lead += points[i]!.value >= level ? 1 : -1;
    if (lead > best) [step, best] = [i, lead];
  }
  return step;
}

/**
 * Whether the figure reached half of `value` in six of ten minutes at about this time yesterday. A node that did not
 * run then cannot know its daily load, so it takes every step that comes with more load as a daily one.
 */
function isDaily(day: DayReport, points: readonly Point[], reference: readonly Point[], value: number): boolean {
  const reachMinutes = DAILY_SHIFT_MINUTES + PRESENT_MINUTES;
  const isThen = (startMs: number): boolean => Math.abs(day.timeMs - DAY_MS - startMs) <= reachMinutes * MINUTE_MS;
  const then = points.filter(({ startMs }) => isThen(startMs)).map((point) => HIGH_FACTOR * point.value >= value);
  if (then.some((_, i) => then.slice(i, i + PRESENT_MINUTES).filter(Boolean).length > PRESENT_MINUTES / 2)) return true;
  if (day.startsMs.filter(isThen).length >= 2 * reachMinutes - PRESENT_MINUTES / 2) return false;
  return (["readsPerSecond", "writesPerSecond"] as const).some((rate) => {
    const before = between(day, rate, reference[0]!.startMs, reference.at(-1)!.startMs);
    const now = between(day, rate, points.at(-PRESENT_MINUTES)!.startMs, day.timeMs);
    return quantile(now, 0.5) > LOAD_FACTOR * quantile(before, 0.5);
  });
}

/** Compares the first ten minutes of a step with the hour before it. */
function changesAt(day: DayReport, sinceMs: number): string[] {
  const around = (figure: DayFigure, from: number, to: number): Point[] =>
    between(day, figure, sinceMs + from * MINUTE_MS, sinceMs + to * MINUTE_MS);
  const changes = CIRCUMSTANCES.flatMap(([figure, title, margin]) => {
    const before = quantile(around(figure, -REFERENCE_MINUTES_MIN, 0), 0.5);
    const after = quantile(around(figure, 0, PRESENT_MINUTES), 0.5);
    if (after > Math.max(HIGH_FACTOR * before, before + margin)) return `${title} rose`;
    return before > Math.max(HIGH_FACTOR * after, after + margin) ? `${title} fell` : [];
  });
  if (around("cpu", -2, 0).length < 2) return ["the node came back", ...changes];
  return around("leaderChanges", -2, 2).some(({ value }) => value > 0) ? ["leaders changed", ...changes] : changes;
}

function between({ startsMs, figures }: DayReport, figure: DayFigure, fromMs: number, toMs: number): Point[] {
  return startsMs.flatMap((startMs, i) => {
    const value = figures[figure][i] ?? null;
    return value === null || startMs < fromMs || startMs >= toMs ? [] : { startMs, value };
  });
}

/** NaN without points, so that every comparison with it is false. */
function quantile(points: readonly Point[], share: number): number {
  return Float64Array.from(points, ({ value }) => value).sort()[Math.floor(share * points.length)] ?? Number.NaN;
}
