/** OBJECT ENCODING: the name of the form in which Redis, with its default settings, would keep a value. Any thread. */
import { parseI64 } from "../../core/text/integer.ts";
import { VersionKind } from "../../record/version.ts";
import type { CollectionCommand } from "./command.ts";
import type { Keyspace } from "./keyspace.ts";
import { INTSET_MEMBERS_MAX, isIntset } from "./sets.ts";
import { membersOf } from "./sorted-sets/stale-entries.ts";

/** The longest text that Redis keeps in one piece with its header. */
const EMBEDDED_BYTES_MAX = 44;
const LISTPACK_ITEM_BYTES_MAX = 64;
const LISTPACK_FIELDS_MAX = 512;
const LISTPACK_MEMBERS_MAX = 128;
const LISTPACK_LIST_BYTES_MAX = 8192;

// biome-ignore format: a table
export const ENCODING_COMMAND: CollectionCommand = {
  number: 175, syntax: "object|encoding <key>", arity: 3, summary: "Redis's name for a value of this type and size.",
  flags: "readonly @keyspace", docs: "generic 2.2.3 O(1)", keys: [2, 2, 1], keySpecs: "RO",
  run: (keys, args) => encodingOf(keys, args[2]!),
};

function stringEncoding(value: Uint8Array): string {
  return parseI64(value, 0, value.length) !== null ? "int" : value.length <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
}

function encodingOf(keys: Keyspace, key: string): string | null {
  const kind = keys.kindOf(key);
  if (kind === null || kind === VersionKind.value) return kind && stringEncoding(keys.string(key)!);
  if (kind === VersionKind.stream) return "stream";
  const collection = keys.find(key, kind)!;
  const tree = membersOf(collection);
  if (kind === VersionKind.list) return tree.byteCount <= LISTPACK_LIST_BYTES_MAX ? "listpack" : "quicklist";
  const countMax = kind === VersionKind.zset ? LISTPACK_MEMBERS_MAX : LISTPACK_FIELDS_MAX;
  const mayBeSmall = tree.count <= countMax && tree.byteCount <= INTSET_MEMBERS_MAX * 3 * LISTPACK_ITEM_BYTES_MAX;
  const entries = mayBeSmall ? tree.entries() : null;
  if (kind === VersionKind.set && entries && isIntset(entries.map((entry) => entry.key))) return "intset";
  if (kind === VersionKind.set && tree.count > LISTPACK_MEMBERS_MAX) return "hashtable";
  const isPacked = entries?.every(({ key, value }) => Math.max(key.length, value.length) <= LISTPACK_ITEM_BYTES_MAX);
  if (isPacked) return collection.hasExpiringFields ? "listpackex" : "listpack";
  return kind === VersionKind.zset ? "skiplist" : "hashtable";
}
