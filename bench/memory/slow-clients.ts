/**
 * How long requests of up to 256 KiB take beside clients that transfer 8 MiB each at 4 Mbit/s, on a node that is planned
 * for 512 MiB. Afterwards the links become fast, and all transfers must end. The exit code is 1 if a bound is missed.
 *
 *   bun bench/memory/slow-clients.ts [TRANSFER…] [--clients 6] [--seconds 8] [--from CHECKOUT]
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import type { Argument } from "../../src/cli/resp/request.ts";
import { CountingClient, httpRequest, type Outcome } from "../../test/memory/counting-clients.ts";
import type { Place } from "../../test/memory/random-loads.ts";
import { type Pace, slowLink } from "../../test/memory/slow-link.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { Observer, SMALL_KEY, SMALL_VALUE } from "./observer.ts";

type Request = (place: Place, number: number) => Promise<Outcome>;

const KIB = 1024;
const MIB = 1024 * KIB;
const PLAN_MIB = 512;
const ANSWER_MS_MAX = 1000;
/** Loopback takes the first 4 MiB of a reply at once, so clients that begin together would measure the processor. */
const START_MS = 50;
const LONG = Buffer.alloc(8 * MIB, "a long value ");
/** Replies over HTTP share equal values, so these clients read different ones. */
const LONG_KEY_COUNT = 12;
const PARTS = Array.from({ length: 128 }, (_, i) => `part:${i}`);
const kib = (count: number): Buffer => LONG.subarray(0, count * KIB);

function commands(...all: readonly Argument[][]): Request {
  return async (place) => {
    using client = await CountingClient.open(place.client);
    return await client.pipeline(all)();
  };
}

function rest(method: string, key: string, body?: Buffer): Request {
  return ({ http }) => httpRequest(method, `http://${http}/v1/buckets/0/keys/${key}`, body)();
}

const TRANSFERS: Readonly<Record<string, Request>> = {
  set: commands(["SET", "upload", LONG]),
  mset: commands(["MSET", ...PARTS.flatMap((key) => [key, kib(64)])]),
  "rest-put": rest("PUT", "upload", LONG),
  get: commands(["GET", "long:0"]),
  mget: commands(["MGET", ...PARTS]),
  pipeline: commands(...PARTS.map((key) => ["GET", key])),
  "rest-get": (place, number) => rest("GET", `long:${number % LONG_KEY_COUNT}`)(place, number),
};

const NEIGHBOURS: Readonly<Record<string, Request>> = {
  "SET 20": commands(["SET", "short", kib(20)]),
  "SET 256": commands(["SET", "medium", kib(256)]),
  GET: commands(["GET", "medium"]),
  GETSET: commands(["GETSET", "medium", kib(256)]),
  MSET: commands(["MSET", ...[..."abcd"].flatMap((key) => [key, kib(64)])]),
  MGET: commands(["MGET", ..."abcd"]),
  MULTI: commands(["MULTI"], ["GET", "medium"], ["EXEC"]),
  EVAL: commands(["EVAL", "return redis.call('GET', KEYS[1])", "1", "medium"]),
  "REST PUT": rest("PUT", "medium", kib(256)),
  "REST GET": rest("GET", "medium"),
};

const text = { type: "string" } as const;
const options = { clients: text, seconds: text, from: text };
const { values, positionals } = parseArgs({ allowPositionals: true, options });
const clientCount = Number(values.clients ?? 6);
const seconds = Number(values.seconds ?? 8);
if (!(clientCount >= 1 && seconds > 0) || positionals.some((name) => !(name in TRANSFERS))) {
  console.error(`--clients and --seconds are positive numbers, and the transfers are ${Object.keys(TRANSFERS)}.`);
  process.exit(2);
}

async function measure(name: string): Promise<boolean> {
  const build = values.from === undefined ? {} : { program: resolve(values.from, "src/main.ts") };
  using nodes = await startNodes({ nodes: 1, shards: 1, flags: ["--memory-bytes", `${PLAN_MIB}MiB`], ...build });
  const direct = { client: `127.0.0.1:${nodes.ports[0]}`, http: nodes.cluster.httpAddressOf(0) };
  await nodes.command(["SET", SMALL_KEY, SMALL_VALUE]);
  for (let i = 0; i < (name === "rest-get" ? LONG_KEY_COUNT : 1); i++)
    await commands(["SET", `long:${i}`, LONG.subarray(i)])(direct, 0);
  for (const request of [TRANSFERS["mset"]!, ...Object.values(NEIGHBOURS)]) await request(direct, 0);
  await using observer = new Observer({ pids: nodes.pids, port: nodes.ports[0]! });
  using links = new DisposableStack();
  const placeWith = async (pace: Pace): Promise<Place> => ({
    client: links.use(await slowLink(direct.client, pace)).address,
    http: links.use(await slowLink(direct.http, pace)).address,
  });
  const pace = { pieceBytes: 25_000, pauseMs: 50 };
  const slow = await placeWith(pace);
  const split = await placeWith({ pieceBytes: 12 * KIB, pauseMs: 2 });
  const transfers = Array.from({ length: clientCount }, (_, i) =>
    Bun.sleep(i * START_MS).then(() => TRANSFERS[name]!(slow, i)),
  );
  const outcomes: Outcome[] = [];
  let slowest = { ms: 0, neighbour: "" };
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; ) {
    for (const [neighbour, request] of Object.entries(NEIGHBOURS)) {
      const beganMs = performance.now();
      outcomes.push(await request(split, 0));
      const ms = performance.now() - beganMs;
      if (ms > slowest.ms) slowest = { ms, neighbour };
    }
  }
  Object.assign(pace, { pieceBytes: MIB, pauseMs: 0 });
  const failures = [...outcomes, ...(await Promise.all(transfers))].filter(({ error }) => error !== null);
  const peakMib = Math.ceil((await observer.take()).peakBytes[0]! / MIB);
  printRow(name, clientCount, slowest.neighbour, slowest.ms, peakMib, failures.length);
  if (failures.length > 0) console.error(`  ${failures[0]!.error}`);
  return slowest.ms < ANSWER_MS_MAX && peakMib <= PLAN_MIB && failures.length === 0;
}

const printRow = printTable("transfer", "clients", "slowest neighbour", "its time, ms", "peak, MiB", "failures");
let exitCode = 0;
for (const name of positionals.length > 0 ? positionals : Object.keys(TRANSFERS))
  if (!(await measure(name))) exitCode = 1;
process.exit(exitCode);
