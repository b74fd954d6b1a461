/**
 * Commands with subcommands: finds, checks and documents (HELP) the second word in one place. The check precedes
 * execution and queuing, so a handler gets a known word and the right number of arguments.
 */
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { CommandFacts, CommandInfo, SubcommandInfo } from "./command-info.ts";
import type { ConnectedClient } from "./command-client.ts";
import { type CommandEntry, type CommandHandler, completeRow, subcommand, type Subcommand } from "./command-table.ts";
import { unknownSubcommand, wrongArity } from "./texts.ts";

/** A command with subcommands. HELP is added, with the facts in `help`. */
export function containerCommand(
  name: string,
  summary: string,
  { help, ...facts }: CommandFacts & { readonly help?: Partial<CommandFacts> },
  given: readonly Subcommand[],
): CommandEntry {
  const listAll: CommandHandler = (client) => replyHelp(client, name, subcommands);
  const subcommands = [...given, subcommand("help", 2, "Print this help.", listAll, help)];
  const handler: CommandHandler = (client, request) => chosenSubcommand(subcommands, request)?.handler(client, request);
  return completeRow({ ...subcommand(name, -2, summary, handler), ...facts }, subcommands);
}

/** The error in the second word of a command or in its number of arguments, or null. */
export function subcommandProblem(entry: CommandInfo, request: RequestArguments): string | null {
  if (entry.subcommands.length === 0 || request.count < 2) return null;
  const chosen = chosenSubcommand(entry.subcommands, request);
  if (chosen === null) return unknownSubcommand(request, entry.name.toUpperCase());
  return hasArity(request, chosen.arity) ? null : wrongArity(`${entry.name}|${chosen.name}`);
}

export function chosenSubcommand<Known extends SubcommandInfo>(
  subcommands: readonly Known[],
  request: RequestArguments,
): Known | null {
  const word = request.word(1);
  return subcommands.find(({ name }) => name === word) ?? null;
}

export function hasArity(request: RequestArguments, arity: number): boolean {
  return arity > 0 ? request.count === arity : request.count >= -arity;
}

export function replyHelp(client: ConnectedClient, name: string, subcommands: readonly Subcommand[]): void {
  const reply = client.begin();
  reply.array(1 + 2 * subcommands.length);
  reply.simple(`${name.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`);
  for (const { name: word, usage, summary } of subcommands) {
    reply.simple(`${word.toUpperCase()} ${usage}`.trim());
    reply.simple(`    ${summary}`);
  }
  client.end();
}
