/**
 * Reads one ledger of a shard (record/ledger/ledger-format.ts). Results own their bytes. Everything throws CORRUPTION
 * at damage, and also if an entry is missing. Shard thread.
 */
import type { IntegrityAnswers, LedgerBlock, LedgerRecord } from "../../bridge/integrity-read-format.ts";
import { DEFAULT_BATCH } from "../../core/bucket-settings.ts";
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Stamp } from "../../core/stamp.ts";
import {
  blockHash,
  blockKey,
  decodeBlock,
  decodeRecord,
  encodeNumber,
  encodeRecord,
  lastNumberIn,
  LedgerPart,
  numberKey,
  recordHash,
  recordKey,
} from "../../record/ledger/ledger-format.ts";
import { type LedgerSource, ledgerSize, valueIn } from "../../record/ledger/ledger-audit.ts";
import { LedgerTree } from "../../record/ledger/ledger-tree.ts";
import type { TwoWayCursor } from "../../record/version.ts";
import type { VersionStore } from "../store/version-store.ts";
import type { StepTimer } from "../store/step-timer.ts";

/** A page of records or blocks takes a few milliseconds at most. */
const PAGE_COUNT_MAX = 1000;
const PAGE_BYTES_MAX = 256 * 1024;

/** Damage that no checksum shows, so there is no file to quarantine. */
export class LedgerGap extends EnvelopeError {}

export class LedgerReader implements LedgerSource {
  readonly bucket: number;
  readonly space: number;
  readonly batch: number;
  readonly tree = new LedgerTree((key) => this.stored(key));
  readonly #store: VersionStore;

  constructor(store: VersionStore, bucket: number) {
    this.#store = store;
    this.bucket = bucket;
    this.space = companionId(COMPANIONS.ledger, bucket);
    this.batch = store.settings.of(bucket)?.more.batch ?? DEFAULT_BATCH;
  }

  /** The number of records that the commands up to this stamp have added. */
  sizeAt(stamp: Stamp): number {
    this.#store.undecided.checkBucket(this.space);
    return ledgerSize(this, this.bucket, stamp);
  }

  newest(bucket: number, key: Uint8Array): VersionStore | null {
    return this.#store.findKey(bucket, key) ? this.#store : null;
  }

  cursor(): TwoWayCursor & Disposable {
    return this.#store.cursor();
  }

  beginStep(): StepTimer {
    return this.#store.beginStep();
  }

  /** A value of the companion space. */
  stored(key: Uint8Array): Uint8Array {
    return valueIn(this, this.space, key) ?? this.#lacks(nameOf(key));
  }

  /** The number of a key's record, or null. */
  numberOf(key: Uint8Array): number | null {
    const found = valueIn(this, this.space, numberKey(key));
    return found === null ? null : lastNumberIn(found);
  }

  record(number: number, withValue: boolean): LedgerRecord {
    const fields = decodeRecord(this.stored(recordKey(number)));
    if (!withValue) return { number, ...fields, value: null };
    return {
      number,
      ...fields,
      value: valueIn(this, this.bucket, fields.key) ?? this.#lacks(`the value of record ${number}`),
    };
  }

  records(size: number, from: number, count: number, withValues: boolean): IntegrityAnswers["ledgerRecords"] {
    const end = Math.min(size, from + Math.min(count, PAGE_COUNT_MAX));
    const records: LedgerRecord[] = [];
    const timer = this.beginStep();
    for (let number = from, byteCount = 0; number < end && byteCount < PAGE_BYTES_MAX && !timer.isOver(); number++) {
      const record = this.record(number, withValues);
      const indexed = valueIn(this, this.space, numberKey(record.key)) ?? EMPTY_BYTES;
      if (!equalBytes(indexed, encodeNumber(number, recordHash(encodeRecord(record)))))
        throw new LedgerGap("CORRUPTION", `record ${number} of the ledger was changed, or is out of order`);
      records.push(record);
      byteCount += record.key.length + (record.value?.length ?? 0);
    }
    return { size, records };
  }

  blocks(size: number, from: number, count: number): IntegrityAnswers["ledgerBlocks"] {
    const end = Math.min(Math.floor(size / this.batch), from + Math.min(count, PAGE_COUNT_MAX));
    const blocks: LedgerBlock[] = [];
    for (let number = from; number < end; number++) {
      const block = this.stored(blockKey(number));
      blocks.push({ number, ...decodeBlock(block), hash: blockHash(number, block) });
    }
    return { size, blocks };
  }

  #lacks(what: string): never {
    throw new LedgerGap("CORRUPTION", `${what} of the ledger is missing`);
  }
}

function nameOf(key: Uint8Array): string {
  if (key[0] === LedgerPart.node) return "a hash";
  return `${key[0] === LedgerPart.block ? "block" : "record"} ${lastNumberIn(key)}`;
}
