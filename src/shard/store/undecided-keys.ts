/**
 * Keys whose state is unknown although no file with them is damaged. A transaction that needs a quarantined file is
 * refused as a whole (quarantine.ts), including its writes to keys in other places, whose older versions would still be
 * found. There is one range for each bucket, from the smallest to the largest key in such transactions. A look-up of
 * these keys fails with the damage until another member has provided their state (see also lone-member.ts).
 *
 * While there are such keys, main does not read memtables itself, because it would not check this. The word that tells
 * it is stored before the applied index of the refused transaction is published. Shard thread.
 */
import type { SharedState } from "../../engine/memtable/shared-state.ts";
import { compareBytes } from "../../core/bytes/bytes.ts";
import type { EnvelopeError } from "../../core/errors.ts";
import { type KeyRange, tableKeyOf } from "../../engine/sstable/key-ranges.ts";

interface Undecided {
  readonly range: KeyRange;
  readonly cause: EnvelopeError;
}

export class UndecidedKeys {
  /** Whether there are any. */
  any = false;
  readonly #state: SharedState;
  readonly #ofBuckets = new Map<number, Undecided>();

  constructor(state: SharedState) {
    this.#state = state;
    this.#publish();
  }

  /** The undecided ranges, as table keys. */
  get ranges(): readonly KeyRange[] {
    return [...this.#ofBuckets.values()].map(({ range }) => range);
  }

  /** `range` replaces the range of the bucket; `cause` is the error for its readers. */
  set(bucket: number, range: KeyRange, cause: EnvelopeError): void {
    this.#ofBuckets.set(bucket, { range, cause });
    this.#publish();
  }

  forget(bucket: number): void {
    this.#ofBuckets.delete(bucket);
    this.#publish();
  }

  /** Throws the cause if the key's state is unknown. */
  check(bucket: number, key: Uint8Array): void {
    const undecided = this.any ? this.#ofBuckets.get(bucket) : undefined;
    if (undecided === undefined) return;
    const { range, cause } = undecided;
    const tableKey = tableKeyOf(bucket, key);
    if (compareBytes(range.smallest, tableKey) <= 0 && compareBytes(tableKey, range.largest) <= 0) throw cause;
  }

  /** The same for a scan of a bucket. */
  checkBucket(bucket: number): void {
    const undecided = this.#ofBuckets.get(bucket);
    if (undecided !== undefined) throw undecided.cause;
  }

  /** The same for a scan of everything. */
  checkAll(): void {
    for (const { cause } of this.#ofBuckets.values()) throw cause;
  }

  #publish(): void {
    this.any = this.#ofBuckets.size > 0;
    this.#state.setUndecided(this.any);
  }
}
