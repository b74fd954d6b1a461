/** A query has the same answer whichever release plans it, and whichever release takes its steps. */
import { expect, test } from "bun:test";
import { bytes, connect } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { KINDS } from "../../modules/query/awkward-documents.ts";
import { MAIN } from "../../program.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { isInHistory, PREVIOUS_RELEASE, unpackBuild } from "../old-build.ts";
import { TestCluster } from "../test-cluster.ts";

/** More than one step reads. */
const DOCUMENT_COUNT = 2500;
const WORDS = ["ant", "antler", "bee", "cat", "dog", "eel", "fox", "gnu"];
const INDEXES = {
  bySN: { fields: { s: "string", n: "number" } },
  byBS: { fields: { b: "boolean", s: "string" } },
  byN: { fields: { n: "number" } },
  byText: { fields: { t: "searchable" } },
};

function documentOf(random: Random): Uint8Array {
  const fields = JSON.parse(new TextDecoder().decode(KINDS.mixed.document(random)));
  const t = `${random.pick(WORDS)} ${random.pick(WORDS)}`;
  // Only the new release refuses some sums of n.
  const m = random.pick([1, 0.1, 1e21, 2 ** 60, [2, 2], "none"]);
  return new TextEncoder().encode(
    JSON.stringify({ ...fields, t, m, ...(random.chance(0.002) && { n: [...Array(300).keys()] }) }),
  );
}

/** Each has an order, or only one index, because the winner of a search may choose the order. */
function queryOf(random: Random) {
  const { where } = KINDS.mixed.query(random);
  const $search = `${random.pick(WORDS)} ${random.pick(WORDS)}`;
  const orderBy = random.pick([["n"], ["s", { field: "n", reverse: true }]]);
  return random.pick([
    { where, scan: true },
    { where, scan: true, orderBy: random.pick(["s", "n"]), reverse: random.chance(0.5) },
    { where, scan: true, orderBy },
    { where: { ...where, $search }, orderBy },
    { where: { $search }, orderBy: random.pick([undefined, "$relevance"]) },
  ]);
}

test.skipIf(!isInHistory(PREVIOUS_RELEASE))("both releases plan queries for the shards of each other", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  using build = unpackBuild(PREVIOUS_RELEASE);
  const cluster = await TestCluster.start({ nodes: 2, founders: 1, shards: 1, workers: 0, program: build.main });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.restart(1, MAIN);
  {
    await using db = await connect({ nodes: [`127.0.0.1:${cluster.clientPorts[1]}`], timeoutMs: 60_000 });
    const bucket = db.bucket("0", { codec: bytes });
    for (const [name, index] of Object.entries(INDEXES)) await bucket.indexes.create(name, index);
    await bucket.putMany(Array.from({ length: DOCUMENT_COUNT }, (_, n) => [`k${n}`, documentOf(random)]));
  }
  const post = async (node: number, path: string, body: object) => {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const reply = await fetch(`http://127.0.0.1:${cluster.httpPorts[node]}/v1/buckets/0/${path}`, request);
    const { index: _index, examined: _examined, ...answer } = await reply.json();
    expect([reply.status, answer], JSON.stringify(body)).toEqual([200, answer]);
    return answer;
  };
  const answersOf = async (node: number, query) => {
    const counted = { where: query.where, scan: query.scan };
    const first = await post(node, "find", { ...query, limit: 30 });
    return [
      first,
      first.cursor && (await post(node, "find", { ...query, limit: 30, after: first.cursor })),
      await post(node, "find", { ...query, limit: 5, offset: 1100 }),
      await post(node, "count", counted),
      await post(node, "count-by", { ...counted, field: "s" }),
      await post(node, "aggregate", { ...counted, function: "sum", field: "m", by: "b" }),
      await post(node, "aggregate", { ...counted, function: "max", field: "n" }),
    ];
  };
  const queries = Array.from({ length: scaled(120) }, () => queryOf(random));
  const wanted = [];
  for (const leader of [0, 1]) {
    await cluster.handOver(leader);
    for (const [at, query] of queries.entries()) {
      for (const node of [0, 1]) {
        const answers = await answersOf(node, query);
        wanted[at] ??= answers;
        expect(answers, `seed ${seed}, node ${node}, leader ${leader}: ${JSON.stringify(query)}`).toEqual(wanted[at]);
      }
    }
  }
});
