/**
 * The field types `searchable` and `words` side by side in an embedded database: a page of 20 cities, and a count of
 * long texts whose words all match. The figures are medians of alternating rounds.
 *
 *   bun bench/features/search-types.ts FILE
 *
 * The file has gzipped lines of JSON with `id` and `name`.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { Random } from "../../src/core/random.ts";
import { is, open } from "../../src/embedded.ts";
import { untilIdle } from "../support/idle.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const TYPES = ["searchable", "words"] as const;
const SEARCHES = 200;
const ROUNDS = 5;

type Text = { readonly id: number; readonly name: string };

const lines = Buffer.from(Bun.gunzipSync(readFileSync(process.argv[2]!))).toString();
const cities: Text[] = lines
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line));
const longText = Array.from({ length: 250 }, (_, n) => `w${n}`).join(" ");
const directory = mkdtempSync(`${tmpdir()}/envelopedb-bench-`);
using _removed = { [Symbol.dispose]: () => rmSync(directory, { recursive: true }) };
await using database = await open({ path: directory });

async function filled(title: string, texts: readonly Text[]) {
  for (const type of TYPES) {
    await database.buckets.create(`${title}-${type}`);
    const bucket = database.bucket<Text>(`${title}-${type}`);
    await bucket.indexes.create("byName", { fields: { name: type } });
    await bucket.putMany(texts.map((text) => [String(text.id), text] as const));
  }
  return TYPES.map((type) => database.bucket<Text>(`${title}-${type}`));
}

const ofCities = await filled("cities", cities);
const ofLongTexts = await filled(
  "long",
  Array.from({ length: 500 }, (_, id) => ({ id, name: longText })),
);
const page = (bucket: (typeof ofCities)[0], search: string) =>
  bucket.find({ where: { name: is({ search }) }, limit: 20 });
// The first queries start the compactions that the load has deferred, and warm up the compiler.
for (const { name } of cities.slice(0, 3000)) for (const bucket of ofCities) await page(bucket, name.slice(0, 6));
await untilIdle();

const printRow = printTable("microseconds              ", ...TYPES, "ratio");
async function compare(title: string, buckets: typeof ofCities, searches: readonly string[], counts = false) {
  const samples = await takeTurns(buckets, ROUNDS, async (bucket) => {
    const beganMs = performance.now();
    for (const search of searches) await (counts ? page(bucket, search).count() : page(bucket, search));
    return (1000 * (performance.now() - beganMs)) / searches.length;
  });
  const [searchable, words] = samples.map(median) as [number, number];
  printRow(title, searchable, words, searchable / words);
}

const random = new Random(1);
const names = cities.map(({ name }) => name);
const longNames = names.filter((name) => name.includes(" "));
const KINDS: Readonly<Record<string, () => string>> = {
  "one letter": () => random.pick(names).slice(0, 1),
  "three letters": () => random.pick(names).slice(0, 3),
  "a whole name": () => random.pick(names),
  "two terms": () => random.pick(longNames).replace(/^(\S{1,3}).* (\S{1,2}).*/, "$1 $2"),
  "no hit": () => `${random.pick(names).slice(0, 3)}qxz`,
};
for (const [kind, next] of Object.entries(KINDS)) await compare(kind, ofCities, Array.from({ length: SEARCHES }, next));
await compare("a count of 500 long texts", ofLongTexts, ["w"], true);
