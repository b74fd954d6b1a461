/**
 * The locks of two-phase commits that write to a bucket with a unique index at the same time (`sharesUnique`). No other
 * writer runs beside them. Such a commit stages its writes, and is then checked against the stored values. That verdict
 * holds only if no other commit has a part in it:
 *
 *   - No other lock has staged one of its unique values. Each commit stages before its check, so of two commits with
 *     one value, the later check sees the other.
 *   - None of its unique values has been freed since its lock. Its versions get the stamp of its locks, so a snapshot
 *     could show both owners.
 *   - If a stored key has one of its values, no other lock may write that key.
 *
 * Every replica follows the records of the locks, so a new leader knows them. Shard thread.
 */
import type { SystemChange } from "../../../bridge/shard-protocol.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import {
  commitKey,
  decodeLock,
  isLock,
  type Lock,
  readLockHead,
  sharesUnique,
} from "../../../record/system/commit-format.ts";

/** Beyond this, a lock assumes that all values have been freed. */
const FREED_MAX = 1024;

interface SharingLock {
  readonly lock: Lock;
  /** The unique values that have lost their owner since the lock was taken. Null if they are unknown. */
  freed: Set<string> | null;
  /** Its staged unique values. Null until a check needs them. */
  staged: ReadonlySet<string> | null;
}

/** Names a unique value of any bucket. `start` is the beginning of its entries. */
export function uniqueValue(bucket: number, start: string): string {
  return `${bucket} ${start}`;
}

export class SharingLocks {
  /** By the key of the record. */
  readonly #locks = new Map<string, SharingLock>();
  readonly #withUnique: ReadonlySet<number>;
  readonly #stagedValues: (lock: Lock) => ReadonlySet<string>;

  constructor(withUnique: ReadonlySet<number>, stagedValues: (lock: Lock) => ReadonlySet<string>) {
    this.#withUnique = withUnique;
    this.#stagedValues = stagedValues;
  }

  /** If so, `learn` may be left out for new records. */
  get isIdle(): boolean {
    return this.#withUnique.size === 0 && this.#locks.size === 0;
  }

  /** Takes a record of a commit. `isOld`: it was found at the start, perhaps before the indexes. */
  learn({ key, value }: SystemChange, isOld: boolean): void {
    const name = byteString(key);
    const known = this.#locks.get(name);
    this.#locks.delete(name);
    if (value === null || !isLock(value) || !sharesUnique(readLockHead(value))) return;
    const lock = decodeLock(isOld ? value.slice() : value);
    if (!isOld && !lock.keys.some(({ bucket, isExclusive }) => isExclusive && this.#withUnique.has(bucket))) return;
    const isNew = !isOld && lock.staged.length === 0;
    const earlier = known?.lock.sequence === lock.sequence ? known.freed : null;
    this.#locks.set(name, { lock, freed: isNew ? new Set() : earlier, staged: null });
  }

  noteFreed(bucket: number, start: string): void {
    for (const open of this.#locks.values())
      if ((open.freed?.add(uniqueValue(bucket, start)).size ?? 0) > FREED_MAX) open.freed = null;
  }

  indexesChanged(): void {
    for (const open of this.#locks.values()) open.staged = null;
  }

  /** Whether another commit has staged or freed one of the staged unique values of this lock. */
  sharesValue({ stream, part }: Lock): boolean {
    const own = this.#locks.get(byteString(commitKey(stream, part)));
    if (own === undefined || own.freed === null) return true;
    const values = this.#valuesOf(own);
    if (!values.isDisjointFrom(own.freed)) return true;
    return this.#locks.values().some((other) => other !== own && !values.isDisjointFrom(this.#valuesOf(other)));
  }

  /** Whether another lock than this one may write one of the keys. */
  othersWrite({ stream }: Lock, bucket: number, keys: readonly string[]): boolean {
    const isAmong = (one: Lock["keys"][number]): boolean =>
      one.isExclusive && one.bucket === bucket && keys.includes(byteString(one.key));
    return this.#locks.values().some(({ lock }) => lock.stream !== stream && lock.keys.some(isAmong));
  }

  #valuesOf(open: SharingLock): ReadonlySet<string> {
    open.staged ??= this.#stagedValues(open.lock);
    return open.staged;
  }
}
