/** A hint that is built and written in several pieces. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "../../src/core/bytes/crc32.ts";
import { decodeHintHeader, HINT_HEADER_BYTES } from "../../src/engine/wal/segments/hint-format.ts";
import { KIB, put, ShardHarness, testOptions } from "./shard-harness.ts";

test("a hint of over a megabyte is whole, and its keys match their checksum", () => {
  const log = { ...testOptions("").log, segmentBytes: 2048 * KIB };
  using harness = new ShardHarness({ options: { log, replayBytesMax: 16_384 * KIB }, memtableBytes: 16_384 * KIB });
  for (let entry = 0; entry < 50; entry++) {
    harness.run(...Array.from({ length: 200 }, (_, i) => put(`${entry}/${i}`.padEnd(400), "")));
  }
  harness.clock.nowMs += 100;
  harness.settle();

  const directory = join(harness.directory, "shard-0000");
  const path = join(
    directory,
    readdirSync(directory)
      .filter((name) => name.endsWith(".hint"))
      .sort()
      .at(-1),
  );
  const hint = readFileSync(path);
  const { keySectionBytes, keysChecksum } = decodeHintHeader(hint.subarray(0, HINT_HEADER_BYTES), path);
  expect(keySectionBytes).toBeGreaterThan(1024 * KIB);
  expect(crc32(hint.subarray(-keySectionBytes))).toBe(keysChecksum);
});
