/**
 * A part of a collection as the fields of a JSON object.
 *
 *   hash        "members":[["field","value"],["expiring","value",1767225600000]]
 *   list, set   "members":["a","b"]
 *   zset        "members":[["a",1.5],["b","inf"]]
 *   stream      "members":[["1-0",["field","value"]]], "lastId", "deletedIdMax", "entriesAdded", "groups"
 *
 * A word that is not text is {"base64":"…"}. A collection of several parts numbers them in "part", from 1, and all but
 * the last have "more":true.
 */
import { z } from "zod";
import { bytesOfString, byteString, utf8 } from "../../core/bytes/bytes.ts";
import { pairsIn } from "../../core/pairs.ts";
import { scoreOfText } from "../../core/text/scores.ts";
import { textIn } from "../../core/text/shown-bytes.ts";
import { ID_MIN, idText } from "../../record/collections/stream-format.ts";
import type { RdbPart } from "../../record/rdb/value-format.ts";
import { idOfText, scoreText } from "./collection-reader.ts";
import type { Piece } from "./key-entry.ts";

/** Escapes can make a text six times as long. Longer values are base64, so that their line can be imported. */
export const TEXT_BYTES_MAX = 8 * 1024 * 1024;
const NOT_ASCII = /[^ -~]/;

function wordJson(word: string): unknown {
  if (word.length <= TEXT_BYTES_MAX && !NOT_ASCII.test(word)) return word;
  const bytes = bytesOfString(word);
  return (bytes.length > TEXT_BYTES_MAX ? null : textIn(bytes)) ?? { base64: bytes.toBase64() };
}

function countJson(count: bigint): unknown {
  return Number.isSafeInteger(Number(count)) ? Number(count) : `${count}`;
}

function partJson(part: RdbPart): object {
  if (part.type === "zset") {
    const scoreJson = (score: number): unknown => (Number.isFinite(score) ? score : scoreText(score));
    return { members: part.members.map(({ member, score }) => [wordJson(member), scoreJson(score)]) };
  }
  if (part.type !== "stream") {
    const words = part.words.map(wordJson);
    const expiring = (pair: unknown[], i: number): unknown[] =>
      part.expiries?.[i] ? [...pair, part.expiries[i]] : pair;
    return { members: part.type === "hash" ? pairsIn(words).map(expiring) : words };
  }
  const groups = part.groups.map(({ name, position, consumers, pending }) => ({
    name: wordJson(name),
    lastId: idText(position.lastId),
    entriesRead: countJson(position.entriesRead),
    consumers: consumers.map(({ name, seenMs }) => ({ name: wordJson(name), seenMs })),
    pending: pending.map(({ id, consumer, timeMs, count }) => {
      return { id: idText(id), consumer: wordJson(consumer), timeMs, count: countJson(count) };
    }),
  }));
  const members = part.entries.map(({ id, words }) => [idText(id), words.map(wordJson)]);
  if (part.entriesAdded === 0n && groups.length === 0 && part.lastId === part.entries.at(-1)?.id) return { members };
  const [lastId, deletedIdMax] = [part.lastId, part.deletedIdMax].map(idText);
  return { members, lastId, deletedIdMax, entriesAdded: countJson(part.entriesAdded), groups };
}

export function pieceJson({ part, index, isLast }: Piece<RdbPart>): string {
  const place = index === 0 && isLast ? {} : { part: index + 1, more: isLast ? undefined : true };
  return JSON.stringify({ type: part.type, ...place, ...partJson(part) });
}

const text = z.string().refine((one) => one.isWellFormed());
const word = z.union([text, z.strictObject({ base64: z.base64() })]).transform((one) => {
  if (typeof one !== "string") return byteString(Uint8Array.fromBase64(one.base64));
  return NOT_ASCII.test(one) ? byteString(utf8(one)) : one;
});
const id = z
  .string()
  .refine((one) => idOfText(one) !== null, "not an id like 1-0")
  .transform((one) => idOfText(one)!);
const count = z.union([z.int().min(-1), z.string().regex(/^\d{1,19}$/)]).transform((one) => BigInt(one));
const score = z.union([z.number(), z.enum(["inf", "-inf"]).transform(scoreOfText)]);
const group = z
  .strictObject({
    name: word,
    lastId: id,
    entriesRead: count,
    consumers: z.array(z.strictObject({ name: word, seenMs: z.int() })),
    pending: z.array(z.strictObject({ id, consumer: word, timeMs: z.int(), count })),
  })
  .refine(({ consumers, pending }) => {
    const names = new Set(consumers.map(({ name }) => name));
    return pending.every(({ consumer }) => names.has(consumer));
  }, "a pending entry has no consumer")
  .transform(({ lastId, entriesRead, ...rest }) => ({ ...rest, position: { lastId, entriesRead } }));
const place = { part: z.int().min(1).default(1), more: z.boolean().default(false) };
const PIECE = z.discriminatedUnion("type", [
  z.strictObject({ ...place, type: z.enum(["list", "set"]), members: z.array(word).min(1) }),
  z.strictObject({
    ...place,
    type: z.literal("hash"),
    members: z.array(z.tuple([word, word, z.int().min(1).optional()])).min(1),
  }),
  z.strictObject({ ...place, type: z.literal("zset"), members: z.array(z.tuple([word, score])).min(1) }),
  z.strictObject({
    ...place,
    type: z.literal("stream"),
    members: z.array(z.tuple([id, z.array(word).refine(({ length }) => length > 0 && length % 2 === 0, "not pairs")])),
    lastId: id.optional(),
    deletedIdMax: id.default(ID_MIN),
    entriesAdded: count.default(0n),
    groups: z.array(group).default([]),
  }),
]);

/** The piece in the fields that `pieceJson` writes, or the problem. */
export function pieceOfJson(fields: unknown): Piece | string {
  const { data, error } = PIECE.safeParse(fields);
  if (data === undefined)
    return `the collection is invalid at "${error.issues[0]!.path.join(".")}": ${error.issues[0]!.message}`;
  const piece = (part: RdbPart): Piece => ({ part, index: data.part - 1, isLast: !data.more });
  if (data.type === "zset")
    return piece({ type: "zset", members: data.members.map(([member, score]) => ({ member, score })) });
  if (data.type === "hash") {
    const part = { type: data.type, words: data.members.flatMap((member) => [member[0], member[1]]) };
    const expiries = data.members.map(([, , ms = 0]) => ms);
    return piece(expiries.some((ms) => ms !== 0) ? { ...part, expiries } : part);
  }
  if (data.type !== "stream") return piece({ type: data.type, words: data.members });
  const entries = data.members.map(([id, words]) => ({ id, words }));
  return piece({ ...data, entries, lastId: data.lastId ?? entries.at(-1)?.id ?? ID_MIN });
}
