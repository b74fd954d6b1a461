/** The tree agrees with an array and a Map under random changes, and every page is reachable or given up. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { BTree } from "../../../src/keys/collections/tree.ts";
import { childrenIn, contentOf, encodeEntry } from "../../../src/record/collections/page-format.ts";

const SEED = 32;

function newTree(order) {
  const stored = new Map();
  let next = 1;
  const pages = {
    read: (number) => stored.get(number),
    write: (number, page) => stored.set(number, page),
    allocate: () => next++,
    discard(number, height) {
      if (height > 0) for (const child of childrenIn(stored.get(number))) pages.discard(child, height - 1);
      stored.delete(number);
    },
    changed() {},
    willRead() {},
  };
  return { tree: new BTree(order, pages), stored };
}

/** Some texts share a long prefix, and some are longer than a page. */
function textOf(random, range) {
  const number = random.below(range);
  return `${"p".repeat(number % 97 === 0 ? 1500 : number % 5 === 0 ? 140 : 0)}\xff${number}`;
}

function expectSound({ tree, stored }, entries) {
  expect(tree.count).toBe(entries.length);
  expect(tree.byteCount).toBe(entries.reduce((sum, { key, value }) => sum + encodeEntry(key, value).length, 0));
  expect([...tree.pageNumbers()].sort()).toEqual([...stored.keys()].sort());
}

test.each(["hashed", "sorted"])(`a %s tree is a map, seed ${SEED}`, (order) => {
  const [random, made, model] = [new Random(SEED), newTree(order), new Map()];
  const { tree } = made;
  let heightMax = 0;
  for (const setShare of [0.9, 0.5, 0.02, 0]) {
    for (let i = 0; i < 6000; i++) {
      const [key, value] = [textOf(random, 3000), textOf(random, 1000)];
      const isSet = random.chance(setShare);
      expect(isSet ? tree.set(key, value) : tree.delete(key)).toBe(model.get(key) ?? null);
      if (isSet) model.set(key, value);
      else model.delete(key);
    }
    heightMax = Math.max(heightMax, tree.height);
    const byKey = (a, b) => (a.key < b.key ? -1 : 1);
    const entries = [...model].map(([key, value]) => ({ key, value })).sort(byKey);
    expectSound(made, entries);
    if (order === "sorted") {
      expect(tree.entries()).toEqual(entries);
      expect(entries.map(({ key }) => tree.rankOf(key))).toEqual(entries.map((_, rank) => rank));
      continue;
    }
    const scanned = [];
    for (let cursor = 0, isFirst = true; isFirst || cursor !== 0; isFirst = false) {
      const page = tree.scan(cursor, 10);
      scanned.push(...page.entries);
      cursor = page.cursor;
    }
    expect(scanned.sort(byKey)).toEqual(entries);
    expect(tree.entries().sort(byKey)).toEqual(entries);
  }
  expect(heightMax).toBeGreaterThan(1);
});

test(`a positional tree is an array, seed ${SEED}`, () => {
  const [random, made, model] = [new Random(SEED), newTree("positional"), []];
  const { tree } = made;
  const place = (end) => random.pick([0, end, random.below(end + 1)]);
  for (let round = 0; round < 12; round++) {
    for (let i = 0; i < 3000; i++) {
      const key = textOf(random, 1000);
      if (model.length === 0 || random.chance(round % 3 === 2 ? 0.2 : 0.8)) {
        const rank = place(model.length);
        tree.insertAt(rank, key);
        model.splice(rank, 0, key);
      } else {
        const rank = place(model.length - 1);
        if (random.chance(0.8)) expect(tree.removeAt(rank).key).toBe(model.splice(rank, 1)[0]);
        else {
          tree.replaceAt(rank, key);
          model[rank] = key;
        }
      }
    }
    const from = place(model.length);
    const to = from + random.below(model.length - from + 1);
    expect([...tree.range(from, to, true)].map(({ key }) => key)).toEqual(model.slice(from, to).reverse());
    tree.removeRange(from, to);
    model.splice(from, to - from);
    expect(tree.entries().map(({ key }) => key)).toEqual(model);
    expectSound(made, tree.entries());
  }
});

test("a queue keeps its pages full, and returns to its head", () => {
  const { tree, stored } = newTree("positional");
  for (let i = 0; i < 20_000; i++) tree.insertAt(0, "job:12345678");
  expect(stored.size).toBeLessThan((1.1 * tree.byteCount) / 1024);
  while (tree.count > 1) tree.removeAt(tree.count - 1);
  expect([tree.height, stored.size]).toEqual([0, 0]);
});

// Replicas of different builds must have equal pages. If this fails, the head needs a new version.
test("splitting and merging give the same pages as ever", () => {
  const random = new Random(SEED);
  const checksums = ["hashed", "sorted"].map((order) => {
    const { tree, stored } = newTree(order);
    for (let i = 0; i < 9000; i++) {
      if (i < 4000) tree.set(textOf(random, 2000), "value");
      else tree.delete(textOf(random, 2000));
    }
    return Bun.hash.crc32([...stored, [0, tree.root]].map(([number, page]) => number + contentOf(page)).join());
  });
  expect(checksums).toMatchInlineSnapshot(`
    [
      2998668841,
      1097753486,
    ]
  `);
});
