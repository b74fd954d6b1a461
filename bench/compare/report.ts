/**
 * Results as text. The table in docs/reference/benchmarks.md is the only store of published figures: a run replaces its
 * own rows there, and the chart and the README's table are derived from the whole table.
 */
import { figure } from "../support/table.ts";
import { median } from "../support/turns.ts";
import { type Figures, type Result, type Row, ratiosOf } from "./row.ts";

const HEAD = "| row | work | EnvelopeDB | best peer | ratio (rounds) | generator |\n|---|---|---|---|---|---|\n";

const README_HEAD = "| work | EnvelopeDB | best peer | ratio |\n|---|---|---|---|\n";

/** The rows that the README shows, in its order, each with a description that needs no other page. */
export const README_ROWS: Readonly<Record<string, string>> = {
  "first-sets": "one node: 50 clients send its first 20,000 SETs",
  "first-sets-cluster": "the cluster of the first command: 50 clients send its first 20,000 SETs",
  "floor-first": "the same, against three bare processes without a database",
  "floor-warm": "the same after 10 s of load",
  "cluster-rate": "three nodes: SET, after a minute of load",
  "server-set-1": "one node: SET, after 10 s of load",
  "server-set-16": "one node: SET, 16 pipelined",
  "server-get-1": "one node: GET",
  "tables-get-16": "one node: GET among 10 million keys, 16 pipelined",
  "script-16": "one node: a Lua script, 16 pipelined",
  "shards-mset-128": "one node: MSET over four shards, 128 pipelined",
  "sadd-16": "one node: SADD, 16 pipelined",
  "ycsb-a": "library: half reads, half updates",
  "ycsb-e": "library: scans, with 5 % inserts",
  "fresh-open": "library: import, `open` and first read",
};

/** The cells from "EnvelopeDB" on. */
export function cellsOf(result: Result): string[] {
  const { row } = result;
  const own = result.figures[0]!;
  const [best] = ratiosOf(result);
  const compared = best === undefined ? [own] : [own, best.peer];
  const shares = compared.flatMap(({ generatorShare: share }) => (share === undefined ? [] : Math.round(share * 100)));
  const program = own.program === undefined ? "" : `${own.program}: `;
  const generator = shares.length === 0 ? "" : `${program}${shares.join(", ")} %`;
  if (best === undefined) {
    const goal = row.limit === undefined ? "" : verdict(`≤ ${row.limit}`, median(own.values) <= row.limit);
    return [amount(row, own), "", "", goal, generator];
  }
  const { peer, ratio, byRound } = best;
  const range = `${Math.min(...byRound).toFixed(1)}–${Math.max(...byRound).toFixed(1)}`;
  const goal = row.goal === undefined ? "" : verdict(String(row.goal), ratio >= row.goal);
  return [amount(row, own), named(row, peer), `${ratio.toFixed(2)} (${range})`, goal, generator];
}

/** For the terminal only: the slower peers, and the servers' processor time. */
export function remarksOf(result: Result): string {
  const peers = ratiosOf(result).map(({ peer }) => peer);
  const remarks = peers.slice(1).map((peer) => named(result.row, peer));
  const micros = [result.figures[0]!, ...peers].flatMap(({ serverMicros }) => serverMicros ?? []);
  if (micros.length > 0) remarks.push(`processor ${micros.map(figure).join(", ")} µs`);
  return remarks.join("; ");
}

/** The page with this result in its table. `order` has the names of all rows. */
export function withResult(page: string, result: Result, order: readonly string[]): string {
  const { start, end, lines } = tableIn(page);
  const { name, work } = result.row;
  // Goals guide our own work, so only the terminal shows them.
  const [own, peer, ratio, , generator] = cellsOf(result);
  lines.set(name, `| ${[name, work, own, peer, ratio, generator].join(" | ")} |\n`);
  return page.slice(0, start) + order.map((each) => lines.get(each) ?? "").join("") + page.slice(end);
}

/** The README with the figures of the page in its table. */
export function withExcerpt(readme: string, page: string): string {
  const { lines } = tableIn(page);
  const excerpt = Object.entries(README_ROWS).map(([name, work]) => {
    const line = lines.get(name);
    if (line === undefined) throw new Error(`the page has no row ${name}`);
    const [, , own, peer, ratio = ""] = line.split(" | ");
    return `| ${[work, own, peer, ratio.split(" ")[0]].join(" | ")} |\n`;
  });
  const { start, end } = tableIn(readme, README_HEAD);
  return readme.slice(0, start) + excerpt.join("") + readme.slice(end);
}

export interface Bar {
  readonly name: string;
  readonly peer: string;
  readonly ratio: number;
}

/** The rows of the page's table that have a ratio. */
export function barsIn(page: string): Bar[] {
  return [...tableIn(page).lines].flatMap(([name, line]) => {
    const [, , , peer = "", ratio = ""] = line.split(" | ");
    return ratio === "" ? [] : { name, peer: peer.split(":")[0]!, ratio: Number.parseFloat(ratio) };
  });
}

function tableIn(page: string, head = HEAD): { start: number; end: number; lines: Map<string, string> } {
  if (!page.includes(head)) throw new Error(`the page has no table that begins with\n${head}`);
  const start = page.indexOf(head) + head.length;
  const lines = page.slice(start).match(/\|.*\n/gy) ?? [];
  const end = start + lines.join("").length;
  return { start, end, lines: new Map(lines.map((line) => [line.split(" ")[1]!, line])) };
}

function named(row: Row, figures: Figures): string {
  return `${figures.contestant}: ${amount(row, figures)}`;
}

function amount({ unit }: Row, { values }: Figures): string {
  return unit === "/s" ? `${figure(median(values) / 1000)} k/s` : figure(median(values)) + unit;
}

function verdict(goal: string, isMet: boolean): string {
  return isMet ? goal : `${goal}, missed`;
}
