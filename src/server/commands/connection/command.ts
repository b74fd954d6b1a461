/** COMMAND, derived from the command table and Redis's metadata (command-details.ts). */
import { utf8 } from "../../../core/bytes/bytes.ts";
import { globMatches } from "../../../core/text/glob.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { detailsOf } from "../../command/command-details.ts";
import { type CommandInfo, type CommandKeys, type SubcommandInfo, scriptKeys } from "../../command/command-info.ts";
import { type CommandEntry, NO_KEYS, withList } from "../../command/command-table.ts";
import { HELP_COMMAND } from "../../command/help.ts";
import { containerCommand, hasArity, subcommand } from "../../command/subcommands.ts";
import { SYNTAX } from "../../command/texts.ts";
import { mapOf, reply, type ReplyMap, type ReplyValue, setOf, status, writeReply } from "../../command/replies.ts";

const INFO = subcommand("info", -2, "[<command-name> ...]", "What clients need to know about commands.", info);
const CONTAINER = containerCommand("command", "The commands and their forms", [
  subcommand("count", 2, "", "How many commands there are.", (client) =>
    reply(client, client.port.commands.entries.length),
  ),
  subcommand("list", -2, "[FILTERBY (MODULE|ACLCAT|PATTERN) <value>]", "The names of the commands.", list),
  INFO,
  subcommand("docs", -2, "[<command-name> ...]", "What commands do.", docs),
  withList(subcommand("getkeys", -4, "<full-command>", "The keys in a command.", getKeys)),
  withList(
    subcommand("getkeysandflags", -4, "<full-command>", "The keys in a command, and what happens to them.", getKeys),
  ),
]);

/** COMMAND alone is COMMAND INFO. */
export const COMMAND_COMMANDS: readonly CommandEntry[] = [
  {
    ...CONTAINER,
    arity: -1,
    handler: (client, request) => (request.count === 1 ? INFO : CONTAINER).handler(client, request),
  },
  HELP_COMMAND,
];

function list(client: ConnectedClient, request: RequestArguments): void {
  const isFiltered = request.count === 5 && request.word(2) === "filterby";
  const kind = isFiltered ? request.word(3) : "";
  if ((request.count > 2 && !isFiltered) || (isFiltered && !["module", "aclcat", "pattern"].includes(kind)))
    return client.replyError(SYNTAX);
  const isChosen = (name: string, entry: CommandInfo, keys: CommandKeys): boolean => {
    if (kind === "module") return false;
    if (kind === "pattern") return globMatches(utf8(request.word(4)), utf8(name));
    return kind === "" || detailsOf(name, entry, keys).categories.includes(request.word(4));
  };
  const chosen: string[] = [];
  for (const entry of client.port.commands.entries) {
    if (isChosen(entry.name, entry, entry.keys)) chosen.push(entry.name);
    for (const { name, keys } of entry.subcommands) {
      const full = `${entry.name}|${name}`;
      if (isChosen(full, entry, keys)) chosen.push(full);
    }
  }
  reply(client, chosen);
}

function info(client: ConnectedClient, request: RequestArguments): void {
  const entries = chosenEntries(client, request).map((entry) => (entry === null ? null : infoOf(entry)));
  reply(client, entries);
}

function docs(client: ConnectedClient, request: RequestArguments): void {
  const entries = chosenEntries(client, request).filter((entry) => entry !== null);
  reply(client, mapOf(entries.map((entry) => [entry.name, docsOf(entry)])));
}

/** The commands named in the request (null for an unknown one), or all. */
function chosenEntries(client: ConnectedClient, request: RequestArguments): readonly (CommandInfo | null)[] {
  const { commands } = client.port;
  if (request.count <= 2) return commands.entries;
  const chosen: (CommandInfo | null)[] = [];
  for (let i = 2; i < request.count; i++) {
    chosen.push(commands.find(request.bytes, request.starts[i]!, request.ends[i]!));
  }
  return chosen;
}

function infoOf(entry: CommandInfo): ReplyValue {
  const subcommands = entry.subcommands.map((inner) => [
    ...infoFields(entry, `${entry.name}|${inner.name}`, inner.arity, inner.keys),
    setOf([]),
  ]);
  if (subcommands.length > 0) return [...infoFields(entry, entry.name, entry.arity, NO_KEYS), subcommands];
  return [...infoFields(entry, entry.name, entry.arity, entry.keys), setOf([])];
}

const COUNTED_KEYS = {
  begin_search: { type: "index", spec: { index: 2 } },
  find_keys: { type: "keynum", spec: { keynumidx: 0, firstkey: 1, keystep: 1 } },
};

/** The first nine fields of Redis 7. The tenth has the subcommands. */
function infoFields(entry: CommandInfo, name: string, arity: number, keys: CommandKeys): ReplyValue[] {
  const { flags, categories, tips, keySpecs } = detailsOf(name, entry, keys);
  const marked = categories.map((category) => status(`@${category}`));
  const specs = keySpecs.map((spec) => ({
    notes: spec.notes ?? undefined,
    flags: setOf(spec.flags.map(status)),
    begin_search: { type: "index", spec: { index: spec.first } },
    find_keys: { type: "range", spec: { lastkey: spec.last, keystep: spec.step, limit: 0 } },
    ...(entry.isScript === true && COUNTED_KEYS),
  }));
  return [name, arity, setOf(flags.map(status)), ...keys, setOf(marked), setOf(tips), setOf(specs)];
}

function docsOf(entry: CommandInfo): ReplyMap {
  const fields = (name: string, { summary, keys }: CommandInfo | SubcommandInfo): ReplyMap => {
    const { since, group, complexity } = detailsOf(name, entry, keys);
    return { summary, since: since || undefined, group: group || undefined, complexity: complexity || undefined };
  };
  const subcommands = entry.subcommands.map((inner) => {
    const name = `${entry.name}|${inner.name}`;
    return [name, fields(name, inner)] as const;
  });
  return { ...fields(entry.name, entry), subcommands: subcommands.length > 0 ? mapOf(subcommands) : undefined };
}

/** The arguments of the command after GETKEYS, one object for each thread. */
const INNER = new RequestArguments();

function getKeys(client: ConnectedClient, request: RequestArguments): void {
  INNER.take(request, 2);
  const found = innerCommand(client);
  if (typeof found === "string") return client.replyError(found);
  const { keys, name, entry } = found;
  const flags = detailsOf(name, entry, keys).keySpecs.map((spec) => spec.flags);
  const [first, end, step] = keys;
  const last = end < 0 ? INNER.count + end : end;
  const withFlags = request.word(1) === "getkeysandflags";
  const to = client.begin();
  to.array(Math.floor((last - first) / step) + 1);
  for (let i = first; i <= last; i += step) {
    if (withFlags) to.array(2);
    to.bulk(INNER.view(i));
    if (!withFlags) continue;
    const own = flags[Math.min((i - first) / step, flags.length - 1)] ?? [];
    writeReply(to, setOf(own.map(status)));
  }
  client.end();
}

/** The command in `INNER` and the positions of its keys, or an error reply. */
function innerCommand(client: ConnectedClient): { entry: CommandInfo; name: string; keys: CommandKeys } | string {
  const entry = client.port.commands.find(INNER.bytes, INNER.starts[0]!, INNER.ends[0]!);
  const inner: SubcommandInfo | null = entry?.subcommands.find(({ name }) => name === INNER.word(1)) ?? null;
  if (entry === null || (entry.subcommands.length > 0 && inner === null)) return "ERR Invalid command specified";
  const { keys, arity } = inner ?? entry;
  if (keys[0] === 0 && entry.isScript !== true) return "ERR The command has no key arguments";
  if (!hasArity(INNER, arity)) return "ERR Invalid number of arguments specified for command";
  if (entry.isScript === true) return { entry, keys: scriptKeys(INNER), name: entry.name };
  return { entry, keys, name: inner === null ? entry.name : `${entry.name}|${inner.name}` };
}
