/**
 * Reads a LevelDB directory without changing it: the newest version of each key, merged from its logs and tables. The
 * logs are checked and held in memory before the first key is returned. Of the tables, one block for each level is in
 * memory. A position is the last key, in one state of the files.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { compareBytes, equalBytes, text, utf8 } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { hasPrefix } from "../../../core/prefix-index.ts";
import type { KeyEntry } from "../../export/key-entry.ts";
import { BATCH_BYTES, BATCH_KEYS, type KeyBatch, type KeySource, type SourceOptions } from "./key-source.ts";
import {
  compareVersions,
  logVersions,
  readManifest,
  type Table,
  tableVersions,
  type Version,
} from "./leveldb-format.ts";
import { changedWhileRead, damaged, keyAt, orUnreadable, positionAfter, sourceFile } from "./source-file.ts";

const LOG_BYTES_MAX = 1024 * 1024 * 1024;
const LOG_NAME = /^(\d+)\.log$/;
const ROCKSDB_NAME = /^(IDENTITY|OPTIONS-\d+)$/;

type Versions = IterableIterator<Version>;

interface Contents {
  /** The writes in the logs, sorted. */
  readonly logged: readonly Version[];
  readonly tables: readonly Table[];
}

export async function openLevelDb(path: string, { prefix }: SourceOptions): Promise<KeySource> {
  const state = stateOf(path);
  const refuseChange = (): void => {
    if (stateOf(path) !== state) throw changedWhileRead(path);
  };
  async function* batches(position: string | null): AsyncGenerator<KeyBatch> {
    const after = position === null ? null : keyAt(position, state);
    try {
      for (const { entries, last } of batchesOf(versionsOf(path, contentsOf(path), after ?? prefix), prefix, after)) {
        refuseChange();
        yield { entries, problems: [], position: positionAfter(last, state) };
      }
    } catch (cause) {
      if (cause instanceof EnvelopeError) refuseChange();
      throw cause;
    }
    refuseChange();
  }
  const whyStale = async (position: string): Promise<string | null> =>
    keyAt(position, state) === null ? "the database has changed" : null;
  const rocksFile = namesIn(path).find((name) => ROCKSDB_NAME.test(name));
  if (rocksFile !== undefined) {
    const advice = "write its keys as JSON lines with keyBase64 and valueBase64, and import those";
    throw new EnvelopeError("INVALID_ARGUMENT", `${path} is RocksDB (it has ${rocksFile}), not LevelDB: ${advice}`);
  }
  return { name: resolve(path), whyStale, batches, fraction: () => null, close: () => undefined };
}

function namesIn(path: string): string[] {
  return orUnreadable(path, () => readdirSync(path).sort());
}

/** Differs after every write and every compaction. */
function stateOf(path: string): number {
  const names = namesIn(path).filter((name) => LOG_NAME.test(name) || name.startsWith("MANIFEST-"));
  const sizes = names.map((name) => `${name} ${statSync(join(path, name), { throwIfNoEntry: false })?.size}`);
  return crc32(utf8(sizes.join()));
}

function contentsOf(path: string): Contents {
  const current = sourceFile(join(path, "CURRENT"));
  const manifestName = /^MANIFEST-\d+(?=\r?\n$)/.exec(text(current.read(0, 64)))?.[0];
  if (manifestName === undefined) throw damaged(current, 0, "it does not name a manifest of LevelDB");
  const { log, earlierLog, tables } = readManifest(sourceFile(join(path, manifestName)));
  const logs = namesIn(path).filter((name) => {
    const number = Number(LOG_NAME.exec(name)?.[1]);
    return number >= log || number === earlierLog;
  });
  if (log !== 0 && !logs.includes(fileName(log, "log"))) throw missing(path, fileName(log, "log"));
  for (const table of tables) tablePath(path, table);
  if (logs.reduce((sum, name) => sum + sourceFile(join(path, name)).size(), 0) > LOG_BYTES_MAX) {
    const advice = "open and close it once with LevelDB, which turns them into tables";
    throw new EnvelopeError("TOO_LARGE", `the logs of ${path} are larger than 1 GiB: ${advice}`);
  }
  const logged = logs.flatMap((name) => [...logVersions(sourceFile(join(path, name)))]);
  return { logged: logged.sort(compareVersions), tables };
}

/** LevelDB before 1.14 named its tables .sst. */
function tablePath(path: string, { number }: Table): string {
  const found = ["ldb", "sst"].map((extension) => join(path, fileName(number, extension))).find(existsSync);
  if (found === undefined) throw missing(path, fileName(number, "ldb"));
  return found;
}

function fileName(number: number, extension: string): string {
  return `${String(number).padStart(6, "0")}.${extension}`;
}

function missing(path: string, name: string): EnvelopeError {
  return new EnvelopeError("CORRUPTION", `${path} is damaged: ${name} is missing, and it holds a part of the data`);
}

/** All versions in order, from the key `first` or somewhat before it. */
function versionsOf(path: string, { logged, tables }: Contents, first: Uint8Array): Versions {
  const needed = tables.filter(({ largest }) => compareBytes(largest.key, first) >= 0);
  needed.sort((a, b) => compareVersions(a.smallest, b.smallest));
  // The tables of level 0 overlap. Those of any other level follow one another.
  const runs = Map.groupBy(needed, (table) => (table.level === 0 ? table : table.level));
  function* versionsOfRun(run: readonly Table[]): Versions {
    for (const table of run) yield* tableVersions(sourceFile(tablePath(path, table)), table.byteCount, first);
  }
  return merged([logged.values(), ...runs.values().map(versionsOfRun)]);
}

function merged(runs: readonly Versions[]): Versions {
  const half = runs.length >> 1;
  return half === 0 ? runs[0]! : mergedPair(merged(runs.slice(0, half)), merged(runs.slice(half)));
}

function* mergedPair(left: Versions, right: Versions): Versions {
  let next = right.next();
  for (const version of left) {
    for (; next.done !== true && compareVersions(next.value, version) < 0; next = right.next()) yield next.value;
    yield version;
  }
  for (; next.done !== true; next = right.next()) yield next.value;
}

function* batchesOf(
  versions: Versions,
  prefix: Uint8Array,
  after: Uint8Array | null,
): Generator<{ entries: KeyEntry[]; last: Uint8Array }> {
  let entries: KeyEntry[] = [];
  let byteCount = 0;
  let last = after;
  for (const { key, value } of versions) {
    if (compareBytes(key, after ?? prefix) < 0 || (last !== null && equalBytes(key, last))) continue;
    if (!hasPrefix(key, prefix)) break;
    last = key;
    if (value === null) continue;
    entries.push({ key, value, expiryMs: 0 });
    byteCount += key.length + value.length;
    if (entries.length < BATCH_KEYS && byteCount < BATCH_BYTES) continue;
    yield { entries, last };
    entries = [];
    byteCount = 0;
  }
  if (last !== null) yield { entries, last };
}
