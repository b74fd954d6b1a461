/**
 * Keeps the order of one connection's operations while it has transactions in two phases, which may need several
 * attempts. A later plain write waits until they are answered. Reads and further transactions in two phases wait only
 * for earlier operations on their own keys, so that a connection can have many under way. The port limits the
 * unanswered requests of a connection, and so the length of these queues. Main thread only.
 */
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { HashTable } from "../../core/hash-table.ts";
import type { ByteRange } from "../../record/command-format.ts";

/** Submits an operation, and calls `done` when later ones on its keys may follow. */
type Start = (done: () => void) => void;

export interface Entry {
  readonly hashes: readonly number[];
  readonly start: Start;
  /** The next entry on each of its keys, and the number of open entries whose follower it is. */
  readonly followers: this[];
  awaitedCount: number;
}

/**
 * Calls `start` when all earlier entries of the connection with one of these keys are done; with `followsAll`, with
 * any.
 */
export function inKeyOrder(
  connection: { keyOrder: KeyOrder | null },
  keys: readonly Uint8Array[],
  start: Start,
  followsAll = false,
): void {
  inHashOrder(
    connection,
    keys.map((key) => orderHash(key)),
    start,
    followsAll,
  );
}

export function orderHash(bytes: Uint8Array, start = 0, end = bytes.length): number {
  return murmur3(bytes, start, end, 0) | 0;
}

/** Like `inKeyOrder`, for the `orderHash` of each key. */
export function inHashOrder(
  connection: { keyOrder: KeyOrder | null },
  hashes: readonly number[],
  start: Start,
  followsAll = false,
): void {
  keyOrderOf(connection).add({ hashes, start, followers: [], awaitedCount: 0 }, followsAll);
}

/** The owner keeps its order while that has open entries. */
export function keyOrderOf(owner: { keyOrder: KeyOrder | null }): KeyOrder {
  owner.keyOrder ??= new KeyOrder(() => {
    owner.keyOrder = null;
  });
  return owner.keyOrder;
}

export class KeyOrder {
  /** The entries that wait for earlier ones. */
  waitingCount = 0;
  /** The last entry with each key, by its hash. */
  readonly #last = new HashTable<Entry>();
  /** The open entries since the last one with `followsAll`, that one included. */
  readonly #recent = new Set<Entry>();
  readonly #ready: Entry[] = [];
  readonly #emptied: () => void;
  #openCount = 0;
  #isStarting = false;

  constructor(emptied: () => void) {
    this.#emptied = emptied;
  }

  /** Whether an operation on this key must be queued. The operation that is being started does not wait for itself. */
  holds({ bytes, start, end }: ByteRange): boolean {
    return !this.#isStarting && this.#last.get(orderHash(bytes, start, end)) !== undefined;
  }

  /** Whether a plain write must be queued, whatever its key. */
  get holdsWrites(): boolean {
    return !this.#isStarting;
  }

  add(entry: Entry, followsAll: boolean): void {
    this.#openCount += 1;
    for (const hash of entry.hashes) follow(entry, this.#last.set(hash, entry));
    if (followsAll) {
      for (const earlier of this.#recent) follow(entry, earlier);
      this.#recent.clear();
    }
    this.#recent.add(entry);
    if (entry.awaitedCount === 0) this.#ready.push(entry);
    else this.waitingCount += 1;
    this.#startReady();
  }

  /** An entry may end before its turn. Its `start` is still called then. */
  end(entry: Entry): void {
    this.#recent.delete(entry);
    for (const hash of entry.hashes) this.#last.delete(hash, entry);
    for (const follower of entry.followers) {
      if (--follower.awaitedCount > 0) continue;
      this.waitingCount -= 1;
      this.#ready.push(follower);
    }
    if (--this.#openCount === 0) this.#emptied();
    this.#startReady();
  }

  /** Uses a loop, because recursion over a long queue would overflow the stack. */
  #startReady(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    for (const entry of this.#ready) entry.start(() => this.end(entry));
    this.#ready.length = 0;
    this.#isStarting = false;
  }
}

function follow(entry: Entry, earlier: Entry | undefined): void {
  if (earlier === undefined || earlier === entry || earlier.followers.at(-1) === entry) return;
  earlier.followers.push(entry);
  entry.awaitedCount += 1;
}
