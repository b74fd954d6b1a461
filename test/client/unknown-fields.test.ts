/** No change of a value gets past the client's schema, or gives an object the unknown fields of another. */
import { afterAll, describe, expect, test } from "bun:test";
import { z } from "zod";
import { structured } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";

const db = await open({ path: ":memory:" });
await db.buckets.create("b");
afterAll(() => db.close());
let keyCount = 0;

const Place = z.object({ city: z.string(), visits: z.number().optional() });
const places = { live: Place, draft: Place, old: Place, list: z.array(Place), other: z.array(Place) };
const Page = z.object({ ...places, box: z.object(places).partial(), n: z.number().default(0) }).partial();
const vienna = { city: "Vienna", zip: 1010 };
const graz = { city: "Graz", zip: 8010 };
const linz = { city: "Linz", zip: 4020 };
const BOTH = { live: vienna, draft: graz };
const VISITED = { live: { ...vienna, visits: 1 }, draft: { ...graz, visits: 1 } };
const COPY = /may be a copy of/;

/** Each has the stored value, the change, and the new stored value or the error. */
// biome-ignore format: a table
const CHANGES = {
  "a move": [BOTH, ({ draft }) => ({ live: draft }), { live: graz }],
  "a move to a new field": [BOTH, ({ draft }) => ({ old: draft }), { old: graz }],
  "a move of an object without unknown fields": [{ live: vienna, draft: { city: "Graz" } }, ({ draft }) => ({ live: draft }), { live: { city: "Graz" } }],
  "a swap": [BOTH, ({ live, draft }) => ({ live: draft, draft: live }), { live: graz, draft: vienna }],
  "a swap in place": [BOTH, (page) => Object.assign(page, { live: page.draft, draft: page.live }), { live: graz, draft: vienna }],
  "one object in two places": [BOTH, (page) => ({ ...page, live: page.draft }), { live: graz, draft: graz }],
  "a move of a changed object": [BOTH, ({ draft }) => ({ live: Object.assign(draft, { visits: 1 }) }), { live: { ...graz, visits: 1 } }],
  "a move inwards": [BOTH, ({ live }) => ({ box: { draft: live } }), { box: { draft: vienna } }],
  "a move outwards": [{ live: linz, box: BOTH }, ({ box }) => box, BOTH],
  "a move out of a spread parent": [{ live: linz, box: BOTH }, ({ box }) => ({ ...box }), BOTH],
  "a move into an array": [BOTH, ({ live, draft }) => ({ list: [draft, live] }), { list: [graz, vienna] }],
  "a move out of an array": [{ live: vienna, list: [graz] }, ({ list }) => ({ live: list[0], list: [] }), { live: graz, list: [] }],
  "a swap of arrays": [{ list: [graz], other: [linz] }, ({ list, other }) => ({ list: other, other: list }), { list: [linz], other: [graz] }],
  "a swap of elements that look the same": [{ list: [graz, { ...graz, zip: 1 }] }, ({ list }) => ({ list: list.reverse() }), { list: [{ ...graz, zip: 1 }, graz] }],
  "a new object in the place of a moved one": [BOTH, ({ live }) => ({ old: live, live: { city: "Linz" } }), { old: vienna, live: { city: "Linz" } }],
  "a spread": [BOTH, (page) => ({ ...page, live: { ...page.live, city: "Wien" } }), { ...BOTH, live: { ...vienna, city: "Wien" } }],
  "a spread that ends up like another object": [BOTH, (page) => ({ ...page, live: { ...page.live, city: "Graz" } }), { ...BOTH, live: { ...vienna, city: "Graz" } }],
  "a spread of a moved object": [BOTH, ({ live }) => ({ old: live, live: { ...live, visits: 1 } }), { old: vienna, live: { ...vienna, visits: 1 } }],
  "a change of a deep copy": [{ ...BOTH, list: [linz] }, (page) => Object.assign(structuredClone(page), { old: { city: "Wels" } }), { ...BOTH, list: [linz], old: { city: "Wels" } }],
  "an untouched array": [{ list: [graz, linz], live: vienna }, ({ list }) => ({ list }), { list: [graz, linz] }],
  "a copied array": [{ list: [graz, linz] }, ({ list }) => ({ list: list.map((one) => ({ ...one })) }), { list: [graz, linz] }],
  "a changed array": [{ list: [graz, linz] }, ({ list }) => ({ list: list.slice(1) }), /would erase the parts of \$\.list/],
  "a new object beside a deleted one": [BOTH, (page) => ({ live: structuredClone(page).live, old: { city: "Wels" } }), { live: vienna, old: { city: "Wels" } }],
  "spreads of an object and of an element that looks the same": [{ live: vienna, list: [{ city: "Vienna" }] }, ({ live, list }) => ({ live: { ...live, visits: 1 }, list: list.map((one) => ({ ...one, visits: 2 })) }), { live: { ...vienna, visits: 1 }, list: [{ city: "Vienna", visits: 2 }] }],
  "a moved copy without one field": [VISITED, ({ draft: { visits, ...rest } }) => ({ live: rest }), { live: graz }],
  "a changed copy in the place of an object that was read in part": [VISITED, ({ live, draft }) => ({ live: { ...draft, city: live.city + draft.city } }), { live: { ...graz, city: "ViennaGraz", visits: 1 } }],
  "a moved copy": [BOTH, ({ draft }) => ({ live: { ...draft } }), { live: graz }],
  "a moved and changed copy": [BOTH, ({ draft }) => ({ live: { ...draft, city: draft.city.toUpperCase() } }), { live: { ...graz, city: "GRAZ" } }],
  "a copy in a new field": [BOTH, (page) => ({ ...page, old: { ...page.live } }), { ...BOTH, old: vienna }],
  "a swap of copies": [BOTH, ({ live, draft }) => ({ live: { ...draft }, draft: { ...live, visits: 1 } }), { live: graz, draft: { ...vienna, visits: 1 } }],
  "a swap of copies that are both changed": [BOTH, ({ live, draft }) => ({ live: { ...draft, city: "G" }, draft: { ...live, city: "W" } }), { live: { ...graz, city: "G" }, draft: { ...vienna, city: "W" } }],
  "a spread with a value of another object": [BOTH, ({ live, draft }) => ({ draft, live: { ...live, city: draft.city } }), { ...BOTH, live: { ...vienna, city: "Graz" } }],
  "a spread of two objects": [{ live: vienna, draft: { city: "Graz" } }, ({ live, draft }) => ({ live: { ...live, ...draft } }), { live: { ...vienna, city: "Graz" } }],
  "a copy of the only such object": [{ draft: graz }, ({ draft }) => ({ live: { ...draft } }), COPY],
  "a copy of single fields": [BOTH, ({ draft }) => ({ live: { city: draft.city } }), COPY],
  "a move in a deep copy": [BOTH, (page) => ({ live: structuredClone(page).draft }), COPY],
};

describe.each([
  ["update", {}, (bucket, key, change) => bucket.update(key, change)],
  [
    "update in a transaction",
    {},
    (bucket, key, change) => db.transaction((tx) => tx.bucket(bucket).update(key, change)),
  ],
  ["update with the codec structured", { codec: structured() }, (bucket, key, change) => bucket.update(key, change)],
])("%s", (_, options, update) => {
  test.each(Object.entries(CHANGES))("keeps unknown fields with their object, or refuses: %s", async (_, row) => {
    const [stored, change, expected] = row;
    const key = `k${keyCount++}`;
    const plain = db.bucket("b", options);
    await plain.put(key, stored);
    const updated = update(db.bucket("b", { ...options, schema: Page }), key, change);
    if (expected instanceof RegExp) await expect(updated).rejects.toThrow(expected);
    else expect(await updated).toEqual(Page.parse(expected));
    expect(await plain.get(key)).toEqual(expected instanceof RegExp ? stored : { n: 0, ...expected });
  });
});

test("the function of update gets ordinary values", async () => {
  await db.bucket("b").put("plain", { live: vienna });
  await db.bucket("b", { schema: Page }).update("plain", (page) => {
    expect(page).toStrictEqual({ live: { city: "Vienna" }, n: 0 });
    return page;
  });
  await db.bucket("b").put("plain", BOTH);
  const known = Page.parse(BOTH);
  await db.bucket("b", { schema: Page }).update("plain", (page) => {
    expect([page, JSON.stringify(page), Page.parse(page)]).toEqual([known, JSON.stringify(known), known]);
    page.live.city = "Wien";
    delete page.draft;
    return Object.freeze(page);
  });
  expect(await db.bucket("b").get("plain")).toEqual({ live: { ...vienna, city: "Wien" }, n: 0 });
});

test("each entry of a record keeps its fields when all are copied, and a copy of another entry is refused", async () => {
  const entry = (n, visits) => [`p${n}`, { city: `c${n}`, visits, zip: n }];
  const all = (more) => Object.fromEntries(Array.from({ length: 300 }, (_, n) => entry(n, (n % 3) + more)));
  await db.bucket("b").put("record", all(0));
  const record = db.bucket("b", { schema: z.record(z.string(), Place) });
  const copied = (old, copy) => Object.fromEntries(Object.entries(old).map(([name, one]) => [name, copy(one)]));
  await record.update("record", (old) => copied(old, (one) => ({ ...one, visits: one.visits + 1 })));
  expect(await db.bucket("b").get("record")).toEqual(all(1));
  const change = (old) => ({
    ...copied(old, (one) => ({ ...one })),
    p0: { city: old.p299.city, visits: old.p299.visits },
  });
  await expect(record.update("record", change)).rejects.toThrow("$.p0 may be a copy of $.p299");
});

test("migrate moves and copies objects with their unknown fields", async () => {
  await db.bucket("b").put("migrated", BOTH);
  const change = ({ live, draft }) => ({ live: { ...draft }, draft: live, list: [live, draft] });
  await db.bucket("b", { schema: Page }).migrate(change, { prefix: "migrated" });
  expect(await db.bucket("b").get("migrated")).toEqual({ live: graz, draft: vienna, list: [vienna, graz], n: 0 });
});

test("a batch with a schema refuses increment and append, and takes the other steps", async () => {
  const counters = db.bucket("b", { schema: z.number().max(9) });
  const batch = counters.batch().put("count", 9).delete("none");
  expect(() => batch.increment("count")).toThrow(/cannot check the result of increment.*db\.transaction/);
  expect(() => batch.append("count", "9")).toThrow(/cannot check the result of append/);
  expect([(await batch.commit()).length, await counters.get("count")]).toEqual([2, 9]);
  await db.bucket("b").batch().increment("count", -8).append("count", "0").commit();
  expect(await db.bucket("b").get("count")).toBe(10);
});

describe("setPath", () => {
  const User = z.object({
    blocked: z.boolean(),
    note: z.string().nullish(),
    home: Place,
    list: z.array(Place),
    loose: z.looseObject({}),
    scores: z.record(z.string(), z.number()),
    any: z.unknown(),
  });
  const ann = { blocked: false, home: vienna, list: [graz], loose: {}, scores: {}, any: {}, later: {} };
  const users = db.bucket("b", { schema: User });

  test.each(["bloked", "home.cty", "home.zip", "list[0].cty", "later.on"])(
    "refuses %s, which no read shows",
    async (path) => {
      await db.bucket("b").put(path, ann);
      await expect(users.setPath(path, path, true)).rejects.toThrow(/leaves out the field/);
      await expect(db.transaction((tx) => tx.bucket(users).setPath(path, path, null))).rejects.toThrow(/leaves out/);
      expect(await db.bucket("b").get(path)).toEqual(ann);
    },
  );

  test.each([
    ["blocked", true],
    ["note", "new"],
    ["note", null],
    ["home.visits", 1],
    ["list[0].visits", 1],
    ["loose.new", 1],
    ["scores.new", 1],
    ["any.new", 1],
  ])("sets %s to %p", async (path, value) => {
    await db.bucket("b").put(path, ann);
    expect([await users.setPath(path, path, value), await users.path(path, path)]).toEqual([true, value]);
    expect(await db.bucket("b").setPath(path, "bloked", true)).toBe(true);
  });
});
