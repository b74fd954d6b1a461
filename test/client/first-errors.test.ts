/** The errors that a new user meets first say what to do. */
import { expect, test } from "bun:test";
import { createAuthority } from "../../src/cli/security/certificate-authority.ts";
import { connect } from "../../src/client.ts";
import { withoutRemedy, withRemedy } from "../../src/client/remedies.ts";
import { open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { until } from "../until.ts";

const OPTIONS = { path: ":memory:", logLevel: "silent" };

test("the first errors name their remedy", async () => {
  await using embedded = await open(OPTIONS);
  await using remote = await connect({ nodes: [(await embedded.serve({ client: "127.0.0.1:0" })).client] });
  await embedded.buckets.create("chat");
  expect(() => embedded.bucket("none").getSync("k")).toThrow('db.buckets.create("none")');
  for (const db of [embedded, remote]) {
    const none = db.bucket("none");
    const calls = [() => none.get("k"), () => none.put("k", 1), () => none.scan().next(), () => none.count()];
    calls.push(
      () => db.transaction((tx) => tx.bucket(none).get("k")),
      () => none.putMany([["k", 1]]),
    );
    for (const call of calls) await expect(call()).rejects.toThrow('db.buckets.create("none")');
    await expect(db.buckets.create("chat")).rejects.toThrow("{ ifAbsent: true }");
    await expect(db.bucket("chat").watch("k").ready).rejects.toThrow("db.buckets.alter(");
    await expect(db.bucket("chat").indexes.create("i", { fields: ["room"] })).rejects.toThrow('{ "room": "string" }');
  }
});

test("the command line can remove the remedies of TypeScript", () => {
  for (const code of ["NO_BUCKET", "BUCKET_EXISTS", "INVALID_ARGUMENT"])
    expect(withoutRemedy(withRemedy(code, "`changes` is off"))).toBe("`changes` is off");
});

test("a watch without a target follows the whole bucket", async () => {
  await using db = await open(OPTIONS);
  await db.buckets.create("chat", { changes: "1h" });
  const bucket = db.bucket("chat");
  const watchers = [bucket.watch(), bucket.watch("k", { since: null })];
  for (const { ready } of watchers) await ready;
  await bucket.put("k", 1);
  for (const watcher of watchers) expect((await watcher.next()).value.key).toBe("k");
  expect((await bucket.watch(undefined, { since: await watchers[0].ready }).next()).value.key).toBe("k");
});

test("the source that Bun prints above an uncaught error does not read as deprecated", () => {
  const errors = JSON.stringify(import.meta.resolve("../../src/client/errors.ts"));
  const program = `import { errorOf } from ${errors}; throw errorOf("NO_BUCKET", "missing");`;
  const printed = String(Bun.spawnSync([process.execPath, "-e", program]).stderr);
  expect(printed).toContain("NO_BUCKET");
  expect(printed).not.toContain("deprecated");
});

test("a call that times out while all nodes are down names each address and its error", async () => {
  const embedded = await open(OPTIONS);
  const { client } = await embedded.serve({ client: "127.0.0.1:0" });
  await using remote = await connect({ nodes: [client] });
  await embedded.close();
  const [bucket, options] = [remote.bucket("0"), { timeoutMs: 20 }];
  const calls = [
    () => bucket.get("k", options),
    () => bucket.put("k", 1, options),
    () => remote.transaction((tx) => tx.bucket("0").get("k"), options),
  ];
  const outage = new RegExp(`no node can be reached: .*${client}.*ECONNREFUSED`);
  for (const call of calls) await until(async () => outage.test(await call().catch(String)));
});

test("a client whose TLS options do not fit the port learns which one to change", async () => {
  using directory = temporaryDirectory();
  const authority = await createAuthority("ours", 1, Date.now());
  const request = { commonName: "n1", hosts: ["127.0.0.1"], purposes: ["server"], days: 1, fromMs: Date.now() };
  const { certificate, key } = await authority.issue(request);
  const files = Object.entries({ tlsCertificate: certificate, tlsKey: key, tlsAuthority: authority.certificate });
  for (const [name, text] of files) await Bun.write(`${directory.path}/${name}`, text);
  const settings = Object.fromEntries(files.map(([name]) => [name, `${directory.path}/${name}`]));
  await using secured = await open(OPTIONS);
  await using plain = await open(OPTIONS);
  const { client } = await secured.serve({ client: "127.0.0.1:0", tlsClient: "required", ...settings });
  const ports = await plain.serve({ client: "127.0.0.1:0" });
  const errorOf = (address: string, tls?: object) =>
    connect({ nodes: [address], tls, connectTimeoutMs: 60_000 }).catch(String);
  expect(await errorOf(client)).toContain("the port speaks TLS");
  expect(await errorOf(client, {})).toContain("tls.ca");
  expect(await errorOf(client, { ca: authority.certificate })).toContain("tls.cert and tls.key");
  expect(await errorOf(ports.client, {})).toContain("as at a port without TLS");
});
