/**
 * Sorts nodes of a memtable by key, in steps: a most-significant-digit radix sort. Four bytes of each key (a *word*)
 * are kept beside its node, so that most passes do not touch the arena. Bits that all keys of a range share are
 * skipped. The lowest range is always sorted first, so the sorted part grows from the start. The writer's thread only.
 */
import { compareNodes, NODE_BUCKET, nodeKeyBytes, nodeKeyStart, prefixWord, WARM_WORDS } from "./memtable-format.ts";

/** A range of at most this many nodes is sorted by insertion. */
const INSERTION_MAX = 32;
const WORD_BYTES = 4;
/** The depths before the first word of the key: the bucket, and nothing. */
const BUCKET_DEPTH = -WORD_BYTES;
const NO_DEPTH = BUCKET_DEPTH - WORD_BYTES;
const DIGIT_BITS = 8;
const DIGIT_MASK = (1 << DIGIT_BITS) - 1;
/** Temporary memory of one pass. */
const OFFSETS = new Int32Array(DIGIT_MASK + 1);
/** Prevents the optimizer from removing the loads in advance. */
const WARMTH = new Int32Array(1);

export class NodeSort {
  readonly nodes: Int32Array;
  /** The number of nodes at the start that are in their final places. */
  sortedCount = 0;
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  /** For each node the word at the depth of its range, as a signed number with the same order. */
  readonly #heads: Int32Array;
  /** Pairs of end and depth of the unsorted ranges, the lowest range last. Its start is `sortedCount`. */
  readonly #ranges: number[];
  /** Pairs of node and head, during a pass. */
  readonly #moved: Int32Array;

  /** Sorts `nodes` in place. Their keys are distinct. */
  constructor(words: Int32Array, bytes: Uint8Array, nodes: Int32Array) {
    this.nodes = nodes;
    this.#words = words;
    this.#bytes = bytes;
    this.#heads = new Int32Array(nodes.length);
    this.#moved = new Int32Array(2 * nodes.length);
    this.#ranges = [nodes.length, NO_DEPTH];
  }

  /** One pass over the lowest unsorted range, which must exist. Returns its number of nodes. */
  step(): number {
    const heads = this.#heads;
    const depth = this.#ranges.pop()!;
    const end = this.#ranges.pop()!;
    const start = this.sortedCount;
    if (end - start <= INSERTION_MAX) this.#insertionSort(start, end);
    else {
      const differing = differingBits(heads, start, end);
      if (differing === 0) this.#loadHeads(start, end, this.#firstDifference(start, end, depth + WORD_BYTES));
      else this.#distribute(start, end, depth, Math.max(0, 32 - DIGIT_BITS - Math.clz32(differing)));
    }
    return end - start;
  }

  /** The depth from `from` on at which the keys of a range may differ. One pass skips a common prefix of any length. */
  #firstDifference(start: number, end: number, from: number): number {
    const [words, bytes, nodes] = [this.#words, this.#bytes, this.nodes];
    const first = nodes[start]!;
    const firstStart = nodeKeyStart(words, first);
    const known = Math.max(0, from);
    let common = nodeKeyBytes(words, first);
    for (let i = start + 1; i < end && (common > known || from === BUCKET_DEPTH); i++) {
      const node = nodes[i]!;
      if (words[node + NODE_BUCKET] !== words[first + NODE_BUCKET]) return BUCKET_DEPTH;
      const keyStart = nodeKeyStart(words, node);
      const limit = Math.min(common, nodeKeyBytes(words, node));
      for (common = known; common < limit && bytes[keyStart + common] === bytes[firstStart + common]; ) common++;
    }
    return Math.max(known, common);
  }

  #loadHeads(start: number, end: number, depth: number): void {
    const [words, bytes, nodes, heads] = [this.#words, this.#bytes, this.nodes, this.#heads];
    this.#ranges.push(end, depth);
    let longest = 0;
    for (let i = start; i < end; i++) {
      const node = nodes[i]!;
      const keyStart = nodeKeyStart(words, node);
      const keyBytes = nodeKeyBytes(words, node);
      longest = Math.max(longest, keyBytes);
      if (depth === BUCKET_DEPTH) heads[i] = words[node + NODE_BUCKET]! ^ 0x8000_0000;
      else heads[i] = prefixWord(bytes, keyStart + depth, keyStart + keyBytes);
    }
    // Past the end of all keys, they differ only in their number of trailing zeros.
    if (depth >= longest) for (let i = start; i < end; i++) heads[i] = nodeKeyBytes(words, nodes[i]!);
  }

  /** A counting sort by the digit at `shift`. */
  #distribute(start: number, end: number, depth: number, shift: number): void {
    const [nodes, heads, moved] = [this.nodes, this.#heads, this.#moved];
    OFFSETS.fill(0);
    for (let i = start; i < end; i++) OFFSETS[digitOf(heads[i]!, shift)]! += 1;
    for (let digit = DIGIT_MASK, offset = end; digit >= 0; digit--) {
      if (OFFSETS[digit]! > 0) this.#ranges.push(offset, depth);
      offset -= OFFSETS[digit]!;
      OFFSETS[digit] = offset;
    }
    for (let i = start; i < end; i++) {
      const to = OFFSETS[digitOf(heads[i]!, shift)]!++;
      moved[2 * to] = nodes[i]!;
      moved[2 * to + 1] = heads[i]!;
    }
    for (let i = start; i < end; i++) {
      nodes[i] = moved[2 * i]!;
      heads[i] = moved[2 * i + 1]!;
    }
  }

  #insertionSort(start: number, end: number): void {
    const nodes = this.nodes;
    const heads = this.#heads;
    // Equal heads need the keys, and linking needs the towers next. In a loop of its own the waits for them overlap.
    let sum = 0;
    for (let i = start; i < end; i++) sum ^= this.#words[nodes[i]!]! ^ this.#words[nodes[i]! + WARM_WORDS]!;
    WARMTH[0] = sum;
    for (let i = start + 1; i < end; i++) {
      const node = nodes[i]!;
      const head = heads[i]!;
      let to = i;
      for (; to > start && heads[to - 1]! >= head; to--) {
        if (heads[to - 1] === head && compareNodes(this.#words, this.#bytes, nodes[to - 1]!, node) < 0) break;
        nodes[to] = nodes[to - 1]!;
        heads[to] = heads[to - 1]!;
      }
      nodes[to] = node;
      heads[to] = head;
    }
    this.sortedCount = end;
  }
}

function differingBits(heads: Int32Array, start: number, end: number): number {
  let bits = 0;
  for (let i = start + 1; i < end; i++) bits |= heads[i]! ^ heads[start]!;
  return bits;
}

function digitOf(head: number, shift: number): number {
  return ((head ^ 0x8000_0000) >> shift) & DIGIT_MASK;
}
