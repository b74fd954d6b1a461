/** Other systems and versions of Bun, imitated on this one. */
import { expect, spyOn, test } from "bun:test";
import { ptr } from "bun:ffi";
import * as fs from "node:fs";
import * as os from "node:os";
import { join } from "node:path";
import { memberFlags } from "../../src/cli/cluster/cluster-layout.ts";
import { settingsOf } from "../../src/cli/node-settings.ts";
import { open, salvage } from "../../src/embedded.ts";
import * as library from "../../src/env/c-library.ts";
import * as figures from "../../src/env/system-figures.ts";
import { lowerPriority } from "../../src/env/threads/system-thread.ts";
import { cli } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

const MIB = 2 ** 20;

function imitate(platform: string): Disposable {
  const real = Object.getOwnPropertyDescriptor(process, "platform");
  Object.defineProperty(process, "platform", { ...real, value: platform });
  return { [Symbol.dispose]: () => void Object.defineProperty(process, "platform", real) };
}

/** The arguments are invalid too, so that nothing starts if the refusal is missing. */
async function expectNodesRefused(reason: RegExp): Promise<void> {
  for (const line of ["node --shards 0", "cluster --base-port 65535"])
    expect(await cli(...line.split(" "))).toMatchObject({ code: 2, err: expect.stringMatching(reason) });
}

test("on Windows, whatever needs a data directory names WSL, and a database in memory works", async () => {
  using directory = temporaryDirectory();
  const [stored, fresh] = ["stored", "fresh"].map((name) => join(directory.path, name));
  await (await open(stored)).close();
  using _windows = imitate("win32");
  await expect(open(fresh)).rejects.toThrow("WSL");
  await expect(open(stored, { readOnly: true })).rejects.toThrow("WSL");
  await expect(salvage(stored, fresh)).rejects.toThrow("WSL");
  expect((await cli("verify", stored)).err).toContain("WSL");
  await expectNodesRefused(/WSL/);
  expect(fs.readdirSync(directory.path)).toEqual(["stored"]);
  await using database = await open(":memory:");
  expect(await database.bucket("0").increment("a")).toBe(1);
});

test("on an outdated Bun, a node refuses to start and open warns", async () => {
  using _order = spyOn(Bun.semver, "order").mockReturnValue(-1);
  await expectNodesRefused(/needs Bun \d+\.\d+\.\d+ or later/);
  const warnings: string[] = [];
  const ignore = () => undefined;
  const log = { debug: ignore, info: ignore, error: ignore, warn: (message) => warnings.push(message) };
  await using _database = await open(":memory:", { log });
  expect(warnings).toEqual([expect.stringContaining("needs Bun")]);
});

test("on macOS, the memory is measured without /proc, and a thread does not lower the whole process", () => {
  using _mac = imitate("darwin");
  using _proc = spyOn(fs, "readFileSync").mockReturnValue("");
  using setPriority = spyOn(os, "setPriority").mockReturnValue();
  lowerPriority();
  expect([figures.anonymousBytes() > 0, setPriority.mock.calls.length]).toEqual([true, 0]);
});

test.each([
  [2048, {}, 455],
  [2048, { shards: "64" }, 455],
  [400, {}, 128],
  [150, {}, 100],
  [2048, { memoryBytes: "1GiB" }, 1024],
])("under a limit of %d MiB and with %j, each of three local members plans %d MiB", (limitMib, given, plannedMib) => {
  using _limit = spyOn(figures, "memoryLimit").mockReturnValue(limitMib * MIB);
  const flags = memberFlags({ port: 9001, basePort: 9001, nodes: 3, clear: false }, given);
  expect(Math.floor(settingsOf({ flags, configFile: null }).requested.memory.memoryBytes / MIB)).toBe(plannedMib);
});

test("with pages of 16 KiB, an advised range begins at a page", async () => {
  const view = new Uint8Array(65_536);
  const ranges: number[][] = [];
  const madvise = (address, byteCount) => ranges.push([address - ptr(view), byteCount]);
  using _library = spyOn(library, "cFunctions").mockReturnValue({ madvise, getpagesize: () => 16_384 });
  // The query gives this test its own copy of the module, which keeps the library.
  (await import("../../src/env/memory-advice.ts?large-pages")).adviseNeeded(view, 30_000, 32_768);
  expect(ranges).toEqual([[16_384, 16_384]]);
});
