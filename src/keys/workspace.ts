/**
 * Runs operations on keys of any buckets away from their shards: over versions that were loaded before, with the same
 * code as a shard. Each operation sees the effects of earlier ones. The outcome is one plain write for each changed
 * key. Any thread.
 */
import { assert } from "../core/assert.ts";
import { byteString, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { slabBytes } from "../core/bytes/slab-bytes.ts";
import { type CommandReader, CommandType, encodeCommand, encodedBytes, rangeOf } from "../record/command-format.ts";
import { Cause } from "../record/notice-format.ts";
import { integerResult, type Result, type StampedResult } from "../record/result.ts";
import type { Condition, TransactionOperation } from "../record/transaction-format.ts";
import { isVisible, VersionKind } from "../record/version.ts";
import { ChangingValue } from "./changing-value.ts";
import { Evaluation } from "./evaluation.ts";
import { TOO_LARGE } from "./key-context.ts";
import type { KeyState } from "./transaction-context.ts";

interface PlainWrite {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** Null: the key is removed. */
  readonly value: Uint8Array | null;
  readonly expiryMs: number;
  readonly cause: number;
}

type Writing = Extract<TransactionOperation, { kind: "write" }>;

/** The keys of one bucket. */
interface Space {
  readonly bucket: string;
  readonly loaded: LoadedKeys;
  readonly evaluation: Evaluation;
}

export class Workspace {
  readonly nowMs: number;
  readonly #valueBytesMax: number;
  readonly #isLedger: (bucket: string) => boolean;
  readonly #buckets = new Map<string, Space>();
  /** The same as a list, and the one that was used last. Every call of a script needs both. */
  readonly #spaces: Space[] = [];
  #last: Space | null = null;

  /** Keys expire by `nowMs`. `isLedger` is asked only about a bucket from which a key was loaded. */
  constructor(nowMs: number, valueBytesMax: number, isLedger: (bucket: string) => boolean) {
    this.nowMs = nowMs;
    this.#isLedger = isLedger;
    this.#valueBytesMax = valueBytesMax;
  }

  /** Provides the state of a key; null: it is absent. The bytes must not change afterwards. */
  load(bucket: string, key: Uint8Array, version: StampedResult | null): void {
    this.#of(bucket).loaded.versions.set(byteString(key), version);
  }

  /** Whether the key is loaded or written. Every operation but a plain put needs that of all its keys. */
  has(bucket: string, key: Uint8Array): boolean {
    const { loaded, evaluation } = this.#of(bucket);
    const name = byteString(key);
    return loaded.versions.has(name) || evaluation.changes.versions.has(name);
  }

  holds(bucket: string, condition: Condition): boolean {
    return this.#of(condition.bucket ?? bucket).evaluation.hold([condition]);
  }

  /** The bytes of the operation may be reused afterwards. */
  execute(ownBucket: string, operation: TransactionOperation): Result {
    const bucket = operation.bucket ?? ownBucket;
    const { evaluation } = this.#of(bucket);
    if (operation.kind === "read") return evaluation.execute(operation, false);
    if (operation.toBucket !== undefined) return this.#transfer(bucket, operation.toBucket, operation);
    encodeFor(evaluation.changes.command, operation);
    return evaluation.executeCommand(false);
  }

  /** The error that fails the whole transaction, such as TOO_LARGE, or null. */
  get excess(): Result | null {
    let byteCount = 0;
    for (const { evaluation } of this.#spaces) {
      byteCount += evaluation.changes.byteCount;
      if (evaluation.failure !== null || byteCount > this.#valueBytesMax) return evaluation.failure ?? TOO_LARGE;
    }
    return null;
  }

  /** The error of a record that could not be added to a ledger, or null. */
  get refusal(): Result | null {
    for (const { evaluation } of this.#spaces) if (evaluation.refusal !== null) return evaluation.refusal;
    return null;
  }

  /** The bytes that count towards the limit of a transaction. */
  get writtenBytes(): number {
    let byteCount = 0;
    for (const { evaluation } of this.#spaces) byteCount += evaluation.changes.byteCount;
    return byteCount;
  }

  /** The number of keys that were written or removed. */
  get writtenCount(): number {
    let count = 0;
    for (const { evaluation } of this.#spaces) count += evaluation.changes.versions.size;
    return count;
  }

  *writes(): Generator<PlainWrite> {
    for (const { bucket, evaluation } of this.#spaces) {
      for (const { key, value, expiryMs, cause } of evaluation.changes.versions.values())
        yield { bucket, key, value: value?.toBytes() ?? null, expiryMs, cause };
    }
  }

  protected changesIn(bucket: string): ReadonlyMap<string, { readonly key: Uint8Array }> {
    return this.#of(bucket).evaluation.changes.versions;
  }

  /** A rename or copy into another bucket. */
  #transfer(from: string, to: string, { type, modifiers, key, value: newKey }: Writing): Result {
    const found = this.execute(from, { kind: "read", key, metadataOnly: false });
    if (found.kind !== "version") return integerResult(0);
    const { value, expiryMs } = found;
    const put = { kind: "write", type: CommandType.conditionalPut, modifiers, key: newKey, value, expiryMs } as const;
    if (this.execute(to, put).kind !== "ok") return integerResult(0);
    const isMove = type === CommandType.rename;
    this.#of(to).evaluation.changes.setCause(newKey, isMove ? Cause.move : Cause.copyToBucket);
    if (isMove) {
      this.execute(from, {
        kind: "write",
        type: CommandType.delete,
        modifiers: 0,
        key,
        value: EMPTY_BYTES,
        expiryMs: 0,
      });
      this.#of(from).evaluation.changes.setCause(key, Cause.move);
    }
    return integerResult(1);
  }

  #of(bucket: string): Space {
    if (this.#last?.bucket === bucket) return this.#last;
    let found = this.#buckets.get(bucket);
    if (found === undefined) {
      const loaded = new LoadedKeys(this.nowMs, this.#valueBytesMax, () => this.#isLedger(bucket));
      found = { bucket, loaded, evaluation: new Evaluation(loaded) };
      this.#buckets.set(bucket, found);
      this.#spaces.push(found);
    }
    this.#last = found;
    return found;
  }
}

/** Commands share arrays, because a view and a DataView for each would cost more than executing it. */
const CHUNK_BYTES = 4096;
let chunk: Uint8Array = EMPTY_BYTES;
let chunkEnd = 0;

function encodeFor(reader: CommandReader, { type, modifiers, key, value, expiryMs }: Writing): void {
  const command = { type, modifiers, bucket: 0, key: rangeOf(key), value: rangeOf(value), expiryMs };
  const byteCount = encodedBytes(command);
  if (chunkEnd + byteCount > chunk.length) {
    chunk = slabBytes(Math.max(CHUNK_BYTES, byteCount));
    chunkEnd = 0;
  }
  reader.read(chunkEnd, encodeCommand(chunk, reader.over(chunk).view, chunkEnd, command));
  chunkEnd += byteCount;
  if (byteCount > CHUNK_BYTES) chunk = EMPTY_BYTES;
}

/** The loaded versions of one bucket. Its fields describe the version that was found last. */
class LoadedKeys implements KeyState {
  readonly versions = new Map<string, StampedResult | null>();
  readonly nowMs: number;
  readonly valueBytesMax: number;
  readonly isLedger: () => boolean;
  readonly store: KeyState["store"] = this;
  valueBytes: Uint8Array = EMPTY_BYTES;
  readonly valueStart = 0;
  valueEnd = 0;
  expiryMs = 0;
  stampHigh = 0;
  stampLow = 0;

  constructor(nowMs: number, valueBytesMax: number, isLedger: () => boolean) {
    this.nowMs = nowMs;
    this.isLedger = isLedger;
    this.valueBytesMax = valueBytesMax;
  }

  isPresentAt(key: Uint8Array): boolean {
    return this.isPresentAs(byteString(key));
  }

  isPresentAs(name: string): boolean {
    const version = this.versions.get(name);
    assert(version !== undefined, "a key is loaded before it is read");
    if (version === null) return false;
    this.valueBytes = version.value;
    this.valueEnd = version.valueBytes;
    this.expiryMs = version.expiryMs;
    this.stampHigh = version.stampHigh;
    this.stampLow = version.stampLow;
    return isVisible(VersionKind.value, version.expiryMs, this.nowMs);
  }

  presentValue(): Uint8Array {
    return this.valueBytes;
  }

  byteAt(offset: number): number {
    return this.valueBytes[offset]!;
  }

  changingValue(): ChangingValue {
    return ChangingValue.of(this.valueBytes, 0, this.valueEnd);
  }
}
