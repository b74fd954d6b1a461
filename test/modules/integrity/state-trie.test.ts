/** The trie against the recursive definition of its tree, and the memory of its slots. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { StateTrie } from "../../../src/modules/integrity/shard/state-trie.ts";
import { TrieSlots } from "../../../src/modules/integrity/shard/trie-slots.ts";
import { StateModel, storedOf } from "./state-model.ts";
import { longTest } from "../../scale.ts";

function filled(slots: TrieSlots, prefix: string, count: number): StateTrie {
  const trie = new StateTrie(slots);
  for (let i = 0; i < count; i++) trie.put(utf8(`${prefix}${i}`), storedOf("v"), 0);
  return trie;
}

test.each([1, 2, 3, 4, 5, 6])("tries that share their slots have the model's roots and paths, seed %d", (seed) => {
  const random = new Random(seed);
  const slots = new TrieSlots();
  const fresh = () => ({ trie: new StateTrie(slots), model: new StateModel() });
  const pairs = [fresh(), fresh()];
  const keyCount = [3, 20, 150][seed % 3];
  for (let nowMs = 1; nowMs < 2500; nowMs++) {
    const which = random.below(2);
    const { trie, model } = pairs[which];
    const key = `k${random.below(keyCount)}`;
    const dice = random.below(1000);
    if (dice < 600) {
      const entry = { value: `v${nowMs}`, expiryMs: random.below(3) === 0 ? nowMs + random.below(400) : 0 };
      trie.put(utf8(key), storedOf(entry.value, entry.expiryMs), entry.expiryMs);
      model.set(key, entry);
    } else if (dice < 850) {
      trie.delete(utf8(key));
      model.delete(key);
    } else if (dice < 900) trie.removeExpired(nowMs, 1);
    else if (dice < 950) trie.hashSome();
    else if (dice < 998) {
      expect(trie.removeExpired(nowMs, Number.POSITIVE_INFINITY)).toBe(true);
      expect(trie.pathOf(utf8(key))).toEqual(model.expire(nowMs).pathOf(key));
      expect(trie.root()).toEqual(model.root());
      expect([trie.count, trie.staleCount]).toEqual([model.size, 0]);
      expect(trie.earliestExpiryMs).toBe(Math.min(...model.values().map(({ expiryMs }) => expiryMs || Infinity)));
    } else {
      trie.drop();
      pairs[which] = fresh();
    }
  }
  expect(slots.keyCount).toBe(pairs[0].trie.count + pairs[1].trie.count);
});

test("hashing in parts takes bounded steps, and ends with the model's root", () => {
  const trie = filled(new TrieSlots(), "k", 5000);
  const model = new StateModel(Array.from({ length: 5000 }, (_, i) => [`k${i}`, { value: "v", expiryMs: 0 }]));
  for (let step = 0; step < 32; step++) {
    const before = trie.staleCount;
    trie.hashSome();
    expect(before - trie.staleCount).toBeWithin(1, 300);
  }
  expect(trie.staleCount).toBe(0);
  expect(trie.root()).toEqual(model.root());
});

test("queued keys give the model's root, and a put wins whether it comes before or after", () => {
  const slots = new TrieSlots();
  const trie = new StateTrie(slots);
  const model = new StateModel();
  const put = (key, value) => {
    trie.put(utf8(key), storedOf(value), 0);
    model.set(key, { value, expiryMs: 0 });
  };
  put("k0", "before");
  for (let i = 0; i < 3000; i++) {
    const expiryMs = i % 2 === 0 ? 0 : 100 + i;
    trie.queue(utf8(`k${i}`), storedOf("queued", expiryMs), expiryMs);
    if (i > 0) model.set(`k${i}`, { value: "queued", expiryMs });
  }
  for (let i = 2; trie.linkQueued() > 0; i++) put(`k${i}`, "after");
  expect(trie.earliestExpiryMs).toBe(101);
  trie.removeExpired(2000, 3000);
  expect(trie.root()).toEqual(model.expire(2000).root());
  trie.queue(utf8("unlinked"), storedOf("v"), 0);
  expect(slots.keyCount).toBe(model.size + 1);
  trie.drop();
  expect(slots.keyCount).toBe(0);
});

longTest("a key takes at most 130 bytes, also after overwrites, deletes and a dropped trie", () => {
  const count = 3 * 4096 - 10;
  const slots = new TrieSlots();
  const kept = filled(slots, "kept", 1);
  const trie = filled(slots, "a", count);
  const { byteCount } = slots;
  expect(byteCount / count).toBeLessThanOrEqual(130);
  for (let i = 0; i < count; i++) trie.put(utf8(`a${i}`), storedOf("other", 5), 5);
  for (let i = 0; i < count; i++) {
    trie.delete(utf8(`a${i}`));
    trie.put(utf8(`b${i}`), storedOf("v"), 0);
  }
  trie.drop();
  const next = filled(slots, "c", count);
  expect(slots.byteCount).toBe(byteCount);
  next.drop();
  kept.drop();
  expect(slots.byteCount).toBe(0);
});
