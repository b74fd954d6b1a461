/**
 * The commands, found by the bytes of their name in any case, without creating a string: open addressing with an FNV-1a hash
 * (Fowler, Noll, Vo) of the lower-case name.
 */
import { assert } from "../../core/assert.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { CommandClient, ConnectedClient } from "./command-client.ts";
import type { CommandFlag, CommandInfo, CommandKeys, CommandList, SubcommandInfo } from "./command-info.ts";

/** Executes a command on keys, for any client and in any thread. */
export type KeyHandler = (client: CommandClient, request: RequestArguments) => void;
export type CommandHandler = (client: ConnectedClient, request: RequestArguments) => void;

export interface Subcommand extends SubcommandInfo {
  readonly handler: CommandHandler;
}

export interface CommandEntry extends CommandInfo {
  readonly subcommands: readonly Subcommand[];
  readonly handler: CommandHandler;
}

export interface KeyCommand extends CommandEntry {
  readonly handler: KeyHandler;
}

/** No keys in its arguments. */
export const NO_KEYS: CommandKeys = [0, 0, 0];
/** The key is the first argument. */
const ONE_KEY: CommandKeys = [1, 1, 1];
/** Every argument is a key. */
export const ALL_KEYS: CommandKeys = [1, -1, 1];

const WRITE: readonly CommandFlag[] = ["write", "denyoom"];
const READ: readonly CommandFlag[] = ["readonly", "fast"];
const ADMIN: readonly CommandFlag[] = ["loading", "stale"];

/** A command that changes one key, or the keys at `keys`. */
export function writeCommand(
  name: string,
  arity: number,
  summary: string,
  handler: KeyHandler,
  keys = ONE_KEY,
): KeyCommand {
  return { name, arity, flags: WRITE, keys, summary, exclusive: false, immediate: false, subcommands: [], handler };
}

/** A command that reads one key, or the keys at `keys`. */
export function readCommand(
  name: string,
  arity: number,
  summary: string,
  handler: KeyHandler,
  keys = ONE_KEY,
): KeyCommand {
  return { name, arity, flags: READ, keys, summary, exclusive: false, immediate: false, subcommands: [], handler };
}

/** A command on whole buckets or access control: exclusive. */
export function bucketCommand(
  name: string,
  arity: number,
  summary: string,
  handler: CommandHandler,
  flags: readonly CommandFlag[] = ["readonly"],
): CommandEntry {
  return { name, arity, flags, keys: NO_KEYS, summary, exclusive: true, immediate: false, subcommands: [], handler };
}

/** A command about the connection or the node. */
export function sessionCommand(name: string, arity: number, summary: string, handler: CommandHandler): CommandEntry {
  return {
    name,
    arity,
    flags: ADMIN,
    keys: NO_KEYS,
    summary,
    exclusive: false,
    immediate: false,
    subcommands: [],
    handler,
  };
}

/** A command about the connection that is never queued. */
export function controlCommand(name: string, arity: number, summary: string, handler: CommandHandler): CommandEntry {
  return { ...sessionCommand(name, arity, summary, handler), immediate: true };
}

/** The same command or subcommand with up to `argumentsMax` arguments. */
export function withList<Entry extends CommandEntry | Subcommand>(entry: Entry): Entry {
  return { ...entry, takesList: true };
}

const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
/** Each byte in lower case. */
const LOWER = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte));
const CAPACITY = 512;
const NAME_BYTES_MAX = 64;

export class CommandTable implements CommandList {
  readonly entries: readonly CommandEntry[];
  readonly #places: (CommandEntry | null)[] = new Array<CommandEntry | null>(CAPACITY).fill(null);
  readonly #names: Uint8Array[] = new Array<Uint8Array>(CAPACITY).fill(new Uint8Array(0));

  constructor(entries: readonly CommandEntry[]) {
    assert(entries.length * 2 <= CAPACITY, "the table is at most half full");
    this.entries = entries;
    for (const entry of entries) {
      const name = utf8(entry.name);
      let place = hashName(name, 0, name.length) & (CAPACITY - 1);
      while (this.#places[place] !== null) place = (place + 1) & (CAPACITY - 1);
      this.#places[place] = entry;
      this.#names[place] = name;
    }
  }

  find(bytes: Uint8Array, start: number, end: number): CommandEntry | null {
    if (end - start > NAME_BYTES_MAX) return null;
    let place = hashName(bytes, start, end) & (CAPACITY - 1);
    for (;;) {
      const entry = this.#places[place]!;
      if (entry === null || isName(this.#names[place]!, bytes, start, end)) return entry;
      place = (place + 1) & (CAPACITY - 1);
    }
  }
}

function hashName(bytes: Uint8Array, start: number, end: number): number {
  let hash = FNV_OFFSET;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ LOWER[bytes[i]!]!, FNV_PRIME);
  return hash;
}

function isName(name: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  for (let i = 0; i < name.length; i++) if (LOWER[bytes[start + i]!] !== name[i]) return false;
  return true;
}
