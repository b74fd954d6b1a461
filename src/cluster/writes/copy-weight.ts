/**
 * How many bytes of long values are copied when a command is applied. A command of a few bytes may change, copy or answer values of
 * many MiB.
 *
 * Lengths are looked up in the memtables. They are also remembered, because the values go to tables later. A value that was not
 * written or changed since this node began to lead, and is no longer in a memtable, counts as short. Main thread only.
 */
import type { MemtableSet } from "../../bridge/memtable/memtable-set.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import {
  answersValue,
  type ByteRange,
  bytesIn,
  type Command,
  CommandReader,
  CommandType,
  rangeOf,
} from "../../record/command-format.ts";
import { transactionIn } from "../../record/transaction-format.ts";
import { sourcesOf, WriteGrowth } from "./write-growth.ts";
import { NO_BYTES } from "../api/write.ts";

/** Copying shorter values takes no longer than the rest of a command. */
const LONG_BYTES_MIN = 64 * 1024;
/** Long values whose length is remembered. */
const KNOWN_MAX = 4096;

export class CopyWeight {
  /** Long versions that the command writes: their bytes, by the hash of the key. */
  readonly written = new Map<number, number>();
  /** Bytes of long values that it only reads. */
  readBytes = 0;
  readonly #memtables: Pick<MemtableSet, "find">;
  readonly #known = new Map<number, number>();
  readonly #growth = new WriteGrowth();
  /** For the commands of a transaction, and of one within it. */
  readonly #commands = [new CommandReader(), new CommandReader()] as const;
  #bucket = 0;

  constructor(memtables: Pick<MemtableSet, "find">) {
    this.#memtables = memtables;
  }

  of(command: Command): this {
    if (this.written.size > 0) this.written.clear();
    this.readBytes = 0;
    this.#bucket = command.bucket;
    this.#add(command, 0);
    return this;
  }

  /** The command is executed: remembers the lengths of what it writes. */
  learn(): void {
    for (const [hash, byteCount] of this.written) this.#remember(hash, byteCount);
  }

  #add(command: Command, depth: number): void {
    const { type, modifiers, key, value } = command;
    const valueBytes = value.end - value.start;
    switch (type) {
      case CommandType.transaction:
        return this.#addTransaction(bytesIn(value), depth);
      case CommandType.put:
        return this.#writes(key, valueBytes);
      case CommandType.conditionalPut:
        if (answersValue(type, modifiers)) this.#reads(key);
        return this.#writes(key, valueBytes);
      case CommandType.append:
        return this.#writes(key, this.#lengthOf(key) + valueBytes);
      case CommandType.setRange:
      case CommandType.setBit:
      case CommandType.bitField: {
        const { byteCount } = this.#growth.of({ ...command, key: NO_BYTES });
        return this.#writes(key, Math.max(this.#lengthOf(key), byteCount));
      }
      case CommandType.expire:
      case CommandType.persist:
        return this.#writes(key, this.#lengthOf(key));
      case CommandType.getExpire:
        this.#reads(key);
        return this.#writes(key, this.#lengthOf(key));
      case CommandType.getDelete:
        return this.#reads(key);
      case CommandType.rename:
      case CommandType.copy:
        return this.#writes(value, this.#lengthOf(key));
      case CommandType.combineBits:
        return this.#addCombination(command);
      default:
        return;
    }
  }

  #addCombination(command: Command): void {
    let longest = 0;
    for (const source of sourcesOf(command)) {
      this.#reads(source);
      longest = Math.max(longest, this.#lengthOf(source));
    }
    this.#writes(command.key, longest);
  }

  #addTransaction(bytes: Uint8Array, depth: number): void {
    const transaction = transactionIn(bytes);
    const reader = this.#commands[depth];
    // An invalid transaction, or one at a deeper level, changes nothing.
    if (transaction instanceof EnvelopeError || reader === undefined) return;
    for (const operation of transaction.operations) {
      if (operation.kind === "read") {
        if (!operation.metadataOnly) this.#reads(rangeOf(operation.key));
        continue;
      }
      reader.readWhole(operation.command);
      this.#add(reader.command(), depth + 1);
    }
  }

  #reads(key: ByteRange): void {
    const byteCount = this.#lengthOf(key);
    if (byteCount >= LONG_BYTES_MIN) this.readBytes += byteCount;
  }

  #writes(key: ByteRange, byteCount: number): void {
    if (byteCount >= LONG_BYTES_MIN) this.written.set(this.#hashOf(key), byteCount);
  }

  #lengthOf(key: ByteRange): number {
    const hash = this.#hashOf(key);
    const written = this.written.get(hash);
    if (written !== undefined) return written;
    const found = this.#memtables.find(this.#bucket, key.bytes, key.start, key.end, hash);
    if (found === null) return this.#known.get(hash) ?? 0;
    const byteCount = found.valueEnd - found.valueStart;
    this.#remember(hash, byteCount);
    return byteCount;
  }

  #hashOf({ bytes, start, end }: ByteRange): number {
    return murmur3(bytes, start, end, this.#bucket);
  }

  #remember(hash: number, byteCount: number): void {
    if (byteCount < LONG_BYTES_MIN) {
      this.#known.delete(hash);
      return;
    }
    const [oldest] = this.#known.size >= KNOWN_MAX && !this.#known.has(hash) ? this.#known.keys() : [];
    if (oldest !== undefined) this.#known.delete(oldest);
    this.#known.set(hash, byteCount);
  }
}
