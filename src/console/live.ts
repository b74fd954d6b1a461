/** The figures of the cluster, fetched once a second, with a bounded history for the charts. */
import { useRef } from "preact/hooks";
import { type Overview, overviewOf } from "../tools/diagnostics/overview.ts";
import type { Figures } from "../core/reports/shard-rows.ts";
import { get } from "./api.ts";
import { type Loaded, useLoaded } from "./use-loaded.ts";

export const POLL_MS = 1000;
const TIMEOUT_MS = 5000;
const SAMPLES_MAX = 300;
/** Charts draw no line over a longer pause. */
const GAP_MS = 10_000;

export interface Sample {
  readonly timeMs: number;
  readonly values: Readonly<Record<string, number | null>>;
}

export interface Live {
  readonly earlier: Figures | null;
  readonly figures: Figures;
  readonly overview: Overview;
  readonly history: readonly Sample[];
}

/** Times stay ascending if the node's clock is set back. */
export function withSample(history: readonly Sample[], sample: Sample): readonly Sample[] {
  const kept = history.filter(({ timeMs }) => timeMs < sample.timeMs);
  const isAfterGap = sample.timeMs - (kept.at(-1) ?? sample).timeMs > GAP_MS;
  return [...kept, isAfterGap ? { timeMs: sample.timeMs, values: {} } : sample].slice(-SAMPLES_MAX);
}

export function useLive(): Loaded<Live> {
  const last = useRef<Live | null>(null);
  const load = async (): Promise<Live> => {
    const figures = await get<Figures>("cluster/figures", { timeoutMs: TIMEOUT_MS });
    const earlier = last.current?.figures ?? null;
    const overview = overviewOf(earlier, figures);
    const { cluster, node, health, reasons, nodes, shards, buckets, commands, timeMs, ...totals } = overview;
    const ofNodes = nodes.flatMap(({ name, opsPerSecond, cpu, residentBytes }) => [
      [`load ${name}`, opsPerSecond],
      [`cpu ${name}`, cpu],
      [`memory ${name}`, residentBytes],
    ]);
    const history = withSample(last.current?.history ?? [], {
      timeMs,
      values: { ...totals, ...Object.fromEntries(ofNodes) },
    });
    last.current = { earlier, figures, overview, history };
    return last.current;
  };
  return useLoaded("figures", load, { everyMs: POLL_MS });
}
