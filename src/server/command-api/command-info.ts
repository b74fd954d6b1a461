/**
 * The row of a RESP command, apart from its handler. Rights, the audit log, COMMAND, HELP and the checks before a
 * command runs all read this row. command-table.ts has the functions that build rows.
 */
import type { CollectionCommand } from "../../keys/collections/command.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { Audit } from "../access/act-details.ts";

/** Positions of the keys: first, last (−1: the last argument), step. All 0: the command has no keys. */
export type CommandKeys = readonly [first: number, last: number, step: number];

/** The rights that a command needs. command-rights.ts names the common ones and checks them. */
export type Need =
  /** No rights; permitted even before the login. */
  | { readonly kind: "nothing" }
  | { readonly kind: "login" }
  /** Any right, anywhere. */
  | { readonly kind: "some" }
  /** Read, on the declared keys. Each command of the script is checked when it is called. */
  | { readonly kind: "script" }
  /** On every key among the arguments. The key at `target` needs only the right to write instead. */
  | { readonly kind: "keys"; readonly rights: number; readonly target?: number | undefined }
  /** On the source in the selected bucket, and on the target in the bucket that has the given number. */
  | { readonly kind: "copy" | "move" }
  /** On the names of channels as keys of the selected bucket: write to publish, read to subscribe. */
  | { readonly kind: "publish" | "subscribe" | "psubscribe" }
  /** On the selected bucket as a whole. */
  | { readonly kind: "bucket"; readonly rights: number }
  /** Read, on everything that the glob at this argument (or after MATCH) can match. */
  | { readonly kind: "pattern"; readonly at: number }
  /** On the bucket in this argument. */
  | { readonly kind: "named"; readonly rights: number; readonly at: number }
  /** Any right in the bucket in this argument. */
  | { readonly kind: "seen"; readonly at: number }
  | { readonly kind: "everywhere"; readonly rights: number }
  /** A login for the user itself, whose name is this argument or absent; `cluster` for other users. */
  | { readonly kind: "self"; readonly at: number };

/** What a command destroys beyond the keys that it names. The console asks before it runs such a command. */
export interface Loss {
  /** A sentence for the user. */
  readonly effect: string;
  /** The kind of thing that is lost, and the argument that names it. Without one it is the selected bucket. */
  readonly of?: readonly [kind: string, at?: number];
  /** Absent if every form of the command destroys. */
  readonly when?: (request: RequestArguments) => boolean;
}

/** The facts that a row states. */
export interface CommandFacts {
  /** A function chooses them by the arguments. */
  readonly rights: Need | ((request: RequestArguments) => Need);
  /** Redis's flags, and with an `@` the ACL categories that do not follow from them: "write fast @string". */
  readonly flags: string;
  readonly audit?: Audit;
  readonly loss?: Loss;
  readonly keys?: CommandKeys;
  /** The positions of the keys, if they depend on the arguments. It then replaces `keys`. */
  readonly findKeys?: (request: RequestArguments) => readonly number[];
  /** The row of a command on collections. */
  readonly collection?: CollectionCommand;
  /** Redis's group, first version and complexity: "string 1.0.0 O(1)". Absent for a command that Redis lacks. */
  readonly docs?: string;
  /**
   * The flags of Redis's key specifications, with a note in brackets: "RO access; OW update (a note)". By default a
   * write has "RW access update" and a read "RO access".
   */
  readonly keySpecs?: string;
  /** Redis's tips for clients of a cluster. */
  readonly tips?: string;
  /**
   * The command waits until all earlier ones are answered, and later ones wait for its answer. Commands on several keys
   * need this if the order within each shard is not sufficient.
   */
  readonly exclusive?: boolean;
  /** Whether MULTI may queue an exclusive command, because it then runs as a script, or is answered at once. */
  readonly isQueued?: (request: RequestArguments) => boolean;
  /**
   * A command that is not on keys waits for earlier scripts and messages, unless it only reads, only publishes, or is
   * local to the connection (resp/pipeline-order.ts).
   */
  readonly order?: "read" | "message" | "local";
  /** Between MULTI and EXEC the command is executed at once instead of being queued. */
  readonly immediate?: boolean;
  /** Allowed between BEGIN and COMMIT. Other commands would bypass the interactive transaction. */
  readonly afterBegin?: boolean;
  /** Allowed for a subscriber in RESP2, which could not tell the replies of other commands from messages. */
  readonly whileSubscribed?: boolean;
  readonly selectsBucket?: boolean;
  /** EVAL or a relative; see `scriptKeys`. */
  readonly isScript?: boolean;
  /** Whether the handler submits this request as a script, so that it is ordered like one. */
  readonly needsScript?: (request: RequestArguments) => boolean;
  /** The command takes a list of any length: channels, patterns, or the keys of a command that it contains. */
  readonly takesList?: boolean;
  /** How the metrics count a command on data whose keys have no fixed place. */
  readonly timedAs?: "read" | "write";
  /** MONITOR and the slow log may show the arguments. Commands on data need not say so. */
  readonly hasNoSecrets?: boolean;
  /** HELP does not list the command. */
  readonly hidden?: boolean;
  /** Subcommands that the handler dispatches itself and that COMMAND does not list. */
  readonly forms?: readonly SubcommandInfo[];
}

/** A subcommand has the rights and flags of its command, unless it states its own. */
export interface SubcommandInfo extends Partial<CommandFacts> {
  /** Lower case. */
  readonly name: string;
  /** The number of arguments, with the names of command and subcommand; negative: at least so many. */
  readonly arity: number;
  /** The arguments after the name, for HELP. */
  readonly usage: string;
  readonly summary: string;
}

export interface CommandInfo extends Omit<SubcommandInfo, keyof CommandFacts>, CommandFacts {
  readonly keys: CommandKeys;
  readonly isWrite: boolean;
  readonly isRead: boolean;
  /** The handler needs only a `CommandClient`, so it also runs in scripts. */
  readonly isOnKeys: boolean;
  readonly subcommands: readonly CommandInfo[];
  /** The subcommands, if any has its own rights or is audited. Messages and logs then name the subcommand too. */
  readonly named: readonly SubcommandInfo[];
}

export interface CommandList {
  readonly entries: readonly CommandInfo[];
  /** The command that this argument names, in any case. */
  at(request: RequestArguments, index?: number): CommandInfo | null;
}

/** Whether the command takes any number of keys. All others have fewer arguments, unless `takesList`. */
export function takesManyKeys({ keys }: CommandInfo): boolean {
  return keys[1] < 0;
}

export function runsAsScript({ isScript, needsScript }: CommandInfo, request: RequestArguments): boolean {
  return isScript === true || needsScript?.(request) === true;
}

/** Whether the command fails while Redis's `maxmemory` is exceeded. */
export function addsData(entry: CommandInfo): boolean {
  return entry.flags.includes("denyoom");
}

/** The argument with the last key, in a request with `count` arguments. */
export function lastKeyOf([, last]: CommandKeys, count: number): number {
  return last < 0 ? count + last : Math.min(last, count - 1);
}

/** Length of the first key that is too long, or 0. */
export function longKey(entry: CommandInfo, request: RequestArguments, keyBytesMax: number): number {
  const long = keysIn(entry, request).find((at) => request.byteCount(at) > keyBytesMax);
  return long === undefined ? 0 : request.byteCount(long);
}

/** The positions of the keys in a request. */
export function keysIn(
  { keys, findKeys }: Pick<CommandInfo, "keys" | "findKeys">,
  request: RequestArguments,
): readonly number[] {
  if (findKeys !== undefined) return findKeys(request);
  const positions: number[] = [];
  for (let at = keys[0], last = lastKeyOf(keys, request.count); at > 0 && at <= last; at += keys[2]) positions.push(at);
  return positions;
}

/** The keys that a script declares. An invalid count gives an empty range. */
export function scriptKeys(request: RequestArguments): CommandKeys {
  const last = 2 + Number(request.integer(2) ?? 0);
  return [3, last > 2 && last < request.count ? last : 2, 1];
}
