/** The tree of a ledger against the recursive definitions of RFC 9162 §2.1. */
import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { LedgerChain, LedgerTree } from "../../src/record/ledger/ledger-tree.ts";

const hash = (...parts: Uint8Array[]) => new Uint8Array(createHash("sha256").update(Buffer.concat(parts)).digest());
const split = (count: number) => 2 ** Math.ceil(Math.log2(count) - 1);

function rootOf(leaves: Uint8Array[]): Uint8Array {
  if (leaves.length <= 1) return leaves[0] ?? hash();
  const k = split(leaves.length);
  return hash(Buffer.of(1), rootOf(leaves.slice(0, k)), rootOf(leaves.slice(k)));
}

function pathOf(m: number, leaves: Uint8Array[]): Uint8Array[] {
  if (leaves.length === 1) return [];
  const k = split(leaves.length);
  const [left, right] = [leaves.slice(0, k), leaves.slice(k)];
  return m < k ? [...pathOf(m, left), rootOf(right)] : [...pathOf(m - k, right), rootOf(left)];
}

function subproofOf(m: number, leaves: Uint8Array[], isKnown: boolean): Uint8Array[] {
  if (m === leaves.length) return isKnown ? [] : [rootOf(leaves)];
  const k = split(leaves.length);
  const [left, right] = [leaves.slice(0, k), leaves.slice(k)];
  return m <= k ? [...subproofOf(m, left, isKnown), rootOf(right)] : [...subproofOf(m - k, right, false), rootOf(left)];
}

test("roots, paths and consistency are those of the RFC at every size, also after a restart", () => {
  const entries = new Map<string, Uint8Array>();
  const stored = (key: Uint8Array) => entries.get(key.toHex());
  const tree = new LedgerTree(stored);
  const chain = new LedgerChain(5);
  const leaves: Uint8Array[] = [];
  for (let size = 1; size <= 70; size++) {
    const fields = { timeMs: 2 ** 40 + size, valueHash: hash(Buffer.of(size)), key: Buffer.from(`key ${size}`) };
    const resumed = LedgerChain.resume(5, size - 1, stored);
    const added = chain.add(fields);
    expect(resumed.add(fields)).toEqual(added);
    for (const { key, value } of added) entries.set(key.toHex(), value);
    const time = Buffer.from(fields.timeMs.toString(16).padStart(16, "0"), "hex");
    leaves.push(hash(Buffer.of(0), time, fields.valueHash, fields.key));
    expect([chain.root, tree.hash(0, size)]).toEqual([rootOf(leaves), rootOf(leaves)]);
    for (let m = size % 3; m < size; m += 3) {
      expect(tree.inclusion(m, size)).toEqual(pathOf(m, leaves));
      expect(tree.consistency(m + 1, size)).toEqual(subproofOf(m + 1, leaves, true));
    }
  }
});

test("a block has the hash of the block before it, the root up to its end, and the time of its last record", () => {
  const u64 = (number: number) => Buffer.from(number.toString(16).padStart(16, "0"), "hex");
  const chain = new LedgerChain(2);
  let previous = new Uint8Array(32);
  for (let number = 0; number < 3; number++) {
    const added = [0, 1].flatMap((n) => chain.add({ timeMs: 10 * number + n, valueHash: hash(), key: Buffer.of(n) }));
    const block = new Uint8Array(Buffer.concat([previous, chain.root, u64(10 * number + 1)]));
    expect(added.filter(({ key }) => key[0] === 0x62)).toEqual([
      { key: Uint8Array.of(0x62, ...u64(number)), value: block },
    ]);
    previous = hash(Buffer.of(2), u64(number), block);
  }
});
