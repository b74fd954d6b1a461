/**
 * A collection of any size moves as a sequence of *parts* (record/rdb/value-format.ts), one after the other. The first
 * replaces the key, and the others are appended to it. Words have one character for each byte.
 */
import { bytesOfString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { entriesPart, type StreamPart } from "../../record/rdb/stream-value-format.ts";
import { encodePayload, type RdbPart, hasExpiringFields } from "../../record/rdb/value-format.ts";
import type { KeyEntry, Piece } from "./key-entry.ts";
import { pairsIn } from "../../core/pairs.ts";

/** Each member of a part may rewrite a page, so a larger part would delay its shard. */
export const PART_BYTES = 32 * 1024;
const WORD_BYTES = 16;

/** A text among the parts is the reason why the collection cannot be read on. */
export type Parts = Iterable<RdbPart | string> | AsyncIterable<RdbPart | string>;

/** Numbers the parts, cuts those that are too large, and joins small ones. */
export async function* piecesOf(parts: Parts): AsyncGenerator<Piece> {
  let [held, index] = [null as RdbPart | null, 0];
  for await (const whole of parts) {
    if (typeof whole === "string") return yield { part: whole, index, isLast: true };
    for (const part of living(whole, Date.now()).flatMap(bounded)) {
      const both: RdbPart | null = held === null ? part : joined(held, part);
      if (both === null) yield { part: held!, index: index++, isLast: false };
      held = both ?? part;
    }
  }
  if (held !== null) yield { part: held, index, isLast: true };
}

export function entryOfPiece(key: Uint8Array, expiryMs: number, piece: Piece): KeyEntry {
  return { key, value: typeof piece.part === "string" ? EMPTY_BYTES : encodePayload(piece.part), expiryMs, piece };
}

/** The part without the fields that have expired; nothing if none is left. */
function living(part: RdbPart, nowMs: number): RdbPart[] {
  if (!hasExpiringFields(part)) return [part];
  const isAlive = (ms: number): boolean => ms === 0 || ms > nowMs;
  const words = part.words.filter((_, i) => isAlive(part.expiries[i >> 1]!));
  return words.length === 0 ? [] : [{ type: "hash", words, expiries: part.expiries.filter(isAlive) }];
}

/** One time for each field of a hash, 0 for none. */
function expiriesOf(part: Extract<RdbPart, { words: string[] }>): number[] {
  return hasExpiringFields(part) ? part.expiries : new Array<number>(part.words.length / 2).fill(0);
}

/** Null if the two parts of one collection must stay apart. */
function joined(first: RdbPart, second: RdbPart): RdbPart | null {
  if (bytesOfPart(first) + bytesOfPart(second) > PART_BYTES) return null;
  if ("words" in first && "words" in second) {
    const both = { type: first.type, words: [...first.words, ...second.words] };
    return [first, second].some(hasExpiringFields) ? { ...both, expiries: [first, second].flatMap(expiriesOf) } : both;
  }
  if ("members" in first && "members" in second) return { ...first, members: [...first.members, ...second.members] };
  if (first.type !== "stream" || second.type !== "stream" || first.groups.length > 0) return null;
  return { ...second, entries: [...first.entries, ...second.entries] };
}

function bounded(part: RdbPart): RdbPart[] {
  return (bytesOfPart(part) > 2 * PART_BYTES ? halvesOf(part)?.flatMap(bounded) : null) ?? [part];
}

export function bytesOfPart(part: RdbPart): number {
  const sum = (words: readonly string[]): number => words.reduce((all, { length }) => all + WORD_BYTES + length, 0);
  if (part.type === "zset") return sum(part.members.flatMap(({ member }) => [member, ""]));
  if (part.type !== "stream") return sum(part.words);
  const names = part.groups.flatMap(({ name, consumers, pending }) => [
    name,
    ...consumers.map((one) => one.name),
    ...pending.flatMap(({ id, consumer }) => [id, consumer]),
  ]);
  return sum(names) + sum(part.entries.flatMap(({ words }) => words));
}

function halved<Item>(items: readonly Item[], width = 1): Item[][] {
  const middle = width * Math.ceil(items.length / width / 2);
  return [items.slice(0, middle), items.slice(middle)];
}

/** Two parts with the effect of this one; null if it has only one member. */
export function halvesOf(part: RdbPart): RdbPart[] | null {
  const { type } = part;
  if (type === "stream") return halvesOfStream(part);
  if (type === "zset")
    return part.members.length < 2 ? null : halved(part.members).map((members) => ({ type, members }));
  const width = type === "hash" ? 2 : 1;
  if (part.words.length <= width) return null;
  const expiries = hasExpiringFields(part) ? halved(part.expiries) : null;
  return halved(part.words, width).map((words, i) =>
    expiries ? { type, words, expiries: expiries[i]! } : { type, words },
  );
}

/** Entries come first. Groups may be spread over several parts, each of which has the stream's true meta data. */
function halvesOfStream(part: StreamPart): StreamPart[] | null {
  const { entries, groups } = part;
  if (entries.length + Math.min(1, groups.length) > 1) {
    const [first, rest] = halved(entries);
    return [entriesPart(first!), { ...part, entries: rest! }];
  }
  if (groups.length > 1) return halved(groups).map((half) => ({ ...part, groups: half }));
  const [group] = groups;
  if (group === undefined || (group.consumers.length < 2 && group.pending.length < 2)) return null;
  if (group.consumers.length < 2)
    return halved(group.pending).map((pending) => ({ ...part, groups: [{ ...group, pending }] }));
  return halved(group.consumers).map((consumers) => {
    const names = new Set(consumers.map(({ name }) => name));
    const pending = group.pending.filter(({ consumer }) => names.has(consumer));
    return { ...part, groups: [{ ...group, consumers, pending }] };
  });
}

/** A hash of a collection that depends neither on its parts nor, except in a list, on the order of its members. */
export class CollectionDigest {
  #sum = 0n;
  #count = 0;
  /** The facts that several parts of a stream may repeat. Times are left out, because servers report them as ages. */
  readonly #facts = new Set<string>();
  #lastId = "";

  add(part: RdbPart): void {
    this.#facts.add(part.type);
    if (part.type === "zset") for (const { member, score } of part.members) this.#mix(`${score}`, member);
    else if (part.type === "stream") this.#addStream(part);
    else if (hasExpiringFields(part)) {
      for (const [i, [field, value]] of pairsIn(part.words).entries()) {
        const ms = part.expiries[i]!;
        if (ms === 0) this.#mix(field, value);
        else if (ms > Date.now()) this.#mix(field, value, `${Math.min(ms, Number.MAX_SAFE_INTEGER)}`);
      }
    } else {
      const { type, words } = part;
      for (let i = 0; i < words.length; i++)
        this.#mix(type === "hash" ? words[i++]! : type === "list" ? `${this.#count}` : "", words[i]!);
    }
  }

  get value(): string {
    return JSON.stringify([`${this.#sum}`, this.#lastId, [...this.#facts].sort()]);
  }

  #addStream({ entries, groups, lastId }: StreamPart): void {
    this.#lastId = lastId;
    for (const { id, words } of entries) this.#mix(id, ...words);
    for (const { name, position, consumers, pending } of groups) {
      this.#facts.add(position.lastId + name);
      for (const consumer of consumers) this.#facts.add(JSON.stringify([name, consumer.name]));
      for (const { id, consumer, count } of pending) this.#mix(name, id, consumer, `${count}`);
    }
  }

  #mix(...words: string[]): void {
    this.#sum += BigInt(Bun.hash(bytesOfString(words.map((word) => `${word.length}:${word}`).join(""))));
    this.#count += 1;
  }
}
