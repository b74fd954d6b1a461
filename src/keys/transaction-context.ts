/**
 * The pending versions of a transaction, over the state of one bucket before it: one version of each changed key.
 *
 * A transaction may write at most `valueBytesMax` bytes. That limit is the same on every replica, and every memtable
 * has room for it. Any thread.
 */
import { byteString } from "../core/bytes/bytes.ts";
import { CommandReader, copyOf } from "../record/command-format.ts";
import { Cause } from "../record/notice-format.ts";
import { isVisible, VersionKind } from "../record/version.ts";
import { ChangingValue } from "./changing-value.ts";
import { writeRow } from "./command-table.ts";
import type { FoundValue, KeyContext, SeveralKeysContext } from "./key-context.ts";

/** Bytes counted for a changed key besides key and value. A memtable needs less. */
export const KEY_OVERHEAD_BYTES = 256;

/** The keys of one bucket before a transaction: in a shard, or loaded from several (workspace.ts). */
export interface KeyState extends Pick<KeyContext, "valueBytesMax" | "nowMs" | "presentValue"> {
  /** The version that `isPresentAt` has found. */
  readonly store: FoundValue & {
    readonly stampHigh: number;
    readonly stampLow: number;
    changingValue(): ChangingValue;
  };
  isPresentAt(key: Uint8Array): boolean;
  /** The same by the bytes of the key as a string, which saves a view. */
  isPresentAs?(name: string): boolean;
  isLedger(): boolean;
}

interface PendingVersion {
  readonly key: Uint8Array;
  /** Null: the key is removed. */
  readonly value: ChangingValue | null;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
  /** Names the write in keyspace notifications: see `Cause`. */
  readonly cause: number;
  /** Bytes counted towards the limit. The value may have been changed since, for the next version. */
  readonly byteCount: number;
}

export class TransactionContext implements SeveralKeysContext, FoundValue {
  /** The operation that is being executed. */
  readonly command = new CommandReader();
  readonly #outer: KeyState;
  /** The pending versions, by the bytes of their keys as a string. */
  readonly versions = new Map<string, PendingVersion>();
  /** The pending version that was found last; null: the store's is meant. */
  #found: PendingVersion | null = null;
  /** Bytes counted towards the limit. */
  byteCount = 0;

  constructor(outer: KeyState) {
    this.#outer = outer;
  }

  get valueBytesMax(): number {
    return this.#outer.valueBytesMax;
  }

  get nowMs(): number {
    return this.#outer.nowMs;
  }

  get store(): FoundValue {
    return this;
  }

  /** The bytes of a pending version often have to be copied, so check the length first. */
  get valueBytes(): Uint8Array {
    return this.#found?.value?.peek() ?? this.#outer.store.valueBytes;
  }

  get valueStart(): number {
    return this.#found === null ? this.#outer.store.valueStart : 0;
  }

  get valueEnd(): number {
    return this.#found === null ? this.#outer.store.valueEnd : (this.#found.value?.byteCount ?? 0);
  }

  get expiryMs(): number {
    return (this.#found ?? this.#outer.store).expiryMs;
  }

  /** Whether the changes are more than a transaction may write. */
  get isTooLarge(): boolean {
    return this.byteCount > this.valueBytesMax;
  }

  isPresent(): boolean {
    const name = this.#commandName();
    return this.#findPending(name) ?? this.#outer.isPresentAs?.(name) ?? this.#outer.isPresentAt(this.command.key());
  }

  /** The same for any key. */
  isPresentAt(key: Uint8Array): boolean {
    // Conditions come before the first change, and need no name.
    if (this.versions.size === 0) return this.#outer.isPresentAt(key);
    return this.#findPending(byteString(key)) ?? this.#outer.isPresentAt(key);
  }

  /** Whether the found version has this stamp. Pending versions have none yet. */
  hasStamp(high: number, low: number): boolean {
    const { stampHigh, stampLow } = this.#outer.store;
    return this.#found === null && stampHigh === high && stampLow === low;
  }

  presentValue(): Uint8Array {
    return this.#found?.value?.toBytes() ?? this.#outer.presentValue();
  }

  byteAt(offset: number): number {
    return this.#found?.value?.byteAt(offset) ?? this.#outer.store.byteAt(offset);
  }

  put(bytes: Uint8Array, start: number, end: number, expiryMs: number): boolean {
    // The command's own bytes stay as they are; others may be used again by the next operation.
    const isOwn = bytes === this.command.bytes;
    const value = isOwn
      ? ChangingValue.of(bytes, start, end)
      : ChangingValue.of(copyOf({ bytes, start, end }), 0, end - start);
    this.#change(null, value, expiryMs);
    return true;
  }

  overwrite(isPresent: boolean, offset: number, bytes: Uint8Array, start: number, end: number): boolean {
    const value = isPresent ? this.#foundValue() : ChangingValue.of(bytes, 0, 0);
    value.write(offset, bytes, start, end);
    this.#change(null, value, isPresent ? this.expiryMs : 0);
    return true;
  }

  rewrite(expiryMs: number): boolean {
    this.#change(
      null,
      this.#foundValue(),
      expiryMs,
      this.#found === null ? undefined : this.#found.cause | Cause.withExpiry,
    );
    return true;
  }

  copyTo(key: Uint8Array): void {
    const value = this.#found === null ? this.#foundValue() : this.#foundValue().share();
    this.#change(key, value, this.expiryMs);
  }

  /** Names the pending version of a key by another cause than its command. */
  setCause(key: Uint8Array, cause: number): void {
    const name = byteString(key);
    const version = this.versions.get(name);
    if (version !== undefined) this.versions.set(name, { ...version, cause });
  }

  remove(): boolean {
    this.#change(null, null, 0);
    return true;
  }

  /**
   * The value of the version that was found last. The shard's own bytes stay where they are until the transaction is
   * written.
   */
  #foundValue(): ChangingValue {
    // The shard's value must not change if the transaction fails.
    return this.#found?.value ?? this.#outer.store.changingValue().share();
  }

  /** Whether the pending version of the key is visible; null if it has none. */
  #findPending(name: string): boolean | null {
    const change = this.versions.get(name);
    this.#found = change ?? null;
    if (change === undefined) return null;
    return change.value !== null && isVisible(VersionKind.value, change.expiryMs, this.nowMs);
  }

  #commandName(): string {
    const { bytes, keyStart, keyEnd } = this.command;
    return byteString(bytes, keyStart, keyEnd);
  }

  /** Without `otherKey` it changes the command's key. */
  #change(
    otherKey: Uint8Array | null,
    value: ChangingValue | null,
    expiryMs: number,
    cause: number = this.command.type,
  ): void {
    const name = otherKey === null ? this.#commandName() : byteString(otherKey);
    const earlier = this.versions.get(name);
    const key = earlier?.key ?? otherKey ?? this.command.key();
    const byteCount = key.length + (value?.byteCount ?? 0) + KEY_OVERHEAD_BYTES;
    this.byteCount += byteCount - (earlier?.byteCount ?? 0);
    const keepsNewExpiry = value !== null && earlier?.expiryMs === expiryMs && changesExpiry(earlier);
    this.versions.set(name, {
      key,
      value,
      expiryMs,
      cause: cause | (keepsNewExpiry ? Cause.withExpiry : 0),
      byteCount,
    });
  }
}

/** Whether the transaction has set or removed the expiry of this version. */
function changesExpiry({ cause, expiryMs }: PendingVersion): boolean {
  const expiry = writeRow(cause)?.expiry;
  return expiry === "given" ? expiryMs !== 0 : expiry === "changed" || (cause & Cause.withExpiry) !== 0;
}
