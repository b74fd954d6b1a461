/** The last day of all nodes, as samples for the charts and as unusual figures. */
import { type DayFigure, MINUTE_MS } from "../core/reports/node-figures.ts";
import { sumOf } from "../core/reports/latencies.ts";
import { type Days, type Unusual, unusualIn } from "../tools/diagnostics/unusual.ts";
import { get } from "./api.ts";
import type { Sample } from "./live.ts";
import { useLoaded } from "./use-loaded.ts";

/** Up to this period, charts prefer the samples of each second to those of each minute. */
const LIVE_MINUTES_MAX = 5;
const GAP_MS = 2 * MINUTE_MS;
const LATENCIES = [
  ["readP50Ms", "readsPerSecond"],
  ["readP99Ms", "readsPerSecond"],
  ["writeP50Ms", "writesPerSecond"],
  ["writeP99Ms", "writesPerSecond"],
] as const;

export interface Day {
  readonly samples: readonly Sample[];
  readonly unusual: readonly Unusual[];
}

/** Empty until it has arrived. The live figures report a node that does not answer. */
export function useDay(): Day {
  const load = async (): Promise<Day> => {
    const days = await get<Days>("cluster/day");
    return { samples: samplesOf(days), unusual: unusualIn(days) };
  };
  return useLoaded("day", load, { everyMs: MINUTE_MS }).data ?? { samples: [], unusual: [] };
}

/** The values have the names of live.ts. Percentiles of nodes cannot be merged, so they are weighted by requests. */
export function samplesOf({ nodes }: Days): readonly Sample[] {
  const minutes = nodes.flatMap(
    ({ name, report }) =>
      report?.startsMs.map((ms, i) => ({ name, ms, of: (figure: DayFigure) => report.figures[figure][i] ?? 0 })) ?? [],
  );
  const samples = Array.from(
    Map.groupBy(minutes, ({ ms }) => ms),
    ([startMs, parts]) => {
      const total = (figure: DayFigure): number => sumOf(parts, ({ of }) => of(figure));
      const values = [
        ...(["readsPerSecond", "writesPerSecond", "errorsPerSecond"] as const).map((rate) => [rate, total(rate)]),
        ...LATENCIES.map(([time, rate]) => [
          time,
          total(rate) === 0 ? null : sumOf(parts, ({ of }) => of(time) * of(rate)) / total(rate),
        ]),
        ...parts.flatMap(({ name, of }) => [
          [`load ${name}`, of("readsPerSecond") + of("writesPerSecond")],
          [`cpu ${name}`, of("cpu")],
          [`memory ${name}`, of("residentBytes")],
        ]),
      ];
      return { timeMs: startMs + MINUTE_MS, values: Object.fromEntries(values) };
    },
  );
  return samples.sort((a, b) => a.timeMs - b.timeMs);
}

/** The samples of a period that ends now. Minutes that no node has recorded get an empty sample, which breaks lines. */
export function historyOf(stored: readonly Sample[], live: readonly Sample[], minutes: number): readonly Sample[] {
  const nowMs = live.at(-1)!.timeMs;
  const liveFromMs = minutes <= LIVE_MINUTES_MAX ? live[0]!.timeMs : nowMs;
  const past = stored.filter(({ timeMs }) => timeMs < liveFromMs);
  const all = [...past, ...live.filter(({ timeMs }) => timeMs > (past.at(-1)?.timeMs ?? 0))];
  return all
    .filter(({ timeMs }) => timeMs >= nowMs - (minutes + 1) * MINUTE_MS)
    .flatMap((sample, i, kept) =>
      sample.timeMs - (kept[i - 1] ?? sample).timeMs < GAP_MS
        ? sample
        : [{ timeMs: sample.timeMs - 1, values: {} }, sample],
    );
}
