/** DUMP and RESTORE, which exchange values of all types with Redis (record/rdb/value-format.ts). Any thread. */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { type Entry, entryBytes } from "../../record/collections/page-format.ts";
import { OK_REPLY, type Reply } from "../../record/collections/reply-format.ts";
import { decodeFields, idInKey } from "../../record/collections/stream-format.ts";
import { Rule } from "../../record/command-format.ts";
import type { StreamPart } from "../../record/rdb/stream-value-format.ts";
import {
  encodePayload,
  hasExpiringFields,
  isIntact,
  loggedPayload,
  type RdbPart,
  readPayload,
} from "../../record/rdb/value-format.ts";
import type { ErrorResult } from "../../record/result.ts";
import { type CollectionKind, typeName, VersionKind } from "../../record/version.ts";
import type { Refusal } from "../key-context.ts";
import { integerOf, SYNTAX, wordAt } from "./arguments.ts";
import { orderedEntries } from "./build-tree.ts";
import { type Args, type CollectionCommand, refusal } from "./command.ts";
import type { Keyspace } from "./keyspace.ts";
import { ScoredList } from "./sorted-sets/scored-list.ts";
import { SortedSet } from "./sorted-sets/sorted-set.ts";
import { openStream, Stream } from "./streams/stream.ts";
import { ExpiringHash, openExpiringHash } from "./field-expiry/expiring-hash.ts";
import { pairsIn } from "../../core/pairs.ts";

const PART_BYTES = 64 * 1024;
const FREQUENCY_MAX = 255;
/** The result of such a payload without `Rule.fieldExpiry`. */
const EXPIRING_FIELDS = refusal("fields of this hash have an expiry, which only keys can have here");

// biome-ignore format: a table
export const DUMP_COMMANDS: readonly CollectionCommand[] = [
  { number: 180, syntax: "dump <key>", arity: 2, summary: "The value of a key in the format of Redis",
    flags: "readonly @keyspace", docs: "generic 2.6.0 O(N)", tips: "nondeterministic_output", run: dump },
  { number: 181, syntax: "restore <key> <ttl> <payload> [REPLACE] [ABSTTL] [APPEND]", arity: -4,
    summary: "Creates a key from the result of DUMP", flags: "write denyoom @keyspace @dangerous",
    docs: "generic 2.6.0 O(N)", keySpecs: "OW update", growth: "unknown", beforeLog: withLoggedPayload, run: restore },
];

function dump(keys: Keyspace, [, key = ""]: Args): Reply {
  const part = wholeValue(keys, key);
  return part === null ? null : byteString(encodePayload(part));
}

function wholeValue(keys: Keyspace, key: string): RdbPart | null {
  const kind = keys.kindOf(key);
  if (kind === null) return null;
  if (kind === VersionKind.value) return { type: "string", words: [byteString(keys.string(key)!)] };
  const [collection, type] = [keys.find(key, kind)!, typeName(kind)];
  if (type === "zset") return { type, members: new SortedSet(collection).slice(0, collection.second.count) };
  if (collection.hasExpiringFields) {
    const hash = new ExpiringHash(keys, key, collection);
    const fields = hash.entries();
    const words = fields.flatMap((field) => [field.key, field.value]);
    return { type: "hash", words, expiries: fields.map((field) => hash.expiryOf(field.key)!) };
  }
  const members = collection.first.entries();
  if (type !== "stream")
    return { type, words: members.flatMap(({ key, value }) => (type === "hash" ? [key, value] : key)) };
  const stream = new Stream(collection, true);
  const entries = members.map(({ key, value }) => ({ id: idInKey(key), words: decodeFields(value) }));
  const groups = stream.groups().map((group) => {
    return { name: group.name, position: group.position, consumers: group.consumers(), pending: [...group.pending()] };
  });
  return { type, entries, ...stream.meta, groups };
}

/** APPEND adds the payload to the key's collection. With it, a value beyond the limit of a command arrives in parts. */
function restore(keys: Keyspace, args: Args): Reply {
  const [, key = "", ttlText, encoded = ""] = args;
  const options = optionsIn(args);
  if (!options.has("replace") && !options.has("append") && keys.kindOf(key) !== null)
    throw refusal("BUSYKEY Target key name already exists.");
  const ttlMs = integerOf(ttlText);
  if (ttlMs < 0) throw refusal("Invalid TTL value, must be >= 0");
  const payload = bytesOfString(encoded);
  if (!isIntact(payload)) throw refusal("DUMP payload version or checksum are wrong");
  if (!options.has("append")) keys.remove(key);
  try {
    const parts = readPayload(payload, keys.valueBytesMax, PART_BYTES);
    if (keys.follows(Rule.bulk) && keys.kindOf(key) === null) build(keys, key, parts);
    else for (const part of parts) add(keys, key, part);
    if (keys.kindOf(key) === null) throw refusal("Bad data format: the value has no members");
  } catch (cause) {
    // Damage of the key's own pages has a place, and must reach the shard.
    if (!(cause instanceof EnvelopeError) || cause.place !== null) throw cause;
    throw badPayload(cause);
  }
  const expiryMs = ttlMs === 0 || options.has("absttl") ? ttlMs : keys.nowMs + ttlMs;
  if (expiryMs !== 0 && expiryMs <= keys.nowMs) keys.remove(key);
  else {
    keys.setExpiry(key, Math.min(expiryMs, Number.MAX_SAFE_INTEGER));
    keys.notify(key, "restore");
  }
  return OK_REPLY;
}

function withLoggedPayload(args: Args): Args | ErrorResult {
  const given = bytesOfString(args[3]!);
  const logged = caught(() => loggedPayload(given));
  if (logged instanceof EnvelopeError) return badPayload(logged).result;
  return logged === given ? args : args.with(3, byteString(logged));
}

function badPayload({ code, message }: EnvelopeError): Refusal {
  return code === "TOO_LARGE" ? refusal(message, code) : refusal(`Bad data format: ${message}`);
}

/** Times and counts of access are not kept, so IDLETIME and FREQ are only checked. */
function optionsIn(args: Args): ReadonlySet<string> {
  const options = new Set<string>();
  for (let i = 4; i < args.length; i++) {
    const word = wordAt(args, i);
    if (word === "idletime" || word === "freq") {
      if (++i === args.length || options.has(word === "freq" ? "idletime" : "freq")) throw SYNTAX;
      const value = integerOf(args[i]);
      if (word === "idletime" && value < 0) throw refusal("Invalid IDLETIME value, must be >= 0");
      if (word === "freq" && (value < 0 || value > FREQUENCY_MAX))
        throw refusal("Invalid FREQ value, must be >= 0 and <= 255");
    } else if (word !== "replace" && word !== "absttl" && word !== "append") throw SYNTAX;
    options.add(word);
  }
  return options;
}

/** Gives an absent key the value of all parts. A member that is repeated gets its last value, as in `add`. */
function build(keys: Keyspace, key: string, parts: Iterable<RdbPart>): void {
  const entries: Entry[] = [];
  const scored = new ScoredList();
  const expiries = new Map<string, number>();
  let kind: CollectionKind | null = null;
  let byteCount = 0;
  for (const part of parts) {
    if (part.type === "stream" || part.type === "string") {
      add(keys, key, part);
      continue;
    }
    kind = VersionKind[part.type];
    if (part.type === "zset") scored.addScored(part.members);
    else
      for (let i = 0; i < part.words.length; i++) {
        const entry = { key: part.words[i]!, value: part.type === "hash" ? part.words[++i]! : "" };
        entries.push(entry);
        byteCount += entryBytes(entry.key.length, entry.value.length);
      }
    for (const [field, ms] of expiriesIn(keys, part)) expiries.set(field, ms);
    // A compressed payload may unpack to far more than a command can write.
    keys.willWrite(byteCount + scored.storedBytes);
  }
  if (kind === null) return;
  const collection = keys.open(key, kind);
  if (kind === VersionKind.zset) return scored.merge((_, last) => last).build(collection);
  const distinct = kind === VersionKind.list ? entries : [...new Map(entries.map((one) => [one.key, one])).values()];
  collection.first.replaceAll(orderedEntries(collection.first.order, distinct));
  if (expiries.size === 0) return;
  const hash = new ExpiringHash(keys, key, collection);
  for (const [field, ms] of expiries) hash.expire(field, ms);
  hash.finish();
}

/** The fields of a part with their expiries; nothing if none of them expires. */
function expiriesIn(keys: Keyspace, part: RdbPart): (readonly [field: string, ms: number])[] {
  if (!hasExpiringFields(part)) return [];
  if (!keys.follows(Rule.fieldExpiry)) throw EXPIRING_FIELDS;
  return part.expiries.map((ms, i) => {
    if (!(ms >= 0)) throw refusal("Bad data format: the expiry of a field is no time");
    return [part.words[2 * i]!, Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER)];
  });
}

function add(keys: Keyspace, key: string, part: RdbPart): void {
  if (part.type === "stream") addToStream(openStream(keys, key), part);
  else if (part.type === "zset") {
    const set = new SortedSet(keys.open(key, VersionKind.zset));
    for (const { member, score } of part.members) set.set(member, score);
    set.noteChanged(keys, part.members.length);
  } else if (part.type === "string") keys.setString(key, bytesOfString(part.words[0]!));
  else if (part.type === "hash") {
    const expiries = expiriesIn(keys, part);
    const hash = openExpiringHash(keys, key);
    for (const [field, value] of pairsIn(part.words)) hash.set(field, value);
    for (const [field, ms] of new Map(expiries)) hash.expire(field, ms);
    hash.finish();
  } else {
    const { type, words } = part;
    const tree = keys.open(key, VersionKind[type]).first;
    if (type === "list") for (const word of words) tree.insertAt(tree.count, word);
    else for (const word of words) tree.set(word, "");
  }
}

function addToStream(stream: Stream, { entries, lastId, deletedIdMax, entriesAdded, groups }: StreamPart): void {
  if ((entries[0]?.id ?? `${lastId}\0`) <= stream.meta.lastId)
    throw refusal("the payload does not continue the stream");
  for (const { id, words } of entries) stream.append(id, words);
  const length = BigInt(stream.length);
  stream.changeMeta({ lastId, deletedIdMax, entriesAdded: entriesAdded > length ? entriesAdded : length });
  for (const { name, position, consumers, pending } of groups) {
    const group = stream.createGroup(name, position);
    for (const consumer of consumers) group.see(consumer.name, consumer.seenMs);
    for (const entry of pending) group.deliver(entry.id, entry);
  }
}
