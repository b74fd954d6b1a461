/** Nodes that are sorted and linked together give the very arena that nodes linked one by one give. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { MemtableWriter } from "../../../src/engine/memtable/memtable.ts";
import { NewVersion } from "../../../src/engine/memtable/new-version.ts";
import { MemtableReader } from "../../../src/engine/memtable/memtable-reader.ts";
import { WAITING_NODES_MAX } from "../../../src/engine/memtable/node-list.ts";
import { HEAD, NODE_TOWER, warmNode } from "../../../src/engine/memtable/memtable-format.ts";
import { beginsSpan, warmSpan } from "../../../src/engine/memtable/memtable-cursor.ts";
import { compareBytes, utf8 } from "../../../src/core/bytes/bytes.ts";
import { murmur3 } from "../../../src/core/bytes/murmur3.ts";
import { Random } from "../../../src/core/random.ts";
import { FIRST_SEED } from "../../seed.ts";
import { MAX_STAMP } from "../../../src/core/stamp.ts";
import { longTest, scaled } from "../../scale.ts";

fc.configureGlobal({ seed: FIRST_SEED });

const ARENA_BYTES = 512 * 1024;

interface Put {
  readonly bucket: number;
  readonly key: Uint8Array;
}

function insert(writer: MemtableWriter, { bucket, key }: Put, stamp: number): void {
  const hash = murmur3(key, 0, key.length, bucket);
  const end = key.length;
  const isIn = writer.insert(
    new NewVersion().setKey(bucket, key, 0, end, hash).setStamp(1, stamp, 1).setValue(key, 0, end, 0),
  );
  expect(isIn).toBe(true);
}

/** `linkEvery`: number of inserts between two calls of `link`, in addition to those of the writer. */
function arenaOf(puts: readonly Put[], linkEvery: number, budget = Infinity): SharedArrayBuffer {
  const arena = new SharedArrayBuffer(ARENA_BYTES);
  const writer = new MemtableWriter(arena);
  writer.keepThrough(MAX_STAMP);
  for (const [i, put] of puts.entries()) {
    insert(writer, put, i + 1);
    if ((i + 1) % linkEvery === 0) writer.link(budget);
  }
  writer.link();
  return arena;
}

function sameBytes(a: SharedArrayBuffer, b: SharedArrayBuffer): boolean {
  return Buffer.compare(new Uint8Array(a), new Uint8Array(b)) === 0;
}

// Short keys over few letters often share prefixes, are prefixes of each other, or come again.
const put = fc.record({
  bucket: fc.constantFrom(1, 2, 0x8000_0001),
  key: fc.string({ minLength: 1, maxLength: 12, unit: fc.constantFrom("a", "b", "\u0000", "\u00ff") }).map(utf8),
});

test("arenas are the same byte for byte, whatever the keys and however many are linked at once", () => {
  fc.assert(
    fc.property(fc.array(put, { maxLength: 600, size: "max" }), fc.integer({ min: 2, max: 400 }), (puts, linkEvery) => {
      expect(sameBytes(arenaOf(puts, linkEvery), arenaOf(puts, 1))).toBe(true);
    }),
    { numRuns: scaled(60) },
  );
});

test("so they are where a level has many nodes for each that is linked, and where keys come in order", () => {
  const random = new Random(7);
  const scattered = Array.from({ length: 4000 }, () => ({ bucket: 1, key: utf8(`key ${random.below(1e9)}`) }));
  const ascending = Array.from({ length: 2000 }, (_, i) => ({ bucket: 1, key: utf8(`key ${1e6 + i}`) }));
  const mixed = [...ascending.slice(0, 700), ...scattered.slice(0, 700), ...ascending.slice(700)];
  const zeros = Array.from({ length: 100 }, (_, i) => ({ bucket: 1, key: new Uint8Array((i * 37) % 100) }));
  for (const puts of [scattered, ascending, mixed, zeros]) {
    const oneByOne = arenaOf(puts, 1);
    expect(sameBytes(arenaOf(puts, 900, 1), oneByOne)).toBe(true);
    for (const linkEvery of [3, 100, puts.length]) expect(sameBytes(arenaOf(puts, linkEvery), oneByOne)).toBe(true);
  }
});

test("so they are for keys behind a common prefix of any length, in one bucket or several", () => {
  const prefix = fc.string({ maxLength: 21, unit: fc.constantFrom("p", "\u0000") });
  const cut = fc.option(fc.nat(21), { freq: 2 });
  const puts = fc.array(put, { minLength: 100, maxLength: 300 });
  fc.assert(
    fc.property(prefix, cut, puts, fc.boolean(), (text, cutAt, rests, isOneBucket) => {
      const all = rests.map(({ bucket, key }) => ({
        bucket: isOneBucket ? 1 : bucket,
        key: Buffer.concat([utf8(text), key]),
      }));
      // One key ends within the prefix, or leaves it.
      if (cutAt !== null)
        all.splice(cutAt * 4, 0, { bucket: 1, key: utf8(text.slice(0, cutAt) + "q".repeat(cutAt % 2)) });
      expect(sameBytes(arenaOf(all, all.length), arenaOf(all, 1))).toBe(true);
    }),
    { numRuns: scaled(60) },
  );
});

test("warming a span loads each of its nodes once", () => {
  const random = new Random(5);
  const puts = Array.from({ length: 4000 }, () => ({ bucket: 1, key: utf8(`key ${random.below(1e9)}`) }));
  const words = new Int32Array(arenaOf(puts, puts.length));
  const spans: number[][] = [];
  for (let node = words[HEAD + NODE_TOWER]; node !== 0; node = words[node + NODE_TOWER]) {
    if (beginsSpan(words, node)) spans.push([]);
    spans.at(-1)?.push(node);
  }
  const whole = spans.filter((nodes) => nodes.length <= 1024);
  expect(whole.length).toBeGreaterThan(5);
  for (const nodes of whole) {
    expect(warmSpan(words, nodes[0])).toBe(nodes.reduce((sum, node) => sum ^ warmNode(words, node), 0));
  }
});

test("a key is found before its node is linked, and a walk that begins behind `link` visits it", () => {
  const arena = new SharedArrayBuffer(ARENA_BYTES);
  const writer = new MemtableWriter(arena);
  const reader = new MemtableReader(arena);
  const keys = Array.from({ length: 255 }, (_, i) => utf8(`k${(i * 37) % 255}`));
  for (const [i, key] of keys.entries()) {
    insert(writer, { bucket: 1, key }, i + 1);
    expect(reader.find(1, key, 0, key.length, murmur3(key, 0, key.length, 1))).toBe(true);
  }
  writer.link();
  const walked: Uint8Array[] = [];
  const cursor = reader.cursor();
  for (cursor.seek(1, new Uint8Array(0)); cursor.valid; cursor.next()) walked.push(cursor.key.slice());
  expect(walked).toEqual(keys.toSorted(compareBytes));
});

test("nodes that wait are forgotten by a reset", () => {
  const writer = new MemtableWriter(new SharedArrayBuffer(ARENA_BYTES));
  for (let i = 0; i < 40; i++) insert(writer, { bucket: 1, key: utf8(`old ${i}`) }, i + 1);
  writer.reset();
  const arena = new SharedArrayBuffer(ARENA_BYTES);
  const fresh = new MemtableWriter(arena);
  for (const one of [writer, fresh]) {
    for (let i = 0; i < 300; i++) insert(one, { bucket: 1, key: utf8(`new ${(i * 7) % 300}`) }, i + 1);
    one.link();
  }
  expect(writer.bytesUsed).toBe(fresh.bytesUsed);
  expect(writer.keyCount).toBe(300);
});

longTest("inserts link nodes themselves when too many wait", () => {
  const arena = new SharedArrayBuffer(64 * 1024 * 1024);
  const writer = new MemtableWriter(arena);
  const key = Buffer.alloc(4);
  const version = new NewVersion();
  for (let i = 0; i < WAITING_NODES_MAX + 2000; i++) {
    key.writeUInt32BE(i);
    writer.insert(version.setKey(1, key, 0, 4, murmur3(key, 0, 4, 1)).setStamp(1, i, 1));
  }
  const cursor = new MemtableReader(arena).cursor();
  cursor.seek(1, new Uint8Array(0));
  expect(cursor.valid).toBe(true);
});
