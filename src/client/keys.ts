/** Converts keys, names, times and conditions of a caller to their form on the wire. */
import { text } from "../core/bytes/bytes.ts";
import type { BinaryReadMode, Condition as WireCondition, Expiry as WireExpiry } from "../wire/binary-messages.ts";
import { checkedBytes, encodeText } from "./codec.ts";
import type { Condition, Expiry, Key, ReadMode, Version } from "./database.ts";
import { InvalidArgumentError } from "./errors.ts";
import { warnIfUndefined } from "./known-options.ts";
import type { Values } from "./values.ts";

export function keyBytes(key: Key): Uint8Array {
  return typeof key === "string" ? encodeText(key) : checkedBytes(key);
}

/** Returns a copy that the program cannot change. It is never a Buffer, whose `slice` does not copy. */
export function copiedKey(key: Key): Uint8Array {
  return typeof key === "string" ? encodeText(key) : new Uint8Array(checkedBytes(key));
}

/** For display only: invalid UTF-8 is replaced. */
export function keyText(key: Uint8Array): string {
  return text(key);
}

const MODES: ReadonlySet<unknown> = new Set<ReadMode>(["linearizable", "lease", "follower"]);

export function wireMode(mode: ReadMode): { readonly mode: BinaryReadMode; readonly staleMs: number } {
  if (typeof mode !== "object" || mode === null) {
    if (MODES.has(mode)) return { mode, staleMs: 0 };
    throw new InvalidArgumentError(`read is linearizable, lease, follower or { stale: ms }, not ${String(mode)}`);
  }
  return { mode: "stale", staleMs: milliseconds(mode.stale, "stale") };
}

export function wireExpiry({ ttlMs, expiresAt, keepTtl }: Expiry): WireExpiry {
  const count = Number(ttlMs !== undefined) + Number(expiresAt !== undefined) + Number(keepTtl !== undefined);
  if (count > 1) throw new InvalidArgumentError("one of ttlMs, expiresAt and keepTtl, not several");
  if (ttlMs !== undefined) return { kind: "ttl", ms: milliseconds(ttlMs, "ttlMs") };
  if (expiresAt !== undefined) return { kind: "at", ms: instant(expiresAt) };
  return keepTtl === undefined ? { kind: "none" } : { kind: "keep" };
}

/** The new expiry of an existing key. */
export function wireEnd(when: number | Date): WireExpiry {
  return typeof when === "object"
    ? { kind: "at", ms: instant(when) }
    : { kind: "ttl", ms: milliseconds(when, "ttlMs") };
}

export function wireCondition<T>(condition: Condition<T>, values: Values<T>): WireCondition {
  const { ifAbsent, ifPresent, ifVersion } = condition;
  // An undefined `ifValue` counts as not given, because JSON has no undefined.
  const isValue = condition.ifValue !== undefined;
  const count =
    Number(ifAbsent === true) + Number(ifPresent === true) + Number(ifVersion !== undefined) + Number(isValue);
  if (count > 1) throw new InvalidArgumentError("one of ifAbsent, ifPresent, ifVersion and ifValue, not several");
  if (count === 0) warnIfUndefined(condition);
  if (ifAbsent === true || ifVersion === null) return { kind: "absent" };
  if (ifPresent === true) return { kind: "present" };
  if (ifVersion !== undefined) return { kind: "version", version: checkedVersion(ifVersion) };
  return condition.ifValue === undefined
    ? { kind: "always" }
    : { kind: "value", value: values.encodeUnchecked(condition.ifValue) };
}

/** Checks an increment. */
export function integer(value: number | bigint): bigint {
  if (typeof value !== "bigint" && !Number.isSafeInteger(value)) {
    throw new InvalidArgumentError("what is added is a whole number, a bigint if it is large");
  }
  const whole = BigInt(value);
  if (BigInt.asIntN(64, whole) === whole) return whole;
  throw new InvalidArgumentError(`${whole} does not fit into 64 bits`);
}

function checkedVersion(version: Version): Version {
  if (typeof version === "bigint" && BigInt.asUintN(64, version) === version) return version;
  throw new InvalidArgumentError("ifVersion is a version as `getVersioned` gives it, a bigint");
}

/** Checks that a list is an array. A string can be iterated too, but a caller never means its characters. */
export function checkedList<T>(list: readonly T[], what: string): readonly T[] {
  if (Array.isArray(list)) return list;
  throw new InvalidArgumentError(`${what} are an array, not ${typeof list}`);
}

export function checkedEntries<Entries extends Iterable<unknown>>(entries: Entries): Entries {
  if (typeof entries?.[Symbol.iterator] === "function") return entries;
  throw new InvalidArgumentError("entries are an array, a Map or another iterable of [key, value]");
}

export function checkedEntry<T>(entry: readonly [Key, T]): readonly [Key, T] {
  if (Array.isArray(entry)) return entry;
  throw new InvalidArgumentError("an entry is [key, value]");
}

/** Returns a sum in the type of the increment. A number may be rounded, because the increment has been executed. */
export function sumLike(by: number | bigint, sum: bigint): number | bigint {
  return typeof by === "bigint" ? sum : Number(sum);
}

/** Converts milliseconds since 1970 to a date; 0 means never. */
export function dateOf(expiryMs: number): Date | null {
  return expiryMs === 0 ? null : new Date(expiryMs);
}

function milliseconds(value: number, name: string): number {
  if (!Number.isSafeInteger(value) || value < 1) throw new InvalidArgumentError(`${name} is a whole number from 1`);
  return value;
}

function instant(date: Date): number {
  // Also accept a Date of another realm.
  const ms = typeof date?.getTime === "function" ? date.getTime() : Number.NaN;
  if (!Number.isSafeInteger(ms) || ms < 1) throw new InvalidArgumentError("a Date after 1970 is needed");
  return ms;
}
