/** Without a flag that says so, a backup reveals no encrypted data, and a restore gives nobody access. */
import { expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { InvalidArgumentError, open } from "../../src/embedded.ts";
import { serve } from "./import/served-database.ts";
import { runMain, temporaryDirectory } from "./run-main.ts";

const encryptionKey = "ab".repeat(32);
const containing = expect.stringContaining;

test("a backup of an encrypted database needs a key, or the word that it is plain", async () => {
  using scratch = temporaryDirectory();
  const [path, place, sealed, keyFile] = ["data", "place", "sealed", "key"].map((name) => join(scratch.path, name));
  writeFileSync(keyFile, encryptionKey, { mode: 0o600 });
  const refused = { code: 2, err: containing("or --plain") };
  await (await open({ path, encryptionKey })).close();
  expect(await runMain(["backup", place, "--data", path, "--encryption-key-file", keyFile])).toMatchObject(refused);
  {
    await using reader = await open({ path, encryptionKey, readOnly: true });
    await expect(reader.backup(place)).rejects.toBeInstanceOf(InvalidArgumentError);
  }
  await using server = await serve({ path, encryptionKey });
  for (const words of [[place], ["archive", place], [place, "--every", "1h"], ["archive", place, "--every", "1h"]])
    expect(await server.cli("backup", ...words)).toMatchObject(refused);
  for (const options of [{}, { encryptionKey: undefined }])
    await expect(server.database.backup(place, options)).rejects.toBeInstanceOf(InvalidArgumentError);
  expect((await server.cli("backup", place, "--plain", "--key-file", keyFile)).code).toBe(2);
  expect(existsSync(place)).toBe(false);

  await server.database.backup(place, { encryptionKey: null });
  for (const words of [
    [place, "--plain"],
    ["--plain", "archive", place],
    [sealed, "--key-file", keyFile],
  ])
    expect(await server.cli("backup", ...words)).toMatchObject({ code: 0 });
});

test("a restore empties no bucket that its user cannot fill again", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  const ask = (line) => server.ask(...line.split(" "));
  const login = { ENVELOPEDB_USER: "op", ENVELOPEDB_PASSWORD: "op-password" };
  await ask("SET a 1");
  await server.cli("backup", place.path);
  await ask("USER ADD op PASSWORD op-password ROLES cluster,reader GRANT * * admin");
  await ask("AUTH op op-password");
  const restored = await runMain(["restore", place.path, "--replace", "--target", server.address], "", login);
  expect([restored.err, await ask("GET a")]).toEqual([containing("lacks the right write"), "1"]);
});

test.each([
  ["a token without write", "GRANT * * read,admin,cluster", "lacks the right write"],
  ["a token for a prefix", "GRANT * * read,admin,cluster GRANT * a* write", "lacks the right write"],
  [
    "a token that cannot fill a missing bucket",
    "GRANT * * read,admin,cluster GRANT one * write",
    "write on the bucket two",
  ],
  ["a token that cannot create it", "GRANT * * read,write,cluster GRANT one * admin", "admin on the bucket two"],
  ["a token that cannot read", "GRANT * * write,admin,cluster", "lacks the right read"],
  [
    "a token for two buckets, with a ledger",
    "GRANT * * cluster GRANT one * read,write,admin GRANT two * read,write,admin",
    "write on all buckets",
  ],
  ["a sufficient token", "GRANT * * cluster GRANT one * read,write,admin GRANT two * read,write,admin", null],
])("a restore judges %s before it changes anything", async (title, limits, refusal) => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  const ask = (line) => server.ask(...line.split(" "));
  const two = title.includes("ledger")
    ? ["BUCKET CREATE two INTEGRITY ledger", "USE two", "SET b 1"]
    : ["USE two", "HSET b f 1"];
  for (const line of [...two, "USE one", "SET b old"]) await ask(line);
  await server.cli("backup", place.path);
  for (const line of [
    "SET b new",
    "BUCKET DROP two FORCE",
    "USER ADD op PASSWORD op-password ROLES admin,cluster",
    "AUTH op op-password",
  ])
    await ask(line);
  const login = {
    ENVELOPEDB_TOKEN: [await ask(`TOKEN ISSUE op 600 ${limits}`)].flat().find((word) => word.length > 60),
  };
  const words = ["restore", place.path, "--replace", "--bucket", "one", "--bucket", "two", "--target", server.address];
  const { code, err } = await runMain(words, "", login);
  await ask("USE one");
  expect([code === 0, err, await ask("GET b")]).toEqual([!refusal, containing(refusal ?? ""), refusal ? "new" : "old"]);
});

test("a restore among users changes none of them without --users, and revives no token", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  const ask = (line) => server.ask(...line.split(" "));
  const login = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "root-password" };
  const run = (...args) => runMain([...args, "--target", server.address], "", login);
  const restore = (...flags) => run("restore", place.path, ...flags);
  const statusOf = async (authorization) =>
    (await fetch(`http://${server.http}/v1/buckets`, { headers: { authorization } })).status;
  const logsIn = async (pair) => (await statusOf(`Basic ${btoa(pair)}`)) === 200;
  await ask("USER ADD root PASSWORD root-password ROLES admin,cluster");
  await ask("AUTH root root-password");
  for (const name of ["gone", "ann"]) await ask(`USER ADD ${name} PASSWORD old-password ROLES reader`);
  const tokens = [];
  for (const name of ["gone", "ann"])
    tokens.push([await ask(`TOKEN ISSUE ${name} 3600`)].flat().find((one) => one.length > 60));
  const tokenStatuses = () => Promise.all(tokens.map((token) => statusOf(`Bearer ${token}`)));
  expect(await tokenStatuses()).toEqual([200, 200]);
  expect(await run("backup", place.path)).toMatchObject({ code: 0 });
  for (const line of ["USER DEL gone", "USER SET ann PASSWORD new-password", "TOKEN REVOKE USER ann"]) await ask(line);

  for (const flags of [[], ["--replace"]]) {
    expect(await restore(...flags)).toMatchObject({
      code: 0,
      out: containing("3 saved users and roles were left out"),
    });
    expect([await ask("USER LIST"), await logsIn("ann:new-password")]).toEqual([["ann", "root"], true]);
  }
  expect(await restore("--users", "--bucket", "0")).toMatchObject({ code: 2, err: containing("--users needs") });
  await restore("--users");
  expect([await logsIn("gone:old-password"), await logsIn("ann:new-password")]).toEqual([true, true]);
  await restore("--users", "--replace");
  expect(await logsIn("ann:old-password")).toBe(true);
  expect(await tokenStatuses()).toEqual([401, 401]);

  await using empty = await serve({ shards: 1 });
  expect((await empty.cli("restore", place.path, "--replace")).out).toContain("3 users and roles restored");
});
