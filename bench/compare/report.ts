/**
 * Results as text. A row is published in at most one table: that of the README, or that of
 * docs/reference/benchmarks.md, from which the chart is derived. A run replaces its own rows there.
 */
import type { DiskTimes } from "../support/device.ts";
import { figure } from "../support/table.ts";
import { median } from "../support/turns.ts";
import { type Figures, type Result, type Row, ratiosOf } from "./row.ts";

const HEAD = "| row | work | EnvelopeDB | best peer | ratio (rounds) | generator |\n|---|---|---|---|---|---|\n";

const README_COLUMNS = ["EnvelopeDB", "Valkey", "Kvrocks", "PostgreSQL", "SQLite"];
const README_HEADINGS = ["work", ...README_COLUMNS, "ratio (range)"];
export const README_HEAD = `| ${README_HEADINGS.join(" | ")} |\n|${"---|".repeat(README_HEADINGS.length)}\n`;

/** The rows that the README shows, in its order, each with a description that needs no other page. */
export const README_ROWS: Readonly<Record<string, string>> = {
  "first-sets": "the first 20,000 SETs of a node",
  "first-sets-cluster": "the first 20,000 SETs of three nodes",
  "server-set-16": "SET, 16 pipelined",
  "server-get-16": "GET, 16 pipelined",
  queue: "jobs of the typed queue, beside BullMQ",
  transfer: "transactions between two of 10,000 accounts",
  signup: "transactions that store a unique user and a job",
  order: "transactions that store an order and add a job",
  bank: "transactions on ten hot keys",
  sale: "transactions on one hot key",
  page: "pages of 20 orders, by an index",
  "bulk-count": "repeated counts of 150,000 orders by an index, embedded",
  web: "requests of a web application",
  workers: "jobs of 25 workers in BRPOP",
  "disk-set": "SET, not pipelined",
  "uncached-get": "GET of data beyond memory",
};

/** These rows of the README are published from a slowed disk, and all other rows from the disk of TMPDIR. */
export const SLOW_DISK_ROWS: readonly string[] = ["web", "workers", "disk-set", "uncached-get"];

/** Begins the line that stands above the README's rows of one disk. */
export const DISK_LABEL = "**Disk:**";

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
  // With fewer digits than the ratio has, rounding could put the ratio outside its range.
  const range = `${Math.min(...byRound).toFixed(2)}–${Math.max(...byRound).toFixed(2)}`;
  const goal = row.goal === undefined ? "" : verdict(String(row.goal), ratio >= row.goal);
  return [amount(row, own), named(row, peer), `${ratio.toFixed(2)} (${range})`, goal, generator];
}

/** For the terminal only: the slower peers, and the servers' processor time. */
export function remarksOf(result: Result): string {
  const peers = ratiosOf(result).map(({ peer }) => peer);
  const remarks = peers.slice(1).map((peer) => named(result.row, peer));
  const micros = [result.figures[0]!, ...peers].flatMap(({ serverMicros }) => serverMicros ?? []);
  if (micros.length > 0) remarks.push(`processor ${micros.map(figure).join(", ")} µs`);
  for (const { contestant, remark } of result.figures) if (remark) remarks.push(`${contestant}: ${remark}`);
  return remarks.join("; ");
}

export function diskText({ syncMs, readMs }: DiskTimes): string {
  const rounded = (ms: number): number => Number(ms.toPrecision(2));
  return `sync ${rounded(syncMs)} ms, read ${rounded(readMs)} ms`;
}

export function hasRow(page: string, name: string): boolean {
  return tableIn(page).lines.has(name);
}

/** The page with this result in the place of its row. */
export function withResult(page: string, result: Result): string {
  const { start, end, lines } = tableIn(page);
  const { name, work } = result.row;
  // Goals guide our own work, so only the terminal shows them.
  const [own, peer, ratio, , generator] = cellsOf(result);
  lines.set(name, `| ${[name, work, own, peer, ratio, generator].join(" | ")} |\n`);
  return page.slice(0, start) + [...lines.values()].join("") + page.slice(end);
}

/** The result without the peers that have no column in the README. */
export function forReadme({ row, figures }: Result): Result {
  return { row, figures: figures.filter((each) => README_COLUMNS.some((column) => belongsTo(column, each))) };
}

/** The README with this result in its table. The line above the result's group of rows gets the times of `disk`. */
export function withReadmeResult(readme: string, result: Result, disk: DiskTimes): string {
  const { start, end, lines } = tableIn(readme, README_HEAD);
  lines.set(README_ROWS[result.row.name]!, readmeLineOf(result));
  const diskLines = [...lines.values()].filter((line) => line.includes(DISK_LABEL));
  const isSlow = SLOW_DISK_ROWS.includes(result.row.name);
  const measured = `| ${DISK_LABEL} ${diskText(disk)} |${"  |".repeat(README_HEADINGS.length - 1)}\n`;
  const rowsOf = (slow: boolean): string[] =>
    Object.entries(README_ROWS).flatMap(([name, work]) =>
      SLOW_DISK_ROWS.includes(name) === slow ? (lines.get(work) ?? []) : [],
    );
  const firstDisk = isSlow ? (diskLines[0] ?? measured) : measured;
  const secondDisk = isSlow ? measured : (diskLines[1] ?? measured);
  // A run without `--write` measures both groups on one disk, and names it once.
  const table = [firstDisk, ...rowsOf(false), secondDisk === firstDisk ? "" : secondDisk, ...rowsOf(true)];
  return readme.slice(0, start) + table.join("") + readme.slice(end);
}

function readmeLineOf(result: Result): string {
  // A peer can take part with several settings. Its column shows the best.
  const ranked = [result.figures[0]!, ...ratiosOf(result).map(({ peer }) => peer)];
  const amounts = README_COLUMNS.map((column) => {
    const figures = ranked.find((each) => belongsTo(column, each));
    return figures === undefined ? "" : amount(result.row, figures);
  });
  const [, , ratio] = cellsOf(forReadme(result));
  return `| ${[README_ROWS[result.row.name], ...amounts, ratio].join(" | ")} |\n`;
}

function belongsTo(column: string, { contestant }: Figures): boolean {
  return contestant.toLowerCase().startsWith(column.toLowerCase());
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
  return { start, end, lines: new Map(lines.map((line) => [line.split("|")[1]!.trim(), line])) };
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
