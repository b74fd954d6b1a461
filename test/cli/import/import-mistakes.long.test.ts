/** What `import` does and says after a mistake in its input or its options. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { temporaryDirectory } from "../run-main.ts";
import { cli, serve } from "./served-database.ts";

async function prepare(name: string, content: string) {
  const served = await serve();
  const directory = temporaryDirectory();
  const file = join(directory.path, name);
  writeFileSync(file, content);
  return {
    served,
    file,
    run: (...flags: string[]) => served.cli("import", file, "--key", "id", ...flags),
    async [Symbol.asyncDispose]() {
      await served[Symbol.asyncDispose]();
      directory[Symbol.dispose]();
    },
  };
}

test("--verify reads back the other records if one has failed", async () => {
  await using given = await prepare("in.jsonl", '{"id":1}\n{bad\n{"id":2}\n');
  const { code, out } = await given.run("--verify");
  expect([code, out]).toEqual([1, expect.stringContaining("2 records read back, all as in the input")]);
});

test("--verify-only does not create a missing bucket", async () => {
  await using given = await prepare("in.jsonl", '{"id":1}\n');
  const { code, err } = await given.run("--bucket", "typo", "--verify-only");
  expect(await given.served.ask("BUCKET", "LIST")).not.toContain("typo");
  expect([code, err]).toEqual([1, expect.stringContaining("NO_BUCKET")]);
  await given.run("--bucket", "right");
  expect((await given.run("--bucket", "right", "--verify-only")).code).toBe(0);
});

test("--verify names the right that it lacks", async () => {
  await using given = await prepare("in.jsonl", '{"id":1}\n');
  await given.served.ask("ACL", "SETUSER", "w", "on", ">long-enough", "allkeys", "+@write");
  Object.assign(process.env, { ENVELOPEDB_USER: "w", ENVELOPEDB_PASSWORD: "long-enough" });
  const { code, out, err } = await given.run("--verify").finally(() => {
    delete process.env.ENVELOPEDB_USER;
    delete process.env.ENVELOPEDB_PASSWORD;
  });
  expect(out).toContain("1 acknowledged");
  expect([code, err]).toEqual([2, expect.stringMatching(/the server refuses: NOPERM.*verifying needs the right read/)]);
});

test("--resume with other --types names the option, and does not advise the same command", async () => {
  await using given = await prepare("in.csv", "id,n\na,1\nb,2\n");
  const place = { lines: 1, crc: crc32('{"id":"a","n":1}\n'), acknowledged: 1, skipped: 0, failedCount: 0, failed: [] };
  const checkpoint = { format: "envelopedb-import/1", bucket: null, key: "id", ...place };
  writeFileSync(`${given.file}.checkpoint`, JSON.stringify(checkpoint));
  const { code, err } = await given.run("--resume");
  expect([code, err]).toEqual([1, expect.stringContaining("--types")]);
  expect(err).not.toContain("the same command");
  expect((await given.run("--resume", "--types", "n:number")).code).toBe(0);
});

test("the HTTP port as the target is named as the mistake, without retries", async () => {
  await using given = await prepare("in.jsonl", '{"id":1}\n');
  const flags = ["--key", "id", "--give-up-after", "300ms", "--target", given.served.http];
  const { code, err } = await cli("import", given.file, ...flags);
  expect([code, err]).toEqual([1, expect.stringContaining("use the client port")]);
  expect(err).not.toContain("may have been executed");
});
