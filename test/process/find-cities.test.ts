/** Queries of real data on three nodes with four shards, whose indexes were built during writes and a failover. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { connect, type Database, DuplicateError, is } from "../../src/client.ts";
import { Random } from "../../src/core/random.ts";
import { newSeed } from "../seed.ts";
import { TestCluster } from "./test-cluster.ts";
import { OUTSIDE_FILES } from "../outside-files.ts";
import { SCALE } from "../scale.ts";

const CITIES = OUTSIDE_FILES.cities;
const LOADED_TOGETHER = 2000;
const QUERY_COUNT = SCALE === "full" ? 1000 : 100;
const TIMEOUT_MS = 720_000;

let cluster: TestCluster;
let database: Database;
const connected = () => connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 4 });
  database = await connected();
});
afterAll(async () => {
  await database.close();
  await cluster.stop();
});

const PLAIN = { ß: "ss", æ: "ae", œ: "oe", þ: "th", ø: "o", ł: "l", đ: "d", ð: "d", ħ: "h", ı: "i" };

/** The words of a name by the Unicode data of the runtime. */
function wordsOf(name: string): string[] {
  const bare = name
    .normalize("NFKD")
    .toLowerCase()
    .replace(/[\p{M}\p{Cf}]/gu, "");
  const plain = bare.replace(/[^ -~]/g, (letter) => PLAIN[letter] ?? letter);
  return plain.split(/[^\p{L}\p{N}]|[\u02b9-\u02bf]/u).filter(Boolean);
}

/** Pipelined SETs take half the processor time of `putMany`. */
async function load(model: ReadonlyMap<string, unknown>): Promise<void> {
  using client = await cluster.client([0]);
  await client.command("USE", "cities");
  const pairs = [...model];
  for (let from = 0; from < pairs.length; from += LOADED_TOGETHER) {
    const part = pairs.slice(from, from + LOADED_TOGETHER);
    await Promise.all(
      part.map(async ([key, city]) => {
        const reply = await client.command("SET", key, JSON.stringify(city));
        // An election may refuse a SET or leave it in doubt. The client of the database tries until it succeeds.
        if (reply.kind === "error") await database.bucket("cities").put(key, city);
      }),
    );
  }
}

/** A query near a city, and the same as a function of a city and its words, each of which follows a space. */
function queryNear(city, random: Random) {
  const { country, admin, population, lat } = city;
  const start = [...city.name].slice(0, 3).join("");
  const search = city.name.toUpperCase().replace(/\S+/g, (word) => word.slice(0, random.between(3, 5)));
  const terms = wordsOf(search);
  const starts = terms.map((term) => ` ${term}`);
  const hasTerms = (_, words) => terms.length > 0 && starts.every((one) => words.includes(one));
  return random.pick([
    [{ where: { name: is({ search }) }, orderBy: terms[0]?.length > 2 ? "population" : undefined }, hasTerms],
    [
      { where: { country: is({ in: [country, "AT"] }) }, orderBy: "population" },
      (one) => one.country === country || one.country === "AT",
    ],
    [
      { where: { country, population: is({ gte: population }) }, orderBy: "population" },
      (one) => one.country === country && one.population >= population,
    ],
    [
      { where: { country: is({ in: [country, "AT"] }), population } },
      (one) => [country, "AT"].includes(one.country) && one.population === population,
    ],
    [
      { where: { country, admin, population: is({ lt: population }) }, orderBy: "lon" },
      (one) => one.country === country && one.admin === admin && one.population < population,
    ],
    [
      { where: { lat: is({ gt: lat - 0.05, lte: lat }) }, orderBy: "lat" },
      (one) => one.lat > lat - 0.05 && one.lat <= lat,
    ],
    [
      { where: { name: is({ startsWith: start }), $not: { country } } },
      (one) => one.name.startsWith(start) && one.country !== country,
    ],
  ]);
}

test.skipIf(!existsSync(CITIES))(
  "random queries equal a filter over all records",
  async () => {
    const seed = newSeed();
    const random = new Random(seed);
    const lines = Buffer.from(Bun.gunzipSync(readFileSync(CITIES)))
      .toString()
      .trim()
      .split("\n")
      .filter((_, i) => SCALE === "full" || i % 10 === 0);
    const model = new Map(lines.map((line) => JSON.parse(line)).map((city) => [String(city.id), city]));
    const keys = [...model.keys()];
    await database.buckets.create("cities");
    const cities = database.bucket("cities");
    await load(model);

    let isBuilt = false;
    const writers = Array.from({ length: 8 }, async (_, writer) => {
      while (!isBuilt) {
        const key = keys[8 * random.below(keys.length >> 3) + writer];
        const city = model.get(random.pick(keys));
        await (city === undefined || random.chance(0.2)
          ? cities.delete(key).then(() => model.delete(key))
          : cities.put(key, city).then(() => model.set(key, city)));
      }
    });
    const indexes = {
      byCountry: { country: "string", population: "number" },
      byLat: { lat: "number" },
      byName: { name: "string" },
      byWords: { name: "words" },
    };
    const victim = await cluster.leader(0);
    for (const [name, fields] of Object.entries(indexes)) await cities.indexes.create(name, { fields, wait: false });
    expect((await cities.indexes.list()).at(-1).state).toBe("building");
    await cluster.kill(victim);
    for (const [name, fields] of Object.entries(indexes)) await cities.indexes.create(name, { fields });
    await cluster.restart(victim);
    isBuilt = true;
    await Promise.all(writers);
    await cluster.handOver(victim);

    const all = [...model];
    const values = [...model.values()];
    const words = values.map(({ name }) => ` ${wordsOf(name).join(" ")}`);
    for (let count = 0; count < QUERY_COUNT; count++) {
      const [options, isWanted] = queryNear(random.pick(all)[1], random);
      const query = { ...options, reverse: random.chance(0.5) };
      const expected = all.filter((_, i) => isWanted(values[i], words[i]));
      const limit = query.orderBy === undefined ? undefined : random.pick([1, 20, 300]);
      const found = await Array.fromAsync(cities.find({ ...query, limit }));
      const said = `seed ${seed}: ${JSON.stringify(query)}`;
      if (query.orderBy !== undefined) {
        expected.sort(([a, one], [b, other]) => one[query.orderBy] - other[query.orderBy] || (a < b ? -1 : 1));
        if (query.reverse) expected.reverse();
      }
      const pairs = found.map(({ key, value }) => [key, value]);
      if (limit === undefined) expect(new Map(pairs), said).toEqual(new Map(expected));
      expect(limit === undefined ? pairs.length : pairs, said).toEqual(
        limit === undefined ? expected.length : expected.slice(0, limit),
      );
      if (count % 10 === 0) expect(await cities.find(query).count(), said).toBe(expected.length);
    }
    const byCountry = Map.groupBy(model.values(), ({ country }) => country);
    expect(await cities.find({}).countBy("country")).toEqual(
      new Map([...byCountry].map(([name, list]) => [name, list.length])),
    );
    expect(await cities.indexes.verify("byCountry")).toMatchObject({ ok: true, entries: model.size });
  },
  TIMEOUT_MS,
);

test("of 100 clients that race for one unique value, one wins", async () => {
  await database.buckets.create("users", { placement: "single" });
  await database.bucket("users").indexes.create("byMail", { fields: { mail: "string" }, unique: true });
  const clients = await Promise.all(Array.from({ length: 100 }, connected));
  const outcomes = await Promise.allSettled(
    clients.map((client, n) => client.bucket("users").put(`user${n}`, { mail: "a@example.org" })),
  );
  await Promise.all(clients.map((client) => client.close()));
  expect(outcomes.filter(({ reason }) => reason instanceof DuplicateError)).toHaveLength(99);
  expect(await database.bucket("users").count()).toBe(1);
});
