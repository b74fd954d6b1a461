/** Mistakes in collections and their waiters (see `planted-bugs.ts`). */

function bug(seedCount: number, ...changes: readonly (readonly [file: string, text: string, replacement: string])[]) {
  const planted = changes.map(([file, text, replacement]) => ({ file: `src/${file}.ts`, text, replacement }));
  return { changes: planted, seedCount, weather: "collections" } as const;
}

export const PLANTED_COLLECTION_BUGS = {
  "a command on a collection throws": bug(10, [
    "keys/collections/hashes",
    "  return removedCount;",
    '  throw new TypeError("planted");',
  ]),
  "a command on a collection reports damage without a cause": bug(10, [
    "keys/collections/hashes",
    "  return removedCount;",
    '  throw refusal("planted", "CORRUPTION");',
  ]),
  // The first command with pages after a restart acts as if the tables had its head alone.
  "a crash leaves the head of a collection without its pages": bug(
    50,
    [
      "shard/store/page-counts",
      "this.#state = state;",
      "this.#state = state; this.isTorn = tree.liveTables.length > 0;",
    ],
    [
      "shard/collection-versions",
      "if (pages === null) return",
      "if (pages === null || (store.pages.isTorn && delete store.pages.isTorn)) return",
    ],
  ),
  "the pages of a batch get the stamp of its last command": bug(50, [
    "shard/apply/open-collections",
    "this.#bucket, id, written);",
    "this.#bucket, id, written.map((page) => ({ ...page, writer: this.#writer })));",
  ]),
  "a failed command leaves half a change in an open collection": bug(50, [
    "shard/apply/open-collections",
    "      key.takeBack();\n",
    "",
  ]),
  "live pages of a collection are collected before its expiry": bug(50, [
    "shard/reads/garbage-walk",
    "expiryMs, this.#read.settledMs)",
    "expiryMs, this.#read.settledMs + 2000)",
  ]),
  "the trash of a collection is never collected": bug(50, [
    "shard/reads/garbage-walk",
    "return this.#collect(space, id, !isLive);",
    "return isLive ? (this.#cursor.seek(space, bytesOfString(id + ABOVE_NUMBERS)), null) : this.#collect(space, id, true);",
  ]),
  "a waiter misses a write to its collection while it looks": bug(50, [
    "cluster/waits/wait-queues",
    "queue.isStale = queue.woken.size > 0;",
    "queue.isStale = false; if (queue.woken.size > 0) return;",
  ]),
  "the parked pop of a waiter that has left takes from its collection": bug(150, [
    "cluster/routing/lane",
    "this.forwarder.withdraw(ordering.id);",
    "",
  ]),
  "a pop from a collection is repeated after a failover": bug(500, [
    "cluster/waits/blocked-call",
    '"FENCED"]',
    '"FENCED", "UNKNOWN_OUTCOME"]',
  ]),
  "a script mixes the pages of two versions of a collection": bug(500, [
    "keys/loaded-keys",
    "id, number);\n    return page;",
    "id, number);\n    return page && page.slice().fill(0, 0, 5);",
  ]),
  // The heads are those of the present, and the pages those of the last flush.
  "a repair mixes the pages of two versions of a collection": bug(500, [
    "shard/repair/range-source",
    "if (survivors === null) this.#takeKey(",
    `if (cursor.bucket >>> 28 === 13) this.#takeKey(cursor, new LateWrites(stampOf(store.tree.flushed)));
     else if (survivors === null) this.#takeKey(`,
  ]),
};
