/**
 * Commands with subcommands: finds, checks and documents (HELP) the second word in one place. The check precedes execution and
 * queuing, so a handler gets a known word and the right number of arguments.
 */
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { CommandInfo, SubcommandInfo } from "./command-info.ts";
import type { ConnectedClient } from "./command-client.ts";
import { type CommandEntry, type CommandHandler, NO_KEYS, type Subcommand, sessionCommand } from "./command-table.ts";
import { unknownSubcommand, wrongArity } from "./texts.ts";

/** A command about the session or the node with subcommands; HELP is added. */
export function containerCommand(name: string, summary: string, given: readonly Subcommand[]): CommandEntry {
  const help: Subcommand = subcommand("help", 2, "", "Print this help.", (client) =>
    replyHelp(client, name, subcommands),
  );
  const subcommands = [...given, help];
  const keys = given.find((subcommand) => subcommand.keys[0] > 0)?.keys ?? NO_KEYS;
  const handler: CommandHandler = (client, request) => chosenSubcommand(subcommands, request)?.handler(client, request);
  const entry = sessionCommand(name, -2, summary, handler);
  return keys === NO_KEYS ? { ...entry, subcommands } : { ...entry, subcommands, keys, flags: ["readonly"] };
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

export function subcommand(
  name: string,
  arity: number,
  usage: string,
  summary: string,
  handler: CommandHandler,
  keys = NO_KEYS,
): Subcommand {
  return { name, arity, usage, summary, keys, handler };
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
