/** A value in pages against plain arrays: random writes, growth and copies. */
import { expect, test } from "bun:test";
import { Random } from "../../src/core/random.ts";
import { ChangingValue, PAGE_BYTES } from "../../src/keys/changing-value.ts";
import { newSeed } from "../seed.ts";

interface Pair {
  readonly value: ChangingValue;
  model: Uint8Array;
}

function randomBytes(random: Random, byteCount: number): Uint8Array {
  return Uint8Array.from({ length: byteCount }, () => random.below(256));
}

function written(model: Uint8Array, offset: number, bytes: Uint8Array): Uint8Array {
  const changed = new Uint8Array(Math.max(model.length, offset + bytes.length));
  changed.set(model);
  changed.set(bytes, offset);
  return changed;
}

test("a changed value is what was written to it, and its copies and its source stay as they were", () => {
  const seed = newSeed();
  const random = new Random(seed);
  for (let round = 0; round < 20; round++) {
    const source = randomBytes(random, random.below(3) === 0 ? random.below(50) : random.below(3 * PAGE_BYTES));
    const before = source.slice();
    const start = random.below(source.length + 1);
    const pairs: Pair[] = [{ value: ChangingValue.of(source, start, source.length), model: source.slice(start) }];
    for (let step = 0; step < 40; step++) {
      const pair = pairs[random.below(pairs.length)]!;
      if (random.below(8) === 0) pairs.push({ value: pair.value.share(), model: pair.model });
      const bytes = randomBytes(random, random.below(20) === 0 ? PAGE_BYTES + 5 : 1 + random.below(9));
      const isBehind = random.below(10) === 0;
      const offset = isBehind ? pair.model.length + random.below(PAGE_BYTES) : random.below(pair.model.length + 1);
      pair.value.write(offset, bytes, 0, bytes.length);
      pair.model = written(pair.model, offset, bytes);
      expect(pair.value.byteAt(offset)).toBe(bytes[0]!);
    }
    const said = `seed ${seed}, round ${round}`;
    for (const { value, model } of pairs) {
      expect(value.byteCount, said).toBe(model.length);
      expect(Buffer.compare(value.toBytes(), model), said).toBe(0);
    }
    expect(Buffer.compare(source, before), said).toBe(0);
  }
});
