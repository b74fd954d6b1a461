/** How the terminal views ask nodes for reports, and how they print for pipes and programs. */
import { RespClient } from "../resp/resp-client.ts";
import type { Target } from "../../client/target.ts";
import { visibleJson } from "../../core/text/visible-text.ts";
import type { List } from "./screen.ts";

/** After this time without an answer, the next question goes to the next target. */
const REPLY_TIMEOUT_MS = 10_000;

export function connectForReports(targets: readonly Target[]): Promise<RespClient> {
  return RespClient.connect({ targets, replyTimeoutMs: REPLY_TIMEOUT_MS });
}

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
