/**
 * The sparse Merkle tree of a state bucket, in the layout of the SMT specification of ICS-23. Keys are ordered by the
 * bits of their SHA-256.
 *
 *   leaf   H(0x00 ‖ H(key) ‖ H(u64 big-endian expiry ms ‖ value))      a subtree with one leaf is that leaf
 *   node   H(0x01 ‖ left ‖ right)                                      an empty subtree is 32 zeros
 *
 * Only nodes with two children are stored, as branches, so n keys take n leaves and n − 1 branches. A branch keeps the
 * hash that its parent needs, which includes the nodes with one child between the two. A write only marks the branches
 * above it as stale; `root` and `hashSome` hash them. Each branch always knows the earliest expiry below it.
 * Shard thread.
 */
import { HASH_BYTES, sha256 } from "../../../core/bytes/sha256.ts";
import type { StateEntry } from "../../../record/system/prove-format.ts";
import { BRANCH_WORDS, IN_PAGE, LINKS, NONE, PAGE_SHIFT, type TrieSlots, WORDS } from "./trie-slots.ts";

const BITS = 8 * HASH_BYTES;
/** The last word of a branch has the bit at which its children differ, and the mark STALE. */
const DEPTH = 0xff;
const STALE = 0x100;
/** `hashSome` takes a subtree of about 2 to the power of this many keys. */
const PART_SHIFT = 8;
const QUEUE_DEPTH = 10;
const NEVER = Number.POSITIVE_INFINITY;

/** The input of a hash: the prefix byte, and two hashes that are aligned to words. */
const INPUT = new Int32Array(1 + 2 * WORDS);
const INPUT_BYTES = new Uint8Array(INPUT.buffer, 3);
const OUTPUT = new Int32Array(WORDS);
const OUTPUT_BYTES = new Uint8Array(OUTPUT.buffer);
const ZEROS = new Int32Array(WORDS);
/** The hashes of the key and the value that an operation is about. */
const GIVEN = new Int32Array(2 * WORDS);
const GIVEN_KEY = new Uint8Array(GIVEN.buffer, 0, HASH_BYTES);
const GIVEN_VALUE = new Uint8Array(GIVEN.buffer, HASH_BYTES);
/** The branches from the root to the leaf that `#descend` has found. */
const TRAIL = new Int32Array(BITS);
/** The hash of the left child of each branch that is being hashed, by its depth. */
const LEFTS = new Int32Array(BITS * WORDS);

export class StateTrie {
  /** The number of keys, with the queued ones. */
  count = 0;
  /** The number of branches that `root` would have to hash. */
  staleCount = 0;
  readonly #slots: TrieSlots;
  #root = NONE;
  #trailLength = 0;
  #nextPart = 0;
  /** The leaves that are not linked yet, by the first bits of their keys. */
  readonly #queues = new Map<number, number[]>();

  constructor(slots: TrieSlots) {
    this.#slots = slots;
  }

  /** Infinite if no key expires. */
  get earliestExpiryMs(): number {
    return this.#root === NONE ? NEVER : this.#slots.expiryOf(this.#root);
  }

  /** `stored` is the expiry as a big-endian u64, followed by the value. */
  put(key: Uint8Array, stored: Uint8Array, expiryMs: number): void {
    sha256(key, GIVEN_KEY);
    sha256(stored, GIVEN_VALUE);
    const hasExpiries = expiryMs !== 0 || this.earliestExpiryMs !== NEVER;
    const nearest = this.#descend();
    const depth = this.#firstDifference(nearest);
    if (depth < BITS) this.#insert(this.#newLeaf(expiryMs), depth);
    else {
      this.#slots.setHashes(nearest, GIVEN);
      // Without expiries, an overwrite avoids the cache miss.
      if (hasExpiries) this.#slots.setExpiry(nearest, expiryMs || NEVER);
    }
    this.#markTrail();
    if (hasExpiries) this.#raiseExpiry();
  }

  /**
   * Keeps a key for `linkQueued`, which sorts it into the trie several times as fast as `put`, because it builds one
   * subtree at a time in the processor's cache. Each key may be queued once, and any `put` of it wins.
   */
  queue(key: Uint8Array, stored: Uint8Array, expiryMs: number): void {
    sha256(key, GIVEN_KEY);
    sha256(stored, GIVEN_VALUE);
    const part = ((GIVEN_KEY[0]! << 8) | GIVEN_KEY[1]!) >>> (16 - QUEUE_DEPTH);
    this.#queues.getOrInsertComputed(part, newQueue).push(this.#newLeaf(expiryMs));
  }

  /** Links and hashes the queued keys of one subtree. Returns their number, which is 0 when none is left. */
  linkQueued(): number {
    const slots = this.#slots;
    const [part, leaves] = this.#queues.entries().next().value ?? [0, []];
    this.#queues.delete(part);
    // These reads are independent, so the processor waits for their cache misses together.
    for (const leaf of leaves) LEFTS[0] = slots.touch(leaf) + slots.expiryOf(leaf);
    for (const leaf of leaves) {
      copyHash(slots.pages[~leaf >>> PAGE_SHIFT]!.leaves, 2 * WORDS * (~leaf & IN_PAGE), GIVEN, 0);
      const depth = this.#firstDifference(this.#descend());
      if (depth === BITS) this.#freeLeaf(leaf);
      else {
        this.#insert(leaf, depth);
        this.#markTrail();
        if (slots.expiryOf(leaf) !== NEVER) this.#raiseExpiry();
      }
    }
    this.#hashPart(this.#root, 0, part, QUEUE_DEPTH);
    return leaves.length;
  }

  delete(key: Uint8Array): void {
    sha256(key, GIVEN_KEY);
    const nearest = this.#descend();
    if (this.#firstDifference(nearest) === BITS) this.#remove(nearest);
  }

  /** Removes at most `countMax` keys that have expired by this time. True if no such key is left. */
  removeExpired(nowMs: number, countMax: number): boolean {
    for (let removed = 0; removed < countMax && this.earliestExpiryMs <= nowMs; removed++) {
      let node = this.#root;
      for (this.#trailLength = 0; node > 0; ) {
        TRAIL[this.#trailLength++] = node;
        node = this.#slots.link(node, this.#slots.expiryOf(this.#slots.link(node, 0)) <= nowMs ? 0 : 1);
      }
      this.#remove(node);
    }
    return this.earliestExpiryMs > nowMs;
  }

  /** Frees all nodes. The trie is not used afterwards. */
  drop(): void {
    for (const leaves of this.#queues.values()) for (const leaf of leaves) this.#freeLeaf(leaf);
    this.#slots.drop(this.#root, this.count);
  }

  root(): Uint8Array {
    return this.#hashCopy(this.#root, 0);
  }

  /** Hashes a small subtree. Successive calls take the subtrees in turn, so that each has gathered many writes. */
  hashSome(): void {
    const partDepth = Math.max(0, 32 - Math.clz32(this.count) - PART_SHIFT);
    this.#hashPart(this.#root, 0, this.#nextPart++ & 0x3fffffff, partDepth);
  }

  /** The path of a key, and the neighbour if it is absent. */
  pathOf(key: Uint8Array): Pick<StateEntry, "path" | "neighbour"> {
    sha256(key, GIVEN_KEY);
    const nearest = this.#descend();
    if (nearest === NONE) return { path: [], neighbour: null };
    const difference = this.#firstDifference(nearest);
    const path: (Uint8Array | null)[] = [];
    for (const branch of TRAIL.subarray(0, this.#trailLength)) {
      const depth = this.#depthOf(branch);
      while (path.length < Math.min(depth, difference)) path.push(null);
      if (difference < depth) {
        // The key leaves the way to this branch, and its path ends in an empty subtree.
        this.#hashBranch(branch, difference + 1);
        return { path: [...path, OUTPUT_BYTES.slice()].reverse(), neighbour: null };
      }
      path.push(this.#hashCopy(this.#slots.link(branch, 1 - bitAt(GIVEN, 0, depth)), depth + 1));
    }
    path.reverse();
    if (difference === BITS) return { path, neighbour: null };
    const { buffer } = this.#slots.pages[~nearest >>> PAGE_SHIFT]!.leaves;
    const hashes = new Uint8Array(buffer, 2 * HASH_BYTES * (~nearest & IN_PAGE), 2 * HASH_BYTES);
    const neighbour = { keyHash: hashes.slice(0, HASH_BYTES), valueHash: hashes.slice(HASH_BYTES) };
    return { path, neighbour };
  }

  // ---- the structure ---------------------------------------------------------------------------------------------

  /** Follows the bits of the given key to a leaf, which shares the longest prefix with it. */
  #descend(): number {
    const { pages } = this.#slots;
    let node = this.#root;
    let length = 0;
    while (node > 0) {
      TRAIL[length++] = node;
      const { branches } = pages[node >>> PAGE_SHIFT]!;
      const at = BRANCH_WORDS * (node & IN_PAGE);
      node = branches[at + bitAt(GIVEN, 0, branches[at + 2]! & DEPTH)]!;
    }
    this.#trailLength = length;
    return node;
  }

  /** The first bit in which the given key differs from that of a leaf, or BITS. It is 0 without a leaf. */
  #firstDifference(leaf: number): number {
    if (leaf === NONE) return 0;
    const { leaves } = this.#slots.pages[~leaf >>> PAGE_SHIFT]!;
    for (let i = 0; i < WORDS; i++) {
      const x = leaves[2 * WORDS * (~leaf & IN_PAGE) + i]! ^ GIVEN[i]!;
      if (x !== 0) return 32 * i + Math.clz32((x << 24) | ((x & 0xff00) << 8) | ((x >>> 8) & 0xff00) | (x >>> 24));
    }
    return BITS;
  }

  /** A leaf with the given hashes. */
  #newLeaf(expiryMs: number): number {
    const leaf = this.#slots.takeLeaf();
    this.#slots.setHashes(leaf, GIVEN);
    this.#slots.setExpiry(leaf, expiryMs || NEVER);
    this.count += 1;
    return leaf;
  }

  #freeLeaf(leaf: number): void {
    this.#slots.free(leaf);
    this.count -= 1;
  }

  /** Links the leaf of the given key, below a new branch at this depth. The trail then ends with that branch. */
  #insert(leaf: number, depth: number): void {
    if (this.#root === NONE) {
      this.#root = leaf;
      return;
    }
    while (this.#trailLength > 0 && this.#depthOf(TRAIL[this.#trailLength - 1]!) > depth) this.#trailLength -= 1;
    const parent = this.#trailLength === 0 ? NONE : TRAIL[this.#trailLength - 1]!;
    const sibling = parent === NONE ? this.#root : this.#slots.link(parent, bitAt(GIVEN, 0, this.#depthOf(parent)));
    const branch = this.#slots.takeBranch();
    const side = bitAt(GIVEN, 0, depth);
    this.#slots.setLink(branch, side, leaf);
    this.#slots.setLink(branch, 1 - side, sibling);
    this.#slots.setLink(branch, 2, depth);
    this.#slots.setExpiry(branch, this.earliestExpiryMs === NEVER ? NEVER : this.#slots.expiryOf(sibling));
    this.#replaceChild(parent, sibling, branch);
    this.#mark(sibling);
    TRAIL[this.#trailLength++] = branch;
  }

  /** Removes the leaf at the end of the trail, and the branch above it. */
  #remove(leaf: number): void {
    this.#freeLeaf(leaf);
    if (this.#trailLength === 0) {
      this.#root = NONE;
      return;
    }
    const branch = TRAIL[--this.#trailLength]!;
    const sibling = this.#slots.link(branch, this.#slots.link(branch, 0) === leaf ? 1 : 0);
    this.#replaceChild(this.#trailLength === 0 ? NONE : TRAIL[this.#trailLength - 1]!, branch, sibling);
    if (this.#isStale(branch)) this.staleCount -= 1;
    this.#slots.free(branch);
    this.#mark(sibling);
    this.#markTrail();
    if (this.#slots.expiryOf(leaf) !== NEVER) this.#raiseExpiry();
  }

  #replaceChild(parent: number, child: number, replacement: number): void {
    if (parent === NONE) this.#root = replacement;
    else this.#slots.setLink(parent, this.#slots.link(parent, 0) === child ? 0 : 1, replacement);
  }

  /** All branches above a stale one are stale. */
  #markTrail(): void {
    for (let i = this.#trailLength - 1; i >= 0 && this.#mark(TRAIL[i]!); i--);
  }

  /** True if the node is a branch that was not stale. */
  #mark(node: number): boolean {
    if (node < 0 || this.#isStale(node)) return false;
    this.#slots.setLink(node, 2, this.#slots.link(node, 2) | STALE);
    this.staleCount += 1;
    return true;
  }

  #raiseExpiry(): void {
    for (let i = this.#trailLength - 1; i >= 0; i--) {
      const branch = TRAIL[i]!;
      const earliest = Math.min(
        this.#slots.expiryOf(this.#slots.link(branch, 0)),
        this.#slots.expiryOf(this.#slots.link(branch, 1)),
      );
      if (earliest === this.#slots.expiryOf(branch)) return;
      this.#slots.setExpiry(branch, earliest);
    }
  }

  #depthOf(branch: number): number {
    return this.#slots.link(branch, 2) & DEPTH;
  }

  #isStale(node: number): boolean {
    return node > 0 && this.#slots.link(node, 2) >= STALE;
  }

  // ---- hashes ----------------------------------------------------------------------------------------------------

  #hashCopy(node: number, top: number): Uint8Array {
    this.#hash(node, top);
    return OUTPUT_BYTES.slice();
  }

  /** The lowest `partDepth` bits of `part` lead to the subtree. A branch above it follows when both children have. */
  #hashPart(node: number, top: number, part: number, partDepth: number): void {
    if (!this.#isStale(node)) return;
    const below = this.#depthOf(node) + 1;
    if (below <= partDepth) {
      this.#hashPart(this.#slots.link(node, (part >>> (partDepth - below)) & 1), below, part, partDepth);
      if (this.#isStale(this.#slots.link(node, 0)) || this.#isStale(this.#slots.link(node, 1))) return;
    }
    this.#hash(node, top);
  }

  /** Puts the hash of a node into OUTPUT. `top` is one more than the depth of its parent, and 0 for the root. */
  #hash(node: number, top: number): void {
    if (node === NONE) return copyHash(ZEROS, 0, OUTPUT, 0);
    if (node < 0) {
      const { leaves } = this.#slots.pages[~node >>> PAGE_SHIFT]!;
      const at = 2 * WORDS * (~node & IN_PAGE);
      return hashPair(0, leaves, at, leaves, at + WORDS);
    }
    const { branches } = this.#slots.pages[node >>> PAGE_SHIFT]!;
    const at = BRANCH_WORDS * (node & IN_PAGE) + LINKS;
    if (!this.#isStale(node)) return copyHash(branches, at, OUTPUT, 0);
    this.#hashBranch(node, top);
    copyHash(OUTPUT, 0, branches, at);
    this.#slots.setLink(node, 2, this.#depthOf(node));
    this.staleCount -= 1;
  }

  /** Puts the hash of the subtree at the depth `top` that contains only this branch into OUTPUT. */
  #hashBranch(branch: number, top: number): void {
    const depth = this.#depthOf(branch);
    LEFTS[WORDS * depth] = this.#slots.touch(this.#slots.link(branch, 1));
    this.#hash(this.#slots.link(branch, 0), depth + 1);
    copyHash(OUTPUT, 0, LEFTS, WORDS * depth);
    this.#hash(this.#slots.link(branch, 1), depth + 1);
    hashPair(1, LEFTS, WORDS * depth, OUTPUT, 0);
    if (depth === top) return;
    let leaf = branch;
    while (leaf > 0) leaf = this.#slots.link(leaf, 0);
    const { leaves } = this.#slots.pages[~leaf >>> PAGE_SHIFT]!;
    for (let level = depth - 1; level >= top; level--) {
      if (bitAt(leaves, 2 * WORDS * (~leaf & IN_PAGE), level) === 0) hashPair(1, OUTPUT, 0, ZEROS, 0);
      else hashPair(1, ZEROS, 0, OUTPUT, 0);
    }
  }
}

function newQueue(): number[] {
  return [];
}

/** The bits of a hash count from the highest one of its first byte. The words are little-endian. */
function bitAt(words: Int32Array, start: number, depth: number): number {
  return (words[start + (depth >>> 5)]! >>> ((depth & 31) ^ 7)) & 1;
}

function copyHash(from: Int32Array, start: number, into: Int32Array, offset: number): void {
  for (let i = 0; i < WORDS; i++) into[offset + i] = from[start + i]!;
}

function hashPair(prefix: number, left: Int32Array, leftStart: number, right: Int32Array, rightStart: number): void {
  INPUT_BYTES[0] = prefix;
  copyHash(left, leftStart, INPUT, 1);
  copyHash(right, rightStart, INPUT, 1 + WORDS);
  sha256(INPUT_BYTES, OUTPUT_BYTES);
}
