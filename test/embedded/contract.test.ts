/** Runs the contract suite with databases inside the process: on this thread, in memory, and with shards on another thread. */
import { afterAll } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "../../src/embedded.ts";
import { databaseContract } from "../client/contract.ts";
import { SCALE } from "../scale.ts";

const directory = mkdtempSync(join(tmpdir(), "edb-embedded-contract-"));
const SMALL = { memtableBytes: 32 * 1024 * 1024, segmentBytes: 4 * 1024 * 1024 };

afterAll(() => rmSync(directory, { recursive: true, force: true }));

databaseContract("embedded, with a worker", () =>
  open({ ...SMALL, path: join(directory, "worker"), shards: 2, workers: 1, compactors: 1 }),
);

if (SCALE !== "small") {
  databaseContract("embedded, on this thread", () => open({ ...SMALL, path: join(directory, "thread") }));

  databaseContract("embedded, in memory", () => open({ path: ":memory:" }));

  databaseContract("embedded, with three shards on this thread", () =>
    open({ ...SMALL, path: join(directory, "shards"), shards: 3 }),
  );
}
