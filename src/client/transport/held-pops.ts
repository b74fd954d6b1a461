/**
 * The pops that are held back while a read finds out whether their queue is empty. Any other call on their key sends
 * them first, so calls that are not awaited keep their order.
 */
import { AsyncResource } from "node:async_hooks";
import { byteString } from "../../core/bytes/bytes.ts";

export class HeldPops {
  /** By key, oldest first. Equal keys of two buckets share an entry, which only sends a pop early. */
  readonly #sends = new Map<string, Set<() => void>>();
  #isLooking = false;

  /** Returns the function that withdraws the pop. */
  hold(key: Uint8Array, pop: () => void): () => void {
    // The pop belongs to the code that has made it, and not to the call that happens to release it.
    const origin = new AsyncResource("HeldPop");
    const send = (): void => origin.runInAsyncScope(pop);
    const name = byteString(key);
    const sends = this.#sends.get(name) ?? new Set();
    this.#sends.set(name, sends.add(send));
    return () => {
      if (sends.delete(send) && sends.size === 0 && this.#sends.get(name) === sends) this.#sends.delete(name);
    };
  }

  /** Starts the read of a held pop, which may pass the other held pops. */
  look<Result>(start: () => Result): Result {
    this.#isLooking = true;
    try {
      return start();
    } finally {
      this.#isLooking = false;
    }
  }

  /** Sends the pops of a key, or those of all keys. */
  release(key?: Uint8Array): void {
    if (this.#sends.size === 0 || this.#isLooking) return;
    for (const name of key === undefined ? [...this.#sends.keys()] : [byteString(key)]) {
      const sends = this.#sends.get(name) ?? [];
      this.#sends.delete(name);
      for (const send of sends) send();
    }
  }
}
