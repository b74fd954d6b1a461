/**
 * The writer's access to the skip list (Pugh, "Skip Lists: A Probabilistic Alternative to Balanced Trees", 1990). Only
 * scans and flushes need the order, and the search for one node's place waits for memory many times. So new nodes wait
 * outside the list until `link` is called. Then they are sorted (node-sort.ts), and each search continues from the
 * previous node; an empty list needs no search at all. A node is inserted level by level, the lowest first, each with
 * one store, so that readers without a lock find it or do not. The writer's thread only.
 */
import { compareNodes, HEAD, MAX_HEIGHT, NODE_SHAPE, NODE_TOWER } from "./memtable-format.ts";
import { NodeSort } from "./node-sort.ts";

/**
 * With more waiting nodes, inserts link some of them. This limits the work of the next scan in a very large memtable.
 */
export const WAITING_NODES_MAX = 512 * 1024;
/** Nodes whose memory is loaded together before they are linked. */
const GROUP_NODES = 64;
/** Cost of linking a node, relative to one pass of the sort over it. */
const LINK_COST = 8;

export class NodeList {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  /** Nodes that are neither in the list nor in the sort, in the order of their insertion. */
  #waiting = new Int32Array(GROUP_NODES);
  #waitingCount = 0;
  #sort: NodeSort | null = null;
  /** Nodes of the sort that are in the list. */
  #linkedCount = 0;
  /** For each level, the last node at or before the one that was linked last. */
  readonly #before = new Int32Array(MAX_HEIGHT);
  readonly #heights = new Int32Array(GROUP_NODES);

  /** The arena, as words and as bytes. */
  constructor(words: Int32Array, bytes: Uint8Array) {
    this.#words = words;
    this.#bytes = bytes;
  }

  /** The arena has been cleared. */
  reset(): void {
    this.#waitingCount = 0;
    this.#sort = null;
  }

  /** Adds a completely written node with an empty tower. */
  add(node: number): void {
    if (this.#waitingCount === this.#waiting.length) {
      const larger = new Int32Array(2 * this.#waitingCount);
      larger.set(this.#waiting);
      this.#waiting = larger;
    }
    this.#waiting[this.#waitingCount++] = node;
    const isBehind = this.#sort !== null || this.#waitingCount >= WAITING_NODES_MAX;
    if (isBehind && this.#waitingCount % GROUP_NODES === 0) this.#work(4 * GROUP_NODES * LINK_COST);
  }

  /** Links waiting nodes, with about the work of linking `nodeBudget` sorted ones. True if all are in the list. */
  link(nodeBudget: number): boolean {
    let left = nodeBudget * LINK_COST;
    while (this.#sort !== null || this.#waitingCount > 0) {
      if (left <= 0) return false;
      left -= this.#work(left);
    }
    return true;
  }

  /** Works on the present sort, or on a new one of all waiting nodes. Returns the cost. */
  #work(budget: number): number {
    if (this.#sort === null) {
      this.#sort = new NodeSort(this.#words, this.#bytes, this.#waiting.slice(0, this.#waitingCount));
      this.#waitingCount = 0;
      this.#linkedCount = 0;
      this.#before.fill(HEAD);
    }
    const sort = this.#sort;
    let cost = 0;
    while (cost < budget && this.#linkedCount < sort.nodes.length) {
      const count = Math.min(GROUP_NODES, sort.nodes.length - this.#linkedCount);
      cost += sort.sortedCount < this.#linkedCount + count ? sort.step() : this.#linkGroup(sort.nodes, count);
    }
    if (this.#linkedCount === sort.nodes.length) this.#sort = null;
    return cost;
  }

  /** Links the next sorted nodes. Returns the cost. */
  #linkGroup(nodes: Int32Array, count: number): number {
    const words = this.#words;
    const before = this.#before;
    const first = this.#linkedCount;
    // A loop of its own, so that the waits for memory overlap.
    for (let i = 0; i < count; i++) this.#heights[i] = words[nodes[first + i]! + NODE_SHAPE]! >>> 24;
    for (let i = 0; i < count; i++) {
      const node = nodes[first + i]!;
      this.#advanceTo(node);
      for (let level = 0; level < this.#heights[i]!; level++) {
        const link = before[level]! + NODE_TOWER + level;
        words[node + NODE_TOWER + level] = words[link]!;
        Atomics.store(words, link, node);
        before[level] = node;
      }
    }
    this.#linkedCount += count;
    return count * LINK_COST;
  }

  /** Moves `#before` to the node's place: up as far as levels have nodes to pass, then down. */
  #advanceTo(node: number): void {
    const before = this.#before;
    let level = 0;
    while (level < MAX_HEIGHT && this.#isNextBefore(before[level]!, level, node)) level++;
    if (level === 0) return;
    let last = before[level - 1]!;
    while (level-- > 0) {
      while (this.#isNextBefore(last, level, node)) last = this.#words[last + NODE_TOWER + level]!;
      before[level] = last;
    }
  }

  /** Whether the successor of `from` on this level sorts before `node`. */
  #isNextBefore(from: number, level: number, node: number): boolean {
    const next = this.#words[from + NODE_TOWER + level]!;
    return next !== 0 && compareNodes(this.#words, this.#bytes, next, node) < 0;
  }
}
