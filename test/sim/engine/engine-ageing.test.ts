/** The check at the end of a simulated run judges dead versions by the space that they take on disk. */
import { expect, test } from "bun:test";
import { SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { deadDataFault } from "../../../src/sim/engine/engine-ageing.ts";
import { put, ShardHarness, testOptions } from "../../shard/shard-harness.ts";

/** The check takes the keys of users for dead, and all others for live. */
function faultBesideLongValue(compression: "none" | "zstd"): string | null {
  const tree = { ...testOptions("").tree, compression };
  using shard = new ShardHarness({ disk: new MemoryDisk(), directory: "/", options: { tree } });
  shard.run(put("live", "v".repeat(200), { bucket: SYSTEM_BUCKET }), put("dead", "0123456789".repeat(90)));
  shard.maintain("compact");
  return deadDataFault(shard.shard.currentParts!.store.tree);
}

test("a long dead value beside few live bytes is a fault", () => {
  expect(faultBesideLongValue("none")).toMatch(/keep 9\d\d dead bytes/);
});

test("a dead value that is compressed to a few bytes is no fault", () => {
  expect(faultBesideLongValue("zstd")).toBeNull();
});
