/**
 * The absent keys that clients watch in one shard. A replica cannot detect that such a key was created and removed
 * again, because compactions drop tombstones. The leader can: it forgets a watched key when it proposes a write that
 * may create it, and refuses a transaction that depends on a forgotten key. None of this is in the log.
 *
 * A key is identified by the hash of its bucket and bytes. If two keys have the same hash, or if too many are watched,
 * a transaction may be refused without need, and its client repeats it. Main thread only.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { writeRow } from "../../keys/command-table.ts";
import { plainCommands, rolesOf } from "../../keys/command-keys.ts";
import { bytesIn, type Command, CommandType, MODIFIER_XX } from "../../record/command-format.ts";
import { errorResult } from "../../record/result.ts";
import { type EncodedTransaction, hasMarks, transactionIn } from "../../record/transaction-format.ts";
import type { Catalog } from "../catalog/catalog.ts";

/** About 8 MB. Beyond this the oldest key is forgotten. */
const KEYS_MAX = 65_536;
/** Keys of clients that disconnect or do not continue stay until this age; each costs every write a look-up. */
const WATCH_MS_MAX = 600_000;
/** The marks of a term begin at its number times this, so that different leaders never give the same mark. */
const MARKS_PER_TERM = 2n ** 32n;
/** Within a term, each shard begins elsewhere, because a move brings a mark to another shard. */
const MARKS_PER_SHARD = 2n ** 22n;

export const WATCHED_CHANGED = errorResult("CONFLICT", "a watched key has changed; nothing was done");
/** The most emptied buckets that are remembered. Each costs every write a look-up. */
const EMPTIED_MAX = 4;

interface WatchedKey {
  readonly bucket: number;
  readonly mark: bigint;
  readonly watcherCount: number;
  readonly sinceMs: number;
}

export class WatchedKeys {
  /** By hash; the key that was watched last is at the end. */
  readonly #keys = new Map<number, WatchedKey>();
  /**
   * Former ids of emptied buckets. Their absent keys stay watched, but in any bucket, because the new id is not known
   * here.
   */
  #emptied: readonly number[] = [];
  readonly #catalog: Pick<Catalog, "isSameBucket"> | undefined;
  readonly #shard: number;
  #term = 0;
  #nextMark = 0n;

  constructor(catalog?: Pick<Catalog, "isSameBucket">, shard = 0) {
    this.#shard = shard;
    this.#catalog = catalog;
  }

  /** Whether any key is watched. Otherwise writes need no check. */
  get any(): boolean {
    return this.#keys.size > 0;
  }

  /** Watches a key from now on. Returns its mark, which is valid until a write may create the key. */
  watch(term: number, bucket: number, key: Uint8Array, nowMs: number): bigint {
    if (term !== this.#term) this.#begin(term);
    if (!this.any) this.#emptied = [];
    const hash = murmur3(key, 0, key.length, bucket);
    const known = this.#keys.get(hash);
    const mark = known?.mark ?? this.#nextMark++;
    this.#keys.delete(hash);
    const [oldest] = this.#keys.size >= KEYS_MAX ? this.#keys.keys() : [];
    if (oldest !== undefined) this.#keys.delete(oldest);
    this.#keys.set(hash, { bucket, mark, watcherCount: (known?.watcherCount ?? 0) + 1, sinceMs: nowMs });
    return mark;
  }

  /** One client does not watch the key any more. */
  release(bucket: number, key: Uint8Array): void {
    const hash = murmur3(key, 0, key.length, bucket);
    const known = this.#keys.get(hash);
    if (known === undefined) return;
    if (known.watcherCount === 1) this.#keys.delete(hash);
    else this.#keys.set(hash, { ...known, watcherCount: known.watcherCount - 1 });
  }

  hasMark(term: number, bucket: number, key: Uint8Array, mark: bigint): boolean {
    const isMarkedIn = (id: number): boolean => this.#keys.get(murmur3(key, 0, key.length, id))?.mark === mark;
    return (
      term === this.#term &&
      (isMarkedIn(bucket) || this.#emptied.some((id) => isMarkedIn(id) && this.#catalog?.isSameBucket(id, bucket)))
    );
  }

  /** The bucket is being dropped or emptied. The latter does not change its absent keys. */
  emptied(bucket: number): void {
    if (this.#emptied.includes(bucket) || !this.#keys.values().some((key) => key.bucket === bucket)) return;
    this.#emptied = [...this.#emptied, bucket].slice(-EMPTIED_MAX);
  }

  /** Whether a write may be proposed. If so, the keys that it may create are forgotten. */
  admits(term: number, command: Command): boolean {
    const { type, bucket, value } = command;
    if (type === CommandType.transaction && hasMarks(bytesIn(value))) {
      const transaction = transactionIn(bytesIn(value));
      // An invalid transaction changes nothing.
      if (!(transaction instanceof EnvelopeError || this.#isUntouched(term, bucket, transaction))) return false;
    }
    if (!this.any) return true;
    let absent: ReadonlySet<string> | undefined;
    for (const one of plainCommands(command)) {
      // Scripts commit only the last state of a key. If they delete one that was absent, they have created it before.
      if (type === CommandType.transaction && one.type === CommandType.delete) {
        absent ??= absentKeys(bytesIn(value));
        if (!absent.has(byteString(bytesIn(one.key)))) continue;
      } else if (!mayCreate(one)) continue;
      const { bytes, start, end } = rolesOf(one).target;
      this.forget(bucket, bytes, start, end);
    }
    return true;
  }

  /** Forgets the keys that have been watched for too long. */
  tick(nowMs: number): void {
    for (const [hash, { sinceMs }] of this.#keys) {
      if (sinceMs > nowMs - WATCH_MS_MAX) return;
      this.#keys.delete(hash);
    }
  }

  #begin(term: number): void {
    this.#keys.clear();
    this.#term = term;
    this.#nextMark = BigInt(term) * MARKS_PER_TERM + ((BigInt(this.#shard) * MARKS_PER_SHARD) % MARKS_PER_TERM);
  }

  /** Whether all marks of a transaction are valid. Its client does not watch these keys any more. */
  #isUntouched(term: number, bucket: number, { conditions }: EncodedTransaction): boolean {
    let isUntouched = true;
    for (const condition of conditions) {
      if (condition.kind !== "untouched") continue;
      const { key, mark } = condition;
      if (this.hasMark(term, bucket, key, mark)) this.release(bucket, key);
      else isUntouched = false;
    }
    return isUntouched;
  }

  /** Forgets a key, because a write may create it. */
  forget(bucket: number, bytes: Uint8Array, start: number, end: number): void {
    this.#keys.delete(murmur3(bytes, start, end, bucket));
    for (const id of this.#emptied) this.#keys.delete(murmur3(bytes, start, end, id));
  }
}

/** The keys that must be absent for a transaction to commit. */
function absentKeys(encoded: Uint8Array): ReadonlySet<string> {
  const transaction = transactionIn(encoded);
  const conditions = transaction instanceof EnvelopeError ? [] : transaction.conditions;
  return new Set(conditions.filter(({ kind }) => kind === "absent").map(({ key }) => byteString(key)));
}

/** Whether a command may create an absent key. */
function mayCreate({ type, modifiers, value }: Command): boolean {
  const growth = writeRow(type)?.growth ?? "none";
  if (type === CommandType.putIfEqual) return false;
  if (growth === "maySet") return (modifiers & MODIFIER_XX) === 0;
  return typeof growth === "function" ? growth(value) >= 0 : growth !== "none";
}
