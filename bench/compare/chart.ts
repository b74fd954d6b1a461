/** Draws ratios as an SVG chart. The axis is logarithmic, so half as fast has a bar as long as twice as fast. */
import type { Bar } from "./report.ts";

const WIDTH = 720;
const TOP = 56;
const ROW_HEIGHT = 18;
const PARITY_X = 450;
const DOUBLING_WIDTH = 64;
const TICKS = [0.25, 0.5, 1, 2, 4, 8, 16];

export function chartOf(bars: readonly Bar[]): string {
  const height = TOP + bars.length * ROW_HEIGHT;
  const yOf = (i: number): number => TOP + i * ROW_HEIGHT;
  const strokes = (color: string, isAhead: boolean): string => {
    const moves = bars.map(({ ratio }, i) => (ratio >= 1 === isAhead ? `M${PARITY_X} ${yOf(i)}H${xOf(ratio)}` : ""));
    return `<path stroke="${color}" stroke-width="12" d="${moves.join("")}"/>`;
  };
  const gridLine = (ratio: number): string => `M${xOf(ratio)} ${TOP - 10}V${height - 8}`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" font-family="sans-serif" font-size="12">`,
    `<rect width="100%" height="100%" fill="#fff"/>`,
    `<text x="10" y="20" font-weight="bold">EnvelopeDB beside the best peer of each row: above 1 it is ahead</text>`,
    `<path stroke="#ddd" d="${TICKS.map(gridLine).join("")}"/>`,
    strokes("#27a", true),
    strokes("#d72", false),
    `<path stroke="#000" d="${gridLine(1)}"/>`,
    `<g text-anchor="middle">${TICKS.map((tick) => `<text x="${xOf(tick)}" y="${TOP - 15}">${tick}</text>`).join("")}</g>`,
    `<g text-anchor="end" transform="translate(${xOf(0) - 10} 4)">`,
    ...bars.map(({ name, peer, ratio }, i) => `<text y="${yOf(i)}">${name} / ${peer}: ${ratio.toFixed(2)}</text>`),
    "</g></svg>\n",
  ].join("\n");
}

/** A bar ends at the edge of the axis; its label has the exact ratio. */
function xOf(ratio: number): number {
  const shown = Math.min(TICKS.at(-1)!, Math.max(TICKS[0]!, ratio));
  return Math.round(PARITY_X + Math.log2(shown) * DOUBLING_WIDTH);
}
