/**
 * Long computed versions that later commands may change again. They are written to the memtable before a read, or at
 * the end of a batch of entries, so a thousand changes of one long value cost one copy. A replaced open version is
 * never written. Shard thread.
 */
import { NewVersion } from "../../engine/memtable/new-version.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import type { ChangingValue } from "../../keys/changing-value.ts";

export type ShardVersion = NewVersion<ChangingValue>;

export class OpenVersions {
  /** The open versions, by the hash of their key. */
  readonly #versions = new Map<number, ShardVersion>();
  /** Bytes of all keys and values. */
  byteCount = 0;

  get count(): number {
    return this.#versions.size;
  }

  find(bucket: number, key: Uint8Array, keyStart: number, keyEnd: number, keyHash: number): ShardVersion | null {
    const found = this.#versions.get(keyHash);
    if (found === undefined || found.bucket !== bucket) return null;
    return equalBytes(found.key(), key.subarray(keyStart, keyEnd)) ? found : null;
  }

  /** Keeps a copy of the object. False if another open version has the same hash. */
  add(version: ShardVersion): boolean {
    if (this.#versions.has(version.keyHash)) return false;
    this.#versions.set(version.keyHash, Object.assign(new NewVersion<ChangingValue>(), version));
    this.byteCount += version.byteCount;
    return true;
  }

  /** Drops the open version that this one replaces, if there is one. */
  dropReplaced({ bucket, keyBytes, keyStart, keyEnd, keyHash }: ShardVersion): void {
    const replaced = this.find(bucket, keyBytes, keyStart, keyEnd, keyHash);
    if (replaced === null) return;
    this.byteCount -= replaced.byteCount;
    this.#versions.delete(keyHash);
  }

  /** Removes and returns all, oldest first. */
  take(): readonly ShardVersion[] {
    const versions = [...this.#versions.values()];
    this.#versions.clear();
    this.byteCount = 0;
    return versions;
  }
}
