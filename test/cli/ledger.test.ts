/** `ledger verify` tells a damaged ledger from a wrong argument, and names the file that is wrong. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { type Served, serve } from "./import/served-database.ts";
import { temporaryDirectory } from "./run-main.ts";
import { longTest } from "../scale.ts";

const place = temporaryDirectory();
const [checkpoint, trust] = [`${place.path}/checkpoint.json`, `${place.path}/trust.json`];
let server: Served;

beforeAll(async () => {
  server = await serve();
  for (const name of ["audit", "other"]) await server.database.buckets.create(name, { integrity: "ledger" });
  await server.database.bucket("audit").add("a", 1);
  writeFileSync(checkpoint, (await server.cli("ledger", "checkpoint", "audit")).out);
  writeFileSync(trust, (await server.cli("trust")).out);
});
afterAll(async () => {
  await server[Symbol.asyncDispose]();
  place[Symbol.dispose]();
});

async function verify(...args: string[]): Promise<string> {
  const { code, out, err } = await server.cli("ledger", "verify", ...args);
  return `${code} ${out}${err}`.replaceAll(`${place.path}/`, "");
}

test("a file that is missing or of the wrong kind is named, with exit code 2", async () => {
  expect(await verify("audit", "--against", `${place.path}/none`)).toMatch(/^2 .*cannot read none: .*no such file/);
  expect(await verify("audit", "--against", checkpoint, "--trust", place.path)).toMatch(/^2 .*cannot read /);
  expect(await verify("audit", "--against", checkpoint, "--trust", checkpoint)).toMatch(
    /^2 .*checkpoint.json is no trust file/,
  );
  expect(await verify("audit", "--against", trust)).toMatch(/^2 .*trust.json is no valid checkpoint/);
});

test("the result says whether the signatures of the checkpoint were checked", async () => {
  expect(await verify("audit", "--against", checkpoint)).toMatch(/^0 .*signatures were not checked/);
  expect(await verify("audit", "--against", checkpoint, "--trust", trust)).toMatch(/^0 .*checkpoint of 1 records\n$/);
});

test("a ledger that lacks the checkpoint of another bucket names that bucket", async () => {
  expect(await verify("other", "--against", checkpoint)).toMatch(/^1 damaged: .*\/audit\//);
});

longTest("a user with a prefix of the keys learns which right is missing", async () => {
  await using closed = await serve();
  await closed.database.buckets.create("audit", { integrity: "ledger" });
  for (const user of ["root PASSWORD password ROLES admin,cluster", "ann PASSWORD password GRANT audit eu:* read"]) {
    await closed.ask("USER", "ADD", ...user.split(" "));
    await closed.ask("AUTH", "root", "password");
  }
  Object.assign(process.env, { ENVELOPEDB_USER: "ann", ENVELOPEDB_PASSWORD: "password" });
  try {
    expect((await closed.cli("ledger", "checkpoint", "audit")).err).toContain("read on all keys of the bucket audit");
  } finally {
    for (const name of ["ENVELOPEDB_USER", "ENVELOPEDB_PASSWORD"]) delete process.env[name];
  }
});

test("a ledger that was replaced by a plain bucket is damaged, not a wrong argument", async () => {
  const own = `${place.path}/replaced.json`;
  await server.database.buckets.create("replaced", { integrity: "ledger" });
  await server.database.bucket("replaced").add("a", 1);
  writeFileSync(own, (await server.cli("ledger", "checkpoint", "replaced")).out);
  await server.database.buckets.drop("replaced", { force: true });
  await server.database.buckets.create("replaced");
  expect(await verify("replaced", "--against", own)).toStartWith("1 damaged: ledger replaced: ");
  expect(await verify("replaced")).toStartWith("2 ");
});
