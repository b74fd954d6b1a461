/** Queries during a rolling upgrade from the release before shards planned them. */
import { afterEach, expect, test } from "bun:test";
import { dirname, join } from "node:path";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { connect } from "../../../src/client.ts";
import { bytes } from "../../../src/client/codec.ts";
import { Random } from "../../../src/core/random.ts";
import { LONG_CONNECT_TIMEOUTS } from "../../long-timeouts.ts";
import {
  awkwardDocument,
  awkwardQuery,
  INDEXES,
  modelHits,
  parsed,
} from "../../modules/search/query/awkward-documents.ts";
import { newSeed } from "../../seed.ts";
import { isInHistory, unpackBuild } from "../old-build.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";

const RELEASE = "01447cd8";
let cluster: TestCluster | undefined;

afterEach(() => cluster?.stop());

const optionsFor = (node: number) => ({ nodes: [cluster.targets.split(",")[node]], ...LONG_CONNECT_TIMEOUTS });

/** The reads of indexes that the node has sent for its clients. */
async function readsOf(node: number): Promise<number> {
  const client = await cluster.client([node]);
  const info = replyText(await client.command("INFO", "all"));
  client.close();
  return Number(/index_reads:(\d+)/.exec(info)[1]);
}

/**
 * Each page comes through another client than its cursor. This build's client asks the leader, so only the release's
 * clients make a follower answer.
 */
async function compareQueries(oldClient, random: Random, documents: Map<string, unknown>, label: string) {
  await using first = await oldClient.connect(optionsFor(0));
  await using last = await oldClient.connect(optionsFor(2));
  await using current = await connect(optionsFor(1));
  const buckets = [first, last, current].map((db) => db.bucket("docs", { codec: bytes }));
  const readsBefore = [await readsOf(0), await readsOf(2)];
  for (let left = 30; left > 0; left--) {
    const query = { ...awkwardQuery(random), orderBy: random.pick(["s", "n"]), limit: 20 };
    const wanted = modelHits(documents, query);
    const keys = [];
    for (let turn = left, after = null; turn === left || (after !== null && keys.length <= wanted.length); turn++) {
      const page = await buckets[turn % buckets.length].find({ ...query, after });
      keys.push(...page.entries.map(({ key }) => key));
      after = page.cursor;
    }
    expect(keys, label).toEqual(wanted);
    for (const bucket of buckets) expect(await bucket.find(query).count(), label).toBe(wanted.length);
    expect(await buckets[0].find(query).countBy("s"), label).toEqual(await buckets[1].find(query).countBy("s"));
  }
  for (const [at, node] of [0, 2].entries()) expect((await readsOf(node)) - readsBefore[at], label).toBeGreaterThan(20);
}

test.skipIf(!isInHistory(RELEASE))("members of both builds answer queries, whichever of them leads", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  using old = unpackBuild(RELEASE);
  const oldClient = await import(join(dirname(old.main), "client.ts"));
  cluster = await TestCluster.start({ nodes: 3, shards: 1, program: old.main });
  const documents = new Map();
  const unbuilt = Object.entries(INDEXES);
  const writeAndCompare = async (leader: number, label: string) => {
    await cluster.handOver(leader);
    await using db = await connect(optionsFor(0));
    if (documents.size === 0) await db.buckets.create("docs", { placement: "single" });
    const docs = db.bucket("docs", { codec: bytes });
    const written = new Map(Array.from({ length: 150 }, () => [`k${random.below(300)}`, awkwardDocument(random)]));
    await docs.putMany(written);
    for (const [key, value] of written) documents.set(key, parsed(value));
    const [name, definition] = unbuilt.shift();
    await docs.indexes.create(name, definition);
    await compareQueries(oldClient, random, documents, `seed ${seed}, ${label}`);
    for (const index of await docs.indexes.list()) expect((await docs.indexes.verify(index.name)).ok).toBe(true);
  };
  await cluster.replace(0, MAIN);
  await writeAndCompare(2, "the release leads");
  await writeAndCompare(0, "this build leads");
  for (const node of [1, 2]) await cluster.replace(node, MAIN);
  await writeAndCompare(2, "all are upgraded");
});
