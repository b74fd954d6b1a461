/** A database without a second copy after one flipped bit, as its operator sees it. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { CorruptionError, type EmbeddedDatabase, open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { flipBit } from "../cli/shard-directory.ts";

const KEYS = Array.from({ length: 500 }, (_, i) => `user:${i}`);
const UNIQUE = { fields: { email: "string" }, unique: true } as const;

function user(key: string, note = "first") {
  return { email: `${key}@example.org`, note: `${note} of ${key}.` };
}

function filesOf(path: string, ending: string): string[] {
  const names = readdirSync(path, { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(ending)).map((name) => join(path, name));
}

async function send(db: EmbeddedDatabase, ...commands: string[][]): Promise<unknown[]> {
  const client = new Bun.RedisClient(`redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`);
  try {
    return await Promise.all(commands.map(([name, ...rest]) => client.send(name, rest)));
  } finally {
    client.close();
  }
}

async function written(path: string, encryptionKey?: string) {
  const lines: string[] = [];
  const note = (line: string, fields: object) => lines.push(`${line} ${JSON.stringify(fields)}`);
  const options = {
    path,
    shards: 1,
    ...(encryptionKey && { encryptionKey }),
    log: { debug() {}, info: note, warn: note, error: note },
  };
  await using db = await open(options);
  await db.bucket("0").indexes.create("byEmail", UNIQUE);
  await db.bucket("0").putMany(KEYS.map((key) => [key, user(key)]));
  await send(db, ["FLUSH"]);
  return { options, lines };
}

test.each([
  ["written again", undefined],
  ["deleted", "ab".repeat(32)],
  ["emptied", undefined],
])("a backup works again when the lost keys are %s", async (way, encryptionKey) => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "data");
  const { options, lines } = await written(path, encryptionKey);
  flipBit(filesOf(path, ".sst").at(-1), 15_000);
  await using db = await open(options);
  const bucket = db.bucket("0");
  const lost: string[] = [];
  for (const key of KEYS) await bucket.get(key).catch(() => lost.push(key));
  expect(lost.length).toBeWithin(1, 100);
  expect(lines.find((line) => line.startsWith("damage found"))).toContain("envelopedb salvage");
  await expect(db.backup(join(directory.path, "refused"), { encryptionKey: null })).rejects.toBeInstanceOf(
    CorruptionError,
  );

  await db.buckets.create("fresh");
  const fresh = db.bucket("fresh");
  await fresh.indexes.create("byEmail", UNIQUE);
  await fresh.put("one", user("one"));
  expect([...fresh.scanSync(), ...fresh.scanSync({ reverse: true })]).toHaveLength(2);

  if (way === "written again") for (const key of lost) await bucket.put(key, user(key, "second"));
  else if (way === "deleted")
    expect(await send(db, ["DEL", ...lost.slice(1)], ["DEL", lost[0]])).toEqual([lost.length - 1, 1]);
  else await send(db, ["FLUSHDB"]);
  while (filesOf(path, ".quarantine").length > 0) await Bun.sleep(20);
  await db.backup(join(directory.path, "taken"), { encryptionKey: null });
  const keptCount = way === "emptied" ? 0 : KEYS.length - (way === "deleted" ? lost.length : 0);
  expect([...bucket.scanSync()]).toHaveLength(keptCount);
  await bucket.put(lost[0], user(lost[0]));
  await expect(bucket.put("twin", user(lost[0]))).rejects.toMatchObject({ code: "DUPLICATE" });
});

test.each([
  [".sst", -10],
  [".manifest", 10],
  ["node.meta", 30],
])("a refusal to open after damage to %s names the next step", async (ending, offset) => {
  using directory = temporaryDirectory();
  const { options } = await written(directory.path);
  flipBit(filesOf(directory.path, ending).at(-1), offset);
  await expect(open(options)).rejects.toThrow(`envelopedb salvage ${directory.path} NEW`);
});

test("stale entries refuse no unique value, and the guide's new index has none", async () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "data");
  const { options } = await written(path);
  flipBit(filesOf(path, ".sst").at(-1), 15_000);
  await using db = await open(options);
  const bucket = db.bucket("0");
  const lost: string[] = [];
  for (const key of KEYS) await bucket.get(key).catch(() => lost.push(key));
  for (const key of lost) await bucket.delete(key);
  while (filesOf(path, ".quarantine").length > 0) await Bun.sleep(20);
  await bucket.put("heir", user(lost[0]));
  expect(await bucket.indexes.verify("byEmail")).toMatchObject({ ok: false, stale: lost.length });
  await bucket.indexes.create("byEmail2", UNIQUE);
  await bucket.indexes.drop("byEmail");
  const counts = await bucket.find({}).countBy("email");
  expect([...counts.values()]).toEqual(Array(KEYS.length - lost.length + 1).fill(1));
});
