/** Properties of a command besides its execution, for COMMAND, for rights, and for checks before it runs. */
import type { RequestArguments } from "../../wire/request-arguments.ts";

export type CommandFlag = "write" | "readonly" | "fast" | "admin" | "denyoom" | "noscript" | "loading" | "stale";

/** Positions of the keys: first, last (−1: the last argument), step. All 0: the command has no keys. */
export type CommandKeys = readonly [first: number, last: number, step: number];

/** A subcommand: the second word of a command. */
export interface SubcommandInfo {
  /** Lower case. */
  readonly name: string;
  /** Number of arguments, both names included; negative: at least so many. */
  readonly arity: number;
  /** The arguments behind the name, for HELP. */
  readonly usage: string;
  readonly summary: string;
  readonly keys: CommandKeys;
  /** It takes a list of any length: of channels, of patterns, or the keys of a command that it contains. */
  readonly takesList?: boolean;
}

export interface CommandInfo {
  /** Lower case. */
  readonly name: string;
  /** Number of arguments, name included; negative: at least so many. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  readonly keys: CommandKeys;
  readonly summary: string;
  /**
   * It waits until everything before it is answered, and everything after it waits for its answer. For commands on several keys,
   * for which the order per shard is not sufficient.
   */
  readonly exclusive: boolean;
  /** It waits until everything before it is answered. Unlike an exclusive command it may be queued. */
  readonly ordered?: boolean;
  /** It is executed at once between MULTI and EXEC instead of being queued. */
  readonly immediate: boolean;
  /** EVAL or a relative; see `scriptKeys`. */
  readonly isScript?: boolean;
  /** See `SubcommandInfo.takesList`. */
  readonly takesList?: boolean;
  readonly subcommands: readonly SubcommandInfo[];
}

export interface CommandList {
  readonly entries: readonly CommandInfo[];
  /** The command with the name in this range, in any case. */
  find(bytes: Uint8Array, start: number, end: number): CommandInfo | null;
}

/** Whether the command takes any number of keys. All others have fewer arguments, unless `takesList`. */
export function takesManyKeys({ keys }: CommandInfo): boolean {
  return keys[1] < 0;
}

/** Length of the first key that is too long, or 0. */
export function longKey(entry: CommandInfo, request: RequestArguments, keyBytesMax: number): number {
  const [first, end, step] = entry.keys;
  const last = end < 0 ? request.count + end : Math.min(end, request.count - 1);
  for (let i = first; i <= last; i += step) {
    const byteCount = request.byteCount(i);
    if (byteCount > keyBytesMax) return byteCount;
  }
  return 0;
}

/** The keys that a script declares. An invalid count gives an empty range. */
export function scriptKeys(request: RequestArguments): CommandKeys {
  const last = 2 + Number(request.integer(2) ?? 0);
  return [3, last > 2 && last < request.count ? last : 2, 1];
}
