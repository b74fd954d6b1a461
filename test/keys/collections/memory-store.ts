/** Runs commands on collections without a shard. */
import { COLLECTION_COMMANDS, nameOf, runCall } from "../../../src/keys/collections/commands.ts";
import { EntryList } from "../../../src/record/collections/entry-list.ts";
import { formed } from "../../../src/record/collections/reply-format.ts";
import { ALL_RULES } from "../../../src/record/command-format.ts";

export const ROWS = new Map(COLLECTION_COMMANDS.map((row) => [nameOf(row), row]));

/** Keys in memory. `run` gives the reply of a line or of words without its forms, or the message of its error. */
export function newStore(terms = {}) {
  const [heads, pages, strings] = [new Map(), new Map(), new Map()];
  const expiries = new Map();
  const store = {
    clockMs: 1_000,
    valueBytesMax: 2 ** 22,
    rules: ALL_RULES,
    ...terms,
    heads,
    pages,
    pageReads: 0,
    pageWrites: 0,
    events: "",
    strings,
    seedCount: 0,
    nextSeed: () => [0, 0, store.seedCount++],
    stringOf: (key) => strings.get(key),
    versionOf(key) {
      const expiryMs = expiries.get(key) ?? 0;
      const isVisible = heads.has(key) && (expiryMs === 0 || expiryMs > store.clockMs);
      return isVisible ? { expiryMs, collection: heads.get(key) } : null;
    },
    page(key, _, number) {
      store.pageReads += 1;
      return pages.get(`${key} ${number}`) ?? null;
    },
    change(key, value, expiryMs, events) {
      expiries.set(key, expiryMs);
      store.events += events;
      store.pageWrites += value?.pages?.size ?? 0;
      for (const [number, page] of value?.pages ?? []) pages.set(`${key} ${number}`, page);
      if (value === null) heads.delete(key);
      else if (value instanceof Uint8Array) store.setString(key, value);
      else heads.set(key, { ...value, pages: null, pageBytes: 0 });
    },
    setString(key, value) {
      heads.set(key, null);
      strings.set(key, value);
    },
    run(line) {
      const args = typeof line === "string" ? line.split(" ") : line.map(String);
      if (!ROWS.has(args[0])) args[0] += `|${args[1]}`;
      [store.pageReads, store.pageWrites, store.events] = [0, 0, ""];
      const result = runCall(store, { row: ROWS.get(args[0]), args });
      return result.kind === "reply" ? plain(result.reply) : result.message;
    },
  };
  return store;
}

/** A reply as it arrives from another thread or node, where a list of entries has become its items. */
export function decoded(reply) {
  return reply instanceof EntryList ? (reply.form === "array" ? reply.items : formed(reply.form, reply.items)) : reply;
}

function plain(reply) {
  if (reply?.form === "double") return reply.items[0];
  return typeof reply === "object" && reply !== null ? (reply.items ?? reply).map(plain) : reply;
}

export const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
