/** Reads a collection of any size from a server, in parts, with reading commands that Redis 5 has too. */
import { byteString } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { pairsIn } from "../../core/pairs.ts";
import { scoreOfText } from "../../core/text/scores.ts";
import {
  ID_MAX,
  ID_MIN,
  idParts,
  idText,
  type StreamId,
  streamId,
  U64_MAX,
} from "../../record/collections/stream-format.ts";
import {
  entriesPart,
  type StreamEntry,
  type StreamGroup,
  type StreamPart,
} from "../../record/rdb/stream-value-format.ts";
import type { RdbPart } from "../../record/rdb/value-format.ts";
import { type Reply, replyText } from "../resp/reply.ts";
import type { Argument } from "../resp/request.ts";
import { bytesOfPart, PART_BYTES } from "./collection-parts.ts";

const FIRST_PAGE_MEMBERS = 64;
const PAGE_MEMBERS_MAX = 4_096;
const EXPIRIES_ASKED = 1_000;
const PAGE_BYTES = 256 * 1024;
/** So many collections are read at once, so that small ones do not wait for each other's round trips. */
export const COLLECTIONS_AHEAD = 32;
export const REPLACED = "it was replaced or deleted while it was read";
/** The refusal of HPEXPIRETIME by a Redis whose fields cannot expire. */
const LACKS_COMMAND = /unknown command/;
const READS_TOO_MUCH = /^the command reads more than/;

/** A reply in the shape of RESP2. A string has one character for each byte, and a number is its text. */
export type Answer = string | null | readonly Answer[];

export interface CollectionServer {
  /** Sends a command like "hscan" or "xinfo groups" with the key. Throws WRONGTYPE, NO_KEY and TOO_LARGE. */
  ask(name: string, ...args: string[]): Promise<Answer>;
  /** The time from which the server counts ages. */
  nowMs(): number;
  /** The server is known to lack HPEXPIRETIME. */
  readonly lacksFieldExpiry?: boolean;
}

/** Throws the refusal of a command as `CollectionServer.ask` does. */
export function answerOf(reply: Reply): Answer {
  if (reply.kind === "error") {
    // RESP has no word for TOO_LARGE.
    const known = reply.code === "WRONGTYPE" ? reply.code : READS_TOO_MUCH.test(reply.message) ? "TOO_LARGE" : null;
    const isGone = reply.code === "NOGROUP" || reply.message === "no such key";
    throw new EnvelopeError(known ?? (isGone ? "NO_KEY" : "UNAVAILABLE"), `${reply.code} ${reply.message}`);
  }
  if ("items" in reply) return reply.items.map(answerOf);
  return reply.kind === "bytes" ? byteString(reply.bytes) : replyText(reply);
}

/** The request for `CollectionServer.ask` in RESP. */
export function requestOf(name: string, key: Uint8Array, args: readonly string[]): Argument[] {
  return [...name.toUpperCase().split(" "), key, ...args.map((word) => Buffer.from(word, "latin1"))];
}

/** Nothing if the key is gone. A text ends the parts of a collection that cannot be read to its end. */
export async function* readCollection(server: CollectionServer, type: string): AsyncGenerator<RdbPart | string> {
  try {
    yield* type === "stream" ? streamParts(server) : memberParts(server, type as "hash" | "list" | "set" | "zset");
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    if (cause.code === "TOO_LARGE") yield cause.message;
    else if (cause.code === "WRONGTYPE" || cause.code === "NO_KEY") yield REPLACED;
    else throw cause;
  }
}

/** Starts a generator now. Its failure is thrown where it is consumed. */
export function started<Item>(items: AsyncGenerator<Item>): AsyncIterable<Item> {
  const first = items.next();
  first.catch(() => undefined);
  return (async function* () {
    const { done, value } = await first;
    if (done === true) return;
    yield value;
    yield* items;
  })();
}

/** `read` gets a count, and returns a page and whether more follow. The count follows the size of the members. */
async function* pagesOf(
  read: (count: number) => Promise<[readonly Answer[], boolean]>,
): AsyncGenerator<readonly Answer[]> {
  for (let [count, hasMore] = [FIRST_PAGE_MEMBERS, true]; hasMore; ) {
    let page: readonly Answer[];
    try {
      [page, hasMore] = await read(count);
    } catch (cause) {
      if (!(cause instanceof EnvelopeError && cause.code === "TOO_LARGE" && count > 1)) throw cause;
      count >>= 1;
      continue;
    }
    if (page.length > 0) yield page;
    count = Math.ceil(Math.min(4 * count, PAGE_MEMBERS_MAX, (count * PAGE_BYTES) / bytesIn(page)));
  }
}

function bytesIn(answer: Answer): number {
  return typeof answer === "string"
    ? answer.length
    : (answer ?? []).reduce((sum: number, one) => sum + bytesIn(one), 1);
}

async function* memberParts(server: CollectionServer, type: "hash" | "list" | "set" | "zset"): AsyncGenerator<RdbPart> {
  const { ask } = server;
  let [cursor, rank] = ["0", 0];
  const pages = pagesOf(async (count) => {
    if (type === "list") {
      const elements = listIn(await ask("lrange", `${rank}`, `${rank + count - 1}`));
      rank += count;
      return [elements, elements.length === count];
    }
    const [next, items] = listIn(await ask(`${type[0]}scan`, cursor, "COUNT", `${count}`));
    cursor = wordIn(next);
    return [listIn(items), cursor !== "0"];
  });
  for await (const page of pages) {
    const words = page.map(wordIn);
    if (type === "hash" && server.lacksFieldExpiry !== true) yield await withExpiries(server, words);
    else if (type !== "zset") yield { type, words };
    else yield { type, members: pairsIn(words).map(([member, score]) => ({ member, score: scoreOfText(score) })) };
  }
}

/** A field that has gone since its page was read gets a time that has passed. */
async function withExpiries({ ask }: CollectionServer, words: string[]): Promise<RdbPart> {
  const fields = words.filter((_, i) => i % 2 === 0);
  const expiries: number[] = [];
  try {
    for (let at = 0; at < fields.length; at += EXPIRIES_ASKED) {
      const some = fields.slice(at, at + EXPIRIES_ASKED);
      for (const time of listIn(await ask("hpexpiretime", "FIELDS", `${some.length}`, ...some)).map(integerIn))
        expiries.push(time === -1n ? 0 : Math.max(1, Math.min(Number(time), Number.MAX_SAFE_INTEGER)));
    }
  } catch (cause) {
    if (!(cause instanceof EnvelopeError && LACKS_COMMAND.test(cause.message))) throw cause;
  }
  return expiries.some((ms) => ms !== 0) ? { type: "hash", words, expiries } : { type: "hash", words };
}

/** The items of a command that takes a range of ids up to `last` and a count, and whose items begin with their id. */
function idPages(last: StreamId, ask: (from: string, to: string, count: string) => Promise<Answer>) {
  let from = ID_MIN;
  return pagesOf(async (count) => {
    // XPENDING of Kvrocks finds nothing if its range ends with an id.
    const items = listIn(await ask(idText(from), last === ID_MAX ? "+" : idText(last), `${count}`));
    const reached = items.length < count ? last : idIn(listIn(items.at(-1))[0]);
    // Redis 5 has no exclusive ranges.
    const [ms, sequence] = idParts(reached).map(BigInt) as [bigint, bigint];
    from = sequence === U64_MAX ? streamId(ms + 1n, 0) : streamId(ms, sequence + 1n);
    return [items, reached < last];
  });
}

async function* streamParts(server: CollectionServer): AsyncGenerator<StreamPart> {
  const info = fieldsIn(await server.ask("xinfo stream"));
  const lastId = idIn(info.get("last-generated-id"));
  const deletedIdMax = idIn(info.get("max-deleted-entry-id") ?? "0-0");
  const entriesAdded = integerIn(info.get("entries-added") ?? info.get("length"));
  let entries: StreamEntry[] = [];
  for await (const page of idPages(lastId, (from, to, count) => server.ask("xrange", from, to, "COUNT", count))) {
    if (entries.length > 0) yield entriesPart(entries);
    entries = page.map(listIn).map(([id, words]) => ({ id: idIn(id), words: listIn(words).map(wordIn) }));
  }
  let part: StreamPart = { type: "stream", entries, lastId, deletedIdMax, entriesAdded, groups: [] };
  for (const fields of info.get("groups") === "0" ? [] : listIn(await server.ask("xinfo groups")).map(fieldsIn)) {
    for await (const group of groupParts(server, fields)) {
      if (bytesOfPart(part) > PART_BYTES || part.groups.at(-1)?.name === group.name) {
        yield part;
        part = { ...part, entries: [], groups: [] };
      }
      part = { ...part, groups: [...part.groups, group] };
    }
  }
  yield part;
}

/** The first part of a group has all its consumers, and each further one the owners of its pending entries. */
async function* groupParts({ ask, nowMs }: CollectionServer, fields: Fields): AsyncGenerator<StreamGroup> {
  const name = wordIn(fields.get("name"));
  const entriesRead = integerIn(fields.get("entries-read") ?? "-1");
  const position = { lastId: idIn(fields.get("last-delivered-id")), entriesRead };
  const timeOf = (idle: Answer | undefined): number => Math.max(0, nowMs() - Number(integerIn(idle)));
  const all = listIn(await ask("xinfo consumers", name)).map(fieldsIn);
  const seen = new Map(all.map((one) => [wordIn(one.get("name")), timeOf(one.get("idle"))]));
  let unsent: string[] | null = [...seen.keys()];
  const groupWith = (pending: StreamGroup["pending"]): StreamGroup => {
    const names = new Set([...(unsent ?? []), ...pending.map(({ consumer }) => consumer)]);
    unsent = null;
    return {
      name,
      position,
      consumers: [...names].map((one) => ({ name: one, seenMs: seen.get(one) ?? nowMs() })),
      pending,
    };
  };
  for await (const page of idPages(ID_MAX, (...range) => ask("xpending", name, ...range))) {
    const pending = page.map(listIn).map(([id, consumer, idle, count]) => {
      // Redis reports the idle time -1 for an entry that XNACK has released, which may be claimed at once.
      const timeMs = wordIn(consumer) === "" && integerIn(idle) === -1n ? 0 : timeOf(idle);
      return { id: idIn(id), consumer: wordIn(consumer), timeMs, count: integerIn(count) };
    });
    yield groupWith(pending);
  }
  if (unsent !== null) yield groupWith([]);
}

export function scoreText(score: number): string {
  return `${score}`.replace("Infinity", "inf");
}

/** Null for a text that is no complete id. */
export function idOfText(text: string): StreamId | null {
  const parts = /^(\d{1,20})-(\d{1,20})$/.exec(text)?.slice(1).map(BigInt);
  return parts?.every((part) => part <= U64_MAX) === true ? streamId(parts[0]!, parts[1]!) : null;
}

type Fields = ReadonlyMap<Answer, Answer>;

function fieldsIn(answer: Answer): Fields {
  return new Map(pairsIn(listIn(answer)));
}

function listIn(answer: Answer | undefined): readonly Answer[] {
  return Array.isArray(answer) ? answer : unexpected();
}

function wordIn(answer: Answer | undefined): string {
  return typeof answer === "string" ? answer : unexpected();
}

function idIn(answer: Answer | undefined): StreamId {
  return idOfText(wordIn(answer)) ?? unexpected();
}

function integerIn(answer: Answer | undefined): bigint {
  return /^-?\d+$/.test(wordIn(answer)) ? BigInt(wordIn(answer)) : unexpected();
}

function unexpected(): never {
  throw new EnvelopeError("PROTOCOL", "the server does not answer a command on a collection as Redis does");
}
