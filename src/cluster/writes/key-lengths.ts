/**
 * The lengths of values in one bucket with a quota, for writes whose growth does not follow from the command: copies,
 * and writes that would exceed the quota unless their keys exist already. A length is read after all writes so far.
 * Later writes raise it, so it stays an upper bound until it is forgotten. Main thread only.
 */
import { byteString } from "../../core/bytes/bytes.ts";
import type { Clock } from "../../env/clock.ts";
import { writeRow } from "../../keys/command-table.ts";
import { plainCommands, rolesOf } from "../../keys/command-keys.ts";
import { type ByteRange, type Command, CommandType } from "../../record/command-format.ts";
import type { Done, Result } from "../../record/result.ts";
import { type Growth, WriteGrowth } from "./write-growth.ts";
import type { KeyRoles } from "../../keys/command.ts";
import { storesResult } from "./collection-growth.ts";

const KEPT_MS = 1_000;

/** Reads the metadata of a key after all writes so far. False if that is not possible now. */
export type LengthReader = (key: Uint8Array, done: Done) => boolean;

interface Length {
  /** An upper bound of the value's length. */
  bytesMax: number;
  /** The length that was read; null if the key was absent or could not be read. */
  foundBytes: number | null;
  /** Infinite while it is being read. */
  untilMs: number;
}

export interface SizedGrowth {
  /** The growth with every key counted as new. */
  readonly gross: Growth;
  /** The growth without the values that the write replaces, as far as they are known. */
  readonly net: Growth;
}

const GROWTH = new WriteGrowth();

export class KeyLengths {
  readonly #read: LengthReader;
  readonly #clock: Clock;
  readonly #valueBytesMax: () => number;
  /** Oldest first. */
  readonly #lengths = new Map<string, Length>();

  constructor(read: LengthReader, clock: Clock, valueBytesMax: () => number) {
    this.#read = read;
    this.#clock = clock;
    this.#valueBytesMax = valueBytesMax;
  }

  /** Removes old lengths. True if any is left. */
  sweep(): boolean {
    for (const [name, { untilMs }] of this.#lengths) {
      if (untilMs > this.#clock.monotonicMs()) return true;
      this.#lengths.delete(name);
    }
    return false;
  }

  /** Whether the lengths of the command's sources, and optionally its targets, are known. Reads the missing ones. */
  hasAll(command: Command, withTargets: boolean): boolean {
    this.sweep();
    let hasAll = true;
    for (const one of plainCommands(command)) {
      const { target, sources } = rolesIn(one);
      for (const key of withTargets ? [...sources, target] : sources) {
        const length = this.#lengths.get(nameOf(key)) ?? this.#ask(key);
        hasAll &&= length.untilMs !== Number.POSITIVE_INFINITY;
      }
    }
    return hasAll;
  }

  /**
   * The growth of the command. With `isAdmitted`, its writes also update the known lengths. A source of unknown length
   * counts as the longest value.
   */
  growthOf(command: Command, isAdmitted: boolean): SizedGrowth {
    const written = new Map<string, number>();
    const lengthOf = (name: string): number | undefined => written.get(name) ?? this.#lengths.get(name)?.bytesMax;
    /** By key: the bytes that `net` has counted or credited for it. */
    const covered = new Map<string, number>();
    const gross = { byteCount: 0, keyCount: 0, largestBytes: 0 };
    const net = { ...gross };
    for (const one of plainCommands(command)) {
      const { byteCount, keyCount, copyCount, isAny } = GROWTH.of(one);
      if (!isAny) continue;
      const { target, sources } = rolesIn(one);
      const [name, growth] = [nameOf(target), writeRow(one.type)?.growth];
      const lengths = sources.map((key) => lengthOf(nameOf(key)) ?? this.#valueBytesMax());
      const copied = storesResult(one)
        ? Math.min(
            this.#valueBytesMax(),
            lengths.reduce((sum, length) => sum + length, 0),
          )
        : lengths.reduce((most, length) => Math.max(most, length), 0);
      const [added, before] = [byteCount + (copyCount > 0 ? copied : 0), lengthOf(name)];
      const found = this.#lengths.get(name)?.foundBytes ?? null;
      const held = covered.get(name) ?? (found === null ? null : name.length + found);
      const after = growth === "appends" ? (held ?? 0) + added : Math.max(held ?? 0, added);
      covered.set(name, after);
      add(gross, added, keyCount);
      add(net, after - (held ?? 0), held === null ? keyCount : 0);
      if (before === undefined) continue;
      const valueBytes = Math.max(copied, byteCount - name.length);
      if (growth === "appends") written.set(name, before + valueBytes);
      else written.set(name, growth === "sets" ? valueBytes : Math.max(before, valueBytes));
    }
    if (isAdmitted) for (const [name, bytesMax] of written) this.#lengths.get(name)!.bytesMax = bytesMax;
    return { gross, net };
  }

  /** A transaction over several shards may lengthen the key's value. */
  lengthen(key: Uint8Array, byteCount: number): void {
    const length = this.#lengths.size === 0 ? undefined : this.#lengths.get(byteString(key));
    if (length !== undefined) length.bytesMax += byteCount;
  }

  #ask(key: ByteRange): Length {
    const length: Length = { bytesMax: 0, foundBytes: null, untilMs: Number.POSITIVE_INFINITY };
    this.#lengths.set(nameOf(key), length);
    const take = (result: Result | null): void => {
      length.foundBytes = result?.kind === "version" ? result.valueBytes : null;
      length.bytesMax += length.foundBytes ?? (result?.kind === "nil" ? 0 : this.#valueBytesMax());
      length.untilMs = this.#clock.monotonicMs() + KEPT_MS;
    };
    if (!this.#read(key.bytes.slice(key.start, key.end), take)) take(null);
    return length;
  }
}

/** The first key of a command on collections need not be its target, so every key counts as a source. */
function rolesIn(command: Command): KeyRoles {
  if (command.type !== CommandType.combineCollections) return rolesOf(command);
  const { target, sources } = rolesOf(command);
  return { target, sources: storesResult(command) ? [target, ...sources] : [] };
}

function add(growth: { -readonly [Name in keyof Growth]: number }, byteCount: number, keyCount: number): void {
  growth.byteCount += byteCount;
  growth.keyCount += keyCount;
  growth.largestBytes = Math.max(growth.largestBytes, byteCount);
}

function nameOf({ bytes, start, end }: ByteRange): string {
  return byteString(bytes, start, end);
}
