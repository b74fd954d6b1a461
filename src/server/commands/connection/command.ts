/** COMMAND, derived from the rows of the command table. */
import { utf8 } from "../../../core/bytes/bytes.ts";
import { globMatches } from "../../../core/text/glob.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN } from "../../command/command-rights.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { detailsOf } from "../../command/command-facts.ts";
import { type CommandInfo, type CommandKeys, scriptKeys } from "../../command/command-info.ts";
import { type CommandEntry, NO_KEYS, subcommand } from "../../command/command-table.ts";
import { HELP_COMMAND } from "../../command/help.ts";
import { containerCommand, hasArity } from "../../command/subcommands.ts";
import { SYNTAX } from "../../command/texts.ts";
import { mapOf, reply, type ReplyMap, type ReplyValue, setOf, status, writeReply } from "../../command/replies.ts";

// biome-ignore format: a table
const CONTAINER = containerCommand("command", "The commands and their forms",
  { rights: LOGIN, flags: "loading stale @connection", afterBegin: true, docs: "server 2.8.13 O(N)",
    tips: "nondeterministic_output_order", help: { docs: "server 5.0.0 O(1)" } }, [
  subcommand("count", 2, "How many commands there are.", (client) => reply(client, client.port.commands.entries.length),
    { docs: "server 2.8.13 O(1)" }),
  subcommand("list [FILTERBY (MODULE|ACLCAT|PATTERN) <value>]", -2, "The names of the commands.", list,
    { docs: "server 7.0.0 O(N)", tips: "nondeterministic_output_order" }),
  subcommand("info [<command-name> ...]", -2, "What clients need to know about commands.", info,
    { docs: "server 2.8.13 O(N)", tips: "nondeterministic_output_order" }),
  subcommand("docs [<command-name> ...]", -2, "What commands do.", docs,
    { docs: "server 7.0.0 O(N)", tips: "nondeterministic_output_order" }),
  subcommand("getkeys <full-command>", -4, "The keys in a command.", getKeys,
    { takesList: true, docs: "server 2.8.13 O(N)" }),
  subcommand("getkeysandflags <full-command>", -4, "The keys in a command, and what happens to them.", getKeys,
    { takesList: true, docs: "server 7.0.0 O(N)" }),
]);

/** COMMAND alone is COMMAND INFO. */
export const COMMAND_COMMANDS: readonly CommandEntry[] = [
  {
    ...CONTAINER,
    arity: -1,
    handler: (client, request) => (request.count === 1 ? info : CONTAINER.handler)(client, request),
  },
  HELP_COMMAND,
];

function list(client: ConnectedClient, request: RequestArguments): void {
  const isFiltered = request.count === 5 && request.word(2) === "filterby";
  const kind = isFiltered ? request.word(3) : "";
  if ((request.count > 2 && !isFiltered) || (isFiltered && !["module", "aclcat", "pattern"].includes(kind)))
    return client.replyError(SYNTAX);
  const isChosen = (name: string, entry: CommandInfo): boolean => {
    if (kind === "module") return false;
    if (kind === "pattern") return globMatches(utf8(request.word(4)), utf8(name));
    return kind === "" || detailsOf(entry).categories.includes(request.word(4));
  };
  const chosen: string[] = [];
  for (const entry of client.port.commands.entries) {
    if (isChosen(entry.name, entry)) chosen.push(entry.name);
    for (const inner of entry.subcommands) {
      const full = `${entry.name}|${inner.name}`;
      if (isChosen(full, inner)) chosen.push(full);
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
    ...infoFields(inner, `${entry.name}|${inner.name}`, inner.keys),
    setOf([]),
  ]);
  if (subcommands.length > 0) return [...infoFields(entry, entry.name, NO_KEYS), subcommands];
  return [...infoFields(entry, entry.name, entry.keys), setOf([])];
}

const COUNTED_KEYS = {
  begin_search: { type: "index", spec: { index: 2 } },
  find_keys: { type: "keynum", spec: { keynumidx: 0, firstkey: 1, keystep: 1 } },
};

/** The first nine fields of Redis 7. The tenth has the subcommands. */
function infoFields(entry: CommandInfo, name: string, keys: CommandKeys): ReplyValue[] {
  const { flags, categories, tips, keySpecs } = detailsOf(entry);
  const marked = categories.map((category) => status(`@${category}`));
  const specs = keySpecs.map((spec) => ({
    notes: spec.notes ?? undefined,
    flags: setOf(spec.flags.map(status)),
    begin_search: { type: "index", spec: { index: spec.first } },
    find_keys: { type: "range", spec: { lastkey: spec.last, keystep: spec.step, limit: 0 } },
    ...(entry.isScript === true && COUNTED_KEYS),
  }));
  return [name, entry.arity, setOf(flags.map(status)), ...keys, setOf(marked), setOf(tips), setOf(specs)];
}

function docsOf(entry: CommandInfo): ReplyMap {
  const { since, group, complexity } = detailsOf(entry);
  const subcommands = entry.subcommands.map((inner) => [`${entry.name}|${inner.name}`, docsOf(inner)] as const);
  return {
    ...{ summary: entry.summary, since: since || undefined, group, complexity: complexity || undefined },
    subcommands: subcommands.length > 0 ? mapOf(subcommands) : undefined,
  };
}

/** The arguments of the command after GETKEYS, one object for each thread. */
const INNER = new RequestArguments();

function getKeys(client: ConnectedClient, request: RequestArguments): void {
  INNER.take(request, 2);
  const found = innerCommand(client);
  if (typeof found === "string") return client.replyError(found);
  const keys = found.isScript === true ? scriptKeys(INNER) : found.keys;
  const flags = detailsOf(found).keySpecs.map((spec) => spec.flags);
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

/** The command or subcommand in `INNER`, or an error reply. */
function innerCommand(client: ConnectedClient): CommandInfo | string {
  const entry = client.port.commands.find(INNER.bytes, INNER.starts[0]!, INNER.ends[0]!);
  const inner = entry?.subcommands.find(({ name }) => name === INNER.word(1)) ?? null;
  if (entry === null || (entry.subcommands.length > 0 && inner === null)) return "ERR Invalid command specified";
  const { keys, arity } = inner ?? entry;
  if (keys[0] === 0 && entry.isScript !== true) return "ERR The command has no key arguments";
  if (!hasArity(INNER, arity)) return "ERR Invalid number of arguments specified for command";
  return inner ?? entry;
}
