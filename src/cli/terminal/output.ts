/** The output of `top`, `explore` and `doctor` for pipes and programs. */
import { visibleJson } from "../../core/text/visible-text.ts";
import type { List } from "./screen.ts";

export function isTerminal(): boolean {
  return process.stdin.isTTY === true && process.stdout.isTTY === true && process.env["TERM"] !== "dumb";
}

export function printJson(document: object): void {
  process.stdout.write(`${visibleJson(JSON.stringify(document))}\n`);
}

/** All rows and columns, without the cursor. */
export function printList<Row>(list: List<Row>, rows: readonly Row[]): void {
  list.rows = rows;
  const lines = list.lines({ columns: Number.POSITIVE_INFINITY, rows: rows.length + 1 });
  process.stdout.write(lines.map(([span]) => `${span?.text.slice(2)}\n`).join(""));
}
