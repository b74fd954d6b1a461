/**
 * Counts the bytes that this thread allocates, and asks for a garbage collection after each `COLLECTION_BYTES` of them,
 * also in the middle of a command. JavaScriptCore would wait until as much has been allocated as the heap is large, and
 * it counts memtables and mapped tables as heap. Each thread has its own instance of this module.
 *
 * The functions of slab-bytes.ts, the growth of a ByteWriter, `concatBytes` and `copyWithRoom` note what they allocate.
 * Other code calls `noteAllocated` where it makes buffers, strings or objects in proportion to its input.
 */

const COLLECTION_BYTES = 8 * 1024 * 1024;

/** Fields of an object hold large numbers without allocating, which variables of a module do not. */
const counts = { notedBytes: 0, dueBytes: COLLECTION_BYTES };
let collector: (() => void) | null = null;

/** May pause the thread for a collection, which changes nothing that the caller can see. */
export function noteAllocated(byteCount: number): void {
  counts.notedBytes += byteCount;
  if (counts.notedBytes >= counts.dueBytes) collectGarbage();
}

/** All bytes that this thread has noted. */
export function allocatedBytes(): number {
  return counts.notedBytes;
}

export function collectGarbage(): void {
  counts.dueBytes = counts.notedBytes + COLLECTION_BYTES;
  collector?.();
}

/** The real environment sets the collector (env/threads/thread-garbage.ts). The simulator and the client have none. */
export function setCollector(collect: (() => void) | null): void {
  collector = collect;
}
