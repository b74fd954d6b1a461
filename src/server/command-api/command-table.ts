/**
 * Builds the rows of RESP commands, and finds a row by the bytes of its name in any case without creating a string. The
 * table uses open addressing with an FNV-1a hash (Fowler, Noll, Vo) of the lower-case name.
 */
import { assert } from "../../core/assert.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { CommandClient, ConnectedClient } from "./command-client.ts";
import type { CommandFacts, CommandInfo, CommandKeys, CommandList, Need, SubcommandInfo } from "./command-info.ts";
import { ADMIN_RIGHTS, type AdminOperation } from "./command-rights.ts";
import { unknownSubcommand, wrongArity } from "./texts.ts";
import { reply, status } from "./replies.ts";
import { hasArity } from "../../keys/command.ts";

/** Executes a command on keys, for any client and in any thread. */
export type KeyHandler = (client: CommandClient, request: RequestArguments) => void;
export type CommandHandler = (client: ConnectedClient, request: RequestArguments) => void;

export interface Subcommand extends SubcommandInfo {
  readonly handler: CommandHandler;
}

export interface CommandEntry extends CommandInfo {
  readonly handler: CommandHandler;
}

export interface KeyCommand extends CommandEntry {
  readonly handler: KeyHandler;
}

/** No keys in its arguments. */
export const NO_KEYS: CommandKeys = [0, 0, 0];
/** The key is the first argument. */
export const ONE_KEY: CommandKeys = [1, 1, 1];
/** Every argument is a key. */
export const ALL_KEYS: CommandKeys = [1, -1, 1];

/** Every row gets all fields in one order, so that the JavaScript engine sees one shape on the hot path. */
// biome-ignore format: a list
const ABSENT_FACTS: object = Object.fromEntries([
  "rights", "flags", "audit", "keys", "docs", "keySpecs", "tips", "exclusive", "order", "immediate", "afterBegin",
  "whileSubscribed", "selectsBucket", "isScript", "takesList", "timedAs", "hasNoSecrets", "hidden", "forms",
  "findKeys", "needsScript", "collection", "loss",
].map((fact) => [fact, undefined]));

/** `syntax` is the name and the usage, as in "expire <key> <seconds>". */
export function subcommand(
  syntax: string,
  arity: number,
  summary: string,
  handler: CommandHandler,
  facts: Partial<CommandFacts> = {},
): Subcommand {
  const [name = "", ...usage] = syntax.split(" ");
  return { name, usage: usage.join(" "), arity, summary, handler, ...facts };
}

/** A command about the connection, the node or whole buckets. */
export function command(
  syntax: string,
  arity: number,
  summary: string,
  handler: CommandHandler,
  facts: CommandFacts,
): CommandEntry {
  return completeRow({ ...subcommand(syntax, arity, summary, handler), ...facts }, []);
}

/** A command that only reads and writes keys. Its key is the first argument, unless the facts say otherwise. */
export function keyCommand(
  syntax: string,
  arity: number,
  summary: string,
  handler: KeyHandler,
  facts: CommandFacts,
): KeyCommand {
  const entry = command(syntax, arity, summary, handler, { keys: ONE_KEY, afterBegin: true, ...facts });
  assert(entry.isWrite !== entry.isRead, "a command on keys has the flag write or the flag readonly");
  return { ...entry, handler, isOnKeys: true };
}

function completeRow(row: Subcommand & CommandFacts, given: readonly Subcommand[]): CommandEntry {
  const { rights, flags } = row;
  const withRights = <Form extends SubcommandInfo>(form: Form): Form => {
    const need: Need | undefined = ADMIN_RIGHTS[`${row.name}|${form.name}` as AdminOperation];
    return need === undefined ? form : { ...form, rights: need };
  };
  const subcommands = given.map(withRights).map((inner) => completeRow({ rights, flags, ...inner }, []));
  const forms = (row.forms ?? given).map(withRights);
  return {
    ...ABSENT_FACTS,
    ...row,
    subcommands,
    isOnKeys: false,
    keys: row.keys ?? given.find(({ keys }) => keys !== undefined)?.keys ?? NO_KEYS,
    isWrite: flags.split(" ").includes("write"),
    isRead: (flags.includes("readonly") && row.isScript !== true) || subcommands.some(({ isRead }) => isRead),
    named: forms.some((form) => form.rights !== undefined || form.audit !== undefined) ? forms : [],
  };
}

const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
/** Each byte in lower case. */
const LOWER = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte));
const CAPACITY = 1024;
const NAME_BYTES_MAX = 64;

export class CommandTable implements CommandList {
  readonly entries: readonly CommandEntry[];
  readonly #places: (CommandEntry | null)[] = new Array<CommandEntry | null>(CAPACITY).fill(null);

  constructor(entries: readonly CommandEntry[]) {
    assert(entries.length * 2 <= CAPACITY, "the table is at most half full");
    this.entries = entries;
    for (const entry of entries) {
      const name = utf8(entry.name);
      let place = hashName(name, 0, name.length) & (CAPACITY - 1);
      while (this.#places[place] !== null) place = (place + 1) & (CAPACITY - 1);
      this.#places[place] = entry;
    }
  }

  at(request: RequestArguments, index = 0): CommandEntry | null {
    const { bytes, starts, ends } = request;
    const start = starts[index]!;
    const end = ends[index]!;
    if (end - start > NAME_BYTES_MAX) return null;
    let place = hashName(bytes, start, end) & (CAPACITY - 1);
    for (;;) {
      const entry = this.#places[place]!;
      if (entry === null || isNamed(entry, request, index)) return entry;
      place = (place + 1) & (CAPACITY - 1);
    }
  }
}

function hashName(bytes: Uint8Array, start: number, end: number): number {
  let hash = FNV_OFFSET;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ LOWER[bytes[i]!]!, FNV_PRIME);
  return hash;
}

/** Whether this argument is the command's name, in any case. */
export function isNamed({ name }: CommandEntry, { bytes, starts, ends }: RequestArguments, index: number): boolean {
  const start = starts[index]!;
  if (name.length !== ends[index]! - start) return false;
  for (let i = 0; i < name.length; i++) if (LOWER[bytes[start + i]!] !== name.charCodeAt(i)) return false;
  return true;
}

// Commands with subcommands: finds, checks and documents (HELP) the second word in one place. The check precedes
// execution and queuing, so a handler gets a known word and the right number of arguments.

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

export function replyHelp(client: CommandClient, name: string, subcommands: readonly Subcommand[]): void {
  const lines = subcommands.flatMap((one) => helpLines(one.name, one));
  reply(
    client,
    [`${name.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`, ...lines].map(status),
  );
}

export function helpLines(name: string, { usage, summary }: SubcommandInfo): string[] {
  return [`${name.toUpperCase()} ${usage}`.trim(), `    ${summary}`];
}
