/** Snapshots and history on a single node: ordinary scans, limits and the text commands. */
import { expect, test } from "bun:test";
import { open } from "../../src/embedded.ts";

const KEYS = Array.from({ length: 2000 }, (_, i) => `k${1000 + i}`);
const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => "done",
    ({ code }) => code,
  );

/** Sends lines as commands. An error becomes its text. */
function prompt(address: string): ((line: string) => ReturnType<Bun.RedisClient["send"]>) & Disposable {
  const redis = new Bun.RedisClient(`redis://${address}`, { autoReconnect: false });
  const say = (line: string) => {
    const [name = "", ...rest] = line.split(" ");
    return redis.send(name, rest).catch(({ message }) => message);
  };
  return Object.assign(say, { [Symbol.dispose]: () => redis.close() });
}

test.each([
  ["directly", {}],
  ["by requests", { timeoutMs: 30_000 }],
])("an ordinary scan is of one moment, and does not fail when it outlives it (%s)", async (_, options) => {
  for (const snapshotAgeMs of [600_000, 1]) {
    await using db = await open({ path: ":memory:", shards: 2, snapshotAgeMs });
    const bucket = db.bucket<number>("0");
    await bucket.putMany(KEYS.map((key) => [key, 1]));
    const scan = bucket.scan(options);
    await scan.next();
    await bucket.put(KEYS.at(-1)!, 2);
    await Bun.sleep(3);
    const rest = await Array.fromAsync(scan, ({ value }) => value);
    expect([rest.length, rest.at(-1)]).toEqual([KEYS.length - 1, snapshotAgeMs === 1 ? 2 : 1]);
  }
});

test("a write between the first pages of a scan and its moment is seen whole or not at all", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket<number>("0");
  await bucket.putMany(KEYS.map((key) => [key, 0]));
  for (let round = 1; round <= 4; round++) {
    const scanned = Array.fromAsync(bucket.scan({ timeoutMs: 30_000 }), ({ value }) => value);
    for (let turn = 1; turn < round; turn++) await new Promise(setImmediate);
    await bucket.batch().put(KEYS[0]!, round).put(KEYS.at(-1)!, round).commit();
    const values = await scanned;
    expect(values[0]).toBe(values.at(-1)!);
  }
});

test("concurrent snapshots share a moment, and moments are limited", async () => {
  await using db = await open({ path: ":memory:", shards: 2, snapshotsMax: 2 });
  const shared = await Promise.all(Array.from({ length: 100 }, () => db.snapshot()));
  expect(new Set(shared.map(({ version }) => version)).size).toBe(1);
  const second = await db.snapshot();
  expect(await codeOf(db.snapshot())).toBe("OVERLOADED");
  await second.close();
  expect(await codeOf(db.snapshot())).toBe("done");
});

test("long runs of removed keys, and many versions, come in several steps", async () => {
  await using db = await open({ path: ":memory:" });
  await db.buckets.create("b", { history: "1h" });
  const bucket = db.bucket<number>("b");
  const first = (await bucket.put("a", 0)) as bigint;
  await bucket.putMany(KEYS.flatMap((key, i) => [[key, 0] as const, ["z", i] as const]));
  expect(await Array.fromAsync(bucket.at(first).scan({ reverse: true }), ({ key }) => key)).toEqual(["a"]);
  expect(await Array.fromAsync(bucket.versions("z"), ({ value }) => value)).toEqual([...KEYS.keys()].reverse());
});

test("the text commands read the past", async () => {
  await using db = await open({ path: ":memory:", shards: 3 });
  using say = prompt((await db.serve({ client: "127.0.0.1:0" })).client);
  for (const line of ["BUCKET ALTER 0 HISTORY 1h", "MSET b 2 c 3", "SET a old PX 600000"])
    expect(await say(line)).toBe("OK");
  const token = await say("SNAPSHOT TAKE");
  const [[version, timeMs, , expiryMs]] = await say("VERSIONS a");
  expect(await say(`READ AT TIME ${timeMs} PTTL a`)).toBe(expiryMs - timeMs);
  await say("DEL a b");
  for (const at of [`TIME ${new Date(timeMs).toISOString()}`, `VERSION ${version}`, `SNAPSHOT ${token}`]) {
    const replies = ["GET a", "MGET a x", "EXISTS a x", "GETRANGE a 1 1", "BITFIELD_RO a GET u8 0"].map((line) =>
      say(`READ AT ${at} ${line}`),
    );
    expect(await Promise.all(replies)).toEqual(["old", ["old", null], 1, "l", [111]]);
  }
  expect(await say(`READ AT SNAPSHOT ${token} DBSIZE`)).toBe(3);
  const keys: string[] = [];
  let cursor = "0";
  do {
    const page = await say(`READ AT SNAPSHOT ${token} SCAN ${cursor} COUNT 1 MATCH [ab]`);
    cursor = page[0];
    keys.push(...page[1]);
  } while (cursor !== "0");
  expect(keys.sort()).toEqual(["a", "b"]);
  expect((await say("VERSIONS a COUNT 1")).map((one: unknown[]) => one[2])).toEqual([null]);
  for (const line of ["MULTI", "SET a new", `READ AT SNAPSHOT ${token} GET a`]) await say(line);
  expect(await say("EXEC")).toEqual(["OK", "old"]);
  expect([await say(`SNAPSHOT RENEW ${token}`), await say(`SNAPSHOT RELEASE ${token}`)]).toEqual(["OK", "OK"]);
  for (const [line, error] of [
    [`READ AT SNAPSHOT ${token} GET a`, "ERR HISTORY_GONE"],
    [`SNAPSHOT RENEW ${token}`, "ERR HISTORY_GONE"],
    ["READ AT TIME -5m GET a", "ERR HISTORY_GONE"],
    ["READ AT TIME 999999999999999 GET a", "ERR that moment is in the future"],
    ["READ AT TIME noon GET a", "ERR invalid time"],
    [`READ AT VERSION ${2n ** 64n} GET a`, "ERR invalid version"],
    ["READ AT TIME 1 SET a 1", "ERR READ AT takes"],
    ["READ AT TIME 1 GET", "ERR wrong number"],
    ["READ AT TIME 1 SCAN 3", "ERR invalid cursor"],
    ["SNAPSHOT TAKE 0", "ERR the lease"],
    ["BUCKET ALTER 0 HISTORY ever", "ERR history is a duration"],
  ] as const)
    expect(await say(line)).toStartWith(error);
});
