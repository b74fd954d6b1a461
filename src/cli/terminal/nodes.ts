/** How the terminal views ask nodes for reports, and how they print for pipes and programs. */
import { replyText } from "../resp/reply.ts";
import { RespClient } from "../resp/resp-client.ts";
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { answer } from "../cluster/cluster-admin.ts";
import { visibleJson } from "../../core/text/visible-text.ts";
import type { List } from "./screen.ts";

/** After this time without an answer, the next question goes to the next target. */
const REPLY_TIMEOUT_MS = 10_000;

export function connectForReports(targets: readonly Target[]): Promise<RespClient> {
  return RespClient.connect({ targets, replyTimeoutMs: REPLY_TIMEOUT_MS });
}

/** Sends a command whose reply is one JSON document, and parses it. */
export async function askJson<Document>(client: RespClient, ...command: string[]): Promise<Document> {
  try {
    return JSON.parse(replyText(await answer(client, command)) ?? "");
  } catch (cause) {
    const isUnknown = cause instanceof EnvelopeError && cause.message.startsWith("unknown command");
    if (!isUnknown && !(cause instanceof SyntaxError)) throw cause;
    throw new EnvelopeError(
      "PROTOCOL",
      `${client.target?.address} runs an older version or is no EnvelopeDB; give --target an upgraded node`,
    );
  }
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
