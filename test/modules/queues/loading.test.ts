/** A restore or an import writes the three keys of a job one by one, and workers may run meanwhile. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { bytesOfString } from "../../../src/core/bytes/bytes.ts";
import { bytes, open } from "../../../src/embedded.ts";
import { ENTRIES, entryKey, Stage, timedPlace, valueKey } from "../../../src/record/job-format.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { MAIN } from "../../program.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";

const NONE = { waiting: 0, delayed: 0, running: 0, failed: 0 };

const numbers = (first, end) => Array.from({ length: end - first }, (_, i) => first + i);
const keysOf = (db) => db.bucket("queues", { codec: bytes });
const drained = (queue) =>
  until(async () => {
    const counts = await queue.counts();
    return counts.waiting + counts.running === 0 && counts;
  }, 2);

test("a worker runs every job whose keys arrive in the order of an export", async () => {
  await using db = await open({ path: ":memory:" });
  const mail = db.queue("mail");
  await Promise.all(numbers(0, 3).map((value) => mail.add(value)));
  const rows = await Array.fromAsync(keysOf(db).scan());
  await mail.clear();
  const values = [];
  await using _ = mail.work(({ value }) => values.push(value));
  for (const { keyBytes, value } of rows) {
    await keysOf(db).put(keyBytes, value);
    expect(await drained(mail)).toEqual(NONE);
  }
  expect(values).toEqual(numbers(0, 3));
});

test("an outdated entry is dropped, and neither runs its job, nor removes it, nor blocks its id", async () => {
  await using db = await open({ path: ":memory:" });
  const mail = db.queue("mail");
  await mail.add(1, { id: "delayed", delayMs: 3_600_000 });
  await keysOf(db).put(bytesOfString(valueKey("mail", "finished")), new Uint8Array());
  for (const id of ["delayed", "finished"])
    await keysOf(db).put(bytesOfString(entryKey("mail", timedPlace(Stage.waiting, 1), id)), new Uint8Array());
  const values = [];
  await using _ = mail.work(({ value }) => values.push(value));
  expect(await drained(mail)).toEqual({ ...NONE, delayed: 1 });
  expect([values, (await mail.get("delayed")).value]).toEqual([[], 1]);
  expect(await mail.add(2, { id: "finished" })).toBe("finished");
});

test("a job whose entry has not arrived can be removed or cleared", async () => {
  await using db = await open({ path: ":memory:" });
  const mail = db.queue("mail");
  await mail.add(1);
  for await (const { keyBytes } of keysOf(db).scan({ prefix: ENTRIES })) await keysOf(db).delete(keyBytes);
  await mail.clear();
  expect(await keysOf(db).count()).toBe(0);
  await mail.add(1, { id: "a" });
  for await (const { keyBytes } of keysOf(db).scan({ prefix: ENTRIES })) await keysOf(db).delete(keyBytes);
  expect([await mail.remove("a"), await keysOf(db).count()]).toEqual([true, 0]);
});

longTest("during a restore to a time, a worker runs exactly the jobs of that time", async () => {
  using directory = temporaryDirectory();
  await using db = await open({ path: ":memory:" });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  const location = join(directory.path, "backup");
  const run = (...words) => Bun.$`${process.execPath} ${MAIN} ${words} ${location} --target ${client}`.quiet();
  const mail = db.queue("mail");
  const add = (value) => mail.add(value, { id: `${value % 3000}` });
  await Promise.all(numbers(0, 3000).map(add));
  await run("backup", "archive");
  await Promise.all(numbers(0, 200).map((id) => mail.remove(`${id}`)));
  await Promise.all(numbers(3000, 3100).map(add));
  await run("backup", "archive");
  await mail.clear();

  const values = [];
  await using _ = mail.work(({ value }) => values.push(value), { concurrency: 100, onError: () => undefined });
  await run("restore", "--replace", "--to-time", "latest");
  expect(await drained(mail)).toEqual(NONE);
  expect(values.sort((a, b) => a - b)).toEqual(numbers(200, 3100));
  expect(await keysOf(db).count()).toBe(0);
});
