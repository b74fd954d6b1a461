/** Checks the structures of a work shard that consist of many versions: collections and ledgers. */
import { DEFAULT_BATCH } from "../../core/bucket-settings.ts";
import { byteString, equalBytes } from "../../core/bytes/bytes.ts";
import { sha256 } from "../../core/bytes/sha256.ts";
import { COMPANIONS, companionId, isUserBucket, pageSpaceOf } from "../../core/companions.ts";
import { isAbove, stampMs, stampOf } from "../../core/stamp.ts";
import { decodeHead } from "../../record/collections/head-format.ts";
import { pageKey } from "../../record/collections/page-format.ts";
import { decodeRecord, numberKey, type RecordFields, recordKey } from "../../record/ledger/ledger-format.ts";
import { LedgerChain } from "../../record/ledger/ledger-tree.ts";
import { isCollection } from "../../record/version.ts";
import { faultOf } from "../verify/verify-collections.ts";
import type { Doubts } from "./doubts.ts";

/** Deletes and marks each collection with a page that is missing or doubtful. No command could work on it. */
export function removeIncompleteCollections(doubts: Doubts): void {
  const { shard } = doubts;
  for (const bucket of shard.bucketIds().filter(isUserBucket)) {
    const space = pageSpaceOf(bucket);
    for (const { key, kind } of shard.keysOf(bucket)) {
      if (!isCollection(kind)) continue;
      const head = decodeHead(shard.valueOf(bucket, key)!);
      const page = (number: number): Uint8Array | null => {
        const name = pageKey(head!.id, number);
        return doubts.of(space, name) === null ? shard.valueOf(space, name) : null;
      };
      if (head !== null && faultOf(head, byteString(key), page) === null) continue;
      shard.write(bucket, key, null);
      doubts.mark(bucket, key, "incomplete");
    }
  }
}

/** Writes the records and hashes of a ledger again, at the present stamp of its shard. */
export class LedgerRewrite {
  readonly #doubts: Doubts;
  readonly #bucket: number;
  readonly #space: number;
  readonly #chain: LedgerChain;

  constructor(doubts: Doubts, bucket: number, batch: number = DEFAULT_BATCH) {
    this.#doubts = doubts;
    this.#bucket = bucket;
    this.#space = companionId(COMPANIONS.ledger, bucket);
    this.#chain = new LedgerChain(batch);
  }

  /** Takes the records up to the first that is lost or lacks its value, and at most `limit`. Returns their number. */
  takeSound(limit: number): number {
    const doubts = this.#doubts;
    while (this.#chain.size < limit) {
      const record = this.#recordAt(this.#chain.size);
      if (record === null) break;
      const value = doubts.shard.valueOf(this.#bucket, record.key);
      if (value === null || !equalBytes(sha256(value), record.valueHash)) break;
      // The hash proves the value, whatever gap lies over its key.
      if (doubts.of(this.#bucket, record.key) !== null) doubts.mark(this.#bucket, record.key, null);
      this.#add(record);
    }
    return this.#chain.size;
  }

  /** Whether the ledger may have had more records than were taken. */
  get isCut(): boolean {
    const { size } = this.#chain;
    return this.#recordAt(size) !== null || this.#doubts.gaps.mayHide(this.#space, recordKey(size));
  }

  /** Marks the keys that have no record now, and returns their number. With `isKept` they get new records. */
  markRest(isKept: boolean): number {
    const { shard } = this.#doubts;
    const { store } = shard;
    let count = 0;
    for (const { key } of shard.keysOf(this.#bucket)) {
      if (store.findKey(this.#space, numberKey(key)) && !isAbove(shard.stamp, stampOf(store))) continue;
      const valueHash = sha256(shard.valueOf(this.#bucket, key)!);
      if (isKept) this.#add({ timeMs: stampMs(stampOf(store)), valueHash, key });
      this.#doubts.mark(this.#bucket, key, "unchained");
      count += 1;
    }
    return count;
  }

  /** A record with a later stamp was written ahead of a command that has not been applied. */
  #recordAt(number: number): RecordFields | null {
    const { shard } = this.#doubts;
    const record = shard.valueOf(this.#space, recordKey(number));
    return record === null || isAbove(stampOf(shard.store), shard.stamp) ? null : decodeRecord(record);
  }

  #add(record: RecordFields): void {
    for (const { key, value } of this.#chain.add(record)) this.#doubts.shard.write(this.#space, key, value);
  }
}
