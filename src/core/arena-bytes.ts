/**
 * How large a memtable arena has to be for a command, and how large a command may be for an arena. A shard stops at a
 * command that no empty arena can take, and stops at it again after each start.
 */

/** The share of an arena's bytes that nodes can use. The rest may be its hash directory. */
const NODE_SHARE = 15 / 16;
/** Upper bound of what a node and its version take besides key and value. */
const NODE_BYTES = 512;
/** Bytes of a command besides key and value: its header, and the result that its session keeps. */
const COMMAND_OVERHEAD_BYTES = 7.5 * 1024;

/** The longest command whose version is certain to fit into an empty arena. */
export function commandBytesWithin(arenaBytes: number): number {
  return Math.floor(arenaBytes * NODE_SHARE) - NODE_BYTES;
}

/** The smallest arena that takes any command with a key and a value of these lengths. */
export function leastArenaBytes(keyBytes: number, valueBytes: number): number {
  return Math.ceil((keyBytes + valueBytes + COMMAND_OVERHEAD_BYTES + NODE_BYTES) / NODE_SHARE);
}
