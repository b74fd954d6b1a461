/** gRPC with grpc-js as the client, under TLS and with users; and Connect with plain HTTP requests. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createAuthority } from "../../../src/cli/security/certificate-authority.ts";
import { verifyHead, verifyProof } from "../../../src/verify.ts";
import { basic, figure, type Served, serve, until } from "../../server/http/served.ts";
import { grpcClient, outcomeOf, PROTO_FILE } from "./grpc-client.ts";

const b = (text: string): Buffer => Buffer.from(text);
const bucket = "0";
let directory: string;
let served: Served;
let client: ReturnType<typeof grpcClient>;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "edb-grpc-"));
  served = await serve({}, { valueBytesMax: 2 * 1024 * 1024 });
  client = grpcClient(served.address);
});
afterAll(async () => {
  client.close();
  await served.database.close();
  rmSync(directory, { recursive: true });
});

test("Call runs a command by its name, alone and in a transaction", async () => {
  const call = (name: string, ...words: string[]) => ({ bucket, key: b("called"), name, arguments: words.map(b) });
  expect(await client.call("Call", call("setrange", "1", "a"))).toMatchObject({ kind: "integer", number: "2" });
  const operations = [{ call: call("append", "b") }, { call: call("bitfield_ro", "get", "u8", "16") }];
  expect(await client.call("Transact", { operations })).toMatchObject({
    results: [{ number: "3" }, { kind: "list", items: [{ kind: "integer", number: "98" }] }],
  });
  expect(await client.call("Call", call("nothing"))).toBe("INVALID_ARGUMENT INVALID_ARGUMENT never");
});

test("calls on keys see the same values and versions as REST", async () => {
  const key = b("doc");
  const { version } = await client.call("Put", { bucket, key, value: b('{"a":[7'), expiresAtMs: 2 ** 42 });
  expect((await served.ask("GET /v1/buckets/0/keys/doc")).headers.get("etag")).toBe(`"${version}"`);
  expect(await client.call("Get", { bucket, key, metadataOnly: true })).toEqual({
    found: true,
    version,
    valueLength: 7,
    expiresAtMs: String(2 ** 42),
  });
  expect(await client.call("Append", { bucket, key, value: b("]}") })).toMatchObject({ valueLength: 9 });
  expect(await client.call("Get", { bucket, key, path: "a[0]", consistency: { lease: true } })).toEqual({
    found: true,
    value: b("7"),
  });
  expect(await client.call("Expire", { bucket, key })).toEqual({ changed: true });
  expect(await client.call("Delete", { bucket, key, condition: { version } })).toBe("ABORTED CONFLICT decide");
  expect(await client.call("Increment", { bucket, key })).toBe("FAILED_PRECONDITION NOT_AN_INTEGER never");
  expect(await client.call("Delete", { bucket, key, returnOld: true })).toEqual({ found: true, value: b('{"a":[7]}') });
  expect(await client.call("Get", { bucket, key })).toEqual({});
  expect(await client.call("Put", { bucket, key, condition: {} })).toBe("INVALID_ARGUMENT INVALID_ARGUMENT never");
  const counted = await Promise.all(
    Array.from({ length: 200 }, () => client.call("Increment", { bucket, key, by: -1 })),
  );
  expect(counted.map(({ number }) => -number).sort((x, y) => x - y)).toEqual(counted.map((_, i) => i + 1));
});

test("buckets, batches, transactions and scans", async () => {
  const many = { bucket: "many" };
  expect(await client.call("CreateBucket", { ...many, settings: { quotaKeys: 5_000 } })).toEqual({});
  expect(await client.call("CreateBucket", many)).toBe("ALREADY_EXISTS BUCKET_EXISTS never");
  const keys = Array.from({ length: 1_200 }, (_, i) => b(`${1_000 + i}`));
  await client.call("Batch", { ...many, operations: keys.map((key) => ({ put: { key, value: key } })) });
  const operations = [{ delete: { key: keys[0] } }, { put: { bucket, key: keys[0], condition: { exists: false } } }];
  expect((await client.call("Transact", { ...many, operations })).results[0]).toEqual({ found: true });
  expect(await client.call("Transact", { ...many, operations })).toBe("ABORTED CONFLICT decide");
  const pages = await client.stream("Scan", many).toArray();
  expect(pages.length).toBeGreaterThan(1);
  expect(pages.flatMap(({ entries }) => entries.map(({ value }) => value))).toEqual(keys.slice(1));
  await client.call("ChangeBucket", { ...many, settings: { historyMs: 60_000 } });
  const state = { name: "many", keyCount: "1199", settings: { quotaKeys: "5000", historyMs: "60000" } };
  expect(await client.call("GetBucket", { ...many, count: true })).toMatchObject(state);
  await client.call("EmptyBucket", many);
  expect(await client.stream("Scan", many).toArray()).toEqual([]);
  await client.call("DropBucket", many);
  expect(await client.stream("Scan", many).toArray().catch(outcomeOf)).toBe("NOT_FOUND NO_BUCKET never");
});

test("a watch gives changes, resumes by its token, and is freed by cancellation and by its deadline", async () => {
  const at = { bucket: "kept", key: b("w") };
  await client.call("CreateBucket", { ...at, settings: { changesMs: 600_000, historyMs: 600_000 } });
  const watches = Array.from({ length: 50 }, () => client.stream("Watch", at).on("error", () => {}));
  const [[{ token }]] = await Promise.all(watches.map((watch) => once(watch, "data")));
  expect(await figure(served, "clients_memory_bytes")).toBeGreaterThan(200_000);
  for (const watch of watches) watch.cancel();
  await until(async () => (await figure(served, "clients_memory_bytes")) < 50_000);
  const { version } = await client.call("Put", { ...at, value: b("1") });
  const resumed = client.stream("Watch", { ...at, since: token }).on("error", () => {});
  expect((await resumed.find(({ changes }) => changes !== undefined)).changes).toMatchObject([
    { type: "put", value: b("1"), version },
  ]);
  resumed.cancel();
  expect((await client.call("History", at)).versions).toMatchObject([{ version, value: b("1") }]);
  expect(
    await client
      .stream("Watch", at, { deadline: Date.now() + 50 })
      .toArray()
      .catch(outcomeOf),
  ).toStartWith("DEADLINE_EXCEEDED");
  // This client does not keep the time itself.
  const framed = Buffer.concat([Uint8Array.of(0, 0, 0, 0, 6, 10, 4), b("kept")]);
  const web = await served.ask("POST /envelopedb.v1.Database/Watch", framed, {
    "content-type": "application/grpc-web",
    "grpc-timeout": "50m",
  });
  expect(web.text).toContain("grpc-status: 4");
});

test("a scan that is not read holds a few pages, and other calls on its connection go on", async () => {
  for (let i = 0; i < 40; i++) await served.database.bucket("3").put(`${i}`, "x".repeat(300_000));
  const scan = client.stream("Scan", { bucket: "3" });
  await until(() => scan.readableLength >= scan.readableHighWaterMark || scan.read(0) !== null);
  expect(await client.call("Get", { bucket, key: b("none") })).toEqual({});
  expect(await figure(served, "clients_memory_bytes")).toBeWithin(300_000, 4_000_000);
  expect((await scan.toArray()).flatMap(({ entries }) => entries).length).toBe(40);
});

test("large messages pass, and oversized ones are refused, with and without gzip", async () => {
  const zipping = grpcClient(served.address, { options: { "grpc.default_compression_algorithm": 2 } });
  for (const [i, { call }] of [client, zipping].entries()) {
    const put = (length: number) => call("Put", { bucket, key: b("large"), value: Buffer.alloc(length, i) });
    await put(2_000_000);
    for (const length of [3_000_000, 9_000_000]) expect(await put(length)).toBe("RESOURCE_EXHAUSTED TOO_LARGE never");
    expect((await call("Get", { bucket, key: b("large") })).value.equals(Buffer.alloc(2_000_000, i))).toBe(true);
  }
  zipping.close();
  const scan = client.stream("Scan", { bucket, prefix: Buffer.alloc(70_000) });
  expect(await scan.toArray().catch(outcomeOf)).toBe("RESOURCE_EXHAUSTED TOO_LARGE never");
});

test("Connect takes JSON, and refuses what REST refuses", async () => {
  const post = (method: string, body: unknown, headers = {}) =>
    served.ask(`POST /envelopedb.v1.Database/${method}`, body, headers);
  const counter = { bucket, key: btoa("json") };
  const binary = { "content-type": "application/proto" };
  for (const [answer, status, said] of [
    [await post("Increment", { ...counter, bye: 1 }), 400, "bye"],
    [await post("Increment", counter, { origin: "https://other.example" }), 403, "httpCorsOrigins"],
    [await post("Increment", counter, { host: "other.example" }), 403, "httpHosts"],
    [await post("Increment", counter, { "content-type": "text/plain" }), 415, "content type"],
    [await post("Increment", Uint8Array.of(10, 200), binary), 400, "no valid IncrementRequest"],
    [await post("Batch", Buffer.alloc(2_000_000, Uint8Array.of(18, 0)), binary), 429, "more than 100000 fields"],
    [await post("Nothing", counter), 404, "no such method"],
    [await post("Increment", counter), 200, '"number":"1"'],
  ]) {
    expect([answer.status, answer.text]).toEqual([status, expect.stringContaining(said)]);
  }
});

test("under TLS, passwords and tokens have their rights, and a watch ends when the node stops", async () => {
  const house = await createAuthority("house", 1, Date.now());
  const own = await house.issue({
    commonName: "n1",
    hosts: ["localhost"],
    purposes: ["server"],
    days: 1,
    fromMs: Date.now(),
  });
  const [tlsCertificate, tlsKey] = [join(directory, "n1.pem"), join(directory, "n1-key.pem")];
  writeFileSync(tlsCertificate, own.certificate);
  writeFileSync(tlsKey, own.key, { mode: 0o600 });
  const secured = await serve({ tlsHttp: "on", tlsCertificate, tlsKey }, { shards: 1 });
  const redis = new Bun.RedisClient(`redis://${secured.client}`);
  await redis.send("USER", "ADD root PASSWORD root-secret ROLES admin,cluster".split(" "));
  await redis.send("AUTH", ["root", "root-secret"]);
  const { token } = await redis.send("TOKEN", "ISSUE root 600 GRANT * * read".split(" "));
  redis.close();
  const logins = ["", "Bearer a.b.c", `Bearer ${token}`, basic("root", "root-secret").authorization];
  const clients = logins.map((authorization) =>
    grpcClient(secured.address, { authority: house.certificate, authorization }),
  );
  try {
    expect(
      await Promise.all(
        clients.map(({ call }) => call("CreateBucket", { bucket: "b", settings: { changesMs: 60_000 } })),
      ),
    ).toEqual([
      "UNAUTHENTICATED UNAUTHENTICATED never",
      "UNAUTHENTICATED BAD_CREDENTIALS never",
      "PERMISSION_DENIED FORBIDDEN never",
      {},
    ]);
    const watch = clients[2].stream("Watch", { bucket: "b" });
    await once(watch, "data");
    const [[error]] = await Promise.all([once(watch, "error"), secured.database.close()]);
    expect(outcomeOf(error)).toBe("UNAVAILABLE SHUTTING_DOWN safe");
  } finally {
    for (const { close } of clients) close();
    await secured.database.close();
  }
});

test.skipIf(Bun.which("protoc") === null)("the generated code is that of the .proto file", () => {
  const root = join(import.meta.dir, "../../..");
  const plugin = [
    `--plugin=${root}/node_modules/.bin/protoc-gen-es`,
    `--es_out=${directory}`,
    "--es_opt=target=js+dts",
  ];
  expect(Bun.spawnSync(["protoc", "-I", dirname(PROTO_FILE), ...plugin, "envelopedb.proto"]).exitCode).toBe(0);
  for (const name of ["envelopedb_pb.js", "envelopedb_pb.d.ts"]) {
    expect(readFileSync(join(root, "packaging/generated", name), "utf8")).toBe(
      readFileSync(join(directory, name), "utf8"),
    );
  }
});

test("a ledger is written, proved and followed", async () => {
  const audit = { bucket: "audit" };
  const more = [
    { name: "integrity", value: "ledger" },
    { name: "batch", value: "2" },
  ];
  await client.call("CreateBucket", { ...audit, more });
  const add = (key: string) => client.call("Add", { ...audit, key: b(key), value: b(key.repeat(100_000)) });
  await add("a");
  const [records, blocks] = ["LedgerRecords", "LedgerBlocks"].map((method) =>
    Array.fromAsync(client.stream(method, { ...audit, start: 1, limit: 1, follow: true })),
  );
  for (const [i, key] of ["b", "c", "d"].entries()) expect(await add(key)).toMatchObject({ number: String(i + 1) });
  expect(await add("a")).toBe("FAILED_PRECONDITION APPEND_ONLY never");
  expect((await records).at(-1).records).toMatchObject([{ number: "1", key: b("b"), value: b("b".repeat(100_000)) }]);
  const [block] = (await blocks).at(-1).blocks;
  const info = await client.call("GetLedger", audit);
  expect(info).toMatchObject({ records: "4", blocks: "2", root: block.root, lastBlockHash: block.hash });
  const { json: trust } = await client.call("GetTrust", {});
  const after = await verifyHead((await client.call("GetRoot", audit)).json, trust);
  await add("e");
  const { json } = await client.call("Prove", { ...audit, key: b("e"), since: 4 });
  expect(await verifyProof(json, trust, { key: "e", after })).toMatchObject({ number: 4 });
  expect(await client.call("GetRoot", { ...audit, nonce: b("short") })).toBe("INVALID_ARGUMENT INVALID_ARGUMENT never");
  expect(await client.call("GetRoot", { ...audit, since: "18446744073709551615" })).toStartWith("INVALID_ARGUMENT");
  expect(await client.call("DropBucket", audit)).toBe("FAILED_PRECONDITION APPEND_ONLY never");
  expect(await client.call("DropBucket", { ...audit, force: true })).toEqual({});
});
