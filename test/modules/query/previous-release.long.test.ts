/**
 * Generated queries have the pages, cursors and totals of the previous release, which runs in the same process. That also
 * holds between writes and expiries, in transactions, and for a user who may read only some keys. The cursors are equal
 * texts, so a cursor of each release continues in the other.
 */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { dirname, join } from "node:path";
import { Random } from "../../../src/core/random.ts";
import * as present from "../../../src/embedded.ts";
import { respClient } from "../../cli/import/served-database.ts";
import { movableTime } from "../../held-time.ts";
import { isInHistory, type OldBuild, PREVIOUS_RELEASE, unpackBuild } from "../../process/old-build.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { KINDS, textCondition, WIDE_QUERIES } from "./awkward-documents.ts";
import { shortenStretches } from "./counted-steps.ts";

const KEYS = 200;
const PAGES_MAX = 4;
const ROUNDS_OF_INDEXES = 12;
/** Longer than a test may take, so a key expires only when the test moves the clock. */
const TTL_MS = 600_000;
const GUEST = { user: "guest", password: "a long password" };
const NEW_REFUSAL = "a numeric string, or a sum that no number holds";
const LISTS = [["s", "n"], ["b", { field: "s", reverse: true }], [{ field: "n", reverse: true }]];

const hasRelease = isInHistory(PREVIOUS_RELEASE);
let build: OldBuild;

beforeAll(() => {
  if (hasRelease) build = unpackBuild(PREVIOUS_RELEASE);
});
afterAll(() => build?.[Symbol.dispose]());

function generatedQuery(random: Random, kind: string) {
  const { where, ...options } = KINDS[kind].query(random);
  if (random.chance(kind === "awkward" ? 0.3 : 0.1)) where.$and = [textCondition(random)];
  const orderBy = random.chance(0.2) ? random.pick(LISTS) : options.orderBy;
  const limit = random.pick([1, 7, 50]);
  return { ...options, where: present.trusted(where), orderBy, scan: random.chance(0.5), limit };
}

/** The plan that wins, and the values that it reads, may differ. */
async function pagesOf(bucket, query, offset: number) {
  const pages = [await bucket.find(query)];
  while (pages.length < PAGES_MAX && pages.at(-1).cursor !== null)
    pages.push(await bucket.find({ ...query, after: pages.at(-1).cursor }));
  const { previous } = pages.at(-1);
  if (previous !== null) pages.push(await bucket.find({ ...query, before: previous }));
  pages.push(await bucket.find({ ...query, offset }));
  return pages.map(({ entries, cursor, previous }) => [
    entries.map(({ key, value }) => [key, value]),
    cursor,
    previous,
  ]);
}

/** Each count is asked twice, because the second one takes what the first has remembered. */
async function totalsOf(bucket, query, [by, field]: string[], isInTransaction: boolean) {
  const found = bucket.find(query);
  const counts = [["count"], ["countBy", by]];
  const results = [];
  for (const [name, ...given] of [...counts, ...counts, ["min", field], ["max", field]]) {
    const result = await found[name](...given).catch(codeOf);
    results.push([name, ...given, result instanceof Map ? [...result] : result]);
  }
  // The previous release rounds a bigint. A refusal of this one alone would end a transaction.
  const refused = (cause) => (/cannot add|cannot hold/.test(cause.message) ? NEW_REFUSAL : codeOf(cause));
  if (!isInTransaction) results.push(await found.sum("n").then(Number, refused));
  return results;
}

function wideCounts(bucket): Promise<number[]> {
  return Promise.all(WIDE_QUERIES.map((wide) => bucket.find({ ...wide, where: present.trusted(wide.where) }).count()));
}

/** Takes the found answer for each refused one. Indexes of the previous release do not serve `exists: false`. */
function served(wanted, found) {
  if (wanted === "NO_INDEX") return found;
  return Array.isArray(wanted) ? wanted.map((one, at) => served(one, found?.[at])) : wanted;
}

function codeOf(cause): string {
  if (cause.code === undefined) throw cause;
  return cause.code;
}

/** Gives the ways to read the bucket of one release. Each takes the writes of a transaction, and the reads. */
async function start(release, placement: string, started: AsyncDisposableStack) {
  const db = started.use(await release.open({ path: ":memory:", shards: 3, workers: 0 }));
  await db.buckets.create("docs", { placement });
  const { client: address } = await db.serve({ client: "127.0.0.1:0" });
  const admin = await respClient(address);
  await admin.command("ACL", "SETUSER", GUEST.user, "on", `>${GUEST.password}`, "~k1*", "~k5*", "+@all");
  admin.close();
  const guest = started.use(await release.connect({ nodes: [address], ...GUEST }));
  const bucketOf = (database) => database.bucket("docs", { codec: release.bytes });
  return {
    bucket: bucketOf(db),
    embedded: (_, read) => read(bucketOf(db)),
    guest: (_, read) => read(bucketOf(guest)),
    transaction: (writes, read) =>
      db.transaction(async (tx) => {
        await write(bucketOf(tx), writes);
        return await read(bucketOf(tx));
      }),
  };
}

function write(bucket, writes): Promise<unknown> {
  return Promise.all(
    writes.map(([key, value, expiry]) => (value ? bucket.put(key, value, expiry) : bucket.delete(key))),
  );
}

const ROWS = Object.keys(KINDS).flatMap((kind) => ["single", "spread"].map((placement) => [kind, placement]));

test.skipIf(!hasRelease).each(ROWS)(
  "the queries of %s documents in a %s bucket equal those of the previous release",
  async (kind, placement) => {
    const seed = newSeed();
    const random = new Random(seed + kind.charCodeAt(0) + 100 * placement.charCodeAt(1));
    using _warnings = spyOn(process, "emitWarning").mockReturnValue();
    using _stretches = shortenStretches(random.pick([2, 4, 8]));
    const earlier = (path: string) => import(join(dirname(build.main), path));
    const times = [movableTime(), movableTime((await earlier("env/real-clock.ts")).RealClock)];
    await using started = new AsyncDisposableStack();
    const sides = [
      await start(present, placement, started),
      await start(await earlier("embedded.ts"), placement, started),
    ];
    const both = (call) => Promise.all(sides.map(call));
    const writesOf = (length: number) =>
      Array.from({ length }, () => [
        `k${random.below(KEYS)}`,
        random.chance(0.9) ? KINDS[kind].document(random) : null,
        random.chance(0.2) ? { ttlMs: TTL_MS } : {},
      ]);
    const change = (writes) => both(({ bucket }) => write(bucket, writes));
    let indexes = {};
    const replaceIndexes = async (next) => {
      if (next === indexes) return;
      for (const name of Object.keys(indexes)) await both(({ bucket }) => bucket.indexes.drop(name));
      indexes = next;
      for (const [name, index] of Object.entries(next)) await both(({ bucket }) => bucket.indexes.create(name, index));
    };
    await change(writesOf(2 * KEYS));
    const count = scaled(400);
    let answeredCount = 0;
    for (let round = 0; round < count; round++) {
      if (round % ROUNDS_OF_INDEXES === 0) await replaceIndexes(KINDS[kind].indexes(random));
      const query = generatedQuery(random, kind);
      const offset = random.below(random.pick([5, 100]));
      const fields = [random.pick(["s", "n", "b"]), random.pick(["s", "n"])];
      const compare = async (way: string, writes, read) => {
        const [found, wanted] = await both((side) => side[way](writes, read).catch(codeOf));
        const asked = Bun.inspect({ way, query, offset, indexes: Object.keys(indexes) }, { depth: 6, compact: true });
        const answered = found.at(-1) === NEW_REFUSAL ? wanted.with(-1, NEW_REFUSAL) : wanted;
        const expected = asked.includes("exists: false") ? served(answered, found) : answered;
        expect(found, `seed ${seed}, round ${round}: ${asked}`).toEqual(expected);
        // A refused query has ended the transaction, perhaps only in the previous release.
        if (way === "transaction" && !Array.isArray(wanted)) await change(writes);
        return wanted;
      };
      const way = random.pick(["embedded", "embedded", "guest", "transaction"]);
      const totals = (bucket) => totalsOf(bucket, query, fields, way === "transaction");
      answeredCount += Number(
        Array.isArray(await compare(way, writesOf(2), (bucket) => pagesOf(bucket, query, offset))),
      );
      await compare(way, writesOf(2), totals);
      // The remembered counts have to follow these changes.
      if (random.chance(0.8)) await change(writesOf(3));
      else for (const time of times) time.pass(TTL_MS + 1000);
      await compare("embedded", [], totals);
      await compare("embedded", [], wideCounts);
    }
    expect(answeredCount).toBeGreaterThan(count / 2);
  },
);
