/**
 * Decides between the values of one setting, and draws them. A value replaces the current one only if it was faster in
 * every round. However noisy the machine is, an equally fast value does so in five rounds once in 32 times.
 */
import { textTable } from "../text-table.ts";

export const ROUNDS = 5;
const GAIN_MIN = 1.05;
const P99_GROWTH_MAX = 1.5;
const BAR_WIDTH = 30;

export type Value = number | string;

export interface Sample {
  readonly rate: number;
  readonly p99Micros: number;
}

export interface Tried {
  readonly value: Value;
  /** One for each round. */
  readonly samples: Sample[];
}

export interface Verdict {
  /** Null: the current value stays. */
  readonly better: Value | null;
  readonly reason: string;
}

export function judge(current: Tried, others: readonly Tried[]): Verdict {
  const verdicts = others.toSorted((a, b) => rateOf(b) - rateOf(a)).map((other) => compare(current, other));
  return verdicts.find(({ better }) => better !== null) ?? verdicts[0]!;
}

function compare(current: Tried, other: Tried): Verdict {
  const gains = other.samples.map(({ rate }, round) => rate / current.samples[round]!.rate);
  const wins = gains.filter((gain) => gain > 1).length;
  const facts = `${other.value} was ${median(gains).toFixed(2)} times as fast as ${current.value}, ahead in ${wins} of ${gains.length} rounds`;
  const stays = (why: string): Verdict => ({ better: null, reason: `${facts}: ${why}` });
  if (wins === 0) return stays("clearly no gain");
  if (wins < gains.length) return stays("unsure, within the noise");
  if (median(gains) < GAIN_MIN) return stays("too small a gain");
  if (p99Of(other) > P99_GROWTH_MAX * p99Of(current)) return stays("but its p99 is much worse");
  return { better: other.value, reason: `${facts}: noise does that once in ${2 ** wins} times` };
}

/** A bar for each value, with half the range of its rounds. */
export function curveOf(tried: readonly Tried[]): string {
  const fastest = Math.max(...tried.map(rateOf));
  const rows = tried.map((one) => {
    const rates = one.samples.map(({ rate }) => rate);
    const noise = Math.round((50 * (Math.max(...rates) - Math.min(...rates))) / rateOf(one));
    const bar = "█".repeat(Math.round((BAR_WIDTH * rateOf(one)) / fastest));
    const rate = `${Math.round(rateOf(one)).toLocaleString("en-US")} ops/s`;
    return [`  ${one.value}`, bar, rate, `± ${noise} %`, `p99 ${(p99Of(one) / 1000).toFixed(1)} ms`];
  });
  return textTable(rows);
}

function rateOf({ samples }: Tried): number {
  return median(samples.map(({ rate }) => rate));
}

function p99Of({ samples }: Tried): number {
  return median(samples.map(({ p99Micros }) => p99Micros));
}

export function median(figures: readonly number[]): number {
  const sorted = figures.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}
