/**
 * Keeps the order of one connection's operations on each key while it has transactions in two phases. Such a transaction may need
 * several attempts, so later operations on its keys wait here until it is answered. Operations on other keys pass. The port limits
 * the unanswered requests of a connection, and so the length of these queues. Main thread only.
 */
import { murmur3 } from "../../core/murmur3.ts";
import type { ByteRange } from "../../record/command-format.ts";

/** Submits an operation, and calls `done` when later ones on its keys may follow. */
type Start = (done: () => void) => void;

interface Entry {
  readonly hashes: readonly number[];
  readonly start: Start;
  readonly followers: Entry[];
  awaitedCount: number;
}

/** Calls `start` when all earlier entries of the connection with one of these keys are done. */
export function inKeyOrder(connection: { keyOrder: KeyOrder | null }, keys: readonly Uint8Array[], start: Start): void {
  connection.keyOrder ??= new KeyOrder(() => {
    connection.keyOrder = null;
  });
  connection.keyOrder.add(keys, start);
}

export class KeyOrder {
  /** The last entry with each key, by its hash. */
  readonly #last = new Map<number, Entry>();
  readonly #ready: Entry[] = [];
  readonly #emptied: () => void;
  #openCount = 0;
  #isStarting = false;

  constructor(emptied: () => void) {
    this.#emptied = emptied;
  }

  /** Whether an operation on this key has to be added. The operation that is being started does not wait for itself. */
  holds({ bytes, start, end }: ByteRange): boolean {
    return !this.#isStarting && this.#last.has(murmur3(bytes, start, end, 0) | 0);
  }

  add(keys: readonly Uint8Array[], start: Start): void {
    const hashes = keys.map((key) => murmur3(key, 0, key.length, 0) | 0);
    const entry: Entry = { hashes, start, followers: [], awaitedCount: 0 };
    this.#openCount += 1;
    for (const hash of hashes) {
      const earlier = this.#last.get(hash);
      this.#last.set(hash, entry);
      if (earlier === undefined || earlier === entry || earlier.followers.at(-1) === entry) continue;
      earlier.followers.push(entry);
      entry.awaitedCount += 1;
    }
    if (entry.awaitedCount === 0) this.#ready.push(entry);
    this.#startReady();
  }

  #end(entry: Entry): void {
    for (const hash of entry.hashes) if (this.#last.get(hash) === entry) this.#last.delete(hash);
    for (const follower of entry.followers) if (--follower.awaitedCount === 0) this.#ready.push(follower);
    if (--this.#openCount === 0) this.#emptied();
    this.#startReady();
  }

  /** A loop, because a long queue would overflow the stack. */
  #startReady(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    for (const entry of this.#ready) entry.start(() => this.#end(entry));
    this.#ready.length = 0;
    this.#isStarting = false;
  }
}
