/**
 * The table of costs as text. The name of a load begins a line, so that a diff shows it above each change.
 *
 *   incr                  | a leader               | a follower             | 200 clients
 *                         |  waits   runs    bytes |  waits   runs    bytes |  waits   runs    bytes
 *     plain               |    1.1    0.0       62 |    1.2    0.0       62 |    1.1    0.0       60
 */
import { CELLS, CLIENTS, COLUMNS, type Cost, type Costs, figureText, MEASURES, nameOf } from "./cells.ts";

const NAME_WIDTH = 40;
const WIDTHS = { waits: 6, runs: 6, bytes: 7 };
const COLUMN_WIDTH = 21;

const lineOf = (name: string, columns: readonly string[]): string =>
  [name.padEnd(NAME_WIDTH), ...columns.map((text) => text.padEnd(COLUMN_WIDTH))].join(" | ").replace(/[ |]+$/, "");

function costText(cost: Cost | undefined): string {
  if (cost === undefined) return "";
  return MEASURES.map((measure) => figureText(measure, cost[measure]).padStart(WIDTHS[measure])).join(" ");
}

/** It leaves out the loads and set-ups that have no cost. */
export function encodeRecord(costs: Costs): string {
  const titles = COLUMNS.map(({ place, clients }) => (clients === CLIENTS ? place : `${clients} clients`));
  const units = COLUMNS.map(() => MEASURES.map((measure) => measure.padStart(WIDTHS[measure])).join(" "));
  const known = CELLS.filter((cell) => costs.has(nameOf(cell)));
  const tables = [...Map.groupBy(known, ({ load }) => load)].map(([load, cells]) => {
    const rows = [...new Set(cells.map(({ setUp }) => setUp))].map((setUp) => {
      const columns = COLUMNS.map((column) => costText(costs.get(nameOf({ load, setUp, ...column }))));
      return lineOf(`  ${setUp}`, columns);
    });
    return `${[lineOf(load, titles), lineOf("", units), ...rows].join("\n")}\n`;
  });
  return tables.join("\n");
}

export function decodeRecord(text: string): Costs {
  const costs = new Map<string, Cost>();
  let load = "";
  for (const line of text.split("\n")) {
    const [name, ...columns] = line.split("|").map((part) => part.trim());
    if (/^\S/.test(line)) load = name;
    if (!/^ {2}\S/.test(line)) continue;
    for (const [i, column] of columns.entries()) {
      if (column === "") continue;
      if (i >= COLUMNS.length || !/^(\d+\.\d +){2}\d+$/.test(column))
        throw new Error(`The record has a malformed line: ${line}`);
      const [waits, runs, bytes] = column.split(/ +/).map(Number);
      costs.set(nameOf({ load, setUp: name, ...COLUMNS[i] }), { waits, runs, bytes });
    }
  }
  return costs;
}
