/** Released segments are kept for reuse only while the shard is being written. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { unfinishedPath } from "../../src/engine/wal/log-files.ts";
import { KIB, put, ShardHarness } from "./shard-harness.ts";

test.each(["a pause", "a stop"])("spare segments are deleted after %s", (event) => {
  using harness = new ShardHarness({ memtableBytes: 4096 * KIB });
  const spares = () =>
    readdirSync(join(harness.directory, "shard-0000")).filter((name) => name.endsWith(unfinishedPath("")));
  for (let i = 0; i < 12; i++) harness.run(put("k", "v".repeat(100 * KIB)));
  harness.release(harness.lastIndex);
  harness.maintain("flush");
  harness.settle();
  expect(spares()).not.toEqual([]);
  if (event === "a stop") harness.stop();
  // The shard must ask for the turns by itself.
  for (let i = 0; i < 5 && !harness.shard.stopped && harness.shard.idleMs < 60_000; i++) {
    harness.clock.nowMs += harness.shard.idleMs;
    harness.shard.turn();
    harness.settle();
  }
  expect(spares()).toEqual([]);
});
