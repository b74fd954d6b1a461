/** No web page reaches the data of a node without users, unless a setting names its origin. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { parseSetting } from "../../../src/node/config.ts";
import { type Served, serve } from "./served.ts";

const APP = "https://app.example";
let served: Served;

beforeAll(async () => {
  served = await serve({ httpHosts: "db.example, *.inner.example, *", httpCorsOrigins: `${APP},*` }, { shards: 1 });
});
afterAll(() => served.database.close());

test.each([
  [{ host: "other.example", origin: "http://other.example" }, 403],
  [{ host: "127.0.0.1.other.example" }, 403],
  [{ host: "notinner.example" }, 403],
  [{ host: "other.example@localhost" }, 400],
  [{ origin: "https://other.example" }, 403],
  [{ origin: `${APP}.other.example` }, 403],
  [{ origin: "http://127.0.0.1:1" }, 403],
  [{ origin: "null" }, 403],
  [{ host: "DB.example:80" }, 200],
  [{ host: "n1.inner.example" }, 200],
  [{ host: "[::1]:9201", origin: "http://[::1]:9201" }, 200],
  [{ origin: APP }, 200],
])("a write with %j gets %d", async (headers, status) => {
  expect((await served.ask("POST /v1/buckets/0/keys/k/append", "v", headers)).status).toBe(status);
  expect((await served.ask("DELETE /v1/buckets/0/keys/k")).status).toBe(status === 200 ? 204 : 404);
});

test("only a named origin passes the preflight and may read replies, errors included", async () => {
  for (const line of ["OPTIONS /v1/buckets", "GET /v1/buckets/none", "GET /status"]) {
    for (const origin of [APP, "https://other.example"]) {
      const { headers } = await served.ask(line, undefined, { origin, "access-control-request-method": "PUT" });
      expect(headers.get("access-control-allow-origin")).toBe(origin === APP ? APP : null);
      expect(headers.has("access-control-allow-credentials")).toBe(false);
    }
  }
});

test.each([
  ["other.example", 403],
  ["127.0.0.1:9201", 200],
  ["n1.inner.example", 200],
])("the metrics, which name the buckets, answer the host %s with %d", async (host, status) => {
  expect((await served.ask("GET /metrics", undefined, { host })).status).toBe(status);
});

test("supervisors may use any host name", async () => {
  for (const path of ["/health", "/health/live", "/health/ready", "/health/caught-up", "/status?any=%"]) {
    expect((await served.ask(`GET ${path}`, undefined, { host: "other.example" })).status).toBe(200);
  }
});

test.each(["for=lb", "for=", "for=a&for=b", "any=%", "a=1&a=2"])("readiness ignores the query %s", async (query) => {
  expect((await served.ask(`GET /health/ready?${query}`)).status).toBe(200);
});

test("a setting that could never match is refused", () => {
  for (const origin of ["app.example", `${APP}/`, "null"])
    expect(parseSetting("httpCorsOrigins", origin)).toHaveProperty("problem");
  expect(parseSetting("httpHosts", "db.example:9201")).toHaveProperty("problem");
});
