/** The commands that add, trim, delete and list the entries of a stream. */
import { NULL_ARRAY, OK_REPLY, type Reply } from "../../../record/collections/reply-format.ts";
import {
  ID_MAX,
  ID_MIN,
  idParts,
  idText,
  type StreamId,
  streamId,
  U64_MAX,
} from "../../../record/collections/stream-format.ts";
import { Rule } from "../../../record/command-format.ts";
import { integerOf, SYNTAX, wordAt, wrongArity } from "../arguments.ts";
import { type Args, type CollectionCommand, refusal } from "../command.ts";
import type { Keyspace } from "../keyspace.ts";
import { entryReply, findStream, NODE_ENTRIES, openStream, type Stream } from "./stream.ts";
import { boundOf, counterOf, idOf, neighbourOf } from "./stream-ids.ts";

const TRIM = "MAXLEN|MINID [=|~] <threshold> [LIMIT <count>]";

// biome-ignore format: a table
export const STREAM_ENTRY_COMMANDS: readonly CollectionCommand[] = [
  { number: 120, syntax: `xadd <key> [NOMKSTREAM] [${TRIM}] *|<id> <field> <value> ...`, arity: -5,
    summary: "Appends an entry to a stream", flags: "write denyoom fast @stream", docs: "stream 5.0.0 O(1)",
    keySpecs: "RW update (UPDATE instead of INSERT because of the optional trimming feature)",
    tips: "nondeterministic_output", run: add },
  { number: 121, syntax: `xtrim <key> ${TRIM}`, arity: -4, summary: "Removes the oldest entries of a stream",
    flags: "write @stream", docs: "stream 5.0.0 O(N)", keySpecs: "RW delete", tips: "nondeterministic_output",
    run: trimOnly },
  { number: 122, syntax: "xdel <key> <id> ...", arity: -3, summary: "Removes entries from a stream",
    flags: "write fast @stream", docs: "stream 5.0.0 O(1)", keySpecs: "RW delete", run: remove },
  { number: 123, syntax: "xlen <key>", arity: 2, summary: "Returns the number of entries of a stream",
    flags: "readonly fast @stream", docs: "stream 5.0.0 O(1)", keySpecs: "RO",
    run: (keys, args) => findStream(keys, args[1]!)?.length ?? 0 },
  { number: 124, syntax: "xrange <key> <start> <end> [COUNT <count>]", arity: -4,
    summary: "Returns the entries between two ids", flags: "readonly @stream", docs: "stream 5.0.0 O(N)",
    run: (keys, args) => range(keys, args, false) },
  { number: 125, syntax: "xrevrange <key> <end> <start> [COUNT <count>]", arity: -4,
    summary: "Returns the entries between two ids, the newest first", flags: "readonly @stream",
    docs: "stream 5.0.0 O(N)", run: (keys, args) => range(keys, args, true) },
  { number: 126, syntax: "xsetid <key> <id> [ENTRIESADDED <count>] [MAXDELETEDID <id>]", arity: -3,
    summary: "Sets the last id of a stream", flags: "write denyoom fast @stream", docs: "stream 5.0.0 O(1)",
    keySpecs: "RW update", run: setId },
];

const TRIMMED_ENTRIES_DEFAULT = 100 * NODE_ENTRIES;

interface AddOptions {
  /** The length to keep, or the lowest id to keep. */
  threshold: number | StreamId | null;
  isApproximate: boolean;
  /** The most entries to remove. 0: any number. */
  limit: number | null;
  creates: boolean;
  /** The position of the id in XADD. */
  end: number;
  /** Null: "*". With `isPartial` only its milliseconds were given. */
  id: StreamId | null;
  isPartial: boolean;
}

/** The options of XADD and XTRIM. */
function parseOptions(args: Args, isAdd: boolean): AddOptions {
  const given: AddOptions = {
    threshold: null,
    isApproximate: false,
    limit: null,
    creates: true,
    end: 2,
    id: null,
    isPartial: false,
  };
  let i = 2;
  for (; i < args.length && !(isAdd && args[i] === "*"); i++) {
    const [word, more] = [wordAt(args, i), args.length - 1 - i];
    if ((word === "maxlen" || word === "minid") && more >= 1) {
      if (given.threshold !== null)
        throw refusal("syntax error, MAXLEN and MINID options at the same time are not compatible");
      if (more >= 2 && (args[i + 1] === "~" || args[i + 1] === "=")) given.isApproximate = args[++i] === "~";
      given.threshold = word === "minid" ? idOf(args[++i]!) : amountOf(args[++i], "MAXLEN");
    } else if (word === "limit" && more >= 1) given.limit = amountOf(args[++i], "LIMIT");
    else if (!isAdd) throw SYNTAX;
    else if (word === "nomkstream") given.creates = false;
    else {
      given.isPartial = word.endsWith("-*");
      given.id = idOf(given.isPartial ? `${word.slice(0, -1)}0` : word);
      break;
    }
  }
  if (given.threshold === null && given.limit)
    throw refusal("syntax error, LIMIT cannot be used without specifying a trimming strategy");
  if (given.threshold === null && !isAdd) throw refusal("syntax error, XTRIM must be called with a trimming strategy");
  if (given.limit !== null && !given.isApproximate)
    throw refusal("syntax error, LIMIT cannot be used without the special ~ option");
  given.end = i;
  return given;
}

function amountOf(text: string | undefined, option: string): number {
  const amount = integerOf(text);
  if (amount < 0) throw refusal(`The ${option} argument must be >= 0.`);
  return amount;
}

/** Returns the number of entries removed. */
function trim(keys: Keyspace, key: string, stream: Stream | null, options: AddOptions): number {
  const { threshold, isApproximate, limit } = options;
  if (stream === null || threshold === null) return 0;
  let count = typeof threshold === "number" ? stream.length - threshold : stream.entries.rankOf(threshold);
  if (isApproximate) {
    if (limit !== 0) count = Math.min(count, limit ?? TRIMMED_ENTRIES_DEFAULT);
    // Whole nodes would let a short stream grow to several times its length, so it is trimmed exactly.
    const isShort = typeof threshold === "number" && threshold > 0 && threshold < NODE_ENTRIES;
    if (!(isShort && limit === null && keys.follows(Rule.fieldExpiry))) count = stream.wholeNodesIn(count);
  }
  if (count <= 0) return 0;
  stream.removeFirst(count);
  keys.notify(key, "xtrim");
  return count;
}

function newId(last: StreamId, { id, isPartial }: AddOptions, nowMs: number): StreamId {
  if (last === ID_MAX) throw refusal("The stream has exhausted the last possible ID, unable to add more items");
  const wanted = id ?? streamId(nowMs, 0);
  if (wanted > last) return wanted;
  if (id === null || (isPartial && last < streamId(idParts(id)[0], U64_MAX))) return neighbourOf(last, 1);
  throw refusal("The ID specified in XADD is equal or smaller than the target stream top item");
}

function add(keys: Keyspace, args: Args): Reply {
  const options = parseOptions(args, true);
  const words = args.slice(options.end + 1);
  if (words.length === 0 || words.length % 2 !== 0) throw wrongArity("xadd");
  if (options.id === ID_MIN && !options.isPartial) throw refusal("The ID specified in XADD must be greater than 0-0");
  const stream = (options.creates ? openStream : findStream)(keys, args[1]!);
  if (stream === null) return null;
  const id = newId(stream.meta.lastId, options, keys.nowMs);
  stream.append(id, words);
  keys.notify(args[1]!, "xadd");
  trim(keys, args[1]!, stream, options);
  return idText(id);
}

function trimOnly(keys: Keyspace, args: Args): Reply {
  const options = parseOptions(args, false);
  return trim(keys, args[1]!, findStream(keys, args[1]!), options);
}

function remove(keys: Keyspace, args: Args): Reply {
  const stream = findStream(keys, args[1]!);
  const removed = args.slice(2).filter((text) => stream?.delete(idOf(text))).length;
  if (removed > 0) keys.notify(args[1]!, "xdel");
  return removed;
}

function range(keys: Keyspace, args: Args, isReverse: boolean): Reply {
  const [first, last] = [boundOf(args[isReverse ? 3 : 2]!, "start"), boundOf(args[isReverse ? 2 : 3]!, "end")];
  let count = Number.POSITIVE_INFINITY;
  for (let i = 4; i < args.length; i += 2) {
    if (wordAt(args, i) !== "count" || i + 1 === args.length) throw SYNTAX;
    count = integerOf(args[i + 1]);
  }
  const stream = findStream(keys, args[1]!);
  if (stream === null) return [];
  if (count <= 0) return NULL_ARRAY;
  const [from, to] = [first === ID_MIN ? 0 : stream.entries.rankOf(first), stream.countUpTo(last)];
  const length = Math.min(count, to - from);
  const start = isReverse ? to - length : from;
  return stream.entries.slice(start, start + length, isReverse).map(entryReply);
}

function setId(keys: Keyspace, args: Args): Reply {
  const lastId = idOf(args[2]!);
  let deletedIdMax = ID_MIN;
  let entriesAdded: bigint | null = null;
  for (let i = 3; i < args.length; i += 2) {
    const word = i + 1 < args.length ? wordAt(args, i) : "";
    if (word === "entriesadded") entriesAdded = counterOf(args[i + 1]);
    else if (word === "maxdeletedid") deletedIdMax = idOf(args[i + 1]!);
    else throw SYNTAX;
    if (entriesAdded !== null && entriesAdded < 0n) throw refusal("entries_added must be positive");
    if (lastId < deletedIdMax)
      throw refusal("The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
  }
  const stream = findStream(keys, args[1]!);
  if (stream === null) throw refusal("no such key", "NO_KEY");
  if (keys.follows(Rule.streamCounts) && lastId < stream.meta.deletedIdMax)
    throw refusal("The ID specified in XSETID is smaller than current max_deleted_entry_id");
  if (stream.countUpTo(lastId) < stream.length)
    throw refusal("The ID specified in XSETID is smaller than the target stream top item");
  if (entriesAdded !== null && entriesAdded < stream.length)
    throw refusal("The entries_added specified in XSETID is smaller than the target stream length");
  stream.changeMeta({ lastId, entriesAdded: entriesAdded ?? stream.meta.entriesAdded });
  if (deletedIdMax !== ID_MIN) stream.changeMeta({ deletedIdMax });
  keys.notify(args[1]!, "xsetid");
  return OK_REPLY;
}
