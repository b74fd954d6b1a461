/** INCR and its relatives. */
import { encodeAmount } from "../../../keys/strings/counters.ts";
import { CommandType, rangeOf } from "../../../record/command-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { I64_MIN } from "../../../wire/resp-integer.ts";
import type { CommandClient } from "../../command/command-client.ts";
import { rowCommand } from "../../command/row-command.ts";
import { onKeys } from "../../access/command-rights.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { NOT_AN_INTEGER } from "../../command/texts.ts";

// biome-ignore format: a table
export const COUNTER_COMMANDS: readonly KeyCommand[] = [
  keyCommand("incr <key>", 2, "Adds one", (client, request) => add(client, request, 1n),
    { rights: onKeys("increment"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  keyCommand("decr <key>", 2, "Subtracts one", (client, request) => add(client, request, -1n),
    { rights: onKeys("increment"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  rowCommand("incrby", "Adds an integer", { flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  keyCommand("decrby <key> <amount>", 3, "Subtracts an integer", subtract,
    { rights: onKeys("increment"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  rowCommand("incrbyfloat", "Adds a number with a fraction",
    { flags: "write denyoom fast @string", docs: "string 2.6.0 O(1)" }),
];

function subtract(client: CommandClient, request: RequestArguments): void {
  const amount = request.integer(2);
  if (amount === null) client.replyError(NOT_AN_INTEGER);
  else if (amount === I64_MIN) client.replyError("ERR decrement would overflow");
  else add(client, request, -amount);
}

function add(client: CommandClient, request: RequestArguments, amount: bigint): void {
  client.writeValue(CommandType.increment, request, 1, rangeOf(encodeAmount(amount)));
}
