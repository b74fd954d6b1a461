/** Logins, rights, cookies and the audit log over HTTP. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allRoutes } from "../../../src/server/routes.ts";
import { requester, basic, eventsOf, type Served, serve, until } from "./served.ts";
import { HTTP_MODULES } from "../../../src/node/http-modules.ts";

const KEYS = "/v1/buckets/shop/keys";
const OWN = { bucket: "shop", prefix: "ann:", rights: ["read", "write"] };
const ANN = { user: "ann", password: "ann:sécret" };
let path: string;
let served: Served;
let root: Served["ask"];
let ann: Served["ask"];

const bearer = ({ token }: { token: string }) => ({ authorization: `Bearer ${token}` });
const issue = async (more = {}) => (await root("POST /v1/tokens", { user: "ann", seconds: 600, ...more })).json;

async function logIn(credentials: object) {
  const { headers, json } = await served.ask("POST /v1/session", credentials);
  const cookie = headers.get("set-cookie")!;
  return {
    cookie,
    csrf: { "x-csrf-token": json.csrfToken },
    page: requester(served.address, { cookie: cookie.split(";")[0]! }),
  };
}

beforeAll(async () => {
  path = mkdtempSync(join(tmpdir(), "edb-http-"));
  served = await serve({ httpCorsOrigins: "*" }, { path, shards: 1 });
  await served.ask("POST /v1/users", { name: "root", password: "root-secret", roles: ["admin", "cluster"] });
  const issued = await served.ask("POST /v1/tokens", { user: "root", seconds: 600 }, basic("root", "root-secret"));
  root = requester(served.address, bearer(issued.json));
  await root("PUT /v1/buckets/shop", { history: true, changes: true });
  await root("POST /v1/users", { name: "ann", password: ANN.password, grants: [OWN] });
  await root(`PUT ${KEYS}/hidden`, "1");
  ann = requester(served.address, basic(ANN.user, ANN.password));
});
afterAll(async () => {
  await served.database.close();
  rmSync(path, { recursive: true });
});

test("every route under /v1 needs a login, except the session and the descriptions", async () => {
  for (const { method, path: pattern } of allRoutes(HTTP_MODULES.routes)) {
    if (!/^\/v1\/(?!session$|openapi\.json$|envelopedb\.proto$)/.test(pattern)) continue;
    const line = `${method} ${pattern.replace(/\{.*?\}/g, "x")}`;
    expect([line, (await served.ask(line)).outcome]).toEqual([line, "401 UNAUTHENTICATED"]);
  }
  expect((await served.ask("GET /v1/session")).json).toMatchObject({ loginRequired: true, user: null });
});

test("without the right, the answer is the same whether key and bucket exist or not", async () => {
  expect((await ann(`PUT ${KEYS}/ann:1`, "1")).status).toBe(200);
  for (const form of ["GET @", "GET @?path=a", "GET @/ttl", "GET @/history", "PUT @", "DELETE @", "POST @/increment"]) {
    const texts = new Set<string>();
    for (const key of [`${KEYS}/hidden`, `${KEYS}/none`, "/v1/buckets/none/keys/k"]) {
      const { outcome, text } = await ann(form.replace("@", key), undefined, { "if-match": '"1"' });
      expect([form, outcome]).toEqual([form, "403 FORBIDDEN"]);
      texts.add(text);
    }
    expect(texts.size).toBe(1);
  }
});

test("a prefix limits scans and batches, and gives no right to manage anything", async () => {
  const operations = [
    { type: "put", key: "ann:2", value: "" },
    ...Array(40).fill({ type: "get", key: "ann:2" }),
    { type: "get", key: "hidden" },
  ];
  for (const [line, body] of [
    [`GET ${KEYS}`],
    ["POST /v1/buckets/shop/batch", { operations }],
    ["GET /v1/buckets/shop?count"],
    ["PATCH /v1/buckets/shop", { rate: 5 }],
    ["POST /v1/buckets/shop/empty"],
    ["POST /v1/transactions", { bucket: "shop", operations: [operations[0], { ...operations[0], bucket: "0" }] }],
    ["GET /v1/buckets/shop/changes"],
    ["GET /v1/users"],
    ["GET /v1/users/root"],
    ["GET /v1/roles"],
    ["PATCH /v1/users/ann", { roles: ["admin"] }],
    ["POST /v1/tokens", { user: "root", seconds: 1 }],
  ] as const) {
    expect([line, (await ann(line, body)).outcome]).toEqual([line, "403 FORBIDDEN"]);
  }
  expect(await ann(`GET ${KEYS}?prefix=ann:2`)).toMatchObject({ status: 200, text: "" });
  expect((await ann("GET /v1/buckets")).json.buckets).toMatchObject([{ name: "shop" }]);
});

test("a token allows what its limits say, until it is revoked", async () => {
  const token = await issue({ grants: [{ bucket: "*", rights: ["read"] }] });
  const limited = requester(served.address, bearer(token));
  expect((await limited(`GET ${KEYS}/ann:none`)).status).toBe(404);
  expect((await limited(`PUT ${KEYS}/ann:none`, "")).status).toBe(403);
  expect((await limited(`GET ${KEYS}/hidden`)).status).toBe(403);
  const events = await eventsOf(`http://${served.address}/v1/buckets/shop/changes?key=ann:`, bearer(token));
  await root(`DELETE /v1/tokens/${token.id}`);
  expect((await events.next("error")).data.error.code).toBe("UNAUTHENTICATED");
  expect((await limited(`GET ${KEYS}/ann:none`)).outcome).toBe("401 BAD_CREDENTIALS");
  expect((await root("GET /v1/tokens")).json).toMatchObject({ keys: [{ signs: true }], revoked: [token.id] });
});

test("a cookie changes data only with the CSRF token and from the node's own pages, until the logout", async () => {
  const { cookie, csrf, page } = await logIn(ANN);
  expect(cookie).toMatch(/HttpOnly.*SameSite=Strict/);
  expect((await page("GET /v1/session")).json).toMatchObject({
    user: "ann",
    grants: [OWN],
    csrfToken: csrf["x-csrf-token"],
  });
  const statuses: number[] = [];
  for (const headers of [{}, { "x-csrf-token": "0".repeat(64) }, { ...csrf, origin: "https://other.example" }, csrf]) {
    statuses.push((await page(`PUT ${KEYS}/ann:3`, "", headers)).status);
  }
  expect(statuses).toEqual([403, 403, 401, 200]);
  await page("DELETE /v1/session", undefined, csrf);
  expect((await page(`GET ${KEYS}/ann:3`)).status).toBe(401);
});

test("a new password ends the cookie and the login of an open connection", async () => {
  await root("POST /v1/users", { name: "bob", password: "first-secret" });
  const bob = requester(served.address, basic("bob", "first-secret"));
  const { page } = await logIn({ user: "bob", password: "first-secret" });
  expect(
    (await bob("PUT /v1/session/password", { oldPassword: "first-secret", password: "second-secret" })).status,
  ).toBe(204);
  expect([(await bob("GET /v1/buckets")).status, (await page("GET /v1/buckets")).status]).toEqual([401, 401]);
});

test("users and roles are managed, and the audit log has the acts without secrets or keys", async () => {
  const role = { name: "clerk", grants: [{ bucket: "a b", prefixBase64: "/w==", rights: ["read"] }] };
  expect((await root("POST /v1/roles", role)).status).toBe(201);
  expect((await root("POST /v1/roles", role)).outcome).toBe("409 CONFLICT");
  expect((await root("GET /v1/roles")).json.roles).toContainEqual({ ...role, builtIn: false });
  await root("POST /v1/users", { name: "eve", password: "eve-secret", grants: [OWN] });
  const changes = { roles: ["clerk"], grants: [], rate: 7, enabled: false, bucket: "shop" };
  await root("PATCH /v1/users/eve", changes);
  expect((await root("GET /v1/users")).json.users).toContainEqual({ name: "eve", ...changes });
  expect((await root("DELETE /v1/roles/clerk")).status).toBe(409);
  expect((await root("DELETE /v1/roles/clerk?force")).status).toBe(204);
  expect((await root("DELETE /v1/users/root")).json.error.message).toContain("manage users");
  await ann(`GET ${KEYS}/hidden`);
  expect([(await root("DELETE /v1/users/eve")).status, (await root("GET /v1/users/eve")).status]).toEqual([204, 404]);
  const audit = (): string => readFileSync(join(path, "audit.log"), "utf8");
  await until(() => audit().includes('"event":"ended","user":"root","address":"127.0.0.1","command":"user|del eve"'));
  expect(audit()).toContain('"event":"denied","user":"ann","address":"127.0.0.1","command":"get","bucket":"shop"');
  expect(audit()).not.toMatch(/secret|hidden/);
});
