/** The tools on the directory of an embedded database. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { is, open } from "../../src/embedded.ts";
import { serve } from "./import/served-database.ts";
import { runMain, spawnMain, temporaryDirectory } from "./run-main.ts";

test("import, cli, export and backup work on a directory, which the program opens again", async () => {
  using scratch = temporaryDirectory();
  const [path, file, saved] = ["db", "in.jsonl", "saved"].map((name) => join(scratch.path, name));
  await (await open({ path, shards: 2 })).close();
  writeFileSync(file, Array.from({ length: 2000 }, (_, id) => `{"id":"u${id}"}\n`).join(""));
  const tool = (...args: string[]) => runMain([...args, "--data", path]);
  expect(await tool("import", file, "--key", "id", "--bucket", "users", "--verify")).toMatchObject({ code: 0 });
  expect(await tool("cli", "--bucket", "users", "-c", "SET more 1")).toEqual({ code: 0, out: "OK\n", err: "" });
  expect((await tool("export", "--bucket", "users")).out.match(/"key":/g)).toHaveLength(2001);
  expect(JSON.parse((await tool("backup", saved, "--json")).out).keys).toBe(2001);
  await using db = await open({ path });
  expect(await db.bucket("users").getMany(["u7", "more"])).toEqual([{ id: "u7" }, 1]);
  expect((await tool("cli", "-c", "PING")).err).toMatch(/DIRECTORY_IN_USE.*db\.serve.*--target/);
  for (const args of [
    ["node", "--data", path],
    ["verify", path],
  ])
    expect((await runMain(args)).err).toContain("`db.serve`");
});

test("restore creates a directory, but not without a backup and not among other files", async () => {
  using scratch = temporaryDirectory();
  const [path, saved, copy] = ["db", "saved", "copy"].map((name) => join(scratch.path, name));
  const restore = (directory: string, ...args: string[]) => runMain(["restore", saved, "--data", directory, ...args]);
  expect((await restore(copy)).code).not.toBe(0);
  expect(existsSync(copy)).toBe(false);
  {
    await using db = await open({ path, shards: 2 });
    await db.buckets.create("users");
    await db.bucket("users").indexes.create("byName", { fields: { name: "words" } });
    await db.bucket("users").put("ann", { name: "Ann Müller" });
    await db.bucket("0").asList("jobs").push("welcome");
    await db.backup(saved);
  }
  expect(await restore(scratch.path)).toMatchObject({ code: 2, err: expect.stringContaining("new or empty") });
  expect(await restore(copy)).toMatchObject({ code: 0 });
  expect((await restore(copy)).err).toContain("BUCKET_EXISTS");
  expect(await restore(copy, "--replace")).toMatchObject({ code: 0 });
  await using db = await open({ path: copy });
  const { entries } = await db.bucket("users").find({ where: { name: is({ search: "mul" }) } });
  expect(entries.map(({ key }) => key)).toEqual(["ann"]);
  expect(await db.bucket("0").asList("jobs").pop()).toBe("welcome");
});

test("a login counts only if the directory has users", async () => {
  using scratch = temporaryDirectory();
  const [path, saved, copy] = ["db", "saved", "copy"].map((name) => join(scratch.path, name));
  const asRoot = (password: string, ...args: string[]) =>
    runMain(args, "", { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: password });
  await (await open({ path })).close();
  await runMain(["cli", "--data", path, "-c", "USER ADD root PASSWORD battery-staple ROLES admin,cluster"]);
  expect(await asRoot("battery-staple", "backup", saved, "--data", path)).toMatchObject({ code: 0 });
  expect((await asRoot("battery-staple", "restore", saved, "--data", copy)).out).toContain("1 users and roles");
  expect((await asRoot("another-word", "export", "--data", copy)).err).toContain("BAD_CREDENTIALS");
});

test("a subcommand of backup refuses --data before its name, and uses its own options there", async () => {
  using scratch = temporaryDirectory();
  const [saved, archive, keyFile] = ["saved", "archive", "key"].map((name) => join(scratch.path, name));
  const encryptionKey = Buffer.alloc(32, 7).toString("base64");
  writeFileSync(keyFile, encryptionKey, { mode: 0o600 });
  await using db = await open({ path: ":memory:" });
  const { id } = await db.backup(saved, { encryptionKey });
  const listed = await runMain(["backup", "--key-file", keyFile, "--json", "list", saved]);
  expect(listed.out).toContain(`"id":"${id}"`);
  await using served = await serve({ path: join(scratch.path, "db") });
  await served.ask("SET", "k", "v");
  expect(await runMain(["backup", "--target", served.address, "archive", archive])).toMatchObject({ code: 0 });
  expect((await runMain(["backup", "list", archive, "--json"])).out).toContain('"keys":1,');
  const refused = await runMain(["backup", "--data", scratch.path, "list", scratch.path]);
  expect(refused).toMatchObject({ code: 2, err: expect.stringContaining("backup list does not take --data") });
});

test("an absent directory is not created, and an encrypted one needs its key and gets no socket", async () => {
  using scratch = temporaryDirectory();
  const [path, keyFile] = ["db", "key"].map((name) => join(scratch.path, name));
  const ping = (...args: string[]) => runMain(["cli", "-c", "PING", "--data", path, ...args]);
  expect(await ping()).toMatchObject({ code: 2, err: expect.stringContaining("does not exist") });
  expect(existsSync(path)).toBe(false);
  const encryptionKey = (await runMain(["keygen"])).out.trim();
  writeFileSync(keyFile, encryptionKey, { mode: 0o600 });
  await (await open({ path, encryptionKey })).close();
  expect((await ping()).err).toMatch(/is encrypted.*--encryption-key-file/);
  const child = spawnMain(["cli", "--data", path, "--encryption-key-file", keyFile]);
  try {
    child.stdin.write("PING\n");
    await child.stdin.flush();
    let printed = "";
    for await (const chunk of child.stdout.values({ preventCancel: true })) {
      printed += Buffer.from(chunk).toString();
      if (printed.includes("\n")) break;
    }
    expect(printed).toBe("PONG\n");
    const links = readdirSync(`/proc/${child.pid}/fd`).map((fd) => readlinkSync(`/proc/${child.pid}/fd/${fd}`));
    const tcp = readFileSync("/proc/net/tcp", "utf8")
      .split("\n")
      .map((row) => `socket:[${row.trim().split(/\s+/)[9]}]`);
    expect(links.filter((link) => tcp.includes(link))).toEqual([]);
  } finally {
    await child.stdin.end();
    await child.exited;
  }
});
