/** The official suites for adapters of Better Auth, which Vitest runs in a project that has the package. */
import * as official from "@better-auth/test-utils/adapter";
import { open } from "envelopedb";
import { connect, NoBucketError } from "envelopedb/client";
import { expect, test } from "vitest";
import { createTables, envelopeAdapter } from "./adapter.ts";

const nodes = process.env.ENVELOPEDB;
const db = nodes ? await connect({ nodes: nodes.split(",") }) : await open({ path: "./suites-data" });

test("an error is an instance of the client's class", () =>
  expect(db.bucket("absent").get("key")).rejects.toBeInstanceOf(NoBucketError));

const { execute } = await official.testAdapter({
  adapter: () => envelopeAdapter(db),
  // The suites expect that a migration leaves no rows.
  async runMigrations(options) {
    for (const { name } of await db.buckets.list()) if (name.startsWith("auth-")) await db.bucket(name).clear();
    await createTables(db, options);
  },
  overrideBetterAuthOptions: (options) => ({ ...options, telemetry: { enabled: false } }),
  tests: Object.entries(official).flatMap(([name, suite]) => (/^(?!create).*TestSuite$/.test(name) ? [suite()] : [])),
  onFinish: () => db.close(),
});
execute();
