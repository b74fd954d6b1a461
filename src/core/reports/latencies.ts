/** Arithmetic on the histograms that nodes report. */
import { LATENCY_BOUNDS_MS, type Latencies } from "./node-figures.ts";

export function sumOf<Item>(items: readonly Item[], of: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + of(item), 0);
}

/** The growth of a histogram between two reports, per second. */
export function perSecond(now: Latencies, before: Latencies | undefined, seconds: number): Latencies {
  const rate = (count: number, earlier = 0): number => Math.max(0, count - earlier) / seconds;
  return {
    count: rate(now.count, before?.count),
    sumMs: rate(now.sumMs, before?.sumMs),
    counts: now.counts.map((count, i) => rate(count, before?.counts[i])),
  };
}

/** The quantile of all histograms together, interpolated within a bucket as in Prometheus. Null if they are empty. */
export function quantileMs(histograms: readonly Latencies[], share: number): number | null {
  let rank = share * sumOf(histograms, ({ counts }) => sumOf(counts, (count) => count));
  if (rank === 0) return null;
  let lowerMs = 0;
  for (const [i, upperMs] of LATENCY_BOUNDS_MS.entries()) {
    const count = sumOf(histograms, ({ counts }) => counts[i] ?? 0);
    if (rank <= count) return lowerMs + ((upperMs - lowerMs) * rank) / count;
    rank -= count;
    lowerMs = upperMs;
  }
  return lowerMs;
}
