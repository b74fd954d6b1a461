/**
 * SORT for clients. With patterns it runs as a script, which can read keys that it has not declared
 * (modules/scripts/ports/pattern-sort.ts). Without STORE it only reads, and is not logged.
 */
import { hasPatterns, sortPlanIn } from "../../../keys/collections/sort.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { argsOf } from "../../command-api/collection-command.ts";
import type { CommandEntry, CommandHandler, KeyCommand } from "../../command-api/command-table.ts";
import { runAsScript } from "../../command-api/run-as-script.ts";

/** The same commands, with other handlers for SORT and SORT_RO. */
export function withSorting(commands: readonly KeyCommand[]): CommandEntry[] {
  const reader = commands.find(({ name }) => name === "sort_ro")!;
  return commands.map((entry) => (entry === reader || entry.name === "sort" ? sorting(entry, reader) : entry));
}

function sorting(entry: KeyCommand, reader: KeyCommand): CommandEntry {
  const planIn = (request: RequestArguments) => sortPlanIn(argsOf(entry.name, request));
  const needsScript = (request: RequestArguments): boolean => hasPatterns(planIn(request));
  const handler: CommandHandler = (client, request) => {
    if (needsScript(request) && client.transactions.open === null) runAsScript(client, request, entry.isRead);
    else (planIn(request)?.storeAt === 0 ? reader : entry).handler(client, request);
  };
  return { ...entry, handler, needsScript };
}
