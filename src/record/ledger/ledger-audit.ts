/**
 * Recomputes a stored ledger from its keys and values, and compares every entry of its companion space. The scrubber
 * runs it on a shard, and `verify` on the tables of a stopped node.
 *
 * It finds every change that leaves some hash as it was. A ledger whose hashes were all rewritten, or whose end was cut
 * off, is sound in itself: only a checkpoint that was kept elsewhere shows that. Any thread.
 */
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { sha256 } from "../../core/bytes/sha256.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { compareStamps, type Stamp } from "../../core/stamp.ts";
import { type FoundVersion, type TwoWayCursor, VersionKind } from "../version.ts";
import {
  decodeRecord,
  LEDGER_BOUNDS,
  LedgerPart,
  lastNumberIn,
  numberKey,
  recordKey,
  subtreeOf,
} from "./ledger-format.ts";
import { LedgerChain, type LedgerEntry } from "./ledger-tree.ts";

/** The keys that are listed with one cursor. */
const KEYS_PER_STEP = 256;
/** A look-up costs about as much as reading this many bytes. */
const LOOK_UP_BYTES = 512;

/** The versions of a shard. Both methods throw CORRUPTION. */
export interface LedgerSource {
  /** The newest version, which is valid until the next call. */
  newest(bucket: number, key: Uint8Array): Omit<FoundVersion, "origin" | "value"> | null;
  cursor(): TwoWayCursor & Disposable;
}

export interface LedgerFault {
  /** Names the record or block, and what is wrong with it. */
  readonly what: string;
  /** The key that is concerned, if there is one. */
  readonly key: Uint8Array | null;
}

/** A copy of the newest value of a key, or null. */
export function valueIn(source: LedgerSource, bucket: number, key: Uint8Array): Uint8Array | null {
  const found = source.newest(bucket, key);
  if (found === null || found.kind === VersionKind.tombstone) return null;
  return found.valueBytes.slice(found.valueStart, found.valueEnd);
}

/** The number of records that the commands up to this stamp have added. Throws CORRUPTION. */
export function ledgerSize(source: LedgerSource, bucket: number, { high, low }: Stamp): number {
  const space = companionId(COMPANIONS.ledger, bucket);
  using cursor = source.cursor();
  for (cursor.seekBefore(space, LEDGER_BOUNDS[1]); cursor.valid; cursor.previous()) {
    if (cursor.bucket !== space) break;
    // At a quarantined table the cursor has a key but no version. Reading the kind then throws the damage.
    void cursor.kind;
    if (cursor.key[0] !== LedgerPart.record) break;
    if (compareStamps(cursor.stampHigh, cursor.stampLow, high, low) <= 0) return lastNumberIn(cursor.key) + 1;
  }
  return 0;
}

export class LedgerAudit {
  /** The ledger as far as it has been recomputed. */
  readonly chain: LedgerChain;
  readonly #source: LedgerSource;
  readonly #bucket: number;
  readonly #space: number;

  constructor(source: LedgerSource, bucket: number, batch: number) {
    this.chain = new LedgerChain(batch);
    this.#source = source;
    this.#bucket = bucket;
    this.#space = companionId(COMPANIONS.ledger, bucket);
  }

  /** Checks the first `size` records, and then all keys. Yields the bytes of each step, and returns the first fault. */
  *run(size: number): Generator<number, LedgerFault | null> {
    while (this.chain.size < size) {
      const checked = this.#checkRecord(this.chain.size);
      if (typeof checked !== "number") return checked;
      yield checked + 3 * LOOK_UP_BYTES;
    }
    for (let keys = this.#keysAfter(null); keys.length > 0; keys = this.#keysAfter(keys.at(-1)!)) {
      for (const key of keys) {
        if (!this.#hasRecord(key)) return { what: "a key has no record", key };
        yield 2 * LOOK_UP_BYTES;
      }
    }
    return null;
  }

  /** Returns the bytes of the record's value, or its fault. */
  #checkRecord(number: number): number | LedgerFault {
    const record = this.#stored(recordKey(number));
    if (record === null) return { what: `record ${number} is missing`, key: null };
    const fields = decodeRecord(record);
    const { key } = fields;
    const entry = this.chain.add(fields).find((one) => !equalBytes(this.#stored(one.key) ?? EMPTY_BYTES, one.value));
    if (entry !== undefined) return this.#faultOf(entry, number, key);
    const found = this.#source.newest(this.#bucket, key);
    if (found === null || found.kind === VersionKind.tombstone || found.expiryMs !== 0)
      return { what: `the value of record ${number} was deleted or given an expiry`, key };
    const value = found.valueBytes.subarray(found.valueStart, found.valueEnd);
    return equalBytes(sha256(value), fields.valueHash)
      ? value.length
      : { what: `the value of record ${number} was changed`, key };
  }

  #faultOf(entry: LedgerEntry, number: number, key: Uint8Array): LedgerFault {
    if (entry.key[0] === LedgerPart.block)
      return { what: `block ${lastNumberIn(entry.key)} does not match its records or the block before it`, key: null };
    if (entry.key[0] === LedgerPart.node) {
      const { from, to } = subtreeOf(entry.key);
      return { what: `records ${from} to ${to - 1} do not match their common hash`, key: null };
    }
    const added = this.#numberOf(key) ?? number;
    const how = added === number ? "was changed" : `is out of order: it was added as record ${added}`;
    return { what: `record ${number} ${how}`, key };
  }

  #hasRecord(key: Uint8Array): boolean {
    const number = this.#numberOf(key);
    const record = number === null ? null : this.#stored(recordKey(number));
    return record !== null && equalBytes(decodeRecord(record).key, key);
  }

  #numberOf(key: Uint8Array): number | null {
    const entry = this.#stored(numberKey(key));
    return entry === null ? null : lastNumberIn(entry);
  }

  #keysAfter(last: Uint8Array | null): Uint8Array[] {
    const keys: Uint8Array[] = [];
    using cursor = this.#source.cursor();
    cursor.seek(this.#bucket, last ?? EMPTY_BYTES);
    for (; cursor.valid && cursor.bucket === this.#bucket && keys.length < KEYS_PER_STEP; cursor.next()) {
      const before = keys.at(-1) ?? last;
      if (before === null || !equalBytes(before, cursor.key)) keys.push(cursor.key.slice());
    }
    return keys;
  }

  #stored(key: Uint8Array): Uint8Array | null {
    return valueIn(this.#source, this.#space, key);
  }
}
