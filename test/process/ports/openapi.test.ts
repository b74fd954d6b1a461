/** The OpenAPI document is valid, and a client generated from it compiles and works. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Validator } from "@seriousme/openapi-schema-validator";
import generate, { astToString } from "openapi-typescript";
import { type Served, serve } from "../../server/http/served.ts";

const MODULES = join(import.meta.dir, "../../../node_modules");
const PROGRAM = `
import createClient from "openapi-fetch";
import type { paths } from "./api.ts";

export async function run(baseUrl: string) {
  const api = createClient<paths>({ baseUrl });
  const path = { bucket: "shop", key: "a/b ü" };
  await api.POST("/v1/buckets", { body: { name: "shop", history: "1h" } });
  const put = await api.PUT("/v1/buckets/{bucket}/keys/{key}", {
    params: { path, query: { ttlMs: 600000 }, header: { "If-None-Match": "*" } },
    body: "40",
    bodySerializer: (value) => value,
  });
  const done = await api.POST("/v1/transactions", {
    body: { operations: [{ type: "check", ...path, if: { version: put.data!.version! } }, { type: "increment", ...path, by: 2 }] },
  });
  const value = await api.GET("/v1/buckets/{bucket}/keys/{key}", { params: { path }, parseAs: "text" });
  const history = await api.GET("/v1/buckets/{bucket}/keys/{key}/history", { params: { path } });
  const scan = await api.GET("/v1/buckets/{bucket}/keys", { params: { path, query: { prefix: "a/b " } }, parseAs: "text" });
  // @ts-expect-error: the types refuse what the node refuses
  const wrong = await api.PATCH("/v1/buckets/{bucket}", { params: { path }, body: { rate: "many" } });
  const values = history.data?.versions.map((version) => version.value);
  return [done.data?.results[1].value, value.data, values, JSON.parse(scan.data!).key, wrong.error?.error.code];
}`;

let served: Served;
let directory: string;

beforeAll(async () => {
  served = await serve({}, { shards: 1 });
  directory = mkdtempSync(join(tmpdir(), "edb-openapi-"));
});
afterAll(async () => {
  await served.database.close();
  rmSync(directory, { recursive: true });
});

test("the document is OpenAPI 3.1, and no two operations share a name", async () => {
  const { json, text } = await served.ask("GET /v1/openapi.json");
  const validator = new Validator();
  expect([await validator.validate(json), validator.version]).toEqual([{ valid: true }, "3.1"]);
  const names = text.match(/"operationId":"\w+"/g);
  expect(names).toEqual([...new Set(names)]);
});

test("a generated client compiles and works", async () => {
  symlinkSync(MODULES, join(directory, "node_modules"));
  writeFileSync(
    join(directory, "api.ts"),
    astToString(await generate((await served.ask("GET /v1/openapi.json")).json)),
  );
  writeFileSync(join(directory, "program.ts"), PROGRAM);
  const compilerOptions = {
    strict: true,
    module: "preserve",
    target: "esnext",
    types: [],
    skipLibCheck: true,
    noEmit: true,
  };
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  const { exitCode, stdout, stderr } = Bun.spawnSync([process.execPath, "check"], { cwd: directory });
  expect(exitCode, `${stdout}${stderr}`).toBe(0);
  const { run } = await import(join(directory, "program.ts"));
  expect(await run(`http://${served.address}`)).toEqual(["42", "42", ["42", "40"], "a/b ü", "INVALID_ARGUMENT"]);
});
