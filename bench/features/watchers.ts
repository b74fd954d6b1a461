/**
 * What 1,000 watchers on 1,000 prefixes add to a node's processor time for a SET: medians of alternating rounds of
 * redis-benchmark. Each round lasts until the watchers have got all their events. They only count them, unless
 * `--client` is given: on a machine with few cores the work of real clients also slows the node.
 *
 *   bun bench/features/watchers.ts [--depth 16] [--requests 48000] [--rounds 7] [--client]
 */
import { createConnection } from "node:net";
import { parseArgs } from "node:util";
import { bytes, connect } from "../../src/client.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { crc32Range } from "../../src/core/bytes/crc32.ts";
import { BINARY_MAGIC, BinaryFrameReader } from "../../src/wire/binary-format.ts";
import { ReplyType } from "../../src/wire/binary-reply-format.ts";
import { PackReader } from "../../src/wire/message-pack.ts";
import { frameOf } from "../../test/wire/binary-vectors.ts";
import { processorMicros, untilIdle } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const WATCHER_COUNT = 1000;
const WARM_UP_ROUNDS = 3;
const HELLO = {
  type: "hello",
  versionMin: 1,
  versionMax: 1,
  clientName: "bench",
  clientVersion: "",
  credentials: null,
  compression: [],
  watchesTopology: false,
} as const;
const { values } = parseArgs({
  options: {
    depth: { type: "string", default: "16" },
    requests: { type: "string", default: "48000" },
    rounds: { type: "string", default: "7" },
    client: { type: "boolean", default: false },
  },
});
const [depth, requests] = [Number(values.depth), Number(values.requests)];
/** Of the watched keys, all begin with "w". */
const CASES = [
  { name: "without `changes`", database: 1, letter: "n" },
  { name: "no watchers", database: 2, letter: "n" },
  { name: "none matches", database: 3, letter: "n" },
  { name: "one matches", database: 3, letter: "w" },
];

using node = await startNodes();
await using db = await connect({ nodes: [`127.0.0.1:${node.ports[0]}`] });
for (const name of ["2", "3"]) await db.buckets.alter(name, { changes: true });
let missingCount = 0;
const prefixes = Array.from({ length: WATCHER_COUNT }, (_, i) => `w${String(i).padStart(12, "0")}/`);
if (values.client) await Promise.all(prefixes.map(watchByClient));
else await watchAndCount();

function watchByClient(prefix: string): Promise<string> {
  const watch = db.bucket("3", { codec: bytes }).watch({ prefix });
  void (async () => {
    for await (const _ of watch) missingCount -= 1;
  })();
  return watch.ready;
}

async function watchAndCount(): Promise<void> {
  const socket = createConnection(node.ports[0]!, "127.0.0.1").unref();
  const [frames, body] = [new BinaryFrameReader(crc32Range), new PackReader()];
  const begun = new Set<number>();
  socket.on("data", (chunk: Buffer) => {
    frames.feed(chunk);
    for (let frame = frames.next(); frame !== null; frame = frames.next()) {
      if (frame.type === ReplyType.welcome) continue;
      if (frame.type !== ReplyType.changes) throw new Error("a watch has failed");
      begun.add(frame.requestId);
      body.over(frame.body).array(2);
      body.skip();
      missingCount -= body.array(requests);
    }
  });
  const watch = {
    type: "watch",
    deadlineMs: 0,
    bucket: "3",
    isPrefix: true,
    since: null,
    withPrevious: false,
  } as const;
  const asked = prefixes.map((prefix, i) => frameOf(i + 2, { ...watch, key: utf8(prefix), credits: 2 ** 31 }, true));
  socket.write(Buffer.concat([BINARY_MAGIC, frameOf(1, HELLO, true), ...asked]));
  while (begun.size < WATCHER_COUNT) await Bun.sleep(5);
}

async function measure({ database, letter }: (typeof CASES)[number]): Promise<number> {
  const command = `--dbnum ${database} set ${letter}__rand_int__/key ${"x".repeat(100)}`;
  // Otherwise one case would pay for flushing the writes of another.
  await node.command(["FLUSH"]);
  await untilIdle(node.pids);
  const before = processorMicros(node.pids);
  missingCount = letter === "w" ? requests : 0;
  await redisBenchmark(node, { command, requests, depth, keys: WATCHER_COUNT });
  while (missingCount > 0) await Bun.sleep(5);
  return (processorMicros(node.pids) - before) / requests;
}

await takeTurns(CASES, WARM_UP_ROUNDS, measure);
const samples = await takeTurns(CASES, Number(values.rounds), measure);
const printRow = printTable("bucket", "µs", "least", "most", "over no watchers");
for (const [i, micros] of samples.entries()) {
  printRow(
    CASES[i]!.name,
    median(micros),
    Math.min(...micros),
    Math.max(...micros),
    median(micros) - median(samples[1]!),
  );
}
