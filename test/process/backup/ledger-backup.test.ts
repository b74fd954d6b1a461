/** A restored ledger has the same tree, so a checkpoint from before the backup is provable in another cluster. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { cli, serve, type Served } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { refusal, resultOf } from "./backup-kit.ts";

async function add(server: Served, from: number, to: number): Promise<void> {
  await Promise.all(Array.from({ length: to - from }, (_, i) => server.ask("ADD", `k${to - i}`, `v${i}`.repeat(50))));
}

async function infoOf(server: Served, bucket = "audit") {
  await server.ask("USE", bucket);
  const info = await server.ask("LEDGER", "INFO");
  return { hashes: info.slice(0, -2), origins: info.at(-1) };
}

test("an old checkpoint holds after a restore into another cluster, however its file was saved", async () => {
  using place = temporaryDirectory();
  const [location, checkpoint, trust] = ["backups", "checkpoint", "trust"].map((name) => `${place.path}/${name}`);
  await using from = await serve({ shards: 3 });
  await using to = await serve({ shards: 2 });
  for (const command of ["BUCKET CREATE audit INTEGRITY ledger BATCH 7", "USE audit"])
    await from.ask(...command.split(" "));
  await add(from, 0, 1000);
  const head = (await from.cli("ledger", "checkpoint", "audit")).out;
  writeFileSync(trust, await from.ask("TRUST"));
  await resultOf(from.cli, "backup", location);
  await add(from, 1000, 3000);
  await resultOf(from.cli, "backup", location);

  await resultOf(to.cli, "restore", location);
  const [saved, restored] = [await infoOf(from), await infoOf(to)];
  expect(restored).toEqual({ hashes: saved.hashes, origins: [expect.any(String), ...saved.origins] });
  const note = JSON.parse(head).note;
  const verify = () => to.cli("ledger", "verify", "audit", "--against", checkpoint, "--trust", trust);
  for (const content of [head, note, Buffer.from(`\ufeff${note.replaceAll("\n", "\r\n")}`, "utf16le")]) {
    writeFileSync(checkpoint, content);
    expect(await verify()).toMatchObject({ code: 0, out: expect.stringMatching(/3000 rec.*of 1000 records\n$/) });
  }
  writeFileSync(trust, await to.ask("TRUST"));
  expect(await verify()).toMatchObject({ code: 2, err: expect.stringContaining("no valid checkpoint") });

  expect(await to.ask("ADD", "later", "1")).toBe("3000");
  expect(await to.cli("restore", location, "--replace")).toMatchObject(refusal("--replace --force"));
  expect(await to.ask("GET", "later")).toBe("1");
  await resultOf(to.cli, "restore", location, "--replace", "--force");
  expect((await infoOf(to)).hashes).toEqual(saved.hashes);
});

test("a point in time gives the ledger of that time, while transactions over shards add records", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 3 });
  const { database } = server;
  await database.buckets.create("audit", { integrity: "ledger", batch: 4 });
  for (let round = 0; round < 8; round++) {
    let isArchiving = true;
    const writers = [0, 1, 2, 3].map(async (writer) => {
      for (let i = 0; isArchiving && i < 100; i++) {
        const key = `${round}/${writer}/${i}`;
        if (writer < 2) await database.bucket("audit").put(key, i);
        else await database.transaction((tx) => Promise.all(["0", "audit"].map((name) => tx.bucket(name).put(key, i))));
      }
    });
    await resultOf(server.cli, "backup", "archive", place.path);
    isArchiving = false;
    await Promise.all(writers);
  }
  const { hashes } = await infoOf(server);
  await Bun.sleep(3);
  const time = new Date().toISOString();
  await Bun.sleep(3);
  await server.ask("ADD", "later", "1");
  await resultOf(server.cli, "backup", "archive", place.path, "--stop");
  await resultOf(server.cli, "restore", place.path, "--to-time", time, "--bucket", "audit", "--as", "copy");
  expect((await infoOf(server, "copy")).hashes).toEqual(hashes);
});

test("a backup leaves out the records that were added after its moment", async () => {
  await using server = await serve({ shards: 1 });
  await server.database.buckets.create("audit", { integrity: "ledger" });
  await server.database.bucket("audit").add("before", 1);
  const pin = await server.ask("BACKUP", "PIN", "10000");
  await server.database.bucket("audit").add("after", 2);
  const [, , , id] = await server.ask("BUCKET", "INFO", "audit");
  expect((await server.ask("BACKUP", "READ", pin, "-", "0", id)).match(/before|after/g)).toEqual(["before"]);
});

test("a ledger that is only in the archive keeps its origins, also those from before a fork", async () => {
  using place = temporaryDirectory();
  const [path, archive, backups] = ["data", "archive", "backups"].map((name) => `${place.path}/${name}`);
  const restored = async (server: Served, name: string, ...words: string[]) => {
    await resultOf(server.cli, "restore", ...words, "--bucket", "audit", "--as", name);
    return (await infoOf(server, name)).origins.slice(1);
  };
  {
    await using server = await serve({ path, shards: 1 });
    await resultOf(server.cli, "backup", "archive", archive);
    await server.database.buckets.create("audit", { integrity: "ledger" });
    await server.database.bucket("audit").add("a", 1);
    await resultOf(server.cli, "backup", "archive", archive, "--stop");
    const { origins } = await infoOf(server);
    expect(await restored(server, "first", archive, "--to-time", "latest")).toEqual(origins);
  }
  expect(await cli("cluster", "fork", path, "copy")).toMatchObject({ code: 0 });
  await using server = await serve({ path });
  await resultOf(server.cli, "backup", backups);
  const { origins } = await infoOf(server);
  expect(origins).toHaveLength(2);
  expect((await restored(server, "second", backups)).slice(1)).toEqual(origins);
});
