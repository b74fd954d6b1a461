/**
 * Imports from files that the real LevelDB, LMDB and RocksDB write. Each test is skipped without its library or
 * program.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { openSource } from "../../../src/cli/import/sources/open-source.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { Random } from "../../../src/core/random.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { chanceBytes } from "../../fuzz/mutation.ts";
import { contents, type Served, serve } from "../../cli/import/served-database.ts";
import { atFullScale } from "../../scale.ts";

const ENGINES = join(import.meta.dir, "../../../bench/engine");
const hasEngines = existsSync(join(ENGINES, "node_modules/lmdb"));
const library = createRequire(`${ENGINES}/`);
const BINARY = { encoding: "binary", keyEncoding: "binary" };
const directory = temporaryDirectory();
let server: Served;
let pathCount = 0;

beforeAll(async () => {
  server = await serve();
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  directory[Symbol.dispose]();
});

const newPath = () => join(directory.path, `source-${++pathCount}`);
const bytes = (text: string) => Buffer.from(text, "latin1");
const latin1 = (part: Uint8Array) => Buffer.from(part).toString("latin1");
const listed = (model: Map<string, string>) => [...model.keys()].sort().map((key) => `${key}=${model.get(key)}`);
const numbered = (count: number) => new Map(Array.from({ length: count }, (_, i) => [`k${10_000 + i}`, `value ${i}`]));
const runImport = (path: string, ...flags: string[]) =>
  server.cli("import", path, "--checkpoint", `${path}.checkpoint`, ...flags);
const fileWith = (path: string, extension: string) =>
  join(path, readdirSync(path).find((name) => name.endsWith(extension))!);
const filesOf = (path: string) =>
  readdirSync(path).map((name) => [name, statSync(join(path, name)).mtimeMs, Bun.hash(readFileSync(join(path, name)))]);

function flip(file: string, bit: number): void {
  const content = readFileSync(file);
  content[bit >> 3] ^= 1 << (bit & 7);
  writeFileSync(file, content);
}

async function read(file: string, { prefix = "", database = null, position = null, onBatch = () => {} } = {}) {
  const found = { pairs: [], problems: [], notes: [], positions: [] };
  const source = await openSource(
    { file },
    { prefix: bytes(prefix), database, note: (text) => found.notes.push(text) },
  );
  if (position !== null && (await source.whyStale(position)) !== null) throw new Error("the position is stale");
  for await (const batch of source.batches(position)) {
    found.pairs.push(...batch.entries.map(({ key, value }) => `${latin1(key)}=${latin1(value)}`));
    found.problems.push(...batch.problems);
    found.positions.push(batch.position);
    await onBatch();
  }
  return found;
}

/** Puts and deletions with values that are empty, compressible, random, and larger than a block or page. */
function* changes(model: Map<string, string>, count: number) {
  const random = new Random(14);
  for (let i = 0; i < count; i++) {
    const key = `${"\0k\xff"[random.below(3)]}${random.below(2_000)}`;
    const length = random.below(random.chance(0.003) ? 100_000 : 200);
    const value = random.chance(0.3) ? latin1(chanceBytes(length, random)) : "".padEnd(length, `text ${i} `);
    if (random.chance(0.2)) model.delete(key);
    else model.set(key, value);
    yield { type: model.has(key) ? "put" : "del", key: bytes(key), value: bytes(value) };
  }
}

async function expectPrefixAndResume(path: string, all: string[]): Promise<void> {
  const { pairs, positions } = await read(path);
  expect(pairs).toEqual(all);
  expect((await read(path, { prefix: "k1" })).pairs).toEqual(all.filter((pair) => pair.startsWith("k1")));
  expect((await read(path, { position: positions[0] })).pairs).toEqual(all.slice(1_000));
}

describe.skipIf(!hasEngines)("LevelDB", () => {
  const openLevel = (path: string, options = {}) =>
    new (library("classic-level").ClassicLevel)(path, { keyEncoding: "buffer", valueEncoding: "buffer", ...options });

  async function levelWith(model: Map<string, string>, path = newPath()): Promise<string> {
    const level = openLevel(path);
    await level.open();
    for (const [key, value] of model) await level.put(bytes(key), bytes(value));
    await level.close();
    return path;
  }

  test.each([true, ...atFullScale(false)])(
    "levels and log are merged, and no file changes (compression: %p)",
    async (compression) => {
      const [path, model] = [newPath(), new Map()];
      const level = openLevel(path, { compression, writeBufferSize: 64 * 1024 });
      for (const change of changes(model, 15_000)) await level.batch([change]);
      await level.close();
      const before = filesOf(path);
      await expectPrefixAndResume(path, listed(model));
      expect(await runImport(path, "--bucket", `level-${compression}`, "--verify")).toMatchObject({ code: 0, err: "" });
      expect(await contents(server.database, `level-${compression}`)).toEqual(listed(model));
      expect(filesOf(path)).toEqual(before);
    },
  );

  test("a damaged log is named, stays as it is, and nothing is imported", async () => {
    const path = await levelWith(numbered(5_001));
    flip(fileWith(path, ".log"), 4 * statSync(fileWith(path, ".log")).size);
    const before = filesOf(path);
    const { code, err } = await runImport(path, "--verify");
    expect([code, err]).toEqual([1, expect.stringMatching(/000003\.log is damaged at offset \d+/)]);
    expect(filesOf(path)).toEqual(before);
    expect(await server.ask("DBSIZE")).toBe("0");
  });

  test("no flipped bit in any file gives other keys or values", async () => {
    const model = numbered(6);
    const path = await levelWith(model);
    await levelWith(new Map([["late", "1"]]), path);
    const expected = listed(model.set("late", "1"));
    for (const name of readdirSync(path).filter((one) => !/^LO(G|CK)/.test(one))) {
      const file = join(path, name);
      for (let bit = 0; bit < 8 * statSync(file).size; bit++) {
        flip(file, bit);
        const found = await read(path).catch((cause) => cause);
        if (!(found instanceof EnvelopeError)) expect([name, bit, found.pairs]).toEqual([name, bit, expected]);
        flip(file, bit);
      }
    }
  });

  test("a cut last record is refused until LevelDB has dropped it, and a missing file is damage", async () => {
    const path = await levelWith(numbered(3));
    truncateSync(fileWith(path, ".log"), statSync(fileWith(path, ".log")).size - 2);
    await expect(read(path)).rejects.toThrow(/is incomplete.*open and close it once/);
    await levelWith(new Map(), path);
    expect((await read(path)).pairs).toEqual(listed(numbered(2)));
    for (const extension of [".ldb", ".log"]) {
      rmSync(fileWith(path, extension));
      await expect(read(path)).rejects.toThrow(`${extension} is missing`);
    }
  });

  test("writes of a running program stop the import, and --resume does not skip them", async () => {
    const path = await levelWith(numbered(3));
    const [position] = (await read(path)).positions;
    const level = openLevel(path);
    await level.open();
    const outcome = await read(path, { onBatch: () => level.put(bytes("early"), bytes("1")) }).catch(String);
    await level.close();
    expect(outcome).toContain("stop the program");
    await expect(read(path, { position })).rejects.toThrow("stale");
  });
});

test.skipIf(Bun.which("db_bench") === null)("RocksDB is refused and stays as it is", async () => {
  const path = newPath();
  await Bun.$`db_bench --benchmarks=fillseq,flush --num=100 --db=${path}`.quiet();
  const before = filesOf(path);
  expect(await runImport(path)).toMatchObject({ code: 2, err: expect.stringContaining("is RocksDB") });
  expect(filesOf(path)).toEqual(before);
  for (const name of readdirSync(path)) if (/^(IDENTITY|OPTIONS)/.test(name)) rmSync(join(path, name));
  expect(await runImport(path)).toMatchObject({ code: 2, err: expect.stringContaining("may be of RocksDB") });
});

describe.skipIf(!hasEngines)("LMDB of the npm package", () => {
  test("the main and a named database are read, and no file changes", async () => {
    const [path, model] = [newPath(), new Map()];
    const root = library("lmdb").open({ path, ...BINARY });
    root.transactionSync(() => {
      for (const { type, key, value } of changes(model, 15_000)) {
        if (type === "put") root.putSync(key, value);
        else root.removeSync(key);
      }
    });
    await expectPrefixAndResume(path, listed(model));
    root.openDB({ name: "inner", ...BINARY }).putSync(bytes("a"), bytes("1"));
    const several = root.openDB({ name: "several", dupSort: true, ...BINARY });
    for (const value of ["2", "1"]) several.putSync(bytes("a"), bytes(value));
    await root.close();
    const before = filesOf(path);
    expect((await runImport(path, "--bucket", "lmdb")).out).toMatch(/ 2 failed\n.*--source-database inner .*--bucket/);
    expect(await contents(server.database, "lmdb")).toEqual(listed(model));
    expect((await read(path, { database: "inner" })).pairs).toEqual(["a=1"]);
    expect((await read(path, { database: "several" })).pairs).toEqual(["a=1"]);
    await expect(read(path, { database: "other" })).rejects.toThrow("no database other; it has inner, several");
    expect(filesOf(path)).toEqual(before);
  });

  test("writes of a running program stop the import, and --resume does not skip them", async () => {
    const [path, model] = [newPath(), numbered(3_500)];
    const root = library("lmdb").open({ path, overlappingSync: false, ...BINARY });
    const rewrite = () => {
      for (let round = 0; round < 4; round++) {
        root.transactionSync(() => {
          root.clearSync();
          for (const [key, value] of round % 2 === 0 ? numbered(9) : model) root.putSync(bytes(key), bytes(value));
        });
      }
    };
    rewrite();
    const [position] = (await read(path)).positions;
    const outcome = await read(path, { onBatch: rewrite }).catch(String);
    await root.close();
    expect(outcome).toContain("stop the program");
    await expect(read(path, { position })).rejects.toThrow("stale");
    expect((await read(path)).pairs).toEqual(listed(model));
  });
});

describe.skipIf(Bun.which("mdb_load") === null)("LMDB 0.9", () => {
  /** `flags`: lines of the header of a dump. */
  async function loaded(pairs: Iterable<string[]>, ...flags: string[]): Promise<string> {
    const path = newPath();
    const lines = [...pairs].flat().map((text) => ` ${bytes(text).toHex()}`);
    const header = ["VERSION=3", "format=bytevalue", "type=btree", "mapsize=100000000", ...flags, "HEADER=END"];
    await Bun.$`mdb_load -n ${path} < ${Buffer.from([...header, ...lines, "DATA=END\n"].join("\n"))}`.quiet();
    return path;
  }

  test("a file of any name is read", async () => {
    const model = new Map();
    Array.from(changes(model, 15_000));
    const path = await loaded(model);
    await expectPrefixAndResume(path, listed(model));
    expect(await runImport(path, "--bucket", "old", "--verify")).toMatchObject({ code: 0, err: "" });
    expect(await contents(server.database, "old")).toEqual(listed(model));
  });

  test("a prefix and a position are found among reverse keys", async () => {
    const path = await loaded(numbered(3_000), "database=reverse", "reversekey=1");
    const { pairs, positions } = await read(path, { database: "reverse" });
    expect((await read(path, { database: "reverse", position: positions[0] })).pairs).toEqual(pairs.slice(1_000));
    const { out } = await runImport(path, "--source-database", "reverse", "--prefix", "k11", "--bucket", "reverse");
    expect(out).toBe("1000 keys imported, 0 failed\n");
  });

  test.each(["dupsort=1", "dupsort=1\ndupfixed=1"])("further values of a key are reported: %j", async (flags) => {
    const pairs = [["a", "x2"], ["a", "x1"], ["b", "x1"], ...[...numbered(2_000).keys()].map((value) => ["c", value])];
    expect(await read(await loaded(pairs, "database=d", flags), { database: "d" })).toMatchObject({
      pairs: ["a=x1", "b=x1", "c=k10000"],
      problems: [expect.stringContaining("its 2 values"), expect.stringContaining("its 2000 values")],
    });
  });

  test("a file that is cut short, or has lost a page, is damaged", async () => {
    const path = await loaded(numbered(3_000));
    const content = readFileSync(path);
    for (const damaged of [content.subarray(0, content.length / 2), Buffer.from(content).fill(0, 30_000, 60_000)]) {
      writeFileSync(path, damaged);
      const { code, err } = await runImport(path, "--bucket", "damaged");
      expect([code, err]).toEqual([1, expect.stringContaining("is damaged at offset")]);
    }
  });
});

test("foreign directories are explained", async () => {
  const path = newPath();
  mkdirSync(path);
  expect((await runImport(path)).err).toContain("without CURRENT");
  writeFileSync(join(path, "CURRENT"), "");
  expect((await runImport(path)).err).toContain("does not name a manifest");
  writeFileSync(join(path, "data.mdb"), "text");
  expect((await runImport(path)).err).toContain("data.mdb is not a file of LMDB");
});
