/**
 * The upper bound of what a write adds to its bucket, computed from the command alone, so every key counts as new. The
 * size of a copied value is unknown, so copies are only counted; key-lengths.ts finds their sizes. Main thread only.
 */
import { writeRow } from "../../keys/command-table.ts";
import { plainCommands, rolesOf } from "../../keys/command-keys.ts";
import { type ByteRange, type Command, CommandType, rangeOf } from "../../record/command-format.ts";
import type { TransactionOperation } from "../../record/transaction-format.ts";
import { isCollectionWrite } from "../../keys/collections/writes.ts";
import { collectionGrowth, hasUnknownSize, storesResult } from "./collection-growth.ts";

export interface Growth {
  /** `byteCount` counts the bytes of keys and values. */
  readonly byteCount: number;
  readonly keyCount: number;
  /** The most bytes that one key adds. */
  readonly largestBytes: number;
}

/** Whether a command may store far more than `WriteGrowth` can tell from its arguments. */
export function hasUnknownGrowth(type: number, value: ByteRange): boolean {
  // A stored 1e4000 is written out in full by the next increment.
  return type === CommandType.incrementFloat || hasUnknownSize(type, value);
}

export class WriteGrowth implements Growth {
  byteCount = 0;
  keyCount = 0;
  largestBytes = 0;
  /** The number of copied values, whose sizes are not included above. */
  copyCount = 0;

  /** Whether the write adds any keys or bytes. */
  get isAny(): boolean {
    return this.keyCount > 0 || this.byteCount > 0;
  }

  of(command: Command): this {
    this.byteCount = 0;
    this.keyCount = 0;
    this.copyCount = 0;
    this.largestBytes = 0;
    if (command.type !== CommandType.transaction) this.#addCommand(command);
    else for (const one of plainCommands(command)) this.#addCommand(one);
    return this;
  }

  #addCommand(command: Command): void {
    const { type, key, value } = command;
    const row = writeRow(type);
    const growth = row?.growth ?? "none";
    if (isCollectionWrite(type)) {
      const byteCount = collectionGrowth(command);
      if (byteCount >= 0) this.#add(key.end - key.start, byteCount);
      if (byteCount >= 0 && storesResult(command)) this.copyCount += 1;
    } else if (growth === "moves" || growth === "copies") {
      const { start, end } = rolesOf(command).target;
      // A moved value is in the bucket already, so only its new name counts.
      if (growth === "moves") this.byteCount += end - start;
      else {
        this.copyCount += 1;
        this.#add(end - start, 0);
      }
    } else if (growth !== "none") {
      const valueBytes = typeof growth === "function" ? growth(value) : value.end - value.start;
      if (valueBytes >= 0) this.#add(key.end - key.start, valueBytes + (row?.extraGrowth?.(value) ?? 0));
    }
  }

  #add(keyBytes: number, valueBytes: number): void {
    this.byteCount += keyBytes + valueBytes;
    this.keyCount += 1;
    this.largestBytes = Math.max(this.largestBytes, keyBytes + valueBytes);
  }
}

const GROWTH = new WriteGrowth();

/** The most bytes that an operation of a transaction adds. Infinite if it copies a value. */
export function growthMax(write: Extract<TransactionOperation, { kind: "write" }>): number {
  const { byteCount, copyCount } = GROWTH.of({
    ...write,
    bucket: 0,
    key: rangeOf(write.key),
    value: rangeOf(write.value),
  });
  return copyCount > 0 ? Infinity : byteCount;
}
