/** The files and the keys of a real Redis or Valkey arrive whole, and an export goes back. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { everything, fill } from "../../cli/import/collection-samples.ts";
import { cli, plain, respClient, serve } from "../../cli/import/served-database.ts";
import { freePorts } from "../free-ports.ts";

const directory = mkdtempSync(join(tmpdir(), "envelopedb-moving-in-"));
afterAll(() => rmSync(directory, { recursive: true }));

async function connected(address: string) {
  for (let left = 200; ; left--) {
    const client = await respClient(address).catch((cause) => (left > 0 ? null : Promise.reject(cause)));
    if (client !== null) return client;
    await Bun.sleep(25);
  }
}

test.each(["redis-server", "valkey-server"].filter((program) => Bun.which(program) !== null))("%s", async (program) => {
  const [port] = await freePorts(1);
  const [address, file] = [`127.0.0.1:${port}`, join(directory, `${program}.rdb`)];
  const policy = program === "redis-server" ? "allkeys-lfu" : "allkeys-lru";
  const flags = ["--port", `${port}`, "--bind", "127.0.0.1", "--save", "", "--dbfilename", `${program}.rdb`];
  await using _server = Bun.spawn([program, ...flags, "--maxmemory-policy", policy], {
    cwd: directory,
    stdout: "ignore",
  });
  using theirs = await connected(address);
  const ask = async (...words) => plain(await theirs.command(...words));
  await using served = await serve({ shards: 2 });
  using ours = await respClient(served.address);
  const bucket = async (name: string) => {
    await ours.command("USE", name);
    return everything(ours);
  };
  await fill(theirs, 900);
  const expected = await everything(theirs);
  const library = "#!lua name=shop\nredis.register_function('one', function() return 1 end)";
  const isRecent = (await ask("FUNCTION", "LOAD", library)) === "shop";
  await ask("SELECT", "2");
  await ask("SET", "list", "other");
  await ask("HSET", "fields", "a", "1", "b", "2");
  await ask("HSET", "long fields", "a", "1", "b", "2".repeat(100));
  const expires = [
    await ask("HEXPIRE", "fields", "999", "FIELDS", "1", "a"),
    await ask("HEXPIRE", "long fields", "999", "FIELDS", "1", "b"),
  ].every(Array.isArray);
  await ask("SAVE");

  const imported = await served.cli("import", file, "--verify");
  expect(imported.out).toContain(
    `${expected.size} keys imported, 0 failed\n${served.address}: ${expected.size} keys as in`,
  );
  expect(imported.out).toContain("database 2 → bucket 2\n3 keys imported, 0 failed");
  expect(imported.code).toBe(0);
  if (isRecent) expect(await served.ask("FCALL", "one", "0")).toBe("1");
  expect(await bucket("0")).toEqual(expected);
  expect((await bucket("2")).get("list")).toEqual(["other", true]);
  const expiringFields = async () => {
    const secondsLeft = plain(await ours.command("HTTL", "long fields", "FIELDS", "2", "a", "b"));
    return secondsLeft.map((seconds) => seconds > 0);
  };
  expect(await expiringFields()).toEqual([false, expires]);

  writeFileSync(`${file}.gz`, gzipSync(readFileSync(file)));
  expect((await served.cli("import", `${file}.gz`, "--source-database", "0")).code).toBe(0);
  expect(await bucket("0")).toEqual(expected);

  const login =
    (await ask("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@read")) === "OK" ? "reader:secret@" : "";
  const checkpoint = ["--checkpoint", join(directory, "checkpoint")];
  const live = await served.cli("import", `redis://${login}${address}`, "--bucket", "live", "--verify", ...checkpoint);
  expect(live, live.out + live.err).toMatchObject({ code: 0 });
  expect(await bucket("live")).toEqual(expected);
  expect(live.err.includes("+function|list")).toBe(isRecent);
  await served.ask("FUNCTION", "FLUSH");
  const fields = await served.cli("import", `redis://${address}/2`, "--bucket", "fields", ...checkpoint);
  expect(fields.out).toContain("3 keys imported, 0 failed");
  await ours.command("USE", "fields");
  expect(await expiringFields()).toEqual([false, expires]);

  if (!isRecent) return;
  expect(await served.ask("FCALL", "one", "0")).toBe("1");
  await ask("SELECT", "0");
  await ask("FLUSHALL");
  const back = join(directory, "back.resp");
  await served.cli("export", back);
  await Bun.$`redis-cli -h 127.0.0.1 -p ${port} --pipe < ${back}`.quiet();
  expect(await everything(theirs)).toEqual(expected);
  await ask("FLUSHALL");
  expect((await cli("import", file, "--source-database", "0", "--verify", "--target", address)).code).toBe(0);
  expect(await everything(theirs)).toEqual(expected);
});
