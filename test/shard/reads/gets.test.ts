/** A request `gets` answers every key as a single read does. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { WantedKey } from "../../../src/bridge/gets-format.ts";
import { GETS_MAX } from "../../../src/engine/memtable/memtable-set.ts";
import { ShardGets } from "../../../src/cluster/reads/shard-gets.ts";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { murmur3 } from "../../../src/core/bytes/murmur3.ts";
import { UNCHARGED } from "../../../src/core/memory-pool.ts";
import { Random } from "../../../src/core/random.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { parsedCall } from "../../../src/server/binary/calls.ts";
import { HOT_AND_COLD, separated } from "../store/separation-kit.ts";
import { BUCKET, command, KIB, put, ShardHarness, START_MS, testOptions } from "../shard-harness.ts";

const get = (key, metadataOnly = false) => ({ type: "get", bucket: BUCKET, key: utf8(key), metadataOnly });
const said = (result) =>
  result.kind === "stamped"
    ? { ...result, value: text(result.value) }
    : result.kind === "version"
      ? [text(result.value), result.valueBytes, result.expiryMs]
      : (result.code ?? result.kind);

function together(harness, reads, minIndex = 0) {
  const answers = [];
  const gets = new ShardGets();
  const keys = new ByteWriter();
  for (const [i, { type, bucket, key, metadataOnly }] of reads.entries()) {
    gets.add({ resolve: (tag, result) => (answers[tag] = said(result)) }, i, { account: UNCHARGED, sequence: i });
    WantedKey.encode(
      murmur3(key, 0, key.length, bucket),
      { bucket, metadataOnly, isStamped: type === "stamped", key: rangeOf(key) },
      UNCHARGED.freeBytes,
      keys,
    );
  }
  harness.replies = [];
  harness.send({ type: "gets", requestId: 0, minIndex, nowMs: 0, keys: keys.copy() });
  harness.shard.turn();
  for (const { bytes, tail } of harness.ofType("values")) gets.resolve(0, { kind: "bytes", bytes, tail });
  return answers;
}

const { tree } = testOptions("");
test.each([
  ["mapped tables", {}],
  ["compressed tables", { tree: { ...tree, compression: "zstd" } }],
  ["separate values", separated(HOT_AND_COLD)],
])("values, tombstones and expired keys in memtables and %s", (_, options) => {
  using harness = new ShardHarness({ options });
  const random = new Random(1);
  const key = () => `key ${random.below(200)}`;
  for (let round = 0; round < 12; round++) {
    const value = () => `${round}.`.repeat(random.below(100));
    const expiryMs = () => (random.chance(0.3) ? START_MS + random.between(1, 20) : 0);
    const write = () =>
      random.chance(0.2) ? command(CommandType.delete, key()) : put(key(), value(), { expiryMs: expiryMs() });
    harness.run(...Array.from({ length: 60 }, write));
    if (round % 2 === 0) harness.maintain("flush");
    harness.clock.nowMs += 1;
    const reads = Array.from({ length: GETS_MAX }, () => ({
      ...get(key(), random.chance(0.2)),
      type: random.chance(0.3) ? "stamped" : "get",
    }));
    expect(together(harness, reads)).toEqual(reads.map((read) => said(harness.read(read))));
  }
});

test("long values leave in several parts, all as of the awaited entry", () => {
  using harness = new ShardHarness({ memtableBytes: 1024 * KIB });
  const long = "x".repeat(100 * KIB);
  const index = harness.append([put("a", long), put("b", "1")]);
  harness.append([put("b", "2")]);
  const answers = together(harness, [get("a"), get("b"), get("a"), get("b")], index);
  expect(answers.map(([value]) => value)).toEqual([long, "1", long, "1"]);
  expect(harness.ofType("values").map(({ isLast }) => isLast)).toEqual([false, false, true]);
});

test("a long value that several reads in a row want is sent once", () => {
  using harness = new ShardHarness({ memtableBytes: 1024 * KIB });
  harness.run(put("a", "x".repeat(100 * KIB)), put("b", "y".repeat(100 * KIB)));
  const stamped = { ...get("b"), type: "stamped" };
  const reads = [get("a"), get("a"), get("a"), get("b"), stamped, stamped, { ...stamped, metadataOnly: true }];
  const expected = reads.map((read) => said(harness.read(read)));
  expect(together(harness, reads)).toEqual(expected);
  expect(harness.ofType("values").map(({ tail }) => tail.length / KIB)).toEqual([100, 100, 0, 0]);
  expect(harness.ofType("values").map(({ bytes }) => Math.floor(bytes.length / KIB))).toEqual([0, 0, 100, 0]);
});

test("a damaged table fails only the keys that need it", () => {
  using harness = new ShardHarness();
  harness.run(put("a", "fragile"));
  harness.maintain("flush");
  harness.run(put("b", "2"));
  const directory = join(harness.directory, "shard-0000");
  const path = join(
    directory,
    readdirSync(directory).find((name) => name.endsWith(".sst")),
  );
  const bytes = readFileSync(path);
  bytes[bytes.indexOf("fragile")] ^= 1;
  writeFileSync(path, bytes);
  // The first request finds the damage, the second finds the table quarantined.
  for (let i = 0; i < 2; i++)
    expect(together(harness, [get("b"), get("a"), get("c")])).toEqual([["2", 1, 0], "CORRUPTION", "nil"]);
});

test("a query on a long value is answered at the shard, and a short value is sent whole", () => {
  using harness = new ShardHarness({ memtableBytes: 1024 * KIB });
  harness.run(put("long", `${"x".repeat(100 * KIB)}end`), put("short", "the end"));
  harness.maintain("flush");
  const call = { type: "call", key: utf8(""), name: "getrange", arguments: [utf8("-3"), utf8("-1")] } as const;
  const query = parsedCall(call).encoded;
  const results = [{ kind: "bytes", bytes: utf8("end") }];
  expect(harness.read({ ...get("long"), query })).toEqual({ kind: "results", results });
  expect(said(harness.read({ ...get("short"), query }))).toEqual(["the end", 7, 0]);
});
