/** The bytes that a read returns belong to the program, and those that it has passed stay its own. */
import { expect, onTestFinished, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bytes, open, structured } from "../../src/embedded.ts";

const VALUE = new Uint8Array(200).fill(7);
const KEYS = Array.from({ length: 50 }, (_, i) => `key-${i}`);
const SETTINGS = {
  zstd: { compression: "zstd" },
  encryption: { encryptionKey: Buffer.alloc(32, 1) },
  "zstd and encryption": { compression: "zstd", encryptionKey: Buffer.alloc(32, 1) },
};
const READS = {
  get: async (bucket) => [await bucket.get("key-1")],
  getSync: (bucket) => [bucket.getSync(Buffer.from("key-1"))],
  getVersioned: async (bucket) => [(await bucket.getVersioned("key-1")).value],
  getMany: (bucket) => bucket.getMany(KEYS),
  scan: async (bucket) => (await Array.fromAsync(bucket.scan())).map(({ value }) => value),
  scanSync: (bucket) => Array.from(bucket.scanSync(), ({ value }) => value),
};

for (const [name, settings] of Object.entries(SETTINGS))
  test(`with ${name}, a program that overwrites what it has read does not change the database`, async () => {
    const path = mkdtempSync(join(tmpdir(), "edb-owned-"));
    onTestFinished(() => rmSync(path, { recursive: true }));
    await using db = await open({ path, logLevel: "silent", ...settings });
    const bucket = db.bucket("0", { codec: bytes });
    await bucket.putMany(KEYS.map((key) => [Buffer.from(key), Buffer.from(VALUE)]));
    await db.compact();
    for (const [read, valuesOf] of Object.entries(READS)) {
      for (const value of await valuesOf(bucket)) value.fill(0);
      expect({ read, value: bucket.getSync("key-1") }).toEqual({ read, value: VALUE });
    }
  });

test("the codecs copy what they decode from a Buffer", () => {
  for (const codec of [bytes, structured()]) {
    const stored = Buffer.from(codec.encode(VALUE));
    const decoded = codec.decode(stored);
    stored.fill(0);
    expect([...decoded]).toEqual([...VALUE]);
  }
});
