/**
 * What the waiting needs to know about each blocking command. The rows of these commands never wait, and they alone
 * report bad arguments: a command that is not understood here runs as an ordinary one. Any thread.
 */
import { integerIn } from "../../keys/collections/arguments.ts";
import type { Args } from "../../keys/collections/command.ts";
import { streamReadIn } from "../../keys/collections/streams/read-commands.ts";
import { type CollectionKind, VersionKind } from "../../record/version.ts";

export interface BlockingForm {
  readonly kind: CollectionKind;
  /** 0 means no limit. Null: an XREADGROUP without BLOCK, which ends after its first attempt. */
  readonly timeoutMs: number | null;
  /** The position of the first awaited key, and their number. The ids of streams follow the keys. */
  readonly first: number;
  readonly count: number;
  /** The consumer group of XREADGROUP. */
  readonly group: string | null;
  /** The most elements that it takes. With 0 it is never woken together with others. */
  readonly takeCount: number;
  /** The key to which it moves its element. */
  readonly destination: string | null;
  /** The command for the key at this position alone, which a woken waiter runs. A notice has none. */
  readonly alone: ((args: Args, at: number) => Args) | null;
}

/** As in Redis, a woken reader of a stream gets at most so many entries unless it has given a count. */
const WOKEN_ENTRIES_MAX = "1000";

type Parser = (args: Args) => BlockingForm | null;

const pop =
  (kind: CollectionKind): Parser =>
  (args) =>
    popForm(kind, args.at(-1)!, 1, args.length - 2, (all, at) => [all[0]!, all[at]!, all.at(-1)!]);

const countedPop =
  (kind: CollectionKind): Parser =>
  (args) => {
    const count = integerIn(args[2]) ?? 0;
    const alone = (all: Args, at: number): Args => [all[0]!, all[1]!, "1", all[at]!, ...all.slice(3 + count)];
    const form = popForm(kind, args[1]!, 3, count, alone);
    return form && { ...form, takeCount: Number(args[5 + count] ?? 1) };
  };

const move: Parser = (args) => {
  const form = popForm(VersionKind.list, args.at(-1)!, 1, 1, (all) => all);
  return form && { ...form, destination: args[2]! };
};

export const BLOCKING_FORMS: ReadonlyMap<string, Parser> = new Map([
  ["blpop", pop(VersionKind.list)],
  ["brpop", pop(VersionKind.list)],
  ["blmove", move],
  ["brpoplpush", move],
  ["blmpop", countedPop(VersionKind.list)],
  ["bzpopmin", pop(VersionKind.zset)],
  ["bzpopmax", pop(VersionKind.zset)],
  ["bzmpop", countedPop(VersionKind.zset)],
  ["xread", streamForm],
  ["xreadgroup", streamForm],
]);

function popForm(kind: CollectionKind, seconds: string, first: number, count: number, alone: BlockingForm["alone"]) {
  const timeoutMs = Math.ceil(Number(seconds) * 1000);
  return timeoutMs >= 0 && count > 0
    ? { kind, timeoutMs, first, count, group: null, takeCount: 1, destination: null, alone }
    : null;
}

function streamForm(args: Args): BlockingForm | null {
  const read = streamReadIn(args);
  if (read === null || (read.timeoutMs === null && read.group === null)) return null;
  const { timeoutMs, group, keysAt: first, keyCount: count } = read;
  // The history of a consumer is answered at once, even if it is empty.
  if (group !== null && args.slice(first + count).some((id) => id !== ">")) return null;
  const limit = Number.isFinite(read.count) ? [] : ["count", WOKEN_ENTRIES_MAX];
  const options = [...args.slice(0, first - 1), ...limit, "streams"];
  const alone = (all: Args, key: number): Args => [...options, all[key]!, all[key + count]!];
  const takeCount = group === null ? 0 : Number(limit[1] ?? read.count);
  return { kind: VersionKind.stream, timeoutMs, first, count, group, takeCount, destination: null, alone };
}
