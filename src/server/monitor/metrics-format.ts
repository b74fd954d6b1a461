/**
 * The text formats of Prometheus (0.0.4) and OpenMetrics (1.0). They differ in the name of a counter's family and the
 * last line.
 */
import { LATENCY_BOUNDS_MS, type Latencies } from "../../core/reports/node-figures.ts";

export const CONTENT_TYPES = {
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
  openMetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
} as const;
export type MetricsFormat = keyof typeof CONTENT_TYPES;

export type Labels = Readonly<Record<string, string | number>>;
export type Value = number | Latencies;
export type Sample = readonly [Labels, Value];

export interface Family {
  /** The name of a counter ends in `_total`. A family of `Latencies` is a histogram, and any other a gauge. */
  readonly name: string;
  readonly help: string;
  readonly samples: readonly Sample[];
}

/** In seconds, in the canonical form of OpenMetrics. */
const BOUNDS = [...LATENCY_BOUNDS_MS.map((ms) => (ms % 1000 === 0 ? `${ms / 1000}.0` : String(ms / 1000))), "+Inf"];

/** OpenMetrics if the header Accept prefers it to plain text. */
export function acceptedFormat(accept: string): MetricsFormat {
  const weightOf = (type: string): number => {
    const ranges = accept
      .toLowerCase()
      .split(",")
      .filter((range) => range.trim().startsWith(type));
    return Math.max(0, ...ranges.map((range) => Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1)));
  };
  const weight = weightOf("application/openmetrics-text");
  return weight > 0 && weight >= weightOf("text/plain") ? "openMetrics" : "prometheus";
}

/** Families without samples are left out. */
export function encodeMetrics(families: readonly Family[], format: MetricsFormat): string {
  const text = families.map((family) => familyText(family, format)).join("");
  return format === "openMetrics" ? `${text}# EOF\n` : text;
}

function familyText({ name, help, samples }: Family, format: MetricsFormat): string {
  const first = samples[0]?.[1];
  if (first === undefined) return "";
  const bare = name.replace(/_total$/, "");
  const plainType = bare === name ? "gauge" : "counter";
  const family = format === "openMetrics" ? bare : name;
  let text = `# HELP ${family} ${help}\n# TYPE ${family} ${typeof first === "number" ? plainType : "histogram"}\n`;
  for (const [labels, value] of samples) {
    const pairs = Object.entries(labels)
      .map(([label, given]) => `${label}="${escaped(String(given))}"`)
      .join(",");
    text += typeof value === "number" ? line(name, pairs, value) : histogramText(name, pairs, value);
  }
  return text;
}

function histogramText(name: string, pairs: string, { counts, count, sumMs }: Latencies): string {
  const start = `${name}_bucket{${pairs === "" ? "" : `${pairs},`}le="`;
  let text = "";
  let total = 0;
  for (const [bucket, bound] of BOUNDS.entries()) {
    total += counts[bucket] ?? 0;
    text += `${start}${bound}"} ${total}\n`;
  }
  return text + line(`${name}_sum`, pairs, sumMs / 1000) + line(`${name}_count`, pairs, count);
}

function line(name: string, pairs: string, value: number): string {
  return pairs === "" ? `${name} ${value}\n` : `${name}{${pairs}} ${value}\n`;
}

function escaped(text: string): string {
  return text.replace(/[\\"\n]/g, (sign) => (sign === "\n" ? "\\n" : `\\${sign}`));
}
