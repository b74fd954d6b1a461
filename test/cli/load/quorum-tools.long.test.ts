/** Import, export, backup, restore and bench with quorum buckets. */
import { expect, setSystemTime, spyOn, test } from "bun:test";
import { join } from "node:path";
import { SocketChannel } from "../../../src/client/transport/socket-channel.ts";
import { contents, serve } from "../import/served-database.ts";
import { temporaryDirectory } from "../run-main.ts";

const EXPIRY = 4_000_000_000_000;

async function filled() {
  const served = await serve({ logLevel: "silent" });
  await served.ask("BUCKET", "CREATE", "q", "CONSISTENCY", "quorum", "REPLICAS", "5", "WRITE", "one");
  await served.database.bucket("q").putMany(Array.from({ length: 1200 }, (_, i) => [`k${i}`, i]));
  await served.database.bucket("q").put("brief", 1, { expiresAt: new Date(EXPIRY) });
  return served;
}

test("an export can be imported without sessions, and a late copy of a batch undoes no later write", async () => {
  using directory = temporaryDirectory();
  await using served = await filled();
  const file = join(directory.path, "q.jsonl");
  expect((await served.cli("export", file, "--bucket", "q")).err).toContain("shows no single moment");
  await served.ask("BUCKET", "CREATE", "copy", "CONSISTENCY", "quorum");
  await served.database.bucket("copy").put("k1", "earlier");
  using send = spyOn(SocketChannel.prototype, "send");
  expect(await served.cli("import", file, "--bucket", "copy", "--verify")).toMatchObject({ code: 0 });
  expect(await contents(served.database, "copy")).toEqual(await contents(served.database, "q"));
  const requests = send.mock.calls.map(([request]) => request);
  expect(new Set(requests.map(({ type }) => type))).toEqual(new Set(["describeBucket", "batch"]));

  const bucket = served.database.bucket("copy");
  await Promise.all([bucket.put("k1", "later"), bucket.delete("k2")]);
  const { caller } = bucket.calls;
  for (const request of requests.filter(({ type }) => type === "batch"))
    await caller.perform({ kind: "read", byteCount: 0, leader: () => null, request: () => request }, {}, ["results"]);
  expect(await bucket.getMany(["k1", "k2", "k3"])).toEqual(["later", undefined, 3]);
});

test("an export with a level scans at that level, and asks for nothing that needs a majority", async () => {
  using directory = temporaryDirectory();
  await using served = await filled();
  using send = spyOn(SocketChannel.prototype, "send");
  const { err } = await served.cli("export", join(directory.path, "q.jsonl"), "--bucket", "q", "--level", "one");
  expect(err).toContain("1201 keys exported");
  const requests = send.mock.calls.map(([request]) => request).filter(({ type }) => type !== "describeBucket");
  expect([...new Set(requests.map(({ type, level }) => `${type} ${level}`))]).toEqual(["scan one"]);
});

test("backups have quorum buckets with their expiries and settings, and a restore says what they hold", async () => {
  using directory = temporaryDirectory();
  await using served = await filled();
  await using target = await serve({ logLevel: "silent" });
  const first = await served.cli("backup", "archive", directory.path);
  expect(first.out).toContain("1201 keys");
  expect(first.out).toContain("quorum buckets were scanned after that moment: q");
  await served.database.bucket("q").delete("k1");
  expect((await served.cli("backup", directory.path)).out).toMatch(/1200 keys.* \d\d\d? B new/);
  const saved = await contents(served.database, "q");
  expect(saved).toContain(`brief=1@${EXPIRY}`);

  await served.database.bucket("q").put("unsaved", 1);
  for (const db of [served.database, target.database]) await db.buckets.create("late", { consistency: "quorum" });
  await served.database.buckets.create("later", { consistency: "quorum" });
  await target.database.bucket("late").put("kept", 1);
  expect((await served.cli("backup", "archive", directory.path)).err).toContain(
    "no writes of quorum buckets, which only backups save: q, late",
  );
  const { out, err } = await target.cli("restore", directory.path, "--to-time", "latest", "--replace");
  expect(out + err).toMatch(/bucket q has the keys that backup .*\n.*late was left as it is.*\n.*later is empty/);
  expect(await contents(target.database, "q")).toEqual(saved);
  expect(await contents(target.database, "late")).toEqual(["kept=1"]);
  expect(await target.database.buckets.list()).toContainEqual({
    name: "q",
    durability: "sync",
    consistency: "quorum",
    replicas: 5,
    writeLevel: "one",
    width: 1,
    slots: false,
  });
});

test("bench sends its level", async () => {
  await using served = await serve({ logLevel: "silent" });
  const bench = (...flags: string[]) =>
    served.cli("bench", "--ops", "20", "--keys", "20", "--clients", "1", "--warmup", "0", "--reads", "0", ...flags);
  expect((await bench("--level", "all")).out).toContain("cannot promise the level ALL");
  expect(await bench("--level", "all", "--scratch")).toMatchObject({ code: 0 });
  expect((await bench("--level", "two")).err).toContain("a level is one, quorum");
});

test("an import overwrites values and tombstones whose stamps are ahead, and the last line of a key wins", async () => {
  using directory = temporaryDirectory();
  await using served = await serve({ logLevel: "silent" });
  await served.database.buckets.create("q", { consistency: "quorum" });
  const bucket = served.database.bucket("q");
  const keys = Array.from({ length: 100 }, (_, i) => `k${i}`);
  const aheadBy = async (ms: number, write: () => Promise<unknown>) => {
    setSystemTime(Date.now() + ms);
    await write().finally(() => setSystemTime());
  };
  await aheadBy(600_000, () => bucket.putMany(keys.map((key) => [key, 0])).then(() => bucket.delete("k1")));
  const file = join(directory.path, "q.jsonl");
  const importAll = async (...values: string[]) => {
    await Bun.write(file, values.flatMap((value) => keys.map((key) => JSON.stringify({ key, value }))).join("\n"));
    return served.cli("import", file, "--bucket", "q", "--last-wins");
  };
  expect(await importAll("2", "1")).toMatchObject({ code: 0 });
  expect(new Set(await bucket.getMany(keys))).toEqual(new Set([1]));

  await aheadBy(86_400_000, () => bucket.put("k0", 0));
  const { code, out, err } = await importAll("3");
  expect([code === 0, out + err]).toEqual([false, expect.stringContaining("CONFLICT")]);
  expect(await bucket.getMany(keys)).toEqual(keys.map((key) => (key === "k0" ? 0 : 3)));
});
