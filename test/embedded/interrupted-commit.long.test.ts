/** A copy of a directory between two turns is what a `kill -9` would leave then. */
import { expect, test } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { serve } from "../cli/import/served-database.ts";

/** The lease of a lock follows from `requestTimeoutMs`, and is much longer than a read may wait. */
const OPTIONS = { shards: 2, workers: 0, segmentBytes: 1 << 20, requestTimeoutMs: 60_000, timeoutMs: 5_000 };
const KEYS = [..."abcdef"];

test("after a crash in a commit, getSync sees all of it or nothing, and does not wait for a lease", async () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "live");
  await using server = await serve({ ...OPTIONS, path });
  const copies: string[] = [];
  const commit = server.ask("MSET", ...KEYS.flatMap((key) => [key, "1"]));
  while (Bun.peek.status(commit) === "pending") {
    await setImmediate();
    copies.push(`${path}-${copies.length}`);
    cpSync(path, copies.at(-1)!, { recursive: true });
  }
  const counts = new Set<number>();
  for (const copy of copies) {
    await using db = await open({ ...OPTIONS, path: copy });
    counts.add(KEYS.filter((key) => db.bucket("0").getSync(key) === 1).length);
  }
  expect([...counts]).toEqual([0, KEYS.length]);
});
