/** Replies written as plain values, for commands that are not on a hot path. */
import type { RespWriter } from "../../wire/resp-writer.ts";
import type { CommandClient } from "./command-client.ts";

/** A number is an integer, a text a bulk string, an object a map. A function writes any other type. */
export type ReplyValue =
  | null
  | number
  | string
  | Uint8Array
  | readonly ReplyValue[]
  | ReplyMap
  | ((to: RespWriter) => void);

/** Undefined fields are omitted. */
export interface ReplyMap {
  readonly [field: string]: ReplyValue | undefined;
}

export const NULL_ARRAY: ReplyValue = (to) => to.nullArray();

export function status(text: string): ReplyValue {
  return (to) => to.simple(text);
}

export function verbatim(text: string): ReplyValue {
  return (to) => to.verbatim(text);
}

export function setOf(members: readonly ReplyValue[]): ReplyValue {
  return (to) => {
    to.set(members.length);
    for (const member of members) writeReply(to, member);
  };
}

export function mapOf(fields: readonly (readonly [string | Uint8Array, ReplyValue | undefined])[]): ReplyValue {
  const parts = fields.flatMap(([name, value]) => (value === undefined ? [] : [name, value]));
  return (to) => {
    to.map(parts.length / 2);
    for (const part of parts) writeReply(to, part);
  };
}

export function writeReply(to: RespWriter, value: ReplyValue): void {
  if (value === null) to.nil();
  else if (value instanceof Uint8Array) to.bulk(value);
  else if (typeof value === "number") to.integer(value);
  else if (typeof value === "string") to.bulkText(value);
  else if (typeof value === "function") value(to);
  else if (Array.isArray(value)) {
    to.array(value.length);
    for (const element of value) writeReply(to, element);
  } else writeReply(to, mapOf(Object.entries(value)));
}

export function reply(client: CommandClient, value: ReplyValue): void {
  writeReply(client.begin(), value);
  client.end();
}

/** Reserves the place of the reply. The returned function sends the error, or the value if the error is null. */
export function replyLater(client: CommandClient): (error: string | null, value: ReplyValue) => void {
  const slot = client.defer();
  return (error, value) => client.answer(slot, (to) => (error === null ? writeReply(to, value) : to.error(error)));
}

/** Answers with OK or the error. */
export function replyWhenDone(client: CommandClient): (error: string | null) => void {
  const answer = replyLater(client);
  return (error) => answer(error, status("OK"));
}
