/** Writes keep the entries of a ranked index equal to a model, and its definition lasts. */
import { expect, spyOn, test } from "bun:test";
import fc from "fast-check";
import { byteString, utf8 } from "../../../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../../../src/indexing/definition.ts";
import { frequencyAt, lengthCodeAt } from "../../../../src/indexing/entry-format.ts";
import { WordCounts } from "../../../../src/indexing/word-counts.ts";
import { EntryWriter } from "../../../../src/modules/query/shard/entry-writer.ts";
import { nextStep } from "../../../../src/modules/query/shard/upkeep.ts";
import { taskOf } from "../../../../src/indexing/upkeep-format.ts";
import { VersionKind } from "../../../../src/record/version.ts";
import { serve } from "../../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../../cli/run-main.ts";
import { LONG_OPEN_TIMEOUTS } from "../../../long-timeouts.ts";
import { longTest, scaled } from "../../../scale.ts";
import { newSeed } from "../../../seed.ts";
import { MemoryRows } from "../memory-rows.ts";

const FIELDS = { tenant: "string", title: { type: "searchable", weight: 3 }, "parts.text": "searchable" };
const INDEX = { ...parseDefinition("i", { fields: FIELDS }), number: 1, isRanked: true };

/** One key and its entries. The memtable is full at every `period`th write, which frees the old value's memory. */
class OneKey {
  readonly entries = new Map<string, readonly number[]>();
  writeCount = 0;
  #stored = null;
  readonly #writer: EntryWriter;

  constructor(definitions = [INDEX], state = "ready", period = 7) {
    let tries = 0;
    const write = (entry): boolean => {
      if (++tries % period === 0) {
        store.valueBytes?.fill(0);
        return false;
      }
      const [key, value] = [byteString(entry.key()), entry.copyValue()];
      if (entry.kind === VersionKind.tombstone) this.entries.delete(key);
      else this.entries.set(key, [frequencyAt(value, 0), lengthCodeAt(value, 0), entry.expiryMs]);
      return ++this.writeCount > 0;
    };
    const store = { active: { warm() {} }, write, valueStart: 0 };
    const isPresentAt = (): boolean => {
      if (this.#stored?.kind !== VersionKind.value) return false;
      const { valueBytes, expiryMs } = this.#stored;
      Object.assign(store, { valueBytes: valueBytes.slice(), valueEnd: valueBytes.length, expiryMs });
      return true;
    };
    this.#writer = new EntryWriter({ isPresentAt, store }, { earlierVersions: () => new Map() }, () => undefined);
    const indexes = definitions.map((definition) => ({ definition, state }));
    this.#writer.buckets.set(1, indexes);
  }

  /** Null deletes the key. Returns the number of entries that were written. */
  put(value: object | null, expiryMs = 0): number {
    const kind = value === null ? VersionKind.tombstone : VersionKind.value;
    const version = { bucket: 1, keyBytes: utf8("k"), kind, valueBytes: utf8(JSON.stringify(value)), expiryMs };
    this.writeCount = 0;
    Array.from(this.#writer.follow(1, [version], []));
    this.#stored = version;
    return this.writeCount;
  }
}

/** It shares no code with the index. A word runs from each part through the later ones that hyphens join. */
function modelOf(value, expiryMs: number): Map<string, readonly number[]> {
  const wordsOf = (texts) =>
    texts
      .flat()
      .flatMap((text) => (typeof text === "string" && text.toLowerCase().match(/[a-zя]+(-[a-zя]+)*/g)) || [])
      .flatMap((chain) => chain.split("-").map((_, at, parts) => `0${byteString(utf8(parts.slice(at).join("")))}\0`));
  const title = wordsOf([value?.title]);
  const words = [...title, ...title, ...title, ...wordsOf(value?.parts?.map(({ text }) => text) ?? [])];
  const entries = new Map();
  for (const tenant of [value?.tenant ?? []].flat()) {
    if (words.length === 0) entries.set(`\0\0\0\x01\x000${tenant}\0\x01k`, [1, 0, expiryMs]);
    for (const [word, { length }] of Map.groupBy(words, (one) => one)) {
      const counts = [Math.min(255, length), Math.floor(8 * Math.log2(words.length))];
      entries.set(`\0\0\0\x01\x000${tenant}\0${word}k`, [...counts, expiryMs]);
    }
  }
  return entries;
}

function distinctText(count: number, letter = "w"): string {
  return Array.from({ length: count }, (_, n) => letter + n).join(" ");
}

const TEXT = fc
  .tuple(fc.string({ unit: fc.constantFrom(..."abAЯ-  ,\n"), maxLength: 20 }), fc.constantFrom(1, 1, 1, 150))
  .map(([text, count]) => `${text} `.repeat(count));
const TEXTS = fc.oneof(TEXT, TEXT, fc.array(TEXT, { maxLength: 2 }), fc.constant(5));
const CHANGE = fc.record(
  {
    tenant: fc.constantFrom("a", "b", ["a", "b"], undefined),
    title: TEXTS,
    parts: fc.array(fc.record({ text: TEXTS }, { requiredKeys: [] }), { maxLength: 2 }),
    views: fc.nat(),
  },
  { requiredKeys: [] },
);
/** Each write changes some fields of the value, or deletes it. */
const WRITES = fc.array(fc.tuple(fc.option(CHANGE, { freq: 8 }), fc.constantFrom(0, 0, 0, 2 ** 42)), { minLength: 4 });

test("the entries equal a model after each write", () => {
  const property = fc.property(WRITES, (writes) => {
    const key = new OneKey();
    let value = null;
    for (const [change, expiryMs] of writes) {
      value = change && { tenant: "a", ...value, ...change };
      key.put(value, expiryMs);
      expect(key.entries).toEqual(modelOf(value, expiryMs));
    }
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(1000) });
});

test("a write splits no text while the indexed fields and the expiry stay, except during a build", () => {
  const value = { tenant: "a", title: "one two", parts: [{ text: "three", views: 1 }] };
  const seen = { ...value, parts: [{ views: 2, text: "three" }] };
  const costs = (state: string, expiryMs: number) => {
    const key = new OneKey([INDEX], state);
    key.put(value);
    using adding = spyOn(WordCounts.prototype, "add");
    return [key.put(seen, expiryMs), adding.mock.calls.length > 0];
  };
  expect([costs("ready", 0), costs("ready", 2 ** 42), costs("building", 0)].join(" ")).toBe("0,false 3,true 3,true");
});

test("a small edit of a long text writes few entries", () => {
  const key = new OneKey();
  expect(key.put({ tenant: "a", title: distinctText(1000) })).toBe(1000);
  // The frequency of one word changes. A new word also changes what its neighbours share.
  expect(key.put({ tenant: "a", title: `${distinctText(1000)} w7` })).toBe(1);
  expect(key.put({ tenant: "a", title: `${distinctText(1000)} w7 w9999` })).toBeLessThanOrEqual(3);
});

test("a write with many entries in several indexes reads its old value again after a full memtable", () => {
  const key = new OneKey([INDEX, { ...INDEX, number: 2 }], "ready", 500);
  key.put({ tenant: "a", title: distinctText(600) });
  key.put({ tenant: "a", title: distinctText(600, "x") });
  expect([...key.entries.keys()].filter((entry) => entry.includes("x"))).toHaveLength(key.entries.size);
  expect(key.entries.size).toBe(1200);
});

test("a step of a build is shorter if its documents have many entries", () => {
  const rows = new MemoryRows([]);
  const tenant = distinctText(90).split(" ");
  for (let n = 0; n < 20; n++) rows.put(`k${n}`, { tenant, title: distinctText(90) });
  const task = taskOf({ indexes: [{ definition: INDEX, state: "building" }], from: null });
  expect(nextStep(rows, 0, task, 2048, 1).keyCount).toBeLessThanOrEqual(2);
});

longTest("random writes and the longest lists of words fit the smallest memtable, and last", async () => {
  using directory = temporaryDirectory();
  using backups = temporaryDirectory();
  const sizes = { memtableBytes: 64 * 1024, valueBytesMax: 48 * 1024, keyBytesMax: 1024, shards: 2 };
  const options = { path: directory.path, ...sizes, ...LONG_OPEN_TIMEOUTS };
  const values = new Map<string, object>();
  const check = async (bucket) => {
    // A value without a tenant has the one entry of a missing first field.
    const countOf = (value) => (value.tenant === undefined ? 1 : modelOf(value, 0).size);
    const entries = [...values.values()].reduce((sum, value) => sum + countOf(value), 8192);
    expect(await bucket.indexes.verify("i")).toMatchObject({ ok: true, entries });
    expect((await bucket.indexes.list())[0].fields[1]).toMatchObject({ weight: 3 });
    const { entries: hits } = await bucket.find({ where: { tenant: "a", $search: "w8191" }, orderBy: "$relevance" });
    expect(hits.map(({ key }) => key)).toEqual(["long"]);
  };
  {
    await using server = await serve(options);
    await server.database.buckets.create("notes");
    const notes = server.database.bucket("notes");
    await notes.put("long", { tenant: "a", title: distinctText(8192, "x") });
    await notes.indexes.create("i", { fields: FIELDS });
    await notes.put("long", { tenant: "a", title: distinctText(8192) });
    for (const [at, [change]] of fc.sample(WRITES, { seed: newSeed(), numRuns: 10 }).flat().entries()) {
      const key = `k${at % 5}`;
      if (change === null) values.delete(key);
      else values.set(key, { tenant: "a", ...values.get(key), ...change });
      await (change === null ? notes.delete(key) : notes.put(key, values.get(key)));
    }
    await check(notes);
    for (const shard of [0, 1]) await server.database.buckets.move("notes", { shard });
    await check(notes);
    expect(await server.cli("backup", backups.path)).toMatchObject({ code: 0 });
  }
  await using server = await serve(options);
  await check(server.database.bucket("notes"));
  expect(await server.cli("restore", backups.path, "--bucket", "notes", "--as", "copy")).toMatchObject({ code: 0 });
  await check(server.database.bucket("copy"));
});
