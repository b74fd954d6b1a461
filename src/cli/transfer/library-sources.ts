/**
 * Reads LevelDB and LMDB through their npm packages, which the user installs: they are native addons and no dependencies of this
 * package. Keys and values are taken as the bytes that are stored. A position is the last key.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { equalBytes } from "../../core/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { shownKey } from "./escaped-bytes.ts";
import type { KeyEntry } from "./key-entry.ts";
import type { KeyBatch, KeySource, SourceOptions } from "./key-source.ts";

const BATCH_KEYS = 1_000;
const BATCH_BYTES = 4 * 1024 * 1024;
const LMDB_MAGIC = Buffer.from("dec0efbe", "hex");
const LMDB_DATABASES_MAX = 1_000;
const LMDB_BYTES = { encoding: "binary", keyEncoding: "binary" };

type Pair = readonly [key: Uint8Array, value: Uint8Array];

interface LevelDb {
  open(): Promise<void>;
  iterator(range: object): AsyncIterable<Pair>;
  close(): Promise<void>;
}

interface Lmdb {
  openDB(options: object): Lmdb | undefined;
  getRange(range: object): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>;
  getStats(): { readonly entryCount: number };
  close(): Promise<void>;
}

interface OrderedStore {
  readonly name: string;
  readonly keyCount: number | null;
  /** From this key on. */
  pairs(first: Uint8Array): AsyncIterable<Pair> | Iterable<Pair>;
  problemOf(pair: Pair): string | null;
  close(): Promise<void>;
}

export async function openLevelDb(path: string, { prefix }: SourceOptions): Promise<KeySource> {
  const { ClassicLevel } = load<{ ClassicLevel: new (path: string, options: object) => LevelDb }>(
    "classic-level",
    path,
  );
  const level = new ClassicLevel(path, { createIfMissing: false, keyEncoding: "buffer", valueEncoding: "buffer" });
  await level.open().catch((cause: Error) => {
    throw unreadable(path, cause.cause ?? cause);
  });
  return sourceOf(prefix, {
    name: resolve(path),
    keyCount: null,
    pairs: (first) => level.iterator({ gte: Buffer.from(first), highWaterMarkBytes: BATCH_BYTES }),
    problemOf: () => null,
    close: () => level.close(),
  });
}

export async function openLmdb(path: string, { prefix, database }: SourceOptions): Promise<KeySource> {
  const noSubdir = statSync(path).isFile();
  checkLmdbHeader(noSubdir ? path : join(path, "data.mdb"));
  const { open } = load<{ open(options: object): Lmdb }>("lmdb", path);
  let root: Lmdb;
  try {
    root = open({ path, noSubdir, readOnly: true, maxDbs: LMDB_DATABASES_MAX, ...LMDB_BYTES });
  } catch (cause) {
    throw unreadable(path, cause);
  }
  const chosen = database === null ? root : namedDatabase(root, database);
  if (chosen === null) throw new EnvelopeError("INVALID_ARGUMENT", `${path} has no database ${database}`);
  const names = new Set(database === null ? databaseNames(root, prefix) : []);
  return sourceOf(prefix, {
    name: `${resolve(path)}${database === null ? "" : `#${database}`}`,
    keyCount: prefix.length === 0 ? chosen.getStats().entryCount : null,
    pairs: (first) => pairsOf(chosen, first),
    problemOf: (pair) =>
      mayBeDatabase(pair) && names.has(nameOf(pair)) ? "a named database; import it with --source-database" : null,
    close: () => root.close(),
  });
}

function* pairsOf(database: Lmdb, first: Uint8Array): Generator<Pair> {
  // The default start of the package skips keys that begin with a low byte.
  const start = Buffer.from(first.length === 0 ? [0] : first);
  for (const { key, value } of database.getRange({ start })) yield [Buffer.from(key), Buffer.from(value)];
}

/** Found ahead of the import, because opening a database ends a running iteration. */
function databaseNames(root: Lmdb, first: Uint8Array): string[] {
  const candidates = pairsOf(root, first).filter(mayBeDatabase).map(nameOf).take(LMDB_DATABASES_MAX).toArray();
  return candidates.filter((name) => namedDatabase(root, name) !== null);
}

/** The main database describes a named one in 48 bytes, in which the depth and the counts have zero high bytes. */
function mayBeDatabase([, value]: Pair): boolean {
  return value.length === 48 && [7, 15, 23, 31, 39].every((offset) => value[offset] === 0);
}

function nameOf([key]: Pair): string {
  return Buffer.from(key).toString().replace(/\0$/, "");
}

/** The package ends the process if a file is not LMDB's. */
function checkLmdbHeader(file: string): void {
  const header = Buffer.alloc(32);
  const descriptor = openSync(file, "r");
  try {
    readSync(descriptor, header);
  } finally {
    closeSync(descriptor);
  }
  if (!header.includes(LMDB_MAGIC)) throw new EnvelopeError("CORRUPTION", `${file} is not a file of LMDB`);
}

function namedDatabase(root: Lmdb, name: string): Lmdb | null {
  try {
    return root.openDB({ name, create: false, ...LMDB_BYTES }) ?? null;
  } catch (cause) {
    if (/MDB_(INCOMPATIBLE|NOTFOUND|BAD_VALSIZE)/.test(String(cause))) return null;
    throw unreadable(name, cause);
  }
}

function sourceOf(prefix: Uint8Array, store: OrderedStore): KeySource {
  return {
    name: store.name,
    whyStale: async () => null,
    batches: (position) => batchesOf(store, prefix, position === null ? null : Buffer.from(position, "base64")),
    fraction: (keyCount) => (store.keyCount === null ? null : keyCount / Math.max(1, store.keyCount)),
    close: store.close,
  };
}

async function* batchesOf(store: OrderedStore, prefix: Uint8Array, after: Uint8Array | null): AsyncGenerator<KeyBatch> {
  let batch = { entries: [] as KeyEntry[], problems: [] as string[], byteCount: 0 };
  let last: Uint8Array | null = null;
  try {
    for await (const pair of store.pairs(after ?? prefix)) {
      const [key, value] = pair;
      if (!equalBytes(key.subarray(0, prefix.length), prefix)) break;
      if (after !== null && equalBytes(key, after)) continue;
      const problem = last !== null && equalBytes(key, last) ? "a further value of one key" : store.problemOf(pair);
      if (problem === null) batch.entries.push({ key, value, expiryMs: 0 });
      else batch.problems.push(`${shownKey(key)}: ${problem}`);
      last = key;
      batch.byteCount += key.length + value.length;
      if (batch.entries.length + batch.problems.length < BATCH_KEYS && batch.byteCount < BATCH_BYTES) continue;
      yield { ...batch, position: key.toBase64() };
      batch = { entries: [], problems: [], byteCount: 0 };
    }
  } catch (cause) {
    throw unreadable(store.name, cause);
  }
  if (last !== null) yield { ...batch, position: last.toBase64() };
}

/** Looks in the current project first, then beside this package. */
function load<Library>(name: string, path: string): Library {
  for (const base of [process.cwd(), import.meta.dir]) {
    const require = createRequire(join(base, "package.json"));
    // A bare name would make Bun download a missing package.
    const homes = (require.resolve.paths(name) ?? []).map((modules) => join(modules, name));
    const home = homes.find((one) => statSync(one, { throwIfNoEntry: false }) !== undefined);
    try {
      if (home !== undefined) return require(home) as Library;
    } catch (cause) {
      throw new EnvelopeError("CONFIG", `${home} cannot be loaded; install it again (${(cause as Error).message})`);
    }
  }
  throw new EnvelopeError("CONFIG", `reading ${path} needs the npm package ${name}: run "npm install ${name}" here`);
}

function unreadable(path: string, cause: unknown): EnvelopeError {
  const why = cause instanceof Error ? cause.message : String(cause);
  const advice = /\block\b/i.test(why) ? "; stop the program that has it open" : "";
  return new EnvelopeError("IO", `${path} cannot be read: ${why}${advice}`);
}
