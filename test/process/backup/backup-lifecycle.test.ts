/** Backups to a store in memory that has lifecycle rules, cold classes and passing failures, as Amazon documents them. */
import { expect, test } from "bun:test";
import { createServer } from "node:net";
import { serve } from "../../cli/import/served-database.ts";
import { runMain } from "../../cli/run-main.ts";
import { fill, resultOf } from "./backup-kit.ts";

const DAY_MS = 86_400_000;
const PLACE = "s3://safe";
const KEYS = { S3_ACCESS_KEY_ID: "id", S3_SECRET_ACCESS_KEY: "secret", S3_SESSION_TOKEN: "", AWS_SESSION_TOKEN: "" };

/** `expiring` matches the names that a rule removes after 30 days. A `fault` may answer in place of the store. */
async function setUp(expiring = /^$/) {
  const objects = new Map();
  const store = { day: 0, objects, fault: () => undefined };
  const headersOf = (name) => {
    const date = new Date(Date.UTC(2030, 0, 1) + (objects.get(name).day + 31) * DAY_MS).toUTCString();
    return expiring.test(name) ? { "x-amz-expiration": `expiry-date="${date}", rule-id="month"` } : {};
  };
  const entryOf = ([name, { body, storage }]) =>
    `<Contents><Key>${name}</Key><Size>${body.length}</Size><StorageClass>${storage}</StorageClass></Contents>`;
  async function fetch(request) {
    const { pathname, searchParams } = new URL(request.url);
    const name = pathname.slice("/safe/".length);
    const body = await request.bytes();
    const faulty = store.fault(request);
    if (faulty) return faulty;
    if (name === "") {
      const listed = [...objects].filter(([key]) => key.startsWith(searchParams.get("prefix")));
      return new Response(`<ListBucketResult>${listed.map(entryOf).join("")}</ListBucketResult>`);
    }
    if (request.method === "PUT") objects.set(name, { body, day: store.day, storage: "STANDARD" });
    if (request.method === "DELETE") objects.delete(name);
    const found = objects.get(name);
    if (found === undefined) return new Response(null, { status: request.method === "DELETE" ? 204 : 404 });
    if (request.method === "GET" && /GLACIER$|DEEP|^Archive/.test(found.storage))
      return failure(403, "InvalidObjectState");
    return new Response(request.method === "GET" ? found.body : null, { headers: headersOf(name) });
  }
  const http = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  const server = await serve({ shards: 1 });
  await fill(server, 200, 200);
  const offline = (...args) => runMain([...args, "--s3-endpoint", http.url.origin], "", KEYS);
  const run = (...args) => offline(...args, "--target", server.address);
  return Object.assign(store, {
    server,
    offline,
    run,
    backUp: () => resultOf(run, "backup", PLACE),
    reach(day) {
      store.day = day;
      for (const [name, object] of objects) if (expiring.test(name) && object.day + 31 <= day) objects.delete(name);
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([http.stop(true), server[Symbol.asyncDispose]()]);
    },
  });
}

function failure(status, code, message = "no") {
  return new Response(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`, { status });
}

test.each([
  ["everything", /./],
  ["only the files", /^files/],
])("a backup outlives the objects of an earlier one, if a rule expires %s", async (_, expiring) => {
  await using store = await setUp(expiring);
  await store.backUp();
  store.reach(30);
  await store.server.ask("SET", "k1", "this would be a patch");
  const { id } = await store.backUp();
  store.reach(60);
  expect(await store.offline("backup", "verify", PLACE, "--backup", id)).toMatchObject({ code: 0 });
});

test("objects that expire with a new one are reused", async () => {
  await using store = await setUp(/./);
  await store.backUp();
  expect((await store.backUp()).storedBytes).toBe(0);
});

test("an archive replaces the backup that would expire before its segments", async () => {
  await using store = await setUp(/./);
  const archive = () => resultOf(store.run, "backup", "archive", PLACE);
  await archive();
  store.reach(30);
  expect(await archive()).toHaveProperty("id");
  await store.server.ask("SET", "late", "1");
  expect(await archive()).toMatchObject({ writes: 1 });
  store.reach(60);
  const restored = await resultOf(store.run, "restore", PLACE, "--to-time", "latest", "--bucket", "0", "--as", "copy");
  expect(restored.writes).toBe(201);
});

test("objects in a cold class are written again, and those that can be read at once are not", async () => {
  await using store = await setUp();
  await store.backUp();
  // Google's class ARCHIVE can be read at once, and Alibaba's class Archive cannot.
  for (const storage of ["GLACIER_IR", "ARCHIVE", "Archive", "GLACIER", "DEEP_ARCHIVE"]) {
    for (const [name, object] of store.objects) if (name.startsWith("files/")) object.storage = storage;
    const { out, err } = await store.run("backup", PLACE, "--json");
    const { id, storedBytes } = JSON.parse(out);
    const isCold = !["GLACIER_IR", "ARCHIVE"].includes(storage);
    expect([storage, storedBytes > 0, err.split(`class ${storage} `).length - 1]).toEqual([storage, isCold, +isCold]);
    expect(await store.offline("backup", "verify", PLACE, "--backup", id)).toMatchObject({ code: 0 });
  }
});

test("a broken listing and a 502 are retried, but a web page is not", async () => {
  await using store = await setUp();
  const bodies = ["", "<?xml vers", "<ListBucketResult><Contents><Ke", "<Error><Code>InternalError</Code></Error>"];
  const answers = [...bodies.map((body) => new Response(body)), new Response("<html>", { status: 502 })];
  store.fault = ({ url }) => url.includes("list-type") && answers.shift();
  expect((await store.backUp()).keys).toBe(200);
  expect(answers).toEqual([]);
  let count = 0;
  store.fault = () => ++count && new Response("<html>Welcome</html>");
  expect((await store.offline("backup", "list", PLACE)).err).toContain("not a listing of S3");
  expect(count).toBe(1);
});

test.each([
  [502, true],
  [407, false],
])("a proxy that refuses the tunnel with %d is asked again: %p", async (status, isRetried) => {
  let count = 0;
  const proxy = createServer((socket) =>
    socket.once("data", () => socket.end(`HTTP/1.1 ${++count === 1 ? status : 407} No\r\ncontent-length: 0\r\n\r\n`)),
  );
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const address = `127.0.0.1:${proxy.address().port}`;
  const env = {
    ...KEYS,
    HTTPS_PROXY: `http://${address}`,
    https_proxy: `http://${address}`,
    NO_PROXY: "",
    no_proxy: "",
  };
  const { err } = await runMain(["backup", "list", PLACE, "--s3-endpoint", `https://${address}`], "", env);
  proxy.close();
  expect(err).toContain("407");
  expect(count).toBe(isRetried ? 2 : 1);
});

test("a store that refuses buckets in the path is told from missing rights", async () => {
  await using store = await setUp();
  for (const [code, message] of [
    ["SecondLevelDomainForbidden", "no"],
    ["PathStyleDomainForbidden", "no"],
    ["AccessDenied", "Please use virtual hosted style to access."],
  ]) {
    store.fault = () => failure(403, code, message);
    expect((await store.offline("backup", "list", PLACE)).err).toContain("refuses a bucket in the path");
  }
});
