/**
 * The keys of the next inserts, for `MemtableWriter.warm`. The writer's thread only.
 */

/** Number of keys that are prefetched together. */
export const KEYS_AHEAD_MAX = 64;

export class KeysAhead {
  count = 0;
  /** The token of each (bucket, key). */
  readonly hashes = new Uint32Array(KEYS_AHEAD_MAX);
  /** Length of the first key's value: values of a batch are usually similar. */
  valueBytes = 0;
}
