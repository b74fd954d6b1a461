/**
 * A stream in the RDB format. Numbers are lengths (rdb-input.ts) unless they are marked.
 *
 *   nodes      count; for each: a string with its master id, and a listpack:
 *                live entries, deleted entries, field count, the master's fields, 0; then for each entry:
 *                flags (1 deleted, 2 the master's fields), its id as two differences from the master id,
 *                the values, or field count and pairs; the number of its items so far
 *   meta       length, last id; from version 2 on: first id, greatest deleted id, entries ever added
 *   groups     count; for each: name, last delivered id, from version 2 on the entries read,
 *                pending entries: count; raw id, i64 time of delivery, deliveries
 *                consumers: count; name, i64 time seen, from version 3 on i64 time active, count, raw ids
 *                in version 5 the pending entries that XNACK has released: count, raw ids
 *   producers  from version 4 on: two limits; count; for each: name, count, pairs of a string and an id; two counters
 *
 * Any thread.
 */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { u32Text } from "../collections/page-format.ts";
import {
  type Delivery,
  type GroupPosition,
  ID_MIN,
  idParts,
  type StreamId,
  type StreamMeta,
  streamId,
  UNKNOWN_READ,
} from "../collections/stream-format.ts";
import { decodeListpack, encodeListpack, littleEndian } from "./packed-format.ts";
import type { RdbInput } from "./rdb-input.ts";

const DELETED = 1;
const SAME_FIELDS = 2;
const NODE_ENTRIES = 100;
const ENTRY_BYTES = 32;

export interface StreamEntry {
  readonly id: StreamId;
  /** Fields and values in turn. */
  readonly words: readonly string[];
}

export interface StreamGroup {
  readonly name: string;
  readonly position: GroupPosition;
  readonly consumers: readonly { readonly name: string; readonly seenMs: number }[];
  readonly pending: readonly (Delivery & { readonly id: StreamId })[];
}

/** Only the last part of a stream has its groups and its true meta data. */
export interface StreamPart extends Omit<StreamMeta, "goneFromNode"> {
  readonly type: "stream";
  readonly entries: readonly StreamEntry[];
  readonly groups: readonly StreamGroup[];
}

/** A part of a stream before the one that has its meta data. */
export function entriesPart(entries: readonly StreamEntry[]): StreamPart {
  const lastId = entries.at(-1)?.id ?? ID_MIN;
  return { type: "stream", entries, lastId, deletedIdMax: ID_MIN, entriesAdded: 0n, groups: [] };
}

/** Decodes the next string as a container of packed-format.ts. */
export function unpacked<Item>(input: RdbInput, decode: (bytes: Buffer) => Item[]): Item[] {
  const bytes = input.stringBytes();
  try {
    return decode(bytes);
  } catch (cause) {
    if (cause instanceof RangeError || cause instanceof SyntaxError) throw input.damaged("a packed list is invalid");
    throw cause;
  }
}

export function* readStream(input: RdbInput, version: number, partBytes: number): Generator<StreamPart, void> {
  let [entries, byteCount, firstId, previous] = [[] as StreamEntry[], 0, ID_MIN, ID_MIN];
  for (let left = input.length(); left > 0; left--) {
    const master = input.string();
    if (master.length !== ID_MIN.length) throw input.damaged("a node of a stream has no id");
    for (const entry of unpacked(input, (bytes) => entriesOfNode(master as StreamId, decodeListpack(bytes)))) {
      if (entry.id <= previous) throw input.damaged("the entries of a stream are out of order");
      if (previous === ID_MIN) firstId = entry.id;
      previous = entry.id;
      entries.push(entry);
      byteCount += entry.words.reduce((sum, { length }) => sum + ENTRY_BYTES + length, 0);
      if (byteCount < partBytes) continue;
      yield entriesPart(entries);
      [entries, byteCount] = [[], 0];
    }
  }
  yield { ...readEnd(input, version, firstId, previous), entries };
}

/** Converts a stream of version 2 or later to version 2 for `readStream`, without unpacking its nodes. */
export function asVersion2(input: RdbInput, version: number): string {
  const start = input.offset;
  for (let left = 2 * input.length(); left > 0; left--) input.skipString();
  const byteCount = input.offset - start;
  input.offset = start;
  return byteString(input.bytes(byteCount)) + encodeEnd(readEnd(input, version, ID_MIN, ID_MIN));
}

/** Reads everything after the nodes, given the ids of their first and last entry. */
function readEnd(input: RdbInput, version: number, firstId: StreamId, lastEntryId: StreamId): StreamPart {
  const [length, lastId] = [input.longLength(), readId(input)];
  if (lastId < lastEntryId) throw input.damaged("a stream has an entry after its last id");
  if (version > 1) readId(input);
  const [deletedIdMax, entriesAdded] = version > 1 ? [readId(input), input.longLength()] : [ID_MIN, length];
  // Version 1 does not count the reads of a group. As in Redis, the count is derived at the two ends of the stream.
  const readUpTo = (id: StreamId): bigint => {
    if (length === 0n || id === lastId) return length;
    return id < firstId ? 0n : id === firstId ? 1n : UNKNOWN_READ;
  };
  const groups = repeated(input, () => readGroup(input, version, readUpTo));
  if (version > 3) skipProducers(input);
  return { type: "stream", entries: [], lastId, deletedIdMax, entriesAdded, groups };
}

/** Redis remembers recent messages for the option IDMP of XADD, which this database lacks. */
function skipProducers(input: RdbInput): void {
  for (const _ of ["duration", "size"]) input.length();
  for (let producers = input.length(); producers > 0; producers--) {
    input.skipString();
    for (let messages = input.length(); messages > 0; messages--) {
      input.skipString();
      readId(input);
    }
  }
  for (const _ of ["added", "duplicates"]) input.length();
}

function entriesOfNode(master: StreamId, items: readonly string[]): StreamEntry[] {
  let at = 2;
  const take = (count: number): string[] => {
    if (!(count >= 0 && at + count <= items.length)) throw new RangeError("too few items");
    at += count;
    return items.slice(at - count, at);
  };
  const takeNumber = (): number => Number(take(1)[0]);
  const fields = take(takeNumber());
  const entries: StreamEntry[] = [];
  // Each entry follows the last item of the one before, or the 0 after the master's fields.
  for (take(1); at < items.length; take(1)) {
    const flags = takeNumber();
    const [ms, sequence] = idParts(master).map((part) => BigInt.asUintN(64, BigInt(part) + BigInt(take(1)[0]!)));
    const words =
      flags & SAME_FIELDS ? take(fields.length).flatMap((value, i) => [fields[i]!, value]) : take(2 * takeNumber());
    if (words.length === 0 || words.length % 2 !== 0) throw new RangeError("no fields");
    if (!(flags & DELETED)) entries.push({ id: streamId(ms!, sequence!), words });
  }
  return entries;
}

function readGroup(input: RdbInput, version: number, readUpTo: (id: StreamId) => bigint): StreamGroup {
  const rawId = (): StreamId => byteString(input.bytes(ID_MIN.length)) as StreamId;
  const [name, lastId] = [input.string(), readId(input)];
  const entriesRead = version > 1 ? BigInt.asIntN(64, input.longLength()) : readUpTo(lastId);
  const deliveries = new Map(
    repeated(input, () => [rawId(), { timeMs: input.time(), count: input.longLength() }] as const),
  );
  const pending: StreamGroup["pending"][number][] = [];
  const readPendingOf = (consumer: string): number => {
    const ids = repeated(input, rawId);
    for (const id of ids) {
      const delivery = deliveries.get(id);
      if (delivery === undefined) throw input.damaged("a consumer has an entry that is not pending");
      pending.push({ id, consumer, ...delivery });
    }
    return ids.length;
  };
  const consumers = repeated(input, () => {
    const consumer = { name: input.string(), seenMs: input.time() };
    if (version > 2) input.time();
    readPendingOf(consumer.name);
    return consumer;
  });
  // A released entry has no owner. It gets the empty name, under which XPENDING of Redis shows it too.
  if (version > 4 && readPendingOf("") > 0 && !consumers.some((one) => one.name === ""))
    consumers.push({ name: "", seenMs: 0 });
  return { name, position: { lastId, entriesRead }, consumers, pending };
}

function readId(input: RdbInput): StreamId {
  return streamId(input.longLength(), input.longLength());
}

/** The array grows with the input, so a false count costs no memory. */
function repeated<Item>(input: RdbInput, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = input.length(); left > 0; left--) items.push(read());
  return items;
}

export function encodeLength(length: number | bigint): string {
  if (length >= 0 && length < 0x40) return String.fromCharCode(Number(length));
  if (length >= 0 && length < 2 ** 32) return `\x80${u32Text(Number(length))}`;
  return `\x81${byteString(bytesOfString(littleEndian(length, 8)).reverse())}`;
}

export function encodeString(text: string): string {
  return encodeLength(text.length) + text;
}

/** In version 2. */
export function encodeStream(part: StreamPart): string {
  const { entries } = part;
  const nodes: string[] = [];
  for (let first = 0; first < entries.length; first += NODE_ENTRIES)
    nodes.push(encodeNode(entries.slice(first, first + NODE_ENTRIES)));
  return list(nodes) + encodeEnd(part);
}

function encodeEnd({ entries, lastId, deletedIdMax, entriesAdded, groups }: StreamPart): string {
  const ids = [lastId, entries[0]?.id ?? ID_MIN, deletedIdMax].map(encodeId).join("");
  return encodeLength(entries.length) + ids + encodeLength(entriesAdded) + list(groups.map(encodeGroup));
}

/** The master has one empty field, which no entry uses. */
function encodeNode(entries: readonly StreamEntry[]): string {
  const master = entries[0]!.id;
  const items = entries.flatMap(({ id, words }) => {
    const differences = idParts(id).map((part, i) => BigInt.asIntN(64, BigInt(part) - BigInt(idParts(master)[i]!)));
    return [0, ...differences, words.length / 2, ...words, words.length + 4];
  });
  return encodeString(master) + encodeString(encodeListpack([entries.length, 0, 1, "", 0, ...items]));
}

function encodeGroup({ name, position, consumers, pending }: StreamGroup): string {
  const owned = Map.groupBy(pending, ({ consumer }) => consumer);
  const deliveries = pending.map(({ id, timeMs, count }) => id + littleEndian(timeMs, 8) + encodeLength(count));
  // Two consumers of one name, as in a damaged payload, must not multiply their entries.
  const members = [...new Map(consumers.map((one) => [one.name, one])).values()].map(
    ({ name, seenMs }) =>
      encodeString(name) + littleEndian(seenMs, 8) + list((owned.get(name) ?? []).map(({ id }) => id)),
  );
  return (
    encodeString(name) +
    encodeId(position.lastId) +
    encodeLength(position.entriesRead) +
    list(deliveries) +
    list(members)
  );
}

function encodeId(id: StreamId): string {
  return idParts(id).map(encodeLength).join("");
}

function list(items: readonly string[]): string {
  return encodeLength(items.length) + items.join("");
}
