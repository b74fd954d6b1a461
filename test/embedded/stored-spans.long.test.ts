/** The log also has the commits that a newcomer in their span has failed. Nothing that reads it may commit them. */
import { expect, test } from "bun:test";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { is, open, salvage } from "../../src/embedded.ts";
import { serve } from "../cli/import/served-database.ts";
import { LONG_OPEN_TIMEOUTS } from "../long-timeouts.ts";
import { directories, filesIn, findingsIn } from "../tools/salvage/damage-case.ts";

const OPTIONS = {
  shards: 1,
  workers: 0,
  logLevel: "silent",
  compression: "none",
  separateValueBytes: 65_536,
  ...LONG_OPEN_TIMEOUTS,
} as const;
const BY_INDEX = { where: { owner: "ann" } };
const BY_KEYS = { where: { owner: is({ endsWith: "nn" }) }, scan: true };

/** The first attempt writes `refused` and meets a newcomer. The second sees that, and writes `kept`. */
async function refuseOnce(db, query: object, afterNewcomer = async () => {}): Promise<void> {
  await db.buckets.create("projects");
  await db.buckets.create("notes");
  await db.bucket("projects").indexes.create("byOwner", { fields: { owner: "string" } });
  await db.transaction(async (tx) => {
    const count = await tx.bucket("projects").find(query).count();
    if (tx.attempt === 1) {
      await tx.outside(() => db.bucket("projects").put("NEWCOMER", { owner: "ann", note: "VALUE".padEnd(5000) }));
      await tx.outside(() => afterNewcomer());
    }
    await tx.bucket("notes").put(count === 0 ? "refused" : "kept", count);
  });
}

const notesIn = (db) => Array.fromAsync(db.bucket("notes").scan(), ({ key }) => key);

/** Returns the tables of a copy without the notes of outcomes, as a power cut may leave it. The newcomer is in them. */
async function crash({ live, from }, query: object): Promise<string[]> {
  await using db = await open({ path: live, ...OPTIONS });
  await refuseOnce(db, query, () => db.compact());
  cpSync(live, from, { recursive: true, filter: (name) => !/LOCK/.test(name) });
  const files = filesIn(from).map((name) => join(from, name));
  for (const file of files) if (file.endsWith(".notes")) rmSync(file);
  return files.filter((file) => file.endsWith(".sst"));
}

test("a replay without notes refuses the same commit", async () => {
  using paths = directories();
  await crash(paths, BY_INDEX);
  await using db = await open({ path: paths.from, ...OPTIONS });
  expect(await notesIn(db)).toEqual(["kept"]);
});

test.each([
  ["entry", BY_INDEX, (table: Buffer) => table.indexOf("NEWCOMER", table.indexOf("VALUE"))],
  ["key", BY_KEYS, (table: Buffer) => table.indexOf("VALUE")],
])("salvage doubts a commit whose newcomer has lost its %s", async (_, query, placeIn) => {
  using paths = directories();
  const file = (await crash(paths, query)).find((one) => readFileSync(one).includes("VALUE"));
  const table = readFileSync(file);
  table[placeIn(table)] ^= 1;
  writeFileSync(file, table);
  const { report } = await salvage(paths.from, paths.to);
  expect(findingsIn(report)).toContainEqual(expect.objectContaining({ kind: "doubtful", key: "refused" }));
  await using db = await open({ path: paths.to, ...OPTIONS });
  expect(await notesIn(db)).not.toContain("refused");
});

test("a restore from an archived log has only the commit that held", async () => {
  using paths = directories();
  await using source = await serve({ logLevel: "silent", shards: 1 });
  const archive = async () => expect(await source.cli("backup", "archive", paths.to)).toMatchObject({ code: 0 });
  await archive();
  await refuseOnce(source.database, BY_INDEX);
  await archive();
  await using target = await serve({ logLevel: "silent", shards: 2 });
  expect(await target.cli("restore", paths.to, "--to-time", "latest")).toMatchObject({ code: 0 });
  expect(await notesIn(target.database)).toEqual(["kept"]);
  expect(await target.database.bucket("projects").find(BY_INDEX).count()).toBe(1);
});
