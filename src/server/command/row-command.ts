/** RESP commands that are rows of the command table in keys/. The row has their syntax, rights, parser and function. */
import { assert } from "../../core/assert.ts";
import { errorReply } from "./error-reply.ts";
import type { ErrorResult } from "../../record/result.ts";
import type { CommandClient } from "./command-client.ts";
import { type CommandType, rangeOf } from "../../record/command-format.ts";
import { parseCall } from "../../keys/query.ts";
import { isCommandAgreed, NAMED_ROWS, type NamedRow, NOT_UPGRADED_FOR_COMMAND } from "../../keys/command-table.ts";
import { keyCommand, type KeyCommand, type KeyHandler } from "./command-table.ts";
import type { CommandFacts } from "./command-info.ts";

/** `name` is that of the row, and of the command unless the facts give it an `alias`. */
export function rowCommand(
  name: string,
  summary: string,
  { alias = name, ...facts }: Omit<CommandFacts, "rights"> & { readonly alias?: string },
  handler = rowHandler(name),
): KeyCommand {
  const { call, rights } = rowNamed(name);
  const syntax = call.syntax.replace(name, alias);
  return keyCommand(syntax, call.arity, summary, handler, { rights: { kind: "keys", rights }, ...facts });
}

export function rowHandler(name: string): KeyHandler {
  const row = rowNamed(name);
  return (client, request) => {
    const parsed = parseCall(row, request, client.limits.valueBytesMax);
    if ("kind" in parsed) replyFailure(client, parsed);
    else if ("run" in parsed) client.query(request, parsed);
    else if (!isCommandAgreed(row.number, client)) replyFailure(client, NOT_UPGRADED_FOR_COMMAND);
    else client.writeValue(row.number as CommandType, request, 1, rangeOf(parsed));
  };
}

export function replyFailure(client: CommandClient, { code, message }: ErrorResult): void {
  client.replyError(errorReply(code, message));
}

export function rowNamed(name: string): NamedRow {
  const row = NAMED_ROWS.get(name);
  assert(row !== undefined, "the command table has a row of this name");
  return row;
}
