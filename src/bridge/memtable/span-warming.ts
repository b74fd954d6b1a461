/**
 * Loads the nodes ahead of a long walk through a skip list. On the lowest level each node's address is known only from the one
 * before, so a walk waits for memory once for every node. But the towers make a tree of the nodes up to the next high one (a
 * *span*), and the nodes at one depth of that tree can be loaded together:
 *
 *   level 2   a ───────────────────────▶ (next span)       waves: a; b d; c e g; f
 *   level 1   a ───────▶ d ───────▶ g
 *   level 0   a  b  c    d  e  f    g
 *
 * Nothing depends on what is read, so a writer may link nodes meanwhile. Any thread.
 */
import { NODE_SHAPE, NODE_TOWER, warmNode } from "./memtable-format.ts";

/** A span ends at the next node on this level, after 256 nodes on average. */
const SPAN_LEVEL = 4;
/** The rest of a longer span is not loaded. */
const NODES_MAX = 1024;

const NODES = new Int32Array(NODES_MAX);
/** For each of these, the node at which its part of the span ends. */
const ENDS = new Int32Array(NODES_MAX);

export function beginsSpan(words: Int32Array, node: number): boolean {
  return words[node + NODE_SHAPE]! >>> 24 > SPAN_LEVEL;
}

/** Loads the span that begins at `first`. Use the meaningless result, so that the loads are not optimized away. */
export function warmSpan(words: Int32Array, first: number): number {
  NODES[0] = first;
  ENDS[0] = words[first + NODE_TOWER + SPAN_LEVEL]!;
  let sum = 0;
  for (let done = 0, count = 1; done < count; ) {
    const waveEnd = count;
    for (let i = done; i < waveEnd; i++) sum ^= warmNode(words, NODES[i]!);
    for (; done < waveEnd; done++) count = addChildren(words, NODES[done]!, ENDS[done]!, count);
  }
  return sum;
}

/** Appends the successors of a node that come before `partEnd`. Returns the new count. */
function addChildren(words: Int32Array, node: number, partEnd: number, oldCount: number): number {
  let count = oldCount;
  let end = partEnd;
  for (let level = Math.min(words[node + NODE_SHAPE]! >>> 24, SPAN_LEVEL) - 1; level >= 0; level--) {
    const next = words[node + NODE_TOWER + level]!;
    if (next === end || count === NODES_MAX) continue;
    NODES[count] = next;
    ENDS[count++] = end;
    end = next;
  }
  return count;
}
