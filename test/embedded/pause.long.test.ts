/** A pause of the program's thread, as at a breakpoint, makes no outcome unknown. */
import { expect, onTestFinished, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CallDeadline } from "../../src/client/transport/call-deadline.ts";
import { open } from "../../src/embedded.ts";
import { atFullScale } from "../scale.ts";
import { until } from "../until.ts";
import { RealClock } from "../../src/env/real-clock.ts";

/** Returns a function that blocks the thread for one tick of the node, in which its clock advances by six seconds. */
function pauser(): () => void {
  const { monotonicMs } = RealClock.prototype;
  let skippedMs = 0;
  RealClock.prototype.monotonicMs = function () {
    return monotonicMs.call(this) + skippedMs;
  };
  onTestFinished(() => {
    RealClock.prototype.monotonicMs = monotonicMs;
  });
  return () => {
    Bun.sleepSync(30);
    skippedMs += 6_000;
  };
}

async function writeWithPauses(workers: number, pauseCount: number): Promise<void> {
  const path = mkdtempSync(join(tmpdir(), "edb-pause-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const pause = pauser();
  await using db = await open(path, {
    workers,
    shards: 2,
    timeoutMs: 500_000,
    segmentBytes: 1 << 20,
    logLevel: "error",
  });
  await db.buckets.create("b", { placement: "spread" });
  await db.buckets.create("q", { consistency: "quorum", replicas: 1 });
  await db.bucket("q").put("k", 0);
  const b = db.bucket("b");
  const keys = [..."abcdef"];
  const calls = [];
  for (let i = 0; i < pauseCount; i++) {
    const started = [
      b.increment("n"),
      b.update("u", (n = 0) => n + 1),
      keys.reduce((batch, key) => batch.increment(key), b.batch()).commit({ atomic: true }),
      db.transaction((tx) => Promise.all(keys.map((key) => tx.bucket(b).increment(`t${key}`)))),
      db.bucket("q").put("k", i),
      db.bucket("q").get("k"),
      db.buckets.create(`c${i}`, { history: true }),
      db.buckets.alter("b", { changes: 60_000 + i }),
      db.snapshot(),
      b.count(),
    ];
    calls.push(
      ...started.map((call, place) =>
        call.then(
          () => [],
          (error) => `${place}: ${error}`,
        ),
      ),
    );
    for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
    pause();
  }
  expect((await Promise.all(calls)).flat()).toEqual([]);
  expect(new Set(await b.getMany(["n", "u", ...keys, "ta", "tf"]))).toEqual(new Set([pauseCount]));
}

test("calls outlast a pause that is longer than requestTimeoutMs", () => writeWithPauses(1, 2));

test.each([0, ...atFullScale(1)])("calls outlast many pauses with %d workers", (workers) =>
  writeWithPauses(workers, 20),
);

test("a timeout that passed during a pause lets waiting replies arrive first", async () => {
  const deadline = new CallDeadline(1, null);
  const reply = deadline.race(new Promise((resolve) => setTimeout(resolve, 2, "reply")));
  Bun.sleepSync(120);
  expect(await reply).toBe("reply");
  await until(() => deadline.over === "timeout");
});
