/** A bucket stays within 1.25 times its quota, however it is written. */
import { expect, test } from "bun:test";
import { open } from "../../src/embedded.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { SCALE } from "../scale.ts";

const QUOTA_BYTES = 400_000;
const VALUE = "x".repeat(10_000);
/** Twice or five times the quota. */
const COUNT = SCALE === "full" ? 200 : 80;

function times(command: (i: number) => string | string[]): string[] {
  return Array.from({ length: COUNT }, (_, i) => command(i)).flat();
}

const WAYS: Record<string, string[]> = {
  "a first pipeline": times((i) => `SET k${i} ${VALUE}`),
  "many MULTIs": times((i) => ["MULTI", `SET k${i} ${VALUE}`, `SET l${i} ${VALUE}`, "EXEC"]),
  "one MULTI": [`SET k ${VALUE}`, "MULTI", ...times((i) => `SET {k}${i} ${VALUE}`), "EXEC"],
  COPY: [`SET k ${VALUE}`, ...times((i) => `COPY k k${i}`)],
  "COPY in a MULTI": [`SET k ${VALUE}`, "MULTI", ...times((i) => `COPY k k${i}`), "EXEC"],
  BITOP: [`SET k ${VALUE}`, ...times((i) => `BITOP NOT k${i} k`)],
  "COPY DB": ["SELECT 0", `SET k ${VALUE}`, ...times((i) => `COPY k k${i} DB 1`)],
  MOVE: ["SELECT 0", ...times((i) => [`SET k${i} ${VALUE}`, `MOVE k${i} 1`])],
  RENAME: times((i) => [`SET k ${VALUE}`, `RENAME k k${i}`]),
  scripts: times((i) => `EVAL redis.call('set',KEYS[1],string.rep('x',10000)) 2 k${i} k`),
};

for (const shards of [1, 4]) {
  test.each(Object.keys(WAYS))(`%s, with ${shards} shards`, async (way) => {
    await using db = await open({ path: ":memory:", logLevel: "silent", shards });
    const { client } = await db.serve({ client: "127.0.0.1:0" });
    using peer = new RespPeer(Number(client.split(":")[1]));
    await peer.ask(`BUCKET QUOTA 1 ${QUOTA_BYTES}`, "SELECT 1");
    peer.send(...WAYS[way]);
    const replies = await peer.take(WAYS[way].length);
    const bytes = Number(/ bytes (\d+)/.exec(await peer.ask("BUCKET INFO 1"))[1]);
    expect(bytes).toBeWithin(
      way.includes(" MULTI") && !way.startsWith("many") ? 1 : QUOTA_BYTES / 4,
      1.25 * QUOTA_BYTES + 1,
    );
    expect(replies.some((reply) => reply.includes("QUOTA"))).toBe(true);
  });
}

test("overwrites pass in a bucket that is nearly full, and new keys stop at its quota", async () => {
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  await db.buckets.create("few", { quotaKeys: 100 });
  const bucket = db.bucket("few");
  const put = (count: number, name: (i: number) => string) =>
    Promise.allSettled(Array.from({ length: count }, (_, i) => bucket.put(name(i), i)));
  const refused = (outcomes) => outcomes.filter(({ status }) => status === "rejected").length;
  expect(refused(await put(90, (i) => `k${i}`))).toBe(0);
  expect(refused(await put(100, (i) => `k${i % 90}`))).toBe(0);
  expect(refused(await put(50, (i) => `new${i}`))).toBe(40);
});
