/**
 * The memory of all tries of a shard. A slot has room for one leaf and one branch, which have separate free lists. The
 * tries share the slots, so they never take more than the largest number of keys that they have had together.
 *
 * Slots lie in pages of typed arrays, so growth copies nothing. A node is named by the slot of a branch, or by the
 * complement of the slot of a leaf. Slot 0 is not used, so that 0 can mean no node. Shard thread.
 */
import { HASH_BYTES } from "../../../core/bytes/sha256.ts";

export const NONE = 0;
/** Hashes are handled as 32-bit words. */
export const WORDS = HASH_BYTES / 4;
/** A branch has its two children, its depth, and then its hash. Together they usually need one read from memory. */
export const LINKS = 3;
export const BRANCH_WORDS = LINKS + WORDS;
export const PAGE_SHIFT = 12;
const PAGE_SLOTS = 1 << PAGE_SHIFT;
export const IN_PAGE = PAGE_SLOTS - 1;
export const SLOT_BYTES = 4 * (BRANCH_WORDS + 2 * WORDS) + 16;

interface Page {
  readonly branches: Int32Array;
  /** The hashes of the key and of the value. The first word of a free leaf is the next free one. */
  readonly leaves: Int32Array;
  /** The expiry of the leaf, and the earliest one below the branch. */
  readonly expiries: Float64Array;
}

export class TrieSlots {
  readonly pages: Page[] = [];
  /** The leaves in use. */
  keyCount = 0;
  /** The first slot that was never used. */
  #unused = 1;
  #freeLeaf = NONE;
  #freeBranch = NONE;
  /** The subtrees of dropped tries. Their nodes are freed when they are needed, so that a drop takes no time. */
  readonly #dropped: number[] = [];

  get byteCount(): number {
    return this.pages.length * PAGE_SLOTS * SLOT_BYTES;
  }

  takeLeaf(): number {
    while (this.#freeLeaf === NONE) this.#refill();
    const leaf = this.#freeLeaf;
    this.#freeLeaf = this.pages[~leaf >>> PAGE_SHIFT]!.leaves[2 * WORDS * (~leaf & IN_PAGE)]!;
    this.keyCount += 1;
    return leaf;
  }

  takeBranch(): number {
    while (this.#freeBranch === NONE) this.#refill();
    const branch = this.#freeBranch;
    this.#freeBranch = this.link(branch, 0);
    return branch;
  }

  free(node: number): void {
    if (node < 0) this.keyCount -= 1;
    this.#pushFree(node);
  }

  /** Frees a whole trie. With the last key of the shard, all memory is returned. */
  drop(root: number, keyCount: number): void {
    this.keyCount -= keyCount;
    if (root !== NONE) this.#dropped.push(root);
    if (this.keyCount > 0) return;
    this.pages.length = 0;
    this.#dropped.length = 0;
    this.#unused = 1;
    this.#freeLeaf = NONE;
    this.#freeBranch = NONE;
  }

  /** Reads a word of the node, to bring it into the cache. The caller stores the word, so that the read is kept. */
  touch(node: number): number {
    if (node === NONE) return 0;
    return node > 0 ? this.link(node, 2) : this.pages[~node >>> PAGE_SHIFT]!.leaves[2 * WORDS * (~node & IN_PAGE)]!;
  }

  link(branch: number, word: number): number {
    return this.pages[branch >>> PAGE_SHIFT]!.branches[BRANCH_WORDS * (branch & IN_PAGE) + word]!;
  }

  setLink(branch: number, word: number, value: number): void {
    this.pages[branch >>> PAGE_SHIFT]!.branches[BRANCH_WORDS * (branch & IN_PAGE) + word] = value;
  }

  /** `hashes` has those of the key and of the value. */
  setHashes(leaf: number, hashes: Int32Array): void {
    const { leaves } = this.pages[~leaf >>> PAGE_SHIFT]!;
    for (let i = 0; i < 2 * WORDS; i++) leaves[2 * WORDS * (~leaf & IN_PAGE) + i] = hashes[i]!;
  }

  expiryOf(node: number): number {
    const slot = node < 0 ? ~node : node;
    return this.pages[slot >>> PAGE_SHIFT]!.expiries[2 * (slot & IN_PAGE) + (node < 0 ? 0 : 1)]!;
  }

  setExpiry(node: number, expiryMs: number): void {
    const slot = node < 0 ? ~node : node;
    this.pages[slot >>> PAGE_SHIFT]!.expiries[2 * (slot & IN_PAGE) + (node < 0 ? 0 : 1)] = expiryMs;
  }

  /** Frees one node of a dropped trie, or else both nodes of a new slot. */
  #refill(): void {
    const node = this.#dropped.pop();
    if (node !== undefined) {
      if (node > 0) this.#dropped.push(this.link(node, 0), this.link(node, 1));
      return this.#pushFree(node);
    }
    const slot = this.#unused++;
    this.pages[slot >>> PAGE_SHIFT] ??= {
      branches: new Int32Array(BRANCH_WORDS * PAGE_SLOTS),
      leaves: new Int32Array(2 * WORDS * PAGE_SLOTS),
      expiries: new Float64Array(2 * PAGE_SLOTS),
    };
    this.#pushFree(slot);
    this.#pushFree(~slot);
  }

  #pushFree(node: number): void {
    if (node > 0) {
      this.setLink(node, 0, this.#freeBranch);
      this.#freeBranch = node;
    } else {
      this.pages[~node >>> PAGE_SHIFT]!.leaves[2 * WORDS * (~node & IN_PAGE)] = this.#freeLeaf;
      this.#freeLeaf = node;
    }
  }
}
