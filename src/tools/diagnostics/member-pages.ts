/** Reads a collection page by page for the console and `explore`, and shows its members as text. Any thread. */
import type { CollectionType } from "../../core/key-types.ts";
import { showBytes, showCount } from "../../core/text/quantities.ts";
import { showKey, textIn } from "../../core/text/shown-bytes.ts";
import { visibleText } from "../../core/text/visible-text.ts";

/** A page whose members are more than a command may read is asked for again with the next count. */
const PAGE_COUNTS = [50, 5, 1];
const SHOWN_CHARACTERS_MAX = 256;
const SHOWN_BYTES_MAX = 32;

export type CallReply = true | null | bigint | Uint8Array | readonly CallReply[];

export interface MemberSource {
  /** Runs a command on the collection. */
  call(name: string, args: readonly string[]): Promise<CallReply>;
  isTooLarge(cause: unknown): boolean;
}

/** Positions, scores and ids are text. */
export type MemberRow = readonly Uint8Array[];

export interface MemberPage {
  readonly rows: readonly MemberRow[];
  /** The cursor of the next page; null after the last one. */
  readonly next: string | null;
}

interface TypeView {
  readonly name: string;
  readonly unit: readonly [one: string, many?: string];
  readonly countCommand: string;
  readonly columns: readonly string[];
  read(call: MemberSource["call"], cursor: string | null, count: number): Promise<MemberPage>;
}

// biome-ignore format: a table
export const TYPE_VIEWS: Readonly<Record<CollectionType, TypeView>> = {
  hash: { name: "hash", unit: ["field"], countCommand: "hlen", columns: ["Field", "Value"], read: scanned("hscan", 2) },
  list: { name: "list", unit: ["element"], countCommand: "llen", columns: ["Index", "Element"], read: ranked("lrange") },
  set: { name: "set", unit: ["member"], countCommand: "scard", columns: ["Member"], read: scanned("sscan", 1) },
  zset: { name: "sorted set", unit: ["member"], countCommand: "zcard", columns: ["Rank", "Member", "Score"],
    read: ranked("zrange", "WITHSCORES") },
  stream: { name: "stream", unit: ["entry", "entries"], countCommand: "xlen", columns: ["Id", "Field", "Value"],
    read: streamPage },
};

/** Such as `hash · 3 fields`. */
export function showCollection(type: CollectionType, count: number | null): string {
  const { name, unit } = TYPE_VIEWS[type];
  return count === null ? name : `${name} · ${showCount(count, ...unit)}`;
}

/** The first page has the cursor null. */
export async function readMembers(
  source: MemberSource,
  type: CollectionType,
  cursor: string | null,
): Promise<MemberPage> {
  for (let at = 0; ; at++) {
    try {
      return await TYPE_VIEWS[type].read(source.call, cursor, PAGE_COUNTS[at]!);
    } catch (cause) {
      if (at === PAGE_COUNTS.length - 1 || !source.isTooLarge(cause)) throw cause;
    }
  }
}

/** One line with the escapes of keys. A long member is cut, and its size follows. */
export function showMember(bytes: Uint8Array): { readonly text: string; readonly isCut: boolean } {
  const whole = textIn(bytes);
  const isCut = whole === null ? bytes.length > SHOWN_BYTES_MAX : whole.length > SHOWN_CHARACTERS_MAX;
  const start =
    whole === null
      ? showKey(bytes.subarray(0, SHOWN_BYTES_MAX))
      : visibleText(whole.slice(0, SHOWN_CHARACTERS_MAX).toWellFormed());
  return { text: isCut ? `${start}… (${showBytes(bytes.length)})` : start || '""', isCut };
}

function scanned(command: string, width: number): TypeView["read"] {
  return async (call, cursor, count) => {
    const [next, ...items] = itemsOf(await call(command, [cursor ?? "0", "COUNT", String(count)]));
    return { rows: rowsOf(items, width), next: textIn(next!) === "0" ? null : textIn(next!) };
  };
}

/** One member more than the page has tells whether another page follows. */
function ranked(command: string, ...options: string[]): TypeView["read"] {
  return async (call, cursor, count) => {
    const first = Number(cursor ?? 0);
    const rows = rowsOf(
      itemsOf(await call(command, [String(first), String(first + count), ...options])),
      1 + options.length,
    );
    return {
      rows: rows.slice(0, count).map((row, at) => [bytesOf(first + at), ...row]),
      next: rows.length > count ? String(first + count) : null,
    };
  };
}

/** Each field of an entry is a row. */
async function streamPage(call: MemberSource["call"], cursor: string | null, count: number): Promise<MemberPage> {
  const reply = await call("xrange", [cursor ?? "-", "+", "COUNT", String(count + 1)]);
  const entries = (Array.isArray(reply) ? reply : []).map(itemsOf);
  const rows = entries.slice(0, count).flatMap(([id, ...fields]) => rowsOf(fields, 2).map((pair) => [id!, ...pair]));
  return { rows, next: entries.length > count ? textIn(entries[count]![0]!) : null };
}

function itemsOf(reply: CallReply): Uint8Array[] {
  if (Array.isArray(reply)) return reply.flatMap(itemsOf);
  return reply === null ? [] : [reply instanceof Uint8Array ? reply : bytesOf(reply)];
}

function rowsOf(items: readonly Uint8Array[], width: number): MemberRow[] {
  return Array.from({ length: items.length / width }, (_, at) => items.slice(at * width, (at + 1) * width));
}

function bytesOf(value: unknown): Uint8Array {
  return new TextEncoder().encode(String(value));
}
