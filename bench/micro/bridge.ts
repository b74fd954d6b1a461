/** The memtable, and a ring with both ends on one thread. */
import { MemtableReader } from "../../src/engine/memtable/memtable-reader.ts";
import { MemtableWriter } from "../../src/engine/memtable/memtable.ts";
import { NewVersion } from "../../src/engine/memtable/new-version.ts";
import { createRing, RingConsumer, RingProducer } from "../../src/bridge/ring-buffer.ts";
import { EMPTY_BYTES } from "../../src/core/bytes/bytes.ts";
import { murmur3 } from "../../src/core/bytes/murmur3.ts";
import { Random } from "../../src/core/random.ts";
import type { VersionCursor } from "../../src/record/version.ts";
import { keyNumbers } from "../engine/workload.ts";
import { BUCKET, type Cases, keyOf, MIB, repeated, VALUE, type Work } from "./case.ts";

const ARENA_BYTES_PER_KEY = 512;

export class BenchMemtable {
  readonly writer: MemtableWriter;
  readonly reader: MemtableReader;
  readonly #version = new NewVersion();
  stamp = 0;

  constructor(keyCount: number) {
    const arena = new SharedArrayBuffer(Math.ceil((keyCount * ARENA_BYTES_PER_KEY) / MIB) * MIB);
    this.writer = new MemtableWriter(arena);
    this.reader = new MemtableReader(arena);
  }

  /** Includes linking the new keys in their order. */
  insert(count: number, nextKey: () => number): number {
    for (let i = 0; i < count; i++) {
      const key = keyOf(nextKey());
      this.#version.setKey(BUCKET, key, 0, key.length, murmur3(key, 0, key.length, BUCKET));
      this.#version.setStamp(1, ++this.stamp, 1).setValue(VALUE, 0, VALUE.length, 0);
      if (!this.writer.insert(this.#version)) throw new Error("the memtable is full");
    }
    this.writer.link();
    return count;
  }

  refill(keyCount: number): this {
    this.writer.reset();
    this.insert(keyCount, keyNumbers("permuted", keyCount, new Random(1)));
    return this;
  }
}

export function walk(cursor: VersionCursor): number {
  let count = 0;
  for (cursor.seek(BUCKET, EMPTY_BYTES); cursor.valid; cursor.next()) if (cursor.key.length > 0) count += 1;
  return count;
}

function newKeys(keyCount: number, order: "permuted" | "sequential"): Work {
  const memtable = new BenchMemtable(keyCount);
  const nextKey = keyNumbers(order, keyCount, new Random(1));
  return { reset: () => memtable.writer.reset(), run: () => memtable.insert(keyCount, nextKey) };
}

export const BRIDGE: Cases = {
  "memtable-insert": ({ keyCount }) => newKeys(keyCount, "permuted"),
  "memtable-ascending": ({ keyCount }) => newKeys(keyCount, "sequential"),
  "memtable-overwrite"({ keyCount }) {
    const memtable = new BenchMemtable(keyCount);
    const nextKey = keyNumbers("random", keyCount, new Random(1));
    return { reset: () => memtable.refill(keyCount), run: () => memtable.insert(keyCount, nextKey) };
  },
  "memtable-find"({ keyCount }) {
    const { reader } = new BenchMemtable(keyCount).refill(keyCount);
    const random = new Random(1);
    return repeated(() => {
      const key = keyOf(random.below(keyCount));
      return reader.find(BUCKET, key, 0, key.length, murmur3(key, 0, key.length, BUCKET));
    });
  },
  "memtable-walk"({ keyCount }) {
    const { reader } = new BenchMemtable(keyCount).refill(keyCount);
    return { run: () => walk(reader.cursor()) };
  },
  "ring-message"() {
    const ring = createRing(4 * MIB);
    const [producer, consumer] = [new RingProducer(ring, 64 * MIB), new RingConsumer(ring)];
    const message = new Uint8Array(150);
    const run = (): number => {
      for (let i = 0; i < 500; i++) {
        producer.open();
        producer.writer.raw(message);
        producer.close();
      }
      producer.flush();
      return consumer.drain(() => undefined);
    };
    return { run };
  },
};
