/** Which backups stay, when clocks are wrong and schedules are restarted. */
import { expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { parseKeepFor } from "../../../src/cli/backup/schedule.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { newSeed } from "../../seed.ts";
import { cli, contents, serve } from "../../cli/import/served-database.ts";
import { resultOf } from "./backup-kit.ts";
import { until } from "../../until.ts";

const YEAR_MS = 366 * 86_400_000;
const keysIn = async (path: string) => (await resultOf(cli, "backup", "list", path)).backups.map(({ keys }) => keys);

async function withClock(skewMs: number, ...args: string[]): Promise<void> {
  using folder = temporaryDirectory();
  const preload = join(folder.path, "clock.ts");
  const now = `Actual.now() + ${skewMs}`;
  writeFileSync(
    preload,
    `const Actual = Date;
    globalThis.Date = class extends Actual { constructor(at = ${now}) { super(at); } static now() { return ${now}; } };`,
  );
  const command = [process.execPath, "--preload", preload, join(import.meta.dir, "../../../src/main.ts"), ...args];
  expect(await Bun.spawn(command, { stdout: "ignore", stderr: "ignore" }).exited).toBe(0);
}

test("backups are ordered and aged by the database's stamps, whatever the clocks of the machines say", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  await resultOf(server.cli, "backup", place.path);
  await server.ask("SET", "a", "1");
  await withClock(YEAR_MS, "backup", place.path, "--keep-for", "1d", "-t", server.address);
  expect(await keysIn(place.path)).toEqual([1, 0]);
  await server.ask("SET", "b", "2");
  await resultOf(server.cli, "backup", place.path, "--keep", "1");
  expect(await keysIn(place.path)).toEqual([2]);
  await server.ask("SET", "c", "3");
  await withClock(-YEAR_MS, "backup", place.path, "-t", server.address);
  await resultOf(server.cli, "restore", place.path, "--bucket", "0", "--as", "copy");
  expect(await contents(server.database, "copy")).toEqual(["a=1", "b=2", "c=3"]);
});

test.each([
  ["--schedule", "0 3 29 2 *"],
  ["--every", "1d"],
])("restarts with %s do not use up --keep", async (...schedule) => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  await server.ask("SET", "a", "1");
  await resultOf(server.cli, "backup", place.path);
  await server.ask("FLUSHDB");
  const runs = async () => JSON.parse(await server.ask("BACKUP", "RUNS")).runs.filter(({ state }) => state === "done");
  for (const count of [2, 3]) {
    const running = server.cli("backup", place.path, ...schedule, "--keep", "2");
    await until(async () => (await runs()).length === count);
    process.emit("SIGHUP");
    await running;
  }
  expect(await keysIn(place.path)).toEqual([0, 0, 1]);
  await resultOf(server.cli, "backup", place.path, "--keep", "1");
  expect(await keysIn(place.path)).toEqual([0]);
});

test("prune spells its time, and a dry run changes nothing", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  await server.ask("SET", "a", "1");
  const { id } = await resultOf(server.cli, "backup", place.path);
  await server.ask("SET", "a", "2");
  expect((await server.cli("backup", place.path, "--keep-for", "6mo")).err).toContain("6 months");
  expect((await cli("backup", "prune", place.path, "--keep-for", "6m")).out).toContain("6 minutes");
  const files = readdirSync(place.path, { recursive: true });
  const planned = await resultOf(cli, "backup", "prune", place.path, "--keep", "1", "--dry-run");
  expect((await cli("backup", "remove", place.path, "--backup", id, "--dry-run")).out).toContain(`would remove ${id}`);
  expect(readdirSync(place.path, { recursive: true })).toEqual(files);
  expect(planned.removed).toEqual([id]);
  expect(planned).toEqual({ ...(await resultOf(cli, "backup", "prune", place.path, "--keep", "1")), dryRun: true });
});

test("months and years follow the calendar, and any other text is a time or is refused", () => {
  const since = (text: string) =>
    new Date(parseKeepFor(text).since(Date.parse("2032-03-31"))).toISOString().slice(0, 10);
  expect(["2w", "1mo", "6mo", "1y"].map(since)).toEqual(["2032-03-17", "2032-02-29", "2031-09-30", "2031-03-31"]);
  const property = fc.property(fc.stringMatching(/^[0-9.]{0,6} ?[mMosdwyx]{0,2}$/), (text) => {
    try {
      const { words, since } = parseKeepFor(text);
      return /^[\d.]+ [a-z]+$/.test(words) && !words.includes("undefined") && since(0) <= 0;
    } catch (cause) {
      return cause.code === "commander.invalidArgument";
    }
  });
  fc.assert(property, { seed: newSeed(), numRuns: 2_000 });
});
