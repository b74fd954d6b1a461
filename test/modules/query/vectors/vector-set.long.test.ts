/** A set of vectors is compared with a map whose distances are computed one by one. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../../../src/core/bytes/bytes.ts";
import { Random } from "../../../../src/core/random.ts";
import type { VectorShape } from "../../../../src/modules/query/vectors/graph-format.ts";
import { exactDistance, type Metric } from "../../../../src/modules/query/vectors/kernel.ts";
import { DOUBTFUL_SLOTS_MAX } from "../../../../src/modules/query/vectors/shortlist.ts";
import { type MemoryBudget, type VectorSearch, VectorSet } from "../../../../src/modules/query/vectors/vector-set.ts";
import { newSeed } from "../../../seed.ts";
import { randomVector, readerOf, UNLIMITED } from "./samples.ts";
import { scaled } from "../../../scale.ts";

const METRICS: Metric[] = ["cosine", "l2", "ip"];
const seed = newSeed();

class Modelled {
  readonly random = new Random(seed);
  readonly model = new Map<string, Float32Array>();
  set: VectorSet;

  constructor(shape: Partial<VectorShape>, budget = UNLIMITED) {
    this.set = new VectorSet({ dimensions: 12, metric: "l2", m: 8, efConstruction: 60, ...shape }, budget);
  }

  vector = (): Float32Array => randomVector(this.random, this.set.shape.dimensions);

  put(key: number | string, vector = this.vector()): string {
    const outcome = this.set.put(utf8(String(key)), vector);
    if (outcome === "full") this.model.delete(String(key));
    else this.model.set(String(key), vector);
    return outcome;
  }

  delete(key: number): void {
    expect(this.set.delete(utf8(String(key)))).toBe(this.model.delete(String(key)));
  }

  fill(count: number): this {
    for (let i = 0; i < count; i++) this.put(i);
    return this.settle();
  }

  settle(): this {
    while (this.set.step());
    return this;
  }

  /** The share of the true ten nearest that searches find. Each search must give ten distinct, present keys. */
  recall(among?: VectorSearch["among"], passes = (_key: string) => true): number {
    let found = 0;
    let wanted = 0;
    const keys = [...this.model.keys()].filter(passes);
    for (let i = 0; i < 20; i++) {
      const query = this.vector();
      const nearest = (some: string[]) =>
        some
          .map((key) => exactDistance(this.set.shape.metric, query, this.model.get(key)!))
          .sort((a, b) => a - b)
          .slice(0, 10);
      const { keys: candidates, reach } = this.set.search(query, { k: 10, ef: 32, among });
      const hits = candidates.map(text);
      // A full shortlist lowers the reach, because it may have left out a nearer vector.
      if (hits.length < 10 + DOUBTFUL_SLOTS_MAX) expect(nearest(hits).at(-1) ?? 0).toBeLessThanOrEqual(reach);
      if (this.set.shape.m === 0)
        expect(nearest(keys.filter((key) => !hits.includes(key)))[0] ?? reach).toBeGreaterThanOrEqual(reach);
      expect(hits.filter((key) => this.model.has(key) && passes(key))).toEqual([...new Set(hits)]);
      const truth = nearest(keys);
      expect(hits.length).toBeGreaterThanOrEqual(truth.length);
      found += nearest(hits).filter((distance) => distance <= truth.at(-1)!).length;
      wanted += truth.length;
    }
    return wanted === 0 ? 1 : found / wanted;
  }
}

function limitedTo(bytesMax: number): MemoryBudget & { used: number } {
  return {
    used: 0,
    reserve(count) {
      if (this.used + count > bytesMax) return false;
      this.used += count;
      return true;
    },
    release(count) {
      this.used -= count;
    },
  };
}

test("distances are those of Redis", () => {
  const [a, b] = [Float32Array.of(3, 4), Float32Array.of(0, 2)];
  expect(METRICS.map((metric) => exactDistance(metric, a, b))).toEqual([1 - 0.8, 13, -7]);
  expect(exactDistance("l2", Float32Array.of(1, 2, 3), Float32Array.of(1, 2, 5))).toBe(4);
  expect(exactDistance("ip", Float32Array.of(2), Float32Array.of(3))).toBe(-5);
  expect(exactDistance("cosine", a, Float32Array.of(0, 0))).toBe(1);
});

test.each(METRICS)(`a flat set is exact for %s, at any length and magnitude (seed ${seed})`, (metric) => {
  for (const dimensions of [1, 2, 31, 33, 700]) {
    for (const size of [1e-42, 1e-3, 1, 3e38]) {
      const flat = new Modelled({ metric, dimensions, m: 0 });
      flat.vector = () => {
        const own = flat.random.pick([0, 0.01, 1, 1, 1, 1]) * size;
        return randomVector(flat.random, dimensions).map((value) => value * own);
      };
      expect([dimensions, size, flat.fill(60).recall()]).toEqual([dimensions, size, 1]);
    }
  }
});

test("the sums of the kernel do not overflow with the longest vectors", () => {
  const flat = new Modelled({ metric: "ip", dimensions: 32_768, m: 0 });
  for (const value of [1, -1, 0.5]) flat.put(value, new Float32Array(32_768).fill(value));
  expect(flat.set.search(flat.model.get("1")!, { k: 1, ef: 1 }).keys.map(text)).toEqual(["1"]);
});

test.each(METRICS)(`a graph finds the nearest by %s, with and without a filter (seed ${seed})`, (metric) => {
  const graph = new Modelled({ metric }).fill(3000);
  expect(graph.recall()).toBeGreaterThan(0.9);
  const isRare = (key: string) => key.endsWith("07");
  expect(graph.recall((key) => isRare(text(key)), isRare)).toBeGreaterThan(0.9);
  let tested = 0;
  graph.set.search(graph.vector(), { k: 10, ef: 32, among: () => ++tested > 0 });
  expect(tested).toBeLessThan(300);
});

test("points that rounding cannot tell apart are still found", () => {
  const graph = new Modelled({ dimensions: 2 });
  graph.vector = () => Float32Array.of(48 + graph.random.fraction() * 5, 16 + graph.random.fraction() * 5);
  expect(graph.fill(3000).recall()).toBeGreaterThan(0.9);
});

test("vectors that are put in a sorted order are all found", () => {
  const graph = new Modelled({ dimensions: 1, m: 16, efConstruction: 100 });
  const keys = Array.from({ length: 1500 }, (_, n) => String(n)).sort();
  for (const key of keys) graph.put(key, Float32Array.of(Number(key)));
  const { set, model } = graph.settle();
  const isFound = (key: string) => set.search(model.get(key)!, { k: 1, ef: 64 }).keys.map(text).includes(key);
  expect(keys.filter((key) => !isFound(key))).toEqual([]);
});

test("many copies of one vector do not trap a search", () => {
  const graph = new Modelled({});
  const copy = graph.vector();
  for (let i = 0; i < 3000; i++) {
    graph.put(i, i < 300 || i % 3 === 0 ? copy : graph.vector());
    graph.settle();
  }
  expect(graph.recall()).toBeGreaterThan(0.9);
});

test(`puts, deletes, steps and restarts in any order keep the recall and reuse memory (seed ${seed})`, () => {
  const graph = new Modelled({}).fill(1500);
  const { random } = graph;
  const bytes = graph.set.reservedBytes;
  for (let round = 0; round < 24; round++) {
    for (let i = 0; i < 400; i++) {
      if (random.chance(0.15)) graph.delete(random.below(1500));
      else graph.put(random.below(1500));
      if (round % 3 > 0) for (let steps = random.below(5); steps > 0; steps--) graph.set.step();
    }
    if (round % 2 === 0)
      graph.set = VectorSet.load(graph.set.shape, UNLIMITED, readerOf(Buffer.concat(graph.set.save())))!;
    expect(graph.set.size).toBe(graph.model.size);
    expect(graph.recall()).toBeGreaterThan(0.9);
  }
  expect(graph.set.reservedBytes).toBeLessThan(2 * bytes);
});

test.each([0.6, 0.9, 1])("a graph works after a share of %d was deleted at once", (share) => {
  const graph = new Modelled({}).fill(3000);
  for (let i = 0; i < 3000 * share; i++) graph.delete(i);
  expect(graph.recall()).toBeGreaterThan(0.9);
  expect(graph.settle().recall()).toBeGreaterThan(0.9);
  expect(graph.fill(1000).recall()).toBeGreaterThan(0.9);
});

test("a comparison keeps the vectors that are put again, and deletes the others", () => {
  const graph = new Modelled({}).fill(20);
  graph.set.doubtAll();
  expect([graph.put(1, graph.model.get("1")), graph.put(2), graph.put("")]).toEqual(["unchanged", "added", "added"]);
  graph.set.deleteDoubted();
  expect(graph.set.search(graph.vector(), { k: 10, ef: 10 }).keys.map(text).sort()).toEqual(["", "1", "2"]);
});

test("a set stays within its budget, and uses the room of deleted vectors", () => {
  const budget = limitedTo(300_000);
  const graph = new Modelled({}, budget);
  let count = 0;
  while (graph.put(count) === "added") count += 1;
  expect(budget.used).toBeWithin(230_000, 300_001);
  expect(graph.settle().recall()).toBeGreaterThan(0.9);
  for (let i = 100; i < 150; i++) graph.delete(i);
  expect(graph.put(100)).toBe("added");
  const saved = Buffer.concat(graph.set.save());
  expect(VectorSet.load(graph.set.shape, budget, readerOf(saved))).toBeNull();
  graph.set.close();
  expect(budget.used).toBe(0);
});

test(`a saved set that is damaged, cut or of another shape is refused (seed ${seed})`, () => {
  const { set, random } = new Modelled({}).fill(40);
  const saved = Buffer.concat(set.save());
  const budget = limitedTo(1e9);
  const corruption = expect.objectContaining({ code: "CORRUPTION" });
  for (let i = 0; i < 40 + scaled(160); i++) {
    const at = i < 40 ? i : random.below(saved.length);
    const damaged = i % 5 === 4 ? saved.subarray(0, at) : saved.with(at, saved[at]! ^ (1 << random.below(8)));
    expect(() => VectorSet.load(set.shape, budget, readerOf(damaged))).toThrow(corruption);
  }
  expect(() => VectorSet.load({ ...set.shape, metric: "ip" }, budget, readerOf(saved))).toThrow(corruption);
  expect(budget.used).toBe(0);
});
