/** A live line chart by uPlot, in a card. Its legend has the values under the pointer, or else the latest, as text. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { showMs } from "../../core/text/quantities.ts";
import type { Sample } from "../live.ts";
import { Card } from "./layout.tsx";

const COLOR_COUNT = 6;
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const BINARY_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power);
const DECADES = [0.001, 0.01, 0.1, 1, 10, 100, 1000, 10_000];

interface ChartProps {
  readonly title: string;
  readonly history: readonly Sample[];
  /** For each label, the name of its value in a sample. */
  readonly series: Readonly<Record<string, string>>;
  /** Adds the unit. */
  readonly show: (value: number | null) => string;
  readonly isBytes?: boolean;
  /** Times get a logarithmic axis, or one slow moment would flatten a whole day. */
  readonly isTime?: boolean;
  readonly minutes?: number;
}

export function Chart(props: ChartProps): VNode {
  const { title, history, series, show, minutes = 1 } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [pointedAt, setPointedAt] = useState<number | null>(null);
  const shape = `${minutes} ${Object.values(series)}`;
  useEffect(() => {
    const element = box.current!;
    const chart = new uPlot(optionsOf(props, element, setPointedAt), undefined, element);
    const observer = new ResizeObserver(() =>
      chart.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    observer.observe(element);
    plot.current = chart;
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [shape]);
  useEffect(() => {
    const lines = Object.values(series).map((name) => history.map(({ values }) => values[name] ?? null));
    plot.current?.setData([history.map(({ timeMs }) => timeMs / 1000), ...lines]);
  }, [shape, history]);
  const pointed = pointedAt === null ? undefined : history[pointedAt];
  return (
    <Card title={title} aside={pointed && <small>{CLOCK.format(pointed.timeMs)}</small>}>
      <div class="chart" ref={box} role="img" aria-label={`${title} in the last ${showMs(minutes * 60_000)}`} />
      <ul class="legend">
        {Object.entries(series).map(([label, name], i) => (
          <li key={name}>
            <i class={`color-${i % COLOR_COUNT}`} />
            {label} <b>{show((pointed ?? history.at(-1))?.values[name] ?? null)}</b>
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** A value between two gaps is part of no line, so it gets a dot. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const has = (i: number): boolean => typeof data[series]?.[i] === "number";
  return Array.from(data[0].keys()).filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}

function decadesAround(least: number, most: number): uPlot.Range.MinMax {
  const top = DECADES.find((ms) => ms >= Math.max(1, most)) ?? DECADES.at(-1)!;
  return [DECADES.findLast((ms) => ms <= Math.min(least || 1, top / 100)) ?? DECADES[0]!, top];
}

function optionsOf(
  { series, show, isBytes, isTime, minutes = 1 }: ChartProps,
  element: HTMLElement,
  onPoint: (index: number | null) => void,
): uPlot.Options {
  const style = getComputedStyle(element);
  const fontPx = Math.round(Number.parseFloat(style.fontSize));
  // Colors are functions, so that each drawing follows the theme.
  const axis = { stroke: () => style.color, font: `${fontPx}px ${style.fontFamily}`, ticks: { show: false } };
  const lines = Object.keys(series).map((_, i, all): uPlot.Series => {
    const color = style.getPropertyValue(`--color-${i % COLOR_COUNT}`).trim();
    return {
      stroke: color,
      ...(all.length <= 2 && { fill: `${color}14` }),
      width: 1.75,
      points: { show: true, fill: color, size: 4, filter: lonePoints },
    };
  });
  return {
    width: element.clientWidth,
    height: element.clientHeight,
    padding: [fontPx, 2 * fontPx, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
    scales: {
      // The figures of a young cluster fill the chart too.
      x: {
        range: ({ data: [times = []] }) => {
          const [first = 0, last = 0] = [times[0], times[times.length - 1]];
          return [last - Math.max(30, Math.min(last - first, 60 * minutes)), last];
        },
      },
      // Powers of two or ten change the axis rarely.
      y: isTime
        ? { distr: 3, range: (_, least, most) => decadesAround(least, most) }
        : { range: (_, __, most) => [0, most > 0 ? 2 ** Math.ceil(Math.log2(most)) : isBytes ? 1024 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 2.2 * fontPx,
        space: 7 * fontPx,
        grid: { show: false },
        values: (_, ticks, __, ___, seconds) =>
          ticks.map((tick) => CLOCK.format(tick * 1000).slice(0, seconds < 60 ? 8 : 5)),
      },
      {
        ...axis,
        size: 6.5 * fontPx,
        space: 2.6 * fontPx,
        grid: { stroke: () => style.borderTopColor, width: 1 },
        values: (_, ticks) => ticks.map((tick) => show(tick)),
        ...(isTime && {
          splits: (_, __, least, most) => DECADES.filter((ms) => ms >= least && ms <= most),
          filter: (_, ticks) => ticks,
        }),
        ...(isBytes && { incrs: BINARY_STEPS }),
      },
    ],
    series: [{}, ...lines],
  };
}
