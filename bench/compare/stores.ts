/**
 * The embedded stores behind one interface, each through its quickest ordinary calls. Keys are strings. Values are bytes that
 * the caller may keep. A synced store answers a write after its sync; another one after the write to the system.
 * Each store's library is loaded when it is opened, so that a row can include that time.
 */
import { createRequire } from "node:module";
import { join } from "node:path";

export type Pair = readonly [string, Uint8Array];
type Found = Uint8Array | undefined;

export interface Store {
  get(key: string): Found | Promise<Found>;
  put(key: string, value: Uint8Array): PromiseLike<unknown>;
  putMany(pairs: readonly Pair[]): unknown;
  /** The put of a caller that has no other to share a commit with, if it is quicker than `put`. */
  putAlone?(key: string, value: Uint8Array): unknown;
  /** Writes all pairs or none, where `putMany` does not promise that. */
  putAtomically?(pairs: readonly Pair[]): unknown;
  close(): unknown;
  /** Reads up to `limit` entries from `start` on. Returns the sum of the lengths of their keys and values. */
  scan(start: string, limit: number): number | Promise<number>;
  /** Moves all data from memtables to tables. */
  flush?(): Promise<void>;
  /** EnvelopeDB's calls that return promises, for the rows that measure them. Peers always use their quickest. */
  readonly awaited?: Pick<Store, "get" | "scan">;
}

export const STORES = { EnvelopeDB: openEnvelope, "classic-level": openLevel, lmdb: openLmdb, sqlite: openSqlite };
export type StoreName = keyof typeof STORES;

/** The peers get as much memory for their buffer and cache as EnvelopeDB has by default in a memtable, and in all. */
const BUFFER_BYTES = 64 * 1024 * 1024;
const CACHE_BYTES = 256 * 1024 * 1024;
const MAP_BYTES = 16 * 1024 ** 3;

const requirePeer = createRequire(join(import.meta.dir, "../engine/package.json"));

async function openEnvelope(path: string, isSynced: boolean): Promise<Store> {
  const { bytes, open } = await import("../../src/embedded.ts");
  const db = await open({ path, durability: isSynced ? "sync" : "os" });
  const bucket = db.bucket("0", { codec: bytes });
  const awaited = {
    get: (key: string) => bucket.get(key),
    async scan(start: string, limit: number) {
      let length = 0;
      for await (const { key, value } of bucket.scan({ start, limit })) length += key.length + value.length;
      return length;
    },
  };
  return {
    get: (key) => bucket.getSync(key),
    put: (key, value) => bucket.put(key, value),
    putMany: (pairs) => bucket.putMany(pairs),
    putAtomically(pairs) {
      const batch = bucket.batch();
      for (const [key, value] of pairs) batch.put(key, value);
      return batch.commit({ atomic: true });
    },
    close: () => db.close(),
    scan: (start, limit) => lengthOf(bucket.scanSync({ start, limit })),
    async flush() {
      const client = new Bun.RedisClient(`redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`);
      await client.send("FLUSH", []);
      client.close();
    },
    awaited,
  };
}

async function openLevel(path: string, sync: boolean): Promise<Store> {
  const { ClassicLevel } = requirePeer("classic-level");
  const sizes = { writeBufferSize: BUFFER_BYTES, cacheSize: CACHE_BYTES };
  const level = new ClassicLevel(path, { valueEncoding: "buffer", compression: false, ...sizes });
  await level.open();
  const putMany = (pairs: readonly Pair[]): Promise<void> => {
    const batch = level.batch();
    for (const [key, value] of pairs) batch.put(key, value);
    return batch.write({ sync });
  };
  return {
    get: (key) => level.getSync(key),
    put: groupCommit(putMany),
    putMany,
    close: () => level.close(),
    async scan(gte, limit) {
      const entries: Pair[] = await level.iterator({ gte, limit, highWaterMarkBytes: BUFFER_BYTES }).all();
      return entries.reduce((length, [key, value]) => length + key.length + value.length, 0);
    },
  };
}

async function openLmdb(path: string, isSynced: boolean): Promise<Store> {
  // With overlappingSync a write would be answered before its sync.
  const options = { encoding: "binary", noSync: !isSynced, overlappingSync: false, mapSize: MAP_BYTES };
  const lmdb = requirePeer("lmdb").open({ path: join(path, "lmdb"), ...options });
  const putMany = (pairs: readonly Pair[]): void =>
    lmdb.transactionSync(() => {
      for (const [key, value] of pairs) lmdb.putSync(key, value);
    });
  return {
    get: (key) => lmdb.get(key),
    put: groupCommit(putMany),
    putMany,
    close: () => lmdb.close(),
    scan: (start, limit) => lengthOf(lmdb.getRange({ start, limit })),
  };
}

async function openSqlite(path: string, isSynced: boolean, valueBytes: number): Promise<Store> {
  const { Database } = await import("bun:sqlite");
  const db = new Database(join(path, "sqlite"));
  db.run(
    `PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = ${isSynced ? "FULL" : "OFF"}`,
  );
  db.run(`PRAGMA cache_size = -${CACHE_BYTES / 1024}; PRAGMA mmap_size = ${MAP_BYTES}`);
  // WITHOUT ROWID triples the speed of scans over short rows, and halves that of reads of long ones.
  db.run(`CREATE TABLE kv (key TEXT PRIMARY KEY, value BLOB) ${valueBytes < 200 ? "WITHOUT ROWID" : ""}`);
  const select = db.query<{ value: Uint8Array }, [string]>("SELECT value FROM kv WHERE key = ?");
  const upsert = db.query("INSERT INTO kv VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value");
  // With a bare parameter as the limit, SQLite would plan the query again at each call.
  const range = db.query<Entry, [string, number]>("SELECT * FROM kv WHERE key >= ? ORDER BY key LIMIT ? + 0");
  const putMany = db.transaction((pairs: readonly Pair[]) => {
    for (const [key, value] of pairs) upsert.run(key, value);
  });
  return {
    get: (key) => select.get(key)?.value,
    put: groupCommit(putMany),
    putMany,
    putAlone: (key, value) => upsert.run(key, value),
    close: () => db.close(),
    scan: (start, limit) => lengthOf(range.all(start, limit)),
  };
}

/** Lets the writes of one turn of the event loop share a transaction and its sync, as they do in EnvelopeDB. */
function groupCommit(putMany: Store["putMany"]): Store["put"] {
  const waiting: Pair[] = [];
  let committed: Promise<unknown>;
  return (key, value) => {
    if (waiting.length === 0) committed = new Promise(setImmediate).then(() => putMany(waiting.splice(0)));
    waiting.push([key, value]);
    return committed;
  };
}

interface Entry {
  readonly key: string;
  readonly value: Uint8Array;
}

function lengthOf(entries: Iterable<Entry>): number {
  let length = 0;
  for (const { key, value } of entries) length += key.length + value.length;
  return length;
}
