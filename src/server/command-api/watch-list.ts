/**
 * The keys that a client watches: the conditions of its next transaction. An existing key must have the same version.
 * An absent one must have been absent since, which the leader of its shard checks (cluster/writes/watched-keys.ts).
 * Main thread only.
 */
import type { Result } from "../../record/result.ts";
import { type Condition, TRANSACTION_KEYS_MAX } from "../../record/transaction-format.ts";
import { conditionOn, nameOf } from "../../keys/overlay.ts";

/** Memory of a key besides its bytes, which are stored twice. */
const KEY_BYTES = 256;

export class WatchList {
  /** By bucket and key; null until its version is known. */
  readonly #conditions = new Map<string, Condition | null>();
  /** The memory of the whole list. */
  heldBytes = 0;
  /** Whether a version could not be read, so that the transaction must fail. */
  #isBroken = false;

  /** Whether this many more keys are too many. */
  isFullWith(moreKeys: number): boolean {
    return this.#conditions.size + moreKeys > TRANSACTION_KEYS_MAX;
  }

  get count(): number {
    return this.#conditions.size;
  }

  /** Null if the version of a key is unknown, which counts as a change. */
  get conditions(): readonly Condition[] | null {
    const known = [...this.#conditions.values()].filter((condition) => condition !== null);
    return this.#isBroken || known.length < this.#conditions.size ? null : known;
  }

  /** False if it is already watched. */
  add(bucket: string, key: Uint8Array): boolean {
    const name = nameOf({ bucket, key });
    if (this.#conditions.has(name)) return false;
    this.#conditions.set(name, null);
    this.heldBytes += KEY_BYTES + 2 * key.length;
    return true;
  }

  /** The version of an added key. */
  found(bucket: string, key: Uint8Array, result: Result): void {
    const name = nameOf({ bucket, key });
    if (result.kind === "stamped") this.#conditions.set(name, conditionOn({ bucket, key }, result));
    else if (result.kind === "nil") this.#conditions.set(name, conditionOn({ bucket, key }, null));
    else if (result.kind === "integer")
      this.#conditions.set(name, { kind: "untouched", bucket, key, mark: result.value });
    else this.#isBroken = true;
  }
}
