/**
 * One probe for each row of the table in docs/reference/buckets.md. A probe uses its feature and checks the result.
 * Its first request is the one that a bucket without the feature refuses.
 */
import { expect } from "bun:test";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Database } from "../../../src/client/database.ts";
import { open } from "../../../src/embedded.ts";
import { verifyProof } from "../../../src/verify.ts";
import { cli, contents } from "../../cli/import/served-database.ts";
import { until } from "../../until.ts";
import type { grpcClient } from "../ports/grpc-client.ts";
import type { TestCluster } from "../test-cluster.ts";

/** A bucket that holds the key "first" with the value FIRST. All ports but `db` lead to a node that leads no shard. */
export interface Cell {
  readonly bucket: string;
  /** A name that no bucket has yet. */
  readonly spare: string;
  /** The settings that make its kind. */
  readonly settings: Record<string, string>;
  readonly cluster: TestCluster;
  readonly db: Database;
  readonly grpc: ReturnType<typeof grpcClient>;
  /** Both throw an error with a `code`. The path of `rest` begins after /v1/buckets/. */
  resp(...words: string[]): Promise<unknown>;
  rest(method: string, path: string, body?: unknown): Promise<unknown>;
}

interface Probe {
  /** How a refusal names the feature. */
  readonly named?: RegExp;
  /** The probe does not change the cell's bucket. */
  readonly keepsBucket?: true;
  use(cell: Cell): Promise<void>;
}

export const FIRST = '{"n":1,"at":[0,0]}';
const SECOND = '{"n":2,"at":[3,4]}';

export const PROBES: Record<string, Probe> = {
  "overwriting and deleting": {
    named: /changed, deleted/,
    async use({ resp }) {
      await resp("SET", "first", SECOND);
      expect([await resp("GET", "first"), await resp("DEL", "first")]).toEqual([SECOND, "1"]);
      expect(await resp("GET", "first")).toBeNull();
    },
  },
  "conditional writes": {
    named: /condition/,
    async use({ resp }) {
      expect([await resp("SET", "k", "1", "NX"), await resp("SET", "k", "2", "NX")]).toEqual(["OK", null]);
      expect(await resp("GET", "k")).toBe("1");
    },
  },
  expiry: {
    named: /expiry/,
    async use({ resp }) {
      await resp("SET", "long", "1", "EX", "3600");
      await resp("PEXPIRE", "first", "20");
      await until(async () => (await resp("GET", "first")) === null);
      expect(await resp("KEYS", "*")).toEqual(["long"]);
    },
  },
  collections: {
    named: /HSET/,
    async use({ resp }) {
      await resp("HSET", "hash", "a", "1");
      await resp("RPUSH", "list", "a", "b");
      await resp("SADD", "set", "a");
      await resp("ZADD", "sorted", "2", "a", "1", "b");
      await resp("XADD", "stream", "1-1", "a", "1");
      const reads = ["HGET hash a", "LPOP list", "SMEMBERS set", "ZRANGE sorted 0 -1", "XRANGE stream - +"];
      const replies = await Promise.all(reads.map((line) => resp(...line.split(" "))));
      expect(replies).toEqual(["1", "a", ["a"], ["b", "a"], [["1-1", ["a", "1"]]]]);
    },
  },
  indexes: {
    named: /index/,
    async use(cell) {
      await createIndex(cell, { fields: { n: "number" } });
      await cell.resp("SET", "second", SECOND);
      const found = await cell.rest("POST", `${cell.bucket}/find`, { orderBy: "n", reverse: true });
      expect(found).toMatchObject({ index: "i", entries: [{ key: "second" }, { key: "first" }] });
    },
  },
  "unique indexes": {
    named: /index/,
    async use(cell) {
      await createIndex(cell, { fields: { n: "number" }, unique: true });
      await cell.resp("SET", "second", SECOND);
      expect(await codeOf(cell.resp("SET", "third", FIRST))).toBe("DUPLICATE");
      expect(await cell.resp("DBSIZE")).toBe("2");
    },
  },
  vectors: {
    named: /vector/,
    async use(cell) {
      await createIndex(cell, { fields: { at: { type: "vector", dimensions: 2, metric: "l2" } } });
      await cell.resp("SET", "second", SECOND);
      const { hits } = await cell.rest("POST", `${cell.bucket}/nearest`, { field: "at", vector: [3, 3], k: 2 });
      expect(hits.map(({ key, distance }) => `${key} ${distance}`)).toEqual(["second 1", "first 18"]);
    },
  },
  schemas: {
    named: /schema/,
    async use({ resp, bucket }) {
      await resp("BUCKET", "SCHEMA", "ADD", bucket, '{"required":["n"]}');
      await resp("SET", "second", SECOND);
      expect(await codeOf(resp("SET", "third", "{}"))).toBe("SCHEMA_VIOLATION");
      expect(await resp("DBSIZE")).toBe("2");
    },
  },
  transactions: {
    named: /transaction/,
    async use({ db, bucket, resp }) {
      await db.transaction(async (tx) => {
        await tx.bucket(bucket).put("copy", await tx.bucket(bucket).get("first"));
        await tx.bucket("0").put(bucket, 1);
      });
      expect([await resp("GET", "copy"), await db.bucket("0").get(bucket)]).toEqual([FIRST, 1]);
      for (const line of ["BEGIN", "SET undone 1", "ROLLBACK", "MULTI", "SET a 1", "SET b 2", "EXEC"])
        await resp(...line.split(" "));
      expect(await resp("MGET", "undone", "a", "b")).toEqual([null, "1", "2"]);
    },
  },
  scripts: {
    named: /script/,
    async use({ resp }) {
      await resp("EVAL", "redis.call('set', KEYS[2], redis.call('get', KEYS[1]))", "2", "first", "copy");
      expect(await resp("GET", "copy")).toBe(FIRST);
    },
  },
  snapshots: {
    named: /snapshot/,
    async use({ resp }) {
      const token = await resp("SNAPSHOT", "TAKE");
      const read = () => resp("READ", "AT", "SNAPSHOT", token, "MGET", "first", "second");
      await read();
      await resp("SET", "second", SECOND);
      expect(await read()).toEqual([FIRST, null]);
      await resp("SNAPSHOT", "RELEASE", token);
    },
  },
  history: {
    named: /history/,
    async use({ resp, bucket, settings }) {
      await resp("BUCKET", "ALTER", bucket, "HISTORY", "1h");
      await resp("SET", "k", "old");
      const [[version]] = await resp("VERSIONS", "k");
      await resp("SET", "later", "1");
      if (settings.integrity !== "ledger") await resp("SET", "k", "new");
      expect(await resp("READ", "AT", "VERSION", version, "MGET", "k", "later")).toEqual(["old", null]);
    },
  },
  watches: {
    named: /watch|setting changes/,
    async use({ resp, bucket, grpc }) {
      await resp("BUCKET", "ALTER", bucket, "CHANGES", "1h");
      const stream = grpc.stream("Watch", { bucket, prefix: Buffer.from("s") });
      const seen: string[] = [];
      stream.on("data", ({ changes = [] }) => seen.push(...changes.map(({ key, value }) => `${key}=${value}`)));
      await once(stream, "data");
      await resp("SET", "second", SECOND);
      await until(() => seen.length > 0);
      stream.on("error", () => undefined).cancel();
      expect(seen).toEqual([`second=${SECOND}`]);
    },
  },
  quotas: {
    named: /quota/,
    async use({ resp, bucket, spare, settings }) {
      await resp("BUCKET", "QUOTA", bucket, "KEYS", "8");
      // A changed quota reaches the leaders only after the reply, so the writes go to a bucket that always had one.
      await resp("BUCKET", "CREATE", spare, "KEYS", "8", ...Object.entries(settings).flat());
      await resp("USE", spare);
      let [count, code] = [-1, null];
      while (code === null && count < 20) code = await codeOf(resp("SET", `k${++count}`, "1"));
      expect([code, await resp("DBSIZE")]).toEqual(["QUOTA_EXCEEDED", String(count)]);
      // Each of the two shards may hold 1.25 times its part.
      expect(count).toBeWithin(5, 11);
    },
  },
  proofs: {
    keepsBucket: true,
    named: /proof/,
    async use({ resp }) {
      const proof = JSON.parse(await resp("PROVE", "first"));
      const { value } = await verifyProof(proof, JSON.parse(await resp("TRUST")));
      expect(Buffer.from(value).toString()).toBe(FIRST);
    },
  },
  backup: {
    keepsBucket: true,
    async use(cell) {
      const { cluster, bucket, db } = cell;
      const [place, copy] = [join(cluster.directory, cell.spare), cell.spare];
      await run(cell, "backup", place, "--plain", "--bucket", bucket);
      await run(cell, "restore", place, "--bucket", bucket, "--as", copy);
      expect(await contents(db, copy)).toEqual([`first=${FIRST}`]);
      await expectKind(cell, copy);
    },
  },
  "import and export": {
    keepsBucket: true,
    async use(cell) {
      const { cluster, bucket, db, settings } = cell;
      const [file, copy] = [join(cluster.directory, `${bucket}.jsonl`), cell.spare];
      await run(cell, "export", file, "--bucket", bucket);
      await db.buckets.create(copy, settings);
      await run(cell, "import", file, "--bucket", copy);
      expect(await contents(db, copy)).toEqual([`first=${FIRST}`]);
    },
  },
  encryption: {
    async use({ resp, cluster, bucket }) {
      const secret = `secret-of-${bucket}`;
      const revealing = () => cluster.nodes.flatMap((node) => filesWith(cluster.dataOf(node), secret));
      await resp("SET", secret, secret);
      expect(revealing()).toEqual([]);
      await resp("FLUSH");
      expect([revealing(), await resp("GET", secret)]).toEqual([[], secret]);
    },
  },
  RESP: {
    keepsBucket: true,
    async use(cell) {
      const { resp, settings } = cell;
      const bucket = cell.spare;
      await resp("BUCKET", "CREATE", bucket, ...Object.entries(settings).flat());
      await resp("USE", bucket);
      await resp("SET", "k", "1");
      expect([await resp("GET", "k"), await resp("KEYS", "*")]).toEqual(["1", ["k"]]);
      await expectPort(cell, bucket, await codeOf(resp("INCR", "k")));
    },
  },
  "binary protocol": { keepsBucket: true, use: (cell) => useClient(cell) },
  REST: {
    keepsBucket: true,
    async use(cell) {
      const { rest, settings } = cell;
      const bucket = cell.spare;
      await rest("PUT", bucket, settings);
      await rest("PUT", `${bucket}/keys/k`, 1);
      expect(await rest("GET", `${bucket}/keys/k`)).toBe(1);
      expect(await rest("GET", `${bucket}/keys`)).toMatchObject({ key: "k", value: "1" });
      await expectPort(cell, bucket, await codeOf(rest("POST", `${bucket}/keys/k/increment`, { by: 1 })));
    },
  },
  gRPC: {
    keepsBucket: true,
    async use(cell) {
      const { grpc, settings } = cell;
      const [bucket, key, value] = [cell.spare, Buffer.from("k"), Buffer.from("1")];
      const more = Object.entries(settings).map(([name, value]) => ({ name, value }));
      expect(await grpc.call("CreateBucket", { bucket, more })).toEqual({});
      await grpc.call("Put", { bucket, key, value });
      expect(await grpc.call("Get", { bucket, key })).toMatchObject({ value });
      expect(await grpc.stream("Scan", { bucket }).toArray()).toMatchObject([{ entries: [{ key, value }] }]);
      const outcome = await grpc.call("Increment", { bucket, key, by: 1 });
      await expectPort(cell, bucket, typeof outcome === "string" ? outcome.split(" ")[1] : null);
    },
  },
  embedded: {
    keepsBucket: true,
    async use(cell) {
      await using db = await open({ path: join(cell.cluster.directory, cell.spare), shards: 2 });
      await useClient({ ...cell, db });
    },
  },
};

function codeOf(call: Promise<unknown>): Promise<string | null> {
  return call.then(
    () => null,
    ({ code }) => code,
  );
}

async function createIndex({ rest, bucket, db }: Cell, definition: object): Promise<void> {
  await rest("PUT", `${bucket}/indexes/i`, definition);
  // Creating an equal index waits for the build.
  await db.bucket(bucket).indexes.create("i", definition);
}

async function run({ cluster }: Cell, ...args: string[]): Promise<void> {
  const { code, err } = await cli(...args, "--target", cluster.targets);
  expect(code, err).toBe(0);
}

function filesWith(directory: string, text: string): string[] {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => {
      try {
        return readFileSync(path).includes(text);
      } catch (cause) {
        // The node is running, and may have removed the file.
        if (cause.code === "ENOENT") return false;
        throw cause;
      }
    });
}

async function useClient(cell: Cell): Promise<void> {
  const name = cell.spare;
  await cell.db.buckets.create(name, cell.settings);
  const bucket = cell.db.bucket(name);
  await bucket.put("k", 1);
  expect(await bucket.get("k")).toBe(1);
  await expectPort(cell, name, await codeOf(bucket.increment("k")));
}

async function expectKind({ db, settings }: Cell, bucket: string): Promise<void> {
  expect((await db.buckets.list()).find(({ name }) => name === bucket)).toMatchObject(settings);
}

/** A port has created the bucket, set "k" to 1, and tried to increment it. Every port must get the same refusal. */
async function expectPort(cell: Cell, bucket: string, code: string | null): Promise<void> {
  const { integrity, consistency } = cell.settings;
  await expectKind(cell, bucket);
  expect(code).toBe(integrity === "ledger" ? "APPEND_ONLY" : consistency === "quorum" ? "INVALID_ARGUMENT" : null);
  expect(await contents(cell.db, bucket)).toEqual([code === null ? "k=2" : "k=1"]);
}
