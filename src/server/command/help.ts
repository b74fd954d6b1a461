/**
 * HELP: the names of all commands, and the syntax of one. Its replies are short lines, for people who type over `nc`.
 */
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { LOGIN } from "./command-rights.ts";
import type { ConnectedClient } from "./command-client.ts";
import { command, type CommandEntry } from "./command-table.ts";
import { reply, status } from "./replies.ts";

const NAMES_IN_LINE = 8;

// biome-ignore format: a table
export const HELP_COMMAND: CommandEntry = command("help [<command> [<subcommand>]]", -1,
  "The commands, or the syntax of one", help, { rights: LOGIN, flags: "loading stale" });

function help(client: ConnectedClient, request: RequestArguments): void {
  const lines = request.count === 1 ? overview(client) : syntaxLines(client, request);
  if (lines.length === 0) client.replyError("ERR no such command; HELP lists them");
  else reply(client, lines.map(status));
}

function overview({ port }: ConnectedClient): string[] {
  const names = port.commands.entries.flatMap(({ name, hidden }) => (hidden ? [] : name.toUpperCase())).sort();
  const lines = ["HELP <command> gives the syntax of a command. The commands are:"];
  while (names.length > 0) lines.push(`    ${names.splice(0, NAMES_IN_LINE).join(" ")}`);
  return lines;
}

function syntaxLines({ port }: ConnectedClient, request: RequestArguments): string[] {
  const entry = port.commands.find(request.bytes, request.starts[1]!, request.ends[1]!);
  if (entry === null) return [];
  const described = (name: string, syntax: string, summary: string): string[] => [
    `${name.toUpperCase()} ${syntax}`.trim(),
    `    ${summary}`,
  ];
  if (entry.subcommands.length === 0) return described(entry.name, entry.usage, entry.summary);
  return entry.subcommands
    .filter(({ name }) => request.count === 2 || name === request.word(2))
    .flatMap(({ name, usage, summary }) => described(`${entry.name} ${name}`, usage, summary));
}
