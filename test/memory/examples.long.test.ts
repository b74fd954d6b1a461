/**
 * Runs the largest example of every command, route and request, and checks its claim (claims.ts). It compares counts of
 * bytes: those that the nodes allocate, those that they charge to the pool, and those of the request and the reply.
 * EDB_MEMORY_FIGURES=1 prints them.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import type { Argument } from "../../src/cli/resp/request.ts";
import { bytes, connect } from "../../src/client.ts";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { JOBS_MAX } from "../../src/wire/queue-format.ts";
import { BinaryClient } from "../server/binary/binary-client.ts";
import { until } from "../until.ts";
import { breachesOf, type Claim, claimed } from "./claims.ts";
import { COMMAND_EXAMPLES, EMPTYING_EXAMPLES, subjectOf } from "./command-examples.ts";
import { CountingClient, httpRequest, type Send } from "./counting-clients.ts";
import { MeasuredNodes } from "./measured-nodes.ts";
import {
  requestExamples,
  type RouteExample,
  routeExamples,
  routeUrl,
  SEARCHABLE_EXAMPLES,
  SEARCHABLE_INDEX,
} from "./port-examples.ts";
import {
  argumentsFor,
  JOB_BUCKET,
  LONG,
  MANY,
  SCRIPT,
  type Shape,
  storingCollections,
  storingStrings,
  WIDE,
} from "./stored-data.ts";
import { SCALE } from "../scale.ts";

const CLAIMS: readonly Claim[] = ["control", "small", "read", "work", "take"];
const IDLE_MS = 1000;
const IDLE_BYTES_MAX = 256 * 1024;
const PRINTS_FIGURES = process.env["EDB_MEMORY_FIGURES"] === "1";
const nodes = new MeasuredNodes();
const words = (text: string): string[] => text.split(" ");

beforeAll(async () => {
  await nodes.start();
  for (const shape of [WIDE, MANY]) {
    const { bucket } = shape;
    const vector = shape === WIDE ? " $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2" : "";
    const index = words(`FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC${vector}`);
    await nodes.run(words(`BUCKET CREATE ${bucket} PLACEMENT single HISTORY 1h CHANGES 1h`), ["USE", bucket], index);
    shape.since = await watchToken(bucket);
    await nodes.run(["USE", bucket], ...storingStrings(shape), ...storingCollections(shape));
  }
  const long = ["SET", "long", LONG];
  await nodes.run(words("USE wide"), long);
  for (const kind of ["spread PLACEMENT spread", "quorum CONSISTENCY quorum REPLICAS 2"]) {
    await nodes.run(words(`BUCKET CREATE ${kind}`), ["USE", words(kind)[0]], ...storingStrings(WIDE), long);
  }
  const records = [...WIDE.keys.map((key, i) => ["ADD", key, WIDE.values[i]]), ["ADD", "long", LONG]];
  await nodes.run(words("BUCKET CREATE ledger INTEGRITY ledger BATCH 10"), words("USE ledger"), ...records);
  await storeJobs();
  // No flush or compaction is then under way while the examples that only read are measured.
  for (const node of nodes.nodes) {
    using client = await CountingClient.open(node.clientAddress);
    await client.commands(["FLUSH"], ["MERGE"])();
  }
  // The shards read their new log entries once more when they are idle.
  await until(async () => {
    const before = allocatedBytes();
    await Bun.sleep(IDLE_MS);
    return allocatedBytes() - before < IDLE_BYTES_MAX;
  });
});

afterAll(() => nodes.stop());

async function storeJobs(): Promise<void> {
  await using db = await connect({ nodes: [nodes.nodes[0].clientAddress] });
  for (const { bucket, values } of [WIDE, MANY]) {
    const queue = db.queue(bucket, { bucket: JOB_BUCKET, codec: bytes });
    await Promise.all(values.slice(0, JOBS_MAX).map((value) => queue.add(Buffer.from(value))));
    await queue.add(LONG, { id: "long" });
  }
  const failed = db.queue("failed", { bucket: JOB_BUCKET, codec: bytes, attempts: 1 });
  const ids = [WIDE, MANY].flatMap(({ keys }) => [`retry ${keys.length}`, `remove ${keys.length}`]);
  for (const id of ids) await failed.add(LONG, { id });
  await using _worker = failed.work(() => Promise.reject(new Error("failed")), { onError: () => undefined });
  await until(async () => (await failed.counts()).failed === ids.length);
}

async function watchToken(bucket: string): Promise<string> {
  const client = await BinaryClient.open(Number(nodes.nodes[0].clientAddress.split(":")[1]));
  const watch = { key: new Uint8Array(0), isPrefix: true, since: null, withPrevious: false, credits: 1 };
  const { token } = await client.call({ type: "watch", deadlineMs: 0, bucket, ...watch });
  client.close();
  return token;
}

// ── the ways to run an example ──

interface Way {
  readonly name: string;
  readonly usesFollower?: boolean;
  /** A bucket with the strings of the wide shape, in place of that shape's own. */
  readonly bucket?: string;
  wrap?(command: Argument[]): Argument[][];
  /** The error of a command that cannot run in this way. */
  readonly refusal?: RegExp;
}

const DIRECT: Way = { name: "directly" };
const FOLLOWER: Way = { name: "through a follower", usesFollower: true };
const MULTI: Way = {
  name: "in MULTI",
  wrap: (command) => [["MULTI"], command, ["EXEC"]],
  refusal: /not allowed/,
};
const SCRIPTED: Way = {
  name: "in a script",
  wrap: (command) => [["EVAL", "return redis.call(unpack(ARGV))", "0", ...command]],
  refusal: /not allowed/,
};
const SPREAD: Way = { name: "over shards", bucket: "spread" };
const QUORUM: Way = { name: "in a quorum bucket", bucket: "quorum", refusal: /quorum bucket/ };

/**
 * A read of strings runs in every way. The commands on collections share their code for all ways, so a read of them
 * takes one further way. Writes cost the most, so only one in three does.
 */
function runsOf(claim: Claim, example: string): (readonly [Shape, Way])[] {
  if (claim === "control") return [[WIDE, DIRECT]];
  const { row } = subjectOf(example);
  const needsOwnBucket = /\b(hash|list|set|zset|stream|ledger|docs|FT|VERSIONS)\b|\$bucket|\$dump/.test(example);
  const wrapped = /BEGIN|MULTI/.test(example) ? [] : [MULTI, SCRIPTED];
  const ways = [FOLLOWER, ...wrapped, ...(needsOwnBucket || row.collection ? [] : [SPREAD, QUORUM])];
  const shapes = /long|ledger|\$range/.test(example) ? [WIDE] : [WIDE, MANY];
  const isCheap = claim === "small" || claim === "read";
  const turn = Bun.hash.crc32(example);
  const one = isCheap || (turn >>> 16) % 3 === 0 ? [ways[turn % ways.length]] : [];
  const chosen = isCheap && row.collection === undefined ? ways : one;
  return [
    ...(isCheap ? shapes : shapes.slice(-1)).map((shape) => [shape, DIRECT] as const),
    ...chosen.map((way) => [WIDE, way] as const),
  ];
}

async function nodeFor(shape: Shape, way: Way): Promise<number> {
  const leader = await nodes.leaderOf(way.bucket ?? shape.bucket);
  return way.usesFollower === true ? 1 - leader : leader;
}

/** Returns what is wrong. */
async function check(claim: Claim, name: string, way: Way, node: number, send: Send): Promise<string[]> {
  await nodes.settle();
  const measured = await nodes.measure(node, send, claim === "read");
  const { start: _, error, ...counts } = measured;
  if (PRINTS_FIGURES) console.log(claim, name, way.name, JSON.stringify(counts));
  const isExcused = error === null || claim === "control" || way.refusal?.test(error) === true;
  const breaches = isExcused
    ? breachesOf(`${name} ${way.name}`, error === null ? claim : "control", measured)
    : [error.slice(0, 200)];
  return breaches.map((breach) => `${name} ${way.name}: ${breach}`);
}

// ── commands ──

let freshCount = 0;

/** Except at full scale, only every fourth of the costly examples runs. */
function examplesOf(claim: Claim): readonly string[] {
  const runsAll = SCALE === "full" || claim === "control" || claim === "small";
  return COMMAND_EXAMPLES[claim].filter((_, at) => runsAll || at % 4 === 0);
}

/** The arguments for a word of an example. */
async function argumentsOf(word: string, shape: Shape): Promise<Argument[]> {
  if (word === "$sha") return [Bun.SHA1.hash(SCRIPT, "hex")];
  if (word === "$fresh") return [`fresh:${freshCount++}`];
  if (word === "$dump") return [await dumpOf(shape)];
  if (word === "$pin") return [/\w{16}-\d+/.exec(await nodes.run(words("BACKUP PIN 60000")))[0]];
  if (word === "$bucketId") return [/\bid\r\n:(\d+)/.exec(await nodes.run(["BUCKET", "INFO", shape.bucket]))[1]];
  if (word === "$bucketShard") return [String(await nodes.shardOf(shape.bucket))];
  return argumentsFor(word, shape);
}

async function dumpOf({ bucket }: Shape): Promise<Uint8Array> {
  const redis = new Redis(nodes.nodes[0].clientAddress);
  await redis.call("USE", bucket);
  return await redis.dumpBuffer("hash").finally(() => redis.disconnect());
}

async function checkCommand(claim: Claim, example: string, shape: Shape, way: Way): Promise<string[]> {
  const name = `${example} (${shape.bucket})`;
  const node = await nodeFor(shape, way);
  using client = await CountingClient.open(nodes.nodes[node].clientAddress);
  const commands: Argument[][] = [];
  for (const text of [`USE ${way.bucket ?? shape.bucket}`, ...example.split("; ")]) {
    commands.push((await Promise.all(words(text).map((word) => argumentsOf(word, shape)))).flat());
  }
  const subject = commands.pop();
  const { error } = await client.commands(...commands)();
  if (error !== null) return way.refusal?.test(error) === true ? [] : [`${name} ${way.name}: prepared with ${error}`];
  return await check(claim, name, way, node, client.commands(...(way.wrap?.(subject) ?? [subject])));
}

// ── routes and requests ──

async function checkPorts(claim: Claim, shape: Shape, way: Way): Promise<string[]> {
  const breaches: string[] = [];
  const node = await nodeFor(shape, way);
  const { httpAddress, clientAddress } = nodes.nodes[node];
  for (const example of routeExamples(shape)[claim] ?? []) {
    const [route, , body] = example;
    const url = routeUrl(httpAddress, shape.bucket, example);
    const send = httpRequest(words(route)[0], url, body);
    if (shape === MANY && /\/keys\/long/.test(url)) continue;
    breaches.push(...(await check(claim, `${route} (${shape.bucket})`, way, node, send)));
  }
  for (const requests of requestExamples(shape)[claim] ?? []) {
    using client = await CountingClient.openBinary(clientAddress);
    for (const request of requests.slice(0, -1)) expect((await client.request(request)()).error).toBeNull();
    const last = requests.at(-1);
    const name = `${last.isAtomic === true ? "atomic " : ""}${last.type}${last.type === "operation" ? ` ${last.operation.type}` : ""} (${shape.bucket})`;
    breaches.push(...(await check(claim, name, way, node, client.request(last))));
  }
  return breaches;
}

for (const claim of CLAIMS) {
  test(`the commands with the claim "${claim}" keep it`, async () => {
    // Only reads need the past, and keeping it would make all compactions slow.
    for (const { bucket } of claim === "work" ? [WIDE, MANY] : [])
      await nodes.run(words(`BUCKET ALTER ${bucket} HISTORY 0 CHANGES 0`));
    const breaches: string[] = [];
    for (const example of examplesOf(claim)) {
      for (const [shape, way] of runsOf(claim, example))
        breaches.push(...(await checkCommand(claim, example, shape, way)));
    }
    expect(breaches).toEqual([]);
  }, 600_000);

  test(`the routes and requests with the claim "${claim}" keep it`, async () => {
    const breaches = await checkPorts(claim, WIDE, DIRECT);
    if (claim !== "control") breaches.push(...(await checkPorts(claim, MANY, DIRECT)));
    if (claim === "read") breaches.push(...(await checkPorts(claim, WIDE, FOLLOWER)));
    expect(breaches).toEqual([]);
  });
}

test("writing and searching a searchable text keep their claims", async () => {
  const bucket = "texts";
  await nodes.run(words(`BUCKET CREATE ${bucket} PLACEMENT single`));
  const node = await nodes.leaderOf(bucket);
  const request = (example: RouteExample): Send =>
    httpRequest(words(example[0])[0], routeUrl(nodes.nodes[node].httpAddress, bucket, example), example[2]);
  expect((await request(SEARCHABLE_INDEX)()).error).toBeNull();
  await until(async () => (await request(SEARCHABLE_EXAMPLES.read[0])()).error === null);
  for (const [claim, example] of claimed(SEARCHABLE_EXAMPLES))
    expect(await check(claim, `searchable ${example[0]}`, DIRECT, node, request(example))).toEqual([]);
});

test("the commands that empty buckets keep their claim", async () => {
  for (const [claim, example] of claimed(EMPTYING_EXAMPLES))
    expect(await checkCommand(claim, example, MANY, DIRECT)).toEqual([]);
});
