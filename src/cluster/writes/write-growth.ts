/**
 * The upper bound of what a write adds to its bucket, computed from the command alone, so every key counts as new. The size of a
 * copied value is unknown; copies are only counted (key-lengths.ts finds their sizes). Main thread only.
 */
import { unreachable } from "../../core/assert.ts";
import { decodeCombinedBits } from "../../record/strings/bit-combination-format.ts";
import { decodeBitFields, reachOf } from "../../record/strings/bit-field-format.ts";
import {
  type ByteRange,
  bytesIn,
  type Command,
  CommandReader,
  CommandType,
  rangeOf,
} from "../../record/command-format.ts";
import { bitOffset, RANGE_HEADER_BYTES, rangeOffset } from "../../record/strings/part-format.ts";
import { FLOAT_TEXT_BYTES_MAX } from "../../core/text/extended-float.ts";
import { viewOf } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { transactionIn } from "../../record/transaction-format.ts";

/** The longest text of an i64. */
const INTEGER_TEXT_BYTES_MAX = 20;
const EXPONENT = 0x65;
const LOWER_CASE = 0x20;

export interface Growth {
  /** Of keys and values. */
  readonly byteCount: number;
  readonly keyCount: number;
  /** The most bytes that one key adds. */
  readonly largestBytes: number;
}

export class WriteGrowth implements Growth {
  byteCount = 0;
  keyCount = 0;
  largestBytes = 0;
  /** Values of unknown size beside them. */
  copyCount = 0;

  /** Whether it makes anything larger. */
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

  #addCommand({ type, key, value: { bytes, start, end } }: Command): void {
    const keyBytes = key.end - key.start;
    switch (type) {
      case CommandType.put:
      case CommandType.conditionalPut:
      case CommandType.append:
        return this.#add(keyBytes, end - start);
      case CommandType.increment:
        return this.#add(keyBytes, INTEGER_TEXT_BYTES_MAX);
      case CommandType.incrementFloat:
        return this.#add(keyBytes, hasExponent(bytes, start, end) ? FLOAT_TEXT_BYTES_MAX : end - start);
      case CommandType.setRange: {
        const offset = rangeOffset(viewOf(bytes), start, end);
        const writtenBytes = end - start - RANGE_HEADER_BYTES;
        return writtenBytes > 0 ? this.#add(keyBytes, offset + writtenBytes) : undefined;
      }
      case CommandType.setBit: {
        const offset = bitOffset(viewOf(bytes), start, end);
        return offset < 0 ? undefined : this.#add(keyBytes, Math.floor(offset / 8) + 1);
      }
      case CommandType.rename:
        // Its value is there already.
        this.byteCount += end - start;
        return;
      case CommandType.bitField: {
        const operations = decodeBitFields(bytes.subarray(start, end)) ?? [];
        return this.#add(keyBytes, Math.max(0, ...operations.map(reachOf)));
      }
      case CommandType.combineBits:
      case CommandType.copy:
        this.copyCount += 1;
        return this.#add(type === CommandType.copy ? end - start : keyBytes, 0);
      case CommandType.transaction:
      case CommandType.delete:
      case CommandType.commit:
      case CommandType.rollback:
      case CommandType.expire:
      case CommandType.persist:
      case CommandType.noteExpiry:
      case CommandType.getDelete:
      case CommandType.getExpire:
      case CommandType.lockPart:
      case CommandType.stagePart:
      case CommandType.decideCommit:
      case CommandType.finishPart:
      case CommandType.resolveCommit:
      case CommandType.forgetCommit:
      case CommandType.fence:
      case CommandType.createBucket:
      case CommandType.dropBucket:
      case CommandType.renewBucket:
      case CommandType.fenceDone:
      case CommandType.openSession:
      case CommandType.closeSession:
      case CommandType.foundCluster:
      case CommandType.admitMember:
      case CommandType.retireMember:
      case CommandType.forgetMember:
      case CommandType.changeAccess:
      case CommandType.removeAccess:
      case CommandType.foundAccess:
      case CommandType.alterBucket:
      case CommandType.setLimits:
      case CommandType.pinMoment:
      case CommandType.renewPins:
      case CommandType.setBucket:
      case CommandType.changeSettings:
      case CommandType.reportBackup:
      case CommandType.setReplication:
        return;
      default:
        return unreachable(type);
    }
  }

  #add(keyBytes: number, valueBytes: number): void {
    this.byteCount += keyBytes + valueBytes;
    this.keyCount += 1;
    this.largestBytes = Math.max(this.largestBytes, keyBytes + valueBytes);
  }
}

/** For the operations of a transaction, and of the one that may be in it. */
const READERS = [new CommandReader(), new CommandReader()] as const;

/**
 * The command itself, or the writes of a transaction. Each is valid until the next, and only one walk runs at a time.
 */
export function* plainCommands(command: Command, depth = 0): Generator<Command> {
  if (command.type !== CommandType.transaction) return yield command;
  const transaction = transactionIn(bytesIn(command.value));
  const reader = READERS[depth];
  // An invalid transaction, or one at a deeper level, changes nothing.
  if (transaction instanceof EnvelopeError || reader === undefined) return;
  for (const operation of transaction.operations) {
    if (operation.kind === "read") continue;
    reader.readWhole(operation.command);
    yield* plainCommands(reader.command(), depth + 1);
  }
}

/** The key that a plain command writes. */
export function targetOf({ type, key, value }: Command): ByteRange {
  return type === CommandType.copy || type === CommandType.rename ? value : key;
}

/**
 * The keys whose values a plain command takes for its target. None if it is invalid, because it changes nothing then.
 */
export function sourcesOf({ type, key, value }: Command): readonly ByteRange[] {
  if (type === CommandType.copy || type === CommandType.rename) return [key];
  try {
    return type === CommandType.combineBits ? decodeCombinedBits(bytesIn(value)).keys.map(rangeOf) : [];
  } catch (cause) {
    if (cause instanceof EnvelopeError) return [];
    throw cause;
  }
}

/** As in 1e300, whose text is three hundred digits. */
function hasExponent(bytes: Uint8Array, start: number, end: number): boolean {
  for (let i = start; i < end; i++) if ((bytes[i]! | LOWER_CASE) === EXPONENT) return true;
  return false;
}
