/** Password resets in the directory of an embedded database. Those of clusters are in test/process/security. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { settingsOf } from "../../src/cli/node-settings.ts";
import { replyText } from "../../src/cli/resp/reply.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { open } from "../../src/embedded.ts";
import { pinoLog } from "../../src/env/pino-log.ts";
import { realEnvironment } from "../../src/env/real-environment.ts";
import { forkDirectory, recoverDirectory } from "../../src/node/node-recovery.ts";
import { requestReset } from "../../src/node/reset-request.ts";
import { runMain, temporaryDirectory } from "../cli/run-main.ts";
import { longTest } from "../scale.ts";

const ADD_ROOT = "USER ADD root PASSWORD lost-secret ROLES admin,cluster";
const [LOST, NEW] = ["AUTH root lost-secret", "AUTH root new-secret"];
const LOGIN = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "new-secret" };

/** Serves the directory, and returns the replies to the lines and the messages of the log. */
async function served(path, lines, { serve = {}, ...options } = {}) {
  const logged = [];
  const note = (message, fields) => logged.push(`${message} ${JSON.stringify(fields)}`);
  await using db = await open({ path, log: { debug() {}, info: note, warn: note, error: note }, ...options });
  const targets = parseTargets((await db.serve({ client: "127.0.0.1:0", ...serve })).client);
  const timeouts = { connectTimeoutMs: 60_000, replyTimeoutMs: 60_000 };
  const client = await RespClient.connect({ targets, ...timeouts, protocol: 2, bucket: null, onPush() {} });
  const replies = [];
  for (const line of lines) {
    const reply = await client.command(...line.split(" "));
    replies.push(reply.kind === "error" ? reply.code : (reply.items ?? [reply]).map(replyText).join(" "));
  }
  client.close();
  return { replies, log: logged.join("\n") };
}

function reset(data, user = "root") {
  const settings = settingsOf({ flags: { data }, configFile: null });
  return requestReset(settings, user, utf8("new-secret"), realEnvironment(pinoLog("error", {})));
}

/** The content of every file except the lock. */
function filesOf(path) {
  const names = readdirSync(path, { recursive: true }).filter((name) => statSync(join(path, name)).isFile());
  return new Map(names.filter((name) => name !== "LOCK").map((name) => [name, readFileSync(join(path, name))]));
}

function auditOf(path) {
  const lines = readFileSync(join(path, "audit.log"), "utf8").trim().split("\n").map(JSON.parse);
  return lines.filter(({ command }) => command === "reset-password root").map((one) => `${one.event} ${one.outcome}`);
}

test("a reset replaces the password before the port opens, and is in the audit log", async () => {
  using scratch = temporaryDirectory();
  const { path } = scratch;
  await served(path, [ADD_ROOT]);
  await reset(path);
  expect((await served(path, [NEW, LOST])).replies).toEqual(["OK", "WRONGPASS"]);
  expect(auditOf(path)).toEqual(["act ", "ended done"]);
  expect(existsSync(join(path, "password.meta"))).toBe(false);
});

longTest("a reset ends a second password, and keeps tokens and rights", async () => {
  using scratch = temporaryDirectory();
  const { path } = scratch;
  const lines = [ADD_ROOT, LOST, "USER SET root PASSWORD next-secret KEEPOLD", "TOKEN ISSUE root 3600"];
  const token = (await served(path, lines)).replies[3].split(" ")[3];
  await reset(path);
  const { replies } = await served(path, [
    LOST,
    "AUTH root next-secret",
    `AUTH token ${token}`,
    NEW,
    "USER UNLOCK root",
  ]);
  expect(replies).toEqual(["WRONGPASS", "WRONGPASS", "OK", "OK", "OK"]);
});

longTest("a file that returns after a crash applies once, even if the old hash has been restored", async () => {
  using scratch = temporaryDirectory();
  const [path, saved] = ["db", "saved"].map((name) => join(scratch.path, name));
  const file = join(path, "password.meta");
  await served(path, [ADD_ROOT]);
  await runMain(["backup", saved, "--data", path], "", { ...LOGIN, ENVELOPEDB_PASSWORD: "lost-secret" });
  await reset(path);
  const bytes = readFileSync(file);
  await served(path, []);
  writeFileSync(file, bytes);
  expect((await served(path, [NEW])).replies).toEqual(["OK"]);
  expect(await runMain(["restore", saved, "--data", path, "--replace", "--users"], "", LOGIN)).toMatchObject({
    code: 0,
  });
  writeFileSync(file, bytes);
  const { replies, log } = await served(path, [NEW, LOST]);
  expect(replies).toEqual(["WRONGPASS", "OK"]);
  expect(log).toContain("the password reset is ignored");
  expect(auditOf(path).filter((line) => line !== "act ")).toEqual([
    "ended done",
    "ended done earlier",
    expect.stringContaining("ended the user has changed"),
  ]);
  expect(existsSync(file)).toBe(false);
});

longTest.each(["fork", "recover"])("a copy does not repeat a waiting reset after cluster %s", async (way) => {
  using scratch = temporaryDirectory();
  const { path } = scratch;
  await served(path, [ADD_ROOT]);
  await reset(path);
  const environment = realEnvironment(pinoLog("error", {}));
  if (way === "fork") forkDirectory(path, "staging", environment);
  else await recoverDirectory(settingsOf({ flags: { data: path }, configFile: null }), "n1", environment);
  const { replies, log } = await served(path, [NEW, LOST]);
  expect(replies).toEqual(["WRONGPASS", "OK"]);
  expect(log).toMatch(/the password reset is ignored.*recovered or forked/);
});

longTest("a file that returns does not change a new user of the same name", async () => {
  using scratch = temporaryDirectory();
  const { path } = scratch;
  await served(path, [ADD_ROOT, LOST, "USER ADD ann PASSWORD ann-secret ROLES admin,cluster"]);
  await reset(path);
  const bytes = readFileSync(join(path, "password.meta"));
  expect((await served(path, ["AUTH ann ann-secret", "USER DEL root", ADD_ROOT])).replies).toEqual(["OK", "OK", "OK"]);
  writeFileSync(join(path, "password.meta"), bytes);
  expect((await served(path, [NEW, LOST])).replies).toEqual(["WRONGPASS", "OK"]);
});

longTest("a backup does not contain a waiting reset", async () => {
  using scratch = temporaryDirectory();
  const [path, saved, copy] = ["db", "saved", "copy"].map((name) => join(scratch.path, name));
  await served(path, [ADD_ROOT]);
  await reset(path);
  {
    await using db = await open({ path });
    await db.backup(saved);
  }
  expect(existsSync(join(path, "password.meta"))).toBe(true);
  expect(await runMain(["restore", saved, "--data", copy])).toMatchObject({ code: 0 });
  expect(existsSync(join(copy, "password.meta"))).toBe(false);
  expect((await served(copy, [NEW, LOST])).replies).toEqual(["WRONGPASS", "OK"]);
  await expect(runMain(["reset-password", saved], "", LOGIN)).resolves.toMatchObject({
    code: 2,
    err: expect.stringContaining("is not the data directory of a node"),
  });
});

longTest("the command adds one private file without the password, which the tools know", async () => {
  using scratch = temporaryDirectory();
  const { path } = scratch;
  const file = join(path, "password.meta");
  await served(path, [ADD_ROOT]);
  const before = filesOf(path);
  expect(await runMain(["reset-password", path], "", { ...LOGIN, ENVELOPEDB_TOKEN: "old" })).toMatchObject({
    code: 0,
    err: "",
  });
  const bytes = readFileSync(file);
  expect(filesOf(path)).toEqual(before.set("password.meta", bytes));
  expect(bytes.includes("new-secret")).toBe(false);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(await runMain(["verify", path])).toMatchObject({ code: 0, out: expect.not.stringContaining("password.meta") });
  expect((await runMain(["inspect", file])).out).toMatch(/^(?!.*argon).*root/s);

  writeFileSync(file, bytes.subarray(0, -1));
  expect(await runMain(["verify", path])).toMatchObject({ code: 1, out: expect.stringContaining("password.meta") });
  const { replies, log } = await served(path, [LOST]);
  expect(replies).toEqual(["OK"]);
  expect(log).toContain("a damaged password reset");
});

longTest("a reset is refused with its reason, and leaves no file", async () => {
  using scratch = temporaryDirectory();
  const { path } = scratch;
  const refusal = async (variables) => (await runMain(["reset-password", path], "", { ...LOGIN, ...variables })).err;
  await served(path, []);
  await expect(reset(path)).rejects.toThrow("knows no users");
  const others = [
    "USER ADD ann PASSWORD ann-secret ROLES admin",
    "USER ADD bob PASSWORD bob-secret ROLES cluster DISABLED",
  ];
  await served(path, [ADD_ROOT, LOST, ...others]);
  await expect(reset(path, "eve")).rejects.toThrow(
    /eve does not exist; set ENVELOPEDB_USER to an administrator: root$/,
  );
  await expect(reset(path, "ann")).rejects.toThrow("ann lacks the right cluster");
  await expect(reset(path, "bob")).rejects.toThrow("bob is disabled");
  expect(await refusal({ ENVELOPEDB_PASSWORD: "short" })).toContain("a password has 8 to 1024 bytes");
  expect(await refusal({ ENVELOPEDB_PASSWORD: "" })).toContain("ENVELOPEDB_PASSWORD to the new password");
  await using _running = await open({ path });
  expect(await refusal({})).toMatch(/DIRECTORY_IN_USE.*stop the node first/);
  expect(existsSync(join(path, "password.meta"))).toBe(false);
});

longTest("an encrypted directory needs its key, and encrypts the reset", async () => {
  using scratch = temporaryDirectory();
  const [path, right, wrong] = ["db", "right", "wrong"].map((name) => join(scratch.path, name));
  const encryptionKey = "ab".repeat(32);
  writeFileSync(right, encryptionKey, { mode: 0o600 });
  writeFileSync(wrong, "cd".repeat(32), { mode: 0o600 });
  await served(path, [ADD_ROOT], { encryptionKey });
  const run = (...flags) => runMain(["reset-password", path, ...flags], "", LOGIN);
  expect((await run()).err).toContain("give --encryption-key-file");
  expect((await run("--encryption-key-file", wrong)).err).toContain("encrypted with another key");
  expect(existsSync(join(path, "password.meta"))).toBe(false);
  expect(await run("--encryption-key-file", right)).toMatchObject({ code: 0 });
  expect(readFileSync(join(path, "password.meta")).includes("argon2")).toBe(false);
  const rekey = ["rekey", path, "--encryption-key-file", right, "--new-data-key"];
  expect(await runMain(rekey)).toMatchObject({ code: 0, err: "" });
  expect((await served(path, [NEW], { encryptionKey })).replies).toEqual(["OK"]);
});

longTest("no client command resets a password", async () => {
  using scratch = temporaryDirectory();
  const attempts = [
    "USER SET root PASSWORD new-secret",
    "ACL SETUSER root >new-secret",
    "reset-password root new-secret",
  ];
  await served(scratch.path, [ADD_ROOT]);
  const { replies } = await served(scratch.path, [...attempts, NEW, LOST, attempts[2]]);
  expect(replies).toEqual(["NOAUTH", "NOAUTH", expect.stringMatching(/NOAUTH|ERR/), "WRONGPASS", "OK", "ERR"]);
});

longTest("a node that ignores initialUser logs why, once", async () => {
  using scratch = temporaryDirectory();
  const [path, initialPasswordFile] = ["db", "password"].map((name) => join(scratch.path, name));
  const options = { logLevel: "info", serve: { initialUser: "root", initialPasswordFile } };
  writeFileSync(initialPasswordFile, "lost-secret");
  expect((await served(path, [], options)).log).not.toContain("initialUser is ignored");
  writeFileSync(initialPasswordFile, "new-secret");
  const { replies, log } = await served(path, [NEW, LOST, "USER UNLOCK root"], options);
  expect(replies).toEqual(["WRONGPASS", "OK", "OK"]);
  expect(log.match(/initialUser is ignored.*there are users already.*reset-password/g)).toHaveLength(1);
});
