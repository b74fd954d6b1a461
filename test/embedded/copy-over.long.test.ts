/** A database that is copied over another copy of itself, as by `rsync -a` without `--delete`. */
import { expect, test } from "bun:test";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../src/core/random.ts";
import { open, salvage } from "../../src/embedded.ts";
import { RealDisk } from "../../src/env/disk/real-disk.ts";
import { decodeHardState, encodeHardState, hardStateIdentity } from "../../src/engine/wal/hard-state-format.ts";
import { verifyDirectory } from "../../src/tools/verify/verify.ts";
import { serve } from "../cli/import/served-database.ts";
import { directories, filesIn } from "../tools/salvage/damage-case.ts";
import { SMALL } from "../tools/salvage/sample-database.ts";
import { newSeed } from "../seed.ts";

const OPTIONS = { ...SMALL, shards: 1, logLevel: "silent" } as const;
const copy = (from: string, to: string): void => cpSync(from, to, { recursive: true });

/** A round writes about a sixth of a segment. Values above 2 KiB stay in their segment. */
async function write(path: string, rounds: number, { valueBytes = 1000, isFlushed = true, bucket = "0" } = {}) {
  await using server = await serve({ path, ...OPTIONS });
  const value = crypto.randomUUID().padEnd(valueBytes);
  for (let round = 0; round < rounds; round++) {
    const keys = Array.from({ length: 20_000 / valueBytes }, (_, at) => `${valueBytes} ${round} ${at}`);
    await server.database.bucket(bucket).putMany(keys.map((key) => [key, value]));
  }
  if (isFlushed) await server.ask("FLUSH");
}

async function digestOf(path: string, readOnly = true, bucket = "0") {
  await using database = await open({ path, ...OPTIONS, readOnly });
  return Bun.hash(
    JSON.stringify(await Array.fromAsync(database.bucket(bucket).scan(), ({ key, value }) => key + value)),
  );
}

/** Earlier releases leave no record of a close. */
function removeCloseRecords(directory: string): void {
  for (const name of filesIn(directory).filter((one) => one.includes("hard-state"))) {
    const bytes = readFileSync(join(directory, name));
    const state = { ...decodeHardState(bytes, null, name), closed: undefined };
    writeFileSync(join(directory, name), encodeHardState(state, hardStateIdentity(bytes)));
  }
}

async function expectRefused(path: string): Promise<void> {
  const names = filesIn(path);
  await expect(digestOf(path, false)).rejects.toMatchObject({ code: expect.stringMatching(/MISSING_FILE|CORRUPTION/) });
  expect(filesIn(path)).toEqual(names);
}

for (const hasRecord of [true, false]) {
  const seed = newSeed();
  test(`a whole copy over older ones opens (record of the close: ${hasRecord}, seed ${seed})`, async () => {
    using paths = directories();
    const { live, from, to } = paths;
    const random = new Random(seed);
    for (const rounds of [2, 0, 6, 25, random.below(4), random.below(12), random.below(30)]) {
      await write(live, rounds, { valueBytes: random.chance(0.5) ? 1000 : 4000, isFlushed: random.chance(0.7) });
      if (!hasRecord) removeCloseRecords(live);
      copy(live, from);
      const damage: string[] = [];
      verifyDirectory(new RealDisk(), from, false, ({ severity, what }) => severity === "damage" && damage.push(what));
      expect(damage).toEqual([]);
      expect(await digestOf(from)).toBe(await digestOf(live));
    }
    expect((await salvage(from, to)).isComplete).toBe(true);
    const wanted = await digestOf(live);
    for (const path of [to, from, from]) expect(await digestOf(path, false)).toBe(wanted);
  });

  test(`a missing segment and a mixture are refused (record of the close: ${hasRecord})`, async () => {
    using paths = directories();
    const { live, from: older, to: mixed } = paths;
    const mix = (...sources: string[]): void => {
      rmSync(mixed, { recursive: true, force: true });
      for (const source of sources) copy(source, mixed);
      if (!hasRecord) removeCloseRecords(mixed);
    };
    await write(live, 2);
    copy(live, older);
    await write(live, 30);
    await write(live, 7, { isFlushed: false });
    const segments = filesIn(live).filter((name) => /\d\.evp$/.test(name));
    const needed = segments.findLast((name) => readFileSync(join(live, name)).includes("1000 0 0"));
    mix(older, live);
    rmSync(join(mixed, needed));
    await expectRefused(mixed);
    mix(live, older);
    await expectRefused(mixed);
    await write(older, 1);
    mix(live, older);
    await expectRefused(mixed);
    if (hasRecord) expect((await salvage(mixed, `${mixed}-salvaged`)).isComplete).toBe(false);
    mix(older, live);
    await expectRefused(mixed);
  });

  test(`a copy with a quorum bucket opens (record of the close: ${hasRecord})`, async () => {
    using paths = directories();
    const { live, from } = paths;
    {
      await using database = await open({ path: live, ...OPTIONS });
      await database.buckets.create("quorum", { consistency: "quorum" });
    }
    for (const rounds of [2, 30]) {
      await write(live, rounds, { bucket: "quorum" });
      copy(live, from);
    }
    if (!hasRecord) removeCloseRecords(from);
    expect(await digestOf(from, false, "quorum")).toBe(await digestOf(live, false, "quorum"));
  });
}

test("a longer log under a diverged copy is refused before a file changes", async () => {
  using paths = directories();
  const { live, from } = paths;
  await write(live, 0, { isFlushed: false });
  copy(live, from);
  for (const [path, count] of [
    [live, 1],
    [from, 40],
  ] as const) {
    await using database = await open({ path, ...OPTIONS });
    for (let at = 0; at < count; at++) await database.bucket("0").put(`k${at}`, path);
  }
  copy(live, from);
  await expectRefused(from);
});
