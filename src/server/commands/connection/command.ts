/**
 * COMMAND and HELP, which are derived from the rows of the command table. HELP replies with short lines, for people who
 * type over `nc`.
 */
import { utf8 } from "../../../core/bytes/bytes.ts";
import { globMatches } from "../../../core/text/glob.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { type CommandInfo, type CommandKeys, keysIn, scriptKeys } from "../../command-api/command-info.ts";
import {
  command,
  type CommandEntry,
  containerCommand,
  helpLines,
  NO_KEYS,
  subcommand,
} from "../../command-api/command-table.ts";
import { SYNTAX } from "../../command-api/texts.ts";
import { mapOf, reply, type ReplyMap, type ReplyValue, setOf, status, writeReply } from "../../command-api/replies.ts";
import { hasArity } from "../../../keys/command.ts";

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
  subcommand("getkeys <full-command>", -3, "The keys in a command.", getKeys,
    { takesList: true, docs: "server 2.8.13 O(N)" }),
  subcommand("getkeysandflags <full-command>", -3, "The keys in a command, and what happens to them.", getKeys,
    { takesList: true, docs: "server 7.0.0 O(N)" }),
]);

/** COMMAND alone is COMMAND INFO. */
export const COMMAND_COMMANDS: readonly CommandEntry[] = [
  {
    ...CONTAINER,
    arity: -1,
    handler: (client, request) => (request.count === 1 ? info : CONTAINER.handler)(client, request),
  },
  command("help [<command> [<subcommand>]]", -1, "The commands, or the syntax of one", help, {
    rights: LOGIN,
    flags: "loading stale",
  }),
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
  return Array.from({ length: request.count - 2 }, (_, i) => commands.at(request, 2 + i));
}

function infoOf(entry: CommandInfo): ReplyValue {
  const subcommands = entry.subcommands.map((inner) => [
    ...infoFields(inner, `${entry.name}|${inner.name}`, inner.keys),
    setOf([]),
  ]);
  if (subcommands.length > 0) return [...infoFields(entry, entry.name, NO_KEYS), subcommands];
  return [...infoFields(entry, entry.name, fixedKeys(entry)), setOf([])];
}

/** Of movable keys, old clients learn only one that is always the first argument. */
function fixedKeys(entry: CommandInfo): CommandKeys {
  const isFirstMovable = /^<(key-count|numkeys|seconds|timeout)>|STREAMS/.test(entry.usage);
  return entry.findKeys !== undefined && isFirstMovable ? NO_KEYS : entry.keys;
}

/** The first nine fields of Redis 7. The tenth has the subcommands. */
function infoFields(entry: CommandInfo, name: string, keys: CommandKeys): ReplyValue[] {
  const { flags, categories, tips, keySpecs } = detailsOf(entry);
  const marked = categories.map((category) => status(`@${category}`));
  const specs = keySpecs.map((spec) => ({
    notes: spec.notes ?? undefined,
    flags: setOf(spec.flags.map(status)),
    begin_search: spec.search[0],
    find_keys: spec.search[1],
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
  const positions = keysIn(found.isScript === true ? { keys: scriptKeys(INNER) } : found, INNER);
  if (positions.length === 0 && found.isScript !== true)
    return client.replyError("ERR Invalid arguments specified for command");
  const { keySpecs } = detailsOf(found);
  const withFlags = request.word(1) === "getkeysandflags";
  const to = client.begin();
  to.array(positions.length);
  for (const [place, at] of positions.entries()) {
    if (withFlags) to.array(2);
    to.bulk(INNER.view(at));
    if (!withFlags) continue;
    const own = keySpecs.at(place === 0 ? 0 : -1)?.flags ?? [];
    writeReply(to, setOf(own.map(status)));
  }
  client.end();
}

const NO_KEY_ARGUMENTS = "ERR The command has no key arguments";

/** The command or subcommand in `INNER`, or an error reply. */
function innerCommand(client: ConnectedClient): CommandInfo | string {
  const entry = client.port.commands.at(INNER);
  const inner = entry?.subcommands.find(({ name }) => name === INNER.word(1)) ?? null;
  if (entry !== null && entry.subcommands.length > 0 && INNER.count === 1) return NO_KEY_ARGUMENTS;
  if (entry === null || (entry.subcommands.length > 0 && inner === null)) return "ERR Invalid command specified";
  const { keys, arity } = inner ?? entry;
  if (keys[0] === 0 && entry.isScript !== true) return NO_KEY_ARGUMENTS;
  if (!hasArity(INNER, arity)) return "ERR Invalid number of arguments specified for command";
  return inner ?? entry;
}

// Expands the short facts in a command's row into the metadata of COMMAND INFO and COMMAND DOCS.

export interface CommandDetails {
  readonly group: string;
  readonly since: string;
  readonly complexity: string;
  readonly flags: readonly string[];
  /** Without the `@`. */
  readonly categories: readonly string[];
  readonly tips: readonly string[];
  readonly keySpecs: readonly KeySpec[];
}

/** Where keys stand in the arguments, and what happens to them. */
interface KeySpec {
  readonly flags: readonly string[];
  readonly notes: string | null;
  readonly search: KeySearch;
}

/** Where the search for keys begins, and how it finds them from there. */
type KeySearch = readonly [begin: ReplyValue, find: ReplyValue];

const UNKNOWN = { type: "unknown", spec: {} };
const atIndex = (index: number) => ({ type: "index", spec: { index } });
const afterWord = (keyword: string, startfrom: number) => ({ type: "keyword", spec: { keyword, startfrom } });
/** `lastkey` is counted from the first key; −1: to the last argument. */
const inRange = (lastkey = 0, keystep = 1, limit = 0) => ({ type: "range", spec: { lastkey, keystep, limit } });

/** The search of a specification of a command with movable keys, which follows from the command's usage. */
function movableSearch({ name, usage, arity, keys }: CommandInfo, place: number, isLast: boolean): KeySearch {
  const countAt = 1 + usage.split(" ").findIndex((word) => word === "<key-count>" || word === "<numkeys>");
  if (countAt > 0 && isLast)
    return [atIndex(countAt), { type: "keynum", spec: { keynumidx: 0, firstkey: 1, keystep: Math.max(1, keys[2]) } }];
  // The word comes before at least one key and its id.
  if (usage.includes("STREAMS")) return [afterWord("STREAMS", -arity - 3), inRange(-1, 1, 2)];
  if (place === 0) return [atIndex(1), inRange()];
  return name.startsWith("sort") ? [UNKNOWN, UNKNOWN] : [afterWord(isLast ? "STOREDIST" : "STORE", -arity), inRange()];
}

/** In the order in which Redis lists them. */
const CATEGORIES = words(
  "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow blocking " +
    "dangerous connection transaction scripting",
);

export function detailsOf(entry: CommandInfo): CommandDetails {
  const [group = "envelopedb", since = "", complexity = ""] = words(entry.docs ?? "");
  const flags = words(entry.flags).filter((flag) => !flag.startsWith("@"));
  const [categories, tips] = [categoriesOf(entry, flags), words(entry.tips ?? "")];
  return { group, since, complexity, flags, categories, tips, keySpecs: keySpecsOf(entry) };
}

/** The categories that the row names, and those that Redis derives from the flags. */
function categoriesOf(entry: CommandInfo, flags: readonly string[]): string[] {
  const all = [...words(entry.flags), flags.includes("fast") ? "@fast" : "@slow"];
  if (flags.includes("write")) all.push("@write");
  if (flags.includes("readonly") && entry.isScript !== true) all.push("@read");
  if (flags.includes("pubsub")) all.push("@pubsub");
  if (flags.includes("admin") && entry.docs !== undefined) all.push("@admin", "@dangerous");
  return CATEGORIES.filter((category) => all.includes(`@${category}`));
}

function keySpecsOf(entry: CommandInfo): KeySpec[] {
  const { keys, keySpecs, isWrite, arity, subcommands } = entry;
  const isMovable = entry.findKeys !== undefined || entry.isScript === true;
  if (keySpecs === undefined && (keys[0] === 0 || subcommands.length > 0)) return [];
  const texts = (keySpecs ?? (isWrite ? "RW access update" : "RO access")).split("; ");
  // The channels of sharded pub/sub stand where keys would.
  const [first, end, step]: CommandKeys = keySpecs === "not_key" ? [1, arity < 0 ? -1 : 1, 1] : keys;
  return texts.map((text, place) => {
    const [, flags = "", notes] = /^([^(]*?)(?: \((.*)\))?$/.exec(text) ?? [];
    // All specifications but the last stand for one argument each.
    const isLast = place === texts.length - 1;
    const fixed: KeySearch = [atIndex(first + place), inRange(!isLast ? 0 : end < 0 ? end : end - first - place, step)];
    return {
      flags: words(flags),
      notes: notes ?? null,
      search: isMovable ? movableSearch(entry, place, isLast) : fixed,
    };
  });
}

function words(text: string): string[] {
  return text === "" ? [] : text.split(" ");
}

const NAMES_IN_LINE = 8;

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
  const entry = port.commands.at(request, 1);
  if (entry === null) return [];
  if (entry.subcommands.length === 0) return helpLines(entry.name, entry);
  return entry.subcommands
    .filter(({ name }) => request.count === 2 || name === request.word(2))
    .flatMap((inner) => helpLines(`${entry.name} ${inner.name}`, inner));
}
