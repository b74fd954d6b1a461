/**
 * A collection as commands of Redis 7.0, and back. DEL begins it, and PEXPIREAT or PERSIST ends it. A stream is written
 * as Redis writes it into its append-only file. Fields that expire need HPEXPIREAT, of Redis 7.4.
 */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { pairsIn } from "../../core/pairs.ts";
import { scoreOfText } from "../../core/text/scores.ts";
import { idText, type StreamId } from "../../record/collections/stream-format.ts";
import {
  entriesPart,
  type StreamEntry,
  type StreamGroup,
  type StreamPart,
} from "../../record/rdb/stream-value-format.ts";
import { type ExpiringPart, hasExpiringFields, type RdbPart } from "../../record/rdb/value-format.ts";
import type { Request } from "../resp/connection.ts";
import { entryOfPiece, PART_BYTES } from "./collection-parts.ts";
import { idOfText, requestOf, scoreText } from "./collection-reader.ts";
import type { KeyEntry, Piece } from "./key-entry.ts";

const ADDING = { hash: "HSET", list: "RPUSH", set: "SADD", string: "SET" } as const;
/** Only XADD can create a stream without a group. */
const EMPTY_STREAM = ["MAXLEN", "0", "0-1", "x", "y"];

type Command = [name: string, ...args: string[]];

/** It must get the pieces of each collection in their order. */
export class CommandWriter {
  /** The groups that the current stream has. */
  readonly #groups = new Set<string>();

  commandsOf(key: Uint8Array, expiryMs: number, { part, index, isLast }: Piece<RdbPart>): Request[] {
    if (index === 0) this.#groups.clear();
    const first: Command[] = index === 0 ? [["DEL"]] : [];
    if (index === 0 && part.type === "stream" && part.entries.length === 0) first.push(["XADD", ...EMPTY_STREAM]);
    const last: Command[] = isLast ? [expiryMs === 0 ? ["PERSIST"] : ["PEXPIREAT", `${expiryMs}`]] : [];
    return [...first, ...this.#adding(part), ...last].map(([name, ...args]) => requestOf(name, key, args));
  }

  #adding(part: RdbPart): Command[] {
    if (part.type === "zset")
      return [["ZADD", ...part.members.flatMap(({ member, score }) => [scoreText(score), member])]];
    if (hasExpiringFields(part)) return [["HSET", ...part.words], ...expiring(part)];
    if (part.type !== "stream") return [[ADDING[part.type], ...part.words]];
    const { entries, lastId, entriesAdded, deletedIdMax, groups } = part;
    const commands = entries.map(({ id, words }): Command => ["XADD", idText(id), ...words]);
    if (entriesAdded > 0n || lastId !== entries.at(-1)?.id)
      commands.push([
        "XSETID",
        idText(lastId),
        "ENTRIESADDED",
        `${entriesAdded}`,
        "MAXDELETEDID",
        idText(deletedIdMax),
      ]);
    for (const { name, position, consumers, pending } of groups) {
      if (!this.#groups.has(name))
        commands.push(["XGROUP CREATE", name, idText(position.lastId), "ENTRIESREAD", `${position.entriesRead}`]);
      this.#groups.add(name);
      for (const consumer of consumers) commands.push(["XGROUP CREATECONSUMER", name, consumer.name]);
      for (const { id, consumer, timeMs, count } of pending)
        commands.push([
          "XCLAIM",
          name,
          consumer,
          "0",
          idText(id),
          "TIME",
          `${timeMs}`,
          "RETRYCOUNT",
          `${count}`,
          "JUSTID",
          "FORCE",
        ]);
    }
    return commands;
  }
}

function expiring({ words, expiries }: ExpiringPart): Command[] {
  const byTime = Map.groupBy(pairsIn(words), (_, i) => expiries[i]!);
  byTime.delete(0);
  return Array.from(byTime, ([ms, pairs]) => [
    "HPEXPIREAT",
    `${ms}`,
    "FIELDS",
    `${pairs.length}`,
    ...pairs.map(([field]) => field),
  ]);
}

type GrowingGroup = Omit<StreamGroup, "consumers" | "pending"> & {
  consumers: StreamGroup["consumers"][number][];
  pending: StreamGroup["pending"][number][];
};
type GrowingStream = Omit<StreamPart, "entries" | "groups"> & { entries: StreamEntry[]; groups: GrowingGroup[] };

/** Collects the commands that `CommandWriter` writes into pieces. */
export class CollectionAssembler {
  #key: string | null = null;
  #index = 0;
  #part: Exclude<RdbPart, StreamPart> | GrowingStream | null = null;
  #byteCount = 0;
  /** The positions of the fields in a part that has expiries. */
  #places: ReadonlyMap<string, number> = new Map();
  readonly #positions = new Map<string, StreamGroup["position"]>();

  /** The entries that the command completes; null if it is not one of the writer's, or is out of its place. */
  take(command: readonly Uint8Array[]): KeyEntry[] | null {
    const words = command.map((word) => byteString(word));
    const name = words
      .splice(0, /^xgroup$/i.test(words[0] ?? "") ? 2 : 1)
      .join(" ")
      .toUpperCase();
    const [key, ...args] = words;
    if (name === "DEL" && key !== undefined && args.length === 0) {
      const unfinished = this.close();
      [this.#key, this.#index, this.#part, this.#byteCount] = [key, 0, null, 0];
      this.#positions.clear();
      return unfinished;
    }
    if (key !== this.#key) return null;
    const isEnd = name === "PERSIST" || (name === "PEXPIREAT" && /^[1-9]\d{0,15}$/.test(args[0] ?? ""));
    if (isEnd) return this.#part === null ? null : [this.#flush(true, Number(args[0] ?? 0))];
    if (name === "HPEXPIREAT") return this.#expire(args) ? [] : null;
    const isFull = this.#part !== null && (this.#part.type !== "stream" || this.#byteCount > PART_BYTES);
    const entries = isFull ? [this.#flush(false, 0)] : [];
    this.#byteCount += args.reduce((sum, { length }) => sum + 16 + length, 0);
    if (name.startsWith("X") ? this.#addToStream(name, args) : this.#add(name, args)) return entries;
    this.#key = null;
    return null;
  }

  #flush(isLast: boolean, expiryMs: number): KeyEntry {
    const part = this.#part!;
    const entry = entryOfPiece(bytesOfString(this.#key!), expiryMs, { part, index: this.#index++, isLast });
    this.#part = part.type === "stream" ? { ...part, entries: [], groups: [] } : null;
    this.#byteCount = 0;
    if (isLast) this.#key = null;
    return entry;
  }

  #add(name: string, words: string[]): boolean {
    if (this.#part !== null || words.length === 0) return false;
    if (name === "RPUSH" || name === "SADD") this.#part = { type: name === "SADD" ? "set" : "list", words };
    else if (words.length % 2 !== 0) return false;
    else if (name === "HSET") this.#part = { type: "hash", words };
    else if (name === "ZADD")
      this.#part = {
        type: "zset",
        members: pairsIn(words).map(([score, member]) => ({ member, score: scoreOfText(score) })),
      };
    return this.#part !== null;
  }

  /** The fields must be those of the last HSET. */
  #expire([time = "", keyword = "", count, ...fields]: string[]): boolean {
    const part = this.#part;
    const isValid = /^[1-9]\d{0,15}$/.test(time) && /^fields$/i.test(keyword) && count === `${fields.length}`;
    if (part?.type !== "hash" || !isValid) return false;
    const expiries = part.expiries ?? new Array<number>(part.words.length / 2).fill(0);
    if (part.expiries === undefined) this.#places = new Map(pairsIn(part.words).map(([field], i) => [field, i]));
    if (!fields.every((field) => this.#places.has(field))) return false;
    for (const field of fields) expiries[this.#places.get(field)!] = Number(time);
    this.#part = { ...part, expiries };
    return true;
  }

  #addToStream(name: string, args: string[]): boolean {
    this.#part ??= { ...entriesPart([]), entries: [], groups: [] };
    const part = this.#part as GrowingStream;
    const idAt = (at: number): StreamId | null => idOfText(args[at] ?? "");
    const countAt = (at: number): bigint | null => (/^(-1|\d{1,19})$/.test(args[at] ?? "") ? BigInt(args[at]!) : null);
    const id = idAt(name === "XCLAIM" ? 3 : name === "XGROUP CREATE" ? 1 : 0);
    if (name === "XADD" && id === null) return args.join() === EMPTY_STREAM.join();
    if (name === "XADD" && args.length % 2 === 1) {
      part.entries.push({ id: id!, words: args.slice(1) });
      return Boolean(Object.assign(part, { lastId: id }));
    }
    if (name === "XSETID" && id !== null && countAt(2) !== null && idAt(4) !== null)
      return Boolean(Object.assign(part, { lastId: id, entriesAdded: countAt(2), deletedIdMax: idAt(4) }));
    if (name === "XGROUP CREATE" && id !== null && countAt(3) !== null) {
      this.#positions.set(args[0]!, { lastId: id, entriesRead: countAt(3)! });
      return this.#group(part, args[0]!) !== null;
    }
    const isClaim = name === "XCLAIM" && id !== null && countAt(5) !== null && countAt(7) !== null;
    const group =
      isClaim || (name === "XGROUP CREATECONSUMER" && args.length === 2) ? this.#group(part, args[0]!) : null;
    const consumer = args[1]!;
    if (group?.consumers.some((one) => one.name === consumer) === false)
      group.consumers.push({ name: consumer, seenMs: Date.now() });
    if (isClaim) group?.pending.push({ id, consumer, timeMs: Number(countAt(5)), count: countAt(7)! });
    return group !== null;
  }

  #group({ groups }: GrowingStream, name: string): GrowingGroup | null {
    const position = this.#positions.get(name);
    if (position === undefined) return null;
    if (groups.at(-1)?.name !== name) groups.push({ name, position, consumers: [], pending: [] });
    return groups.at(-1)!;
  }

  /** The last piece of a collection that has begun and not ended, which has that problem. */
  close(): KeyEntry[] {
    const [key, index] = [this.#key, this.#index];
    this.#key = null;
    const part = "DEL is not followed by a whole collection, which ends with PEXPIREAT or PERSIST";
    return key === null ? [] : [entryOfPiece(bytesOfString(key), 0, { part, index, isLast: true })];
  }
}
