/** An embedded database returns the space of dead data, and shows how much there is. */
import { expect, onTestFinished, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RedisClient } from "bun";
import { is, open } from "../../src/embedded.ts";
import { movableTime } from "../held-time.ts";
import { until } from "../until.ts";
import { longTest } from "../scale.ts";

const HOUR_MS = 3_600_000;
const DATA_BYTES = 400_000;

async function observed() {
  const time = movableTime();
  const db = await open(":memory:");
  const { client, http } = await db.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0" });
  const redis = new RedisClient(`redis://${client}`);
  const figure = async (name: string): Promise<number> => {
    const found = (await redis.send("INFO", ["shards"])).matchAll(new RegExp(`\\b${name}=(\\d+)`, "g"));
    return found.reduce((sum, [, count]) => sum + Number(count), 0);
  };
  /** Lets the rest between two passes go by until the figure is as wanted. */
  const awaitFigure = (name: string, holds: (value: number) => boolean) =>
    until(async () => {
      time.pass(1000);
      return holds(await figure(name));
    });
  const fill = async (name: string, options = {}): Promise<void> => {
    await Promise.all(Array.from({ length: 200 }, (_, i) => db.bucket(name).put(`k${i}`, "v".repeat(2000), options)));
    await db.compact();
    expect(await figure("table_bytes")).toBeGreaterThan(DATA_BYTES);
  };
  const close = (): Promise<void> => {
    redis.close();
    return db.close();
  };
  return { db, time, http, figure, awaitFigure, fill, [Symbol.asyncDispose]: close };
}

test("compact frees what has expired since the last write", async () => {
  await using node = await observed();
  await node.fill("0", { ttlMs: 240_000 });
  node.time.pass(240_000);
  await node.db.compact();
  expect(await node.figure("table_bytes")).toBeLessThan(DATA_BYTES / 20);
});

longTest("a history holds cleared keys, which go by themselves after its period", async () => {
  await using node = await observed();
  await node.db.buckets.create("notes", { history: "10h" });
  await node.fill("notes");
  await node.db.bucket("notes").clear({ prefix: "k" });
  await node.awaitFigure("history_held_bytes", (bytes) => bytes > 0.9 * DATA_BYTES);
  const metrics = await (await fetch(`http://${node.http}/metrics`)).text();
  expect(metrics).toMatch(/^envelopedb_dead_bytes\{.*\} \d{6}$/m);
  expect(metrics).toMatch(/^envelopedb_held_bytes\{.*holder="history".*\} \d{6}$/m);
  node.time.pass(10 * HOUR_MS);
  await node.awaitFigure("table_bytes", (bytes) => bytes < DATA_BYTES / 20);
});

longTest("the expired values of a quorum bucket count as held", async () => {
  await using node = await observed();
  await node.db.buckets.create("carts", { consistency: "quorum" });
  await node.fill("carts", { ttlMs: 240_000 });
  expect(await node.figure("purge_held_bytes")).toBe(0);
  node.time.pass(240_000);
  await node.awaitFigure("purge_held_bytes", (bytes) => bytes > 0.9 * DATA_BYTES);
});

longTest("polls skip the finished jobs of a queue only once", async () => {
  await using node = await observed();
  const { db } = node;
  await db.buckets.create("jobs");
  const jobs = db.bucket("jobs");
  await jobs.indexes.create("due", { fields: { due: "number" } });
  await jobs.putMany(Array.from({ length: 1000 }, (_, due) => [`done${due}`, { due }]));
  await jobs.put("next", { due: 5000 });
  await jobs.clear({ prefix: "done" });
  const poll = async (): Promise<void> => {
    expect((await jobs.scanPage({ limit: 1 })).entries[0].key).toBe("next");
    expect((await jobs.find({ where: { due: is({ gte: 0 }) }, limit: 1 })).entries[0].key).toBe("next");
    await db.transaction(async (tx) => {
      const [{ key, value }] = (await tx.bucket(jobs).scanPage({ limit: 1 })).entries;
      await tx.bucket(jobs).put(key, value);
    });
  };
  await poll();
  const skipped = await node.figure("skipped_keys");
  expect(skipped).toBeGreaterThanOrEqual(2000);
  await poll();
  expect((await node.figure("skipped_keys")) - skipped).toBeLessThan(30);
});

test("close waits for compact, which a closed or read-only database refuses", async () => {
  const path = mkdtempSync(join(tmpdir(), "dead-data-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  const db = await open(path);
  await db.bucket("0").put("k", "v");
  await Promise.all([db.compact(), db.close()]);
  await expect(db.compact()).rejects.toThrow("closed");
  await using reader = await open({ path, readOnly: true });
  await expect(reader.compact()).rejects.toMatchObject({ code: "FORBIDDEN" });
});
