/** Totals with several parts, bins and `top`: their results, their refusals, and the values that they read. */
import { expect, spyOn, test } from "bun:test";
import { Feature } from "../../../src/cluster/api/features.ts";
import { MemoryAccount } from "../../../src/core/memory-pool.ts";
import { Random } from "../../../src/core/random.ts";
import { bytes, connect, open } from "../../../src/embedded.ts";
import { numberValue, stringValue } from "../../../src/indexing/value-format.ts";
import { calendarOf, instantOf } from "../../../src/modules/query/totals/calendar.ts";
import { respClient } from "../../cli/import/served-database.ts";
import { unagreed } from "../../cluster/unagreed.ts";
import { longTest, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { counted, limitVisits, shortenStretches } from "./counted-steps.ts";
import { compareRounds, periodOf } from "./totals-model.ts";

const GUEST = { user: "guest", password: "a long password" };

/** The guest may read the keys that begin with k1 or k5. */
async function opened(placement = "spread", hasGuest = false) {
  const stack = new AsyncDisposableStack();
  const db = stack.use(await open({ path: ":memory:", shards: 3, workers: 0 }));
  await db.buckets.create("orders", { placement });
  let guest = null;
  if (hasGuest) {
    const { client: address } = await db.serve({ client: "127.0.0.1:0" });
    const admin = await respClient(address);
    await admin.command("ACL", "SETUSER", GUEST.user, "on", `>${GUEST.password}`, "~k1*", "~k5*", "+@all");
    admin.close();
    guest = stack.use(await connect({ nodes: [address], ...GUEST }));
  }
  const orders = db.bucket("orders");
  /** Stores JSON as it is written, in the keys k0, k1 and so on. */
  const put = (...texts: string[]) =>
    db.bucket("orders", { codec: bytes }).putMany(texts.map((text, at) => [`k${at}`, new TextEncoder().encode(text)]));
  return Object.assign(stack, { db, guest, orders, put, all: () => orders.find({ scan: true }) });
}

const refusal = (call: PromiseLike<unknown>) => call.then(String, ({ code, message }) => `${code} ${message}`);

longTest.each([
  ["single", 2048],
  ["single", 16],
  ["spread", 2048],
  ["spread", 16],
])("generated totals of a %s bucket equal the model, in steps of %d visits", async (placement, visitsMax) => {
  const seed = newSeed();
  using _warnings = spyOn(process, "emitWarning").mockReturnValue();
  using _stretches = shortenStretches(4);
  using _visits = limitVisits(visitsMax);
  await using own = await opened(placement, true);
  await compareRounds(
    own.db,
    own.guest,
    new Random(seed + visitsMax + placement.charCodeAt(1)),
    scaled(120),
    `seed ${seed}`,
  );
});

test("each element of an array belongs to its own group, if both paths pass through it", async () => {
  await using own = await opened();
  const items = [
    { sku: "a", n: 10 },
    { sku: "b", n: 1 },
  ];
  await own.orders.put("k", { items, shop: "s", tags: ["x", "y"], total: 5 });
  const found = await own.all().totals({
    ...Object.fromEntries(
      ["sum", "average", "min", "max"].map((name) => [name, { [name]: "items.n", by: "items.sku" }]),
    ),
    byShop: { sum: "items.n", by: "shop" },
    byTag: { sum: "total", by: "tags" },
  });
  const each = { a: 10, b: 1 };
  expect(Object.values(found).map(Object.fromEntries)).toEqual([each, each, each, each, { s: 11 }, { x: 5, y: 5 }]);
});

longTest("elements stay apart in a long value, and beyond the length that a document lists", async () => {
  await using own = await opened();
  await own.orders.put("k", { items: Array.from({ length: 120_000 }, (_, at) => ({ k: [at % 2, 2], n: at % 2 })) });
  expect([...(await own.all().sum("items.n", { by: "items.k" })).values()]).toEqual([0, 60_000, 60_000]);
});

test("a value of the wrong kind is refused by its key, unless the user may not read it", async () => {
  using _warnings = spyOn(process, "emitWarning").mockReturnValue();
  await using own = await opened("spread", true);
  await own.put('{"s":1,"n":[10,"20",30],"at":"2027-02-29"}', '{"s":1,"n":[1,"n/a",null],"at":0}');
  const parts = [{ sum: "n" }, { average: "n", by: "s" }, { count: true, by: { field: "at", unit: "day" } }];
  for (const fields of [null, { s: "number", n: "number", at: "number" }]) {
    if (fields) await own.orders.indexes.create("index", { fields });
    const ask = (database, part) =>
      database
        .bucket("orders")
        .find({ where: { s: 1 }, scan: true })
        .totals({ part });
    expect(await Promise.all(parts.map((part) => refusal(ask(own.db, part))))).toEqual([
      ...Array(2).fill(expect.stringMatching(/^INVALID_ARGUMENT .*key "k0", \$\.n is the string "20".*--types/)),
      expect.stringMatching(/^INVALID_ARGUMENT .*key "k0", \$\.at is no date/),
    ]);
    expect(await refusal(ask(own.db, { count: true, by: { field: "n", ranges: [5] } }))).toContain("$.n is no number");
    for (const part of parts) await ask(own.guest, part);
  }
});

test("a sum refuses amounts as a spreadsheet shows them, and skips other text", async () => {
  await using own = await opened();
  const sumWith = async (n: string) => {
    await own.put('{"n":1}', JSON.stringify({ n }));
    return own.all().sum("n");
  };
  for (const text of ["1,200.00", "1\u202f200,50 €", "-$5", "19,99", " 1e3 ", ".5"])
    expect(await refusal(sumWith(text))).toContain("cannot add");
  for (const text of ["", "n/a", "2027-01-09", "3 cups", "€", `1${" ".repeat(100_000)}x`])
    expect(await sumWith(text)).toBe(1);
});

test.each([
  [["9007199254740991", "2"], "TOO_LARGE"],
  [["9007199254740991", "2.0", "0e0"], "TOO_LARGE"],
  [["9007199254740991", "1"], 2 ** 53],
  [["9007199254740991", "2", "-4"], 2 ** 53 - 3],
  [["9007199254740991", "1.5", "0.5"], 2 ** 53],
  [["9007199254740993", "-9007199254740991"], 2n],
  [["1000000000000000001", "1e20"], 101n * 10n ** 18n + 1n],
  [["100000000000000000000", "1"], 1e20],
  [["9007199254740993", "0.5"], 2 ** 53 + 2],
  [["1e+21", "1"], 1e21],
])("the sum of %j is %p, from values and from entries", async (numbers, wanted) => {
  await using own = await opened();
  await own.put(...numbers.map((n) => `{"s":1,"n":${n}}`));
  const sum = () =>
    own.orders
      .find({ where: { s: 1 }, scan: true })
      .sum("n")
      .catch(({ code }) => code);
  expect(await sum()).toBe(wanted);
  await own.orders.indexes.create("index", { fields: { s: "number", n: "number" } });
  expect(await counted(sum)).toMatchObject({ value: wanted, lookUpCount: 0 });
});

test("parts that entries can answer read no value, and a count by tags reads none either", async () => {
  await using own = await opened("single");
  await own.orders.indexes.create("byPrice", { fields: { a: "number", kind: "string", price: "number" } });
  await own.orders.indexes.create("byTags", { fields: { b: "number", tags: "number" } });
  await own.orders.indexes.create("byKind", { fields: { kind: "string" } });
  const orderOf = (at) => ({ a: 1, b: 1, kind: `k${at % 2}`, price: at, tags: [at % 3, 3, 4] });
  await own.orders.putMany(Array.from({ length: 600 }, (_, at) => [`k${at}`, orderOf(at)]));
  const counts = { all: { count: true }, kinds: { count: true, by: "kind" } };
  for (const [where, parts] of [
    [{}, counts],
    [
      { a: 1 },
      { ...counts, sum: { sum: "price", by: "kind" }, bins: { count: true, by: { field: "price", ranges: [9] } } },
    ],
    [{ b: 1 }, { tags: { count: true, by: "tags" } }],
  ]) {
    using _visits = limitVisits(16);
    const { steps, lookUpCount } = await counted(() => own.orders.find({ where }).totals(parts));
    // The steps of a scan of the keys would look nothing up either.
    expect([lookUpCount, steps.filter((step) => step.startsWith('[[{"low":"",'))]).toEqual([0, []]);
  }
});

longTest("top takes 200,000 groups, which count as memory of the request, and too many are refused", async () => {
  await using own = await opened();
  const orderOf = (at) => ({
    items: Array.from({ length: 1000 }, (_, i) => ({ id: `${at}-${i}`.padEnd(36), n: at * i })),
  });
  await own.orders.putMany(Array.from({ length: 200 }, (_, at) => [`k${at}`, orderOf(at)]));
  using _visits = limitVisits(256);
  const { keep } = MemoryAccount.prototype;
  let keptBytes = 0;
  using _kept = spyOn(MemoryAccount.prototype, "keep").mockImplementation(function (byteCount) {
    keep.call(this, byteCount);
    keptBytes = Math.max(keptBytes, this.keptBytes);
  });
  const best = { sum: "items.n", by: "items.id", top: 2 };
  expect([...(await own.all().totals({ best })).best.values()]).toEqual([199 * 999, 199 * 998]);
  expect(keptBytes).toBeGreaterThan(30_000_000);
  expect(await refusal(own.all().totals({ best, again: best }))).toMatch(/^TOO_LARGE .*all parts/);
  expect(await refusal(own.all().countBy("items.id"))).toMatch(/^TOO_LARGE .*give top/);
});

test("during an upgrade, only a single plain part is answered", async () => {
  using _feature = unagreed(Feature.querySteps);
  await using own = await opened("spread", true);
  await own.put("{}", '{"g":"a","n":9007199254740993}');
  const ask = (parts) => own.guest.bucket("orders").find({}).totals(parts);
  const sum = { sum: "n", by: "g" };
  expect((await ask({ sum })).sum.get("a")).toBe(9007199254740993n);
  for (const parts of [
    { sum, other: sum },
    { sum: { ...sum, top: 1 } },
    { sum: { ...sum, by: { field: "n", ranges: [1] } } },
  ])
    expect(await refusal(ask(parts))).toContain("upgrade of the cluster is unfinished");
});

// biome-ignore format: a list
const ZONES = [
  "Europe/Vienna", "America/New_York", "America/Sao_Paulo", "America/Havana", "Australia/Lord_Howe", "Asia/Kolkata",
  "Asia/Kathmandu", "Pacific/Chatham", "Pacific/Apia", "America/St_Johns",
];

test.each(ZONES)("the periods of %s are those of Temporal and Intl, in any notation of a date", (timeZone) => {
  const seed = newSeed();
  const random = new Random(seed);
  const format = new Intl.DateTimeFormat("sv", { timeZone });
  for (let left = scaled(2000); left > 0; left--) {
    // Newfoundland set its clocks back across midnight until 2010.
    const newYear = Temporal.ZonedDateTime.from({ year: random.between(2012, 2030), month: 1, day: 1, timeZone });
    const near = random.pick([
      newYear,
      newYear.add({ months: random.below(12) }).getTimeZoneTransition("next") ?? newYear,
    ]);
    const minutes = 15 * random.between(-8, 8) * random.pick([1, 12, 48]);
    const time = near.add({ milliseconds: 60_000 * minutes - random.below(2) });
    const ms = time.epochMilliseconds;
    const shifted = time.withTimeZone(random.pick(["-03:30", "+05:45", "+14:00"])).toString({ timeZoneName: "never" });
    const local = time.toPlainDateTime();
    const texts = [new Date(ms).toISOString(), shifted, shifted.replace("T", " ").replace(/:(..)$/, "$1")];
    if (local.toZonedDateTime(timeZone).equals(time)) texts.push(local.toString());
    const value = random.pick([numberValue(`${ms}`), ...texts.map(stringValue)]);
    const unit = random.pick(["hour", "day", "day", "week", "month", "year"]);
    const calendar = calendarOf({ unit, timeZone });
    const key = JSON.parse(calendar.keyOf(calendar.groupOf(value)));
    const message = `seed ${seed}: the ${unit} of ${value}`;
    if (unit === "day") expect(key.slice(0, 10), message).toBe(format.format(ms));
    if (unit !== "hour") expect(key, message).toBe(periodOf(ms, unit, timeZone).toString({ timeZoneName: "never" }));
    // An hour begins on the full hour, unless the clocks are changed later in it.
    else {
      const change = time.add({ milliseconds: 1 }).getTimeZoneTransition("previous").epochMilliseconds;
      const hourMs = Date.parse(`${local.toString().slice(0, 13)}:00${time.offset}`);
      expect(Date.parse(key), message).toBe(Math.max(hourMs, change));
    }
  }
});

test("a date without a time is that day in every zone, and an impossible date is none", () => {
  const calendar = calendarOf({ unit: "day", timeZone: "America/New_York" });
  expect(calendar.keyOf(calendar.groupOf(stringValue("2027-01-09")))).toBe('"2027-01-09T00:00:00-05:00"');
  for (const text of ["0000-01-01", "0099-12-31T23:59Z", "2028-02-29T00:00:00.123456Z", "9999-12-31T23:59:59.9-23:59"])
    expect(instantOf(stringValue(text)), text).toBe(Date.parse(text));
  for (const text of ["", "2027", "2027-02-29", "2027-04-31", "2027-01-01T24:00Z", "2027-01-01Z", "9/1/2027", "17"])
    expect(instantOf(stringValue(text)), text).toBeNull();
  expect(instantOf(numberValue("1e15"))).toBeNull();
});
