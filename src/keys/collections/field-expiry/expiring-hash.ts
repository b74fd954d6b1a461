/**
 * A hash whose fields may expire, as one command sees it (record/collections/field-expiry-format.ts). An expired field
 * is absent for every method, although it stays in the trees until a command that changes the hash removes it. The
 * constants here decide the stored pages. Any thread.
 */
import type { Random } from "../../../core/random.ts";
import {
  decodeHashTimes,
  decodeTime,
  decodeTimeKey,
  encodeHashTimes,
  encodeTime,
  fieldKey,
  timeKey,
} from "../../../record/collections/field-expiry-format.ts";
import { type Entry, encodeEntry, encodePage } from "../../../record/collections/page-format.ts";
import { VersionKind } from "../../../record/version.ts";
import type { PageStore } from "../balance.ts";
import type { Collection } from "../collection.ts";
import { type EntryList, EntryListBuilder, type Shown } from "../../../record/collections/entry-list.ts";
import type { Keyspace } from "../keyspace.ts";
import type { BTree, Members } from "../tree.ts";

/** A command removes this many expired fields for each field that it changes, so they cannot pile up under writes. */
const SWEPT_PER_FIELD = 2;
const SAMPLE_TRIES = 8;

/** The fields of a hash, with or without expiries. `set` removes the expiry of its field. */
export type Fields = Members & Pick<BTree, "set" | "delete" | "listAll">;

/** The plain tree unless a field has an expiry. Call `finishChange` after a change. */
export function fieldsOf(keys: Keyspace, key: string, collection: Collection): Fields {
  return collection.hasExpiringFields ? new ExpiringHash(keys, key, collection) : collection.first;
}

export function finishChange(fields: Fields): void {
  if (fields instanceof ExpiringHash) fields.finish();
}

/** Null if the key is absent. Refuses other types. */
export function findExpiringHash(keys: Keyspace, key: string): ExpiringHash | null {
  const collection = keys.find(key, VersionKind.hash);
  return collection && new ExpiringHash(keys, key, collection);
}

export function openExpiringHash(keys: Keyspace, key: string): ExpiringHash {
  return new ExpiringHash(keys, key, keys.open(key, VersionKind.hash));
}

export class ExpiringHash implements Fields {
  readonly #keys: Keyspace;
  readonly #key: string;
  readonly #collection: Collection;
  readonly #values: BTree;
  readonly #times: BTree;
  readonly #nowMs: number;
  readonly #keyMs: number;
  readonly #mayHaveExpired: boolean;
  #changedCount = 0;

  constructor(keys: Keyspace, key: string, collection: Collection) {
    const times = collection.hasExpiringFields ? decodeHashTimes(collection.meta) : null;
    this.#keys = keys;
    this.#key = key;
    this.#collection = collection;
    this.#values = collection.first;
    this.#times = collection.second;
    this.#nowMs = keys.nowMs;
    this.#keyMs = times?.keyMs ?? keys.expiryOf(key);
    this.#mayHaveExpired = times !== null && times.firstMs <= this.#nowMs;
  }

  get count(): number {
    return this.#values.count - this.expiredCount;
  }

  /** The fields that have expired and are still stored. */
  get expiredCount(): number {
    return this.#mayHaveExpired ? this.#times.rankOf(timeKey(this.#nowMs + 1, "")) : 0;
  }

  get byteCount(): number {
    return this.#values.byteCount;
  }

  get pages(): PageStore {
    return this.#values.pages;
  }

  get(field: string): string | null {
    return this.#hasExpired(field) ? null : this.#values.get(field);
  }

  /** Null if the field is absent, and 0 if it does not expire. */
  expiryOf(field: string): number | null {
    const ms = this.#storedExpiry(field);
    if (ms !== 0) return ms > this.#nowMs ? ms : null;
    return this.#values.get(field) === null ? null : 0;
  }

  entries(): Entry[] {
    const expired = new Set(this.#times.slice(0, this.expiredCount).map(({ key }) => decodeTimeKey(key).field));
    return this.#values.entries().filter(({ key }) => !expired.has(key));
  }

  listAll(shown: Shown): EntryList {
    if (!this.#mayHaveExpired) return this.#values.listAll(shown);
    const living = this.entries().map(({ key, value }) => encodeEntry(key, value));
    return new EntryListBuilder(shown).add(encodePage(living.join("")), 0, living.length).finish();
  }

  *parts(): Generator<readonly Entry[], void> {
    for (const part of this.#values.parts()) yield this.#living(part);
  }

  scan(cursor: number, count: number): ReturnType<BTree["scan"]> {
    const page = this.#values.scan(cursor, count);
    return { cursor: page.cursor, entries: this.#living(page.entries) };
  }

  /** `count` must not be 0. If most fields have expired, it takes one from the next leaf that has a living field. */
  sample(random: Random): Entry {
    for (let i = 0; i < SAMPLE_TRIES; i++) {
      const entry = this.#values.sample(random);
      if (!this.#hasExpired(entry.key)) return entry;
    }
    for (let cursor = random.u32(), endCount = 0; endCount < 2; ) {
      const page = this.scan(cursor, 1);
      if (page.entries.length > 0) return random.pick(page.entries);
      cursor = page.cursor;
      if (cursor === 0) endCount += 1;
    }
    throw new RangeError("the trees of the hash disagree");
  }

  /** Returns the previous value, or null if the field is new. */
  set(field: string, value: string): string | null {
    const hadExpired = this.#hasExpired(field);
    this.#setTime(field, 0);
    const previous = this.#values.set(field, value);
    return hadExpired ? null : previous;
  }

  /** Like `set`, but a field that is present keeps its expiry. */
  update(field: string, value: string): void {
    if (this.#hasExpired(field)) this.#setTime(field, 0);
    this.#values.set(field, value);
  }

  delete(field: string): string | null {
    if (this.#hasExpired(field)) return null;
    this.#setTime(field, 0);
    return this.#values.delete(field);
  }

  /** For a field that is present. 0 removes its expiry, and a time that has passed removes the field. */
  expire(field: string, ms: number): void {
    if (ms !== 0 && ms <= this.#nowMs) this.delete(field);
    else this.#setTime(field, ms);
  }

  /** Ends a command that has changed the hash. It removes up to `sweptMax` expired fields, and updates the head. */
  finish(sweptMax = SWEPT_PER_FIELD * this.#changedCount): void {
    this.#sweep(Math.min(sweptMax, this.expiredCount));
    const collection = this.#collection;
    const expiringCount = this.#times.count / 2;
    collection.meta = "";
    if (expiringCount > 0) {
      const firstMs = this.#timeAt(0);
      const lastMs = expiringCount === this.#values.count ? this.#timeAt(expiringCount - 1) : 0;
      if (lastMs !== 0 && lastMs <= this.#nowMs) return void this.#keys.remove(this.#key);
      collection.meta = encodeHashTimes({ keyMs: this.#keyMs, firstMs, lastMs });
      // The collector finds a hash by its page 0. If all fields expire together, the version expires instead.
      if (firstMs !== lastMs && collection.id === "") collection.allocate();
    }
    this.#keys.setExpiry(this.#key, this.#keyMs);
  }

  #sweep(count: number): void {
    let sweptCount = 0;
    for (; sweptCount < count && this.#keys.hasSpareRoom; sweptCount++) {
      const { field } = decodeTimeKey(this.#times.removeAt(0).key);
      this.#times.delete(fieldKey(field));
      this.#values.delete(field);
    }
    if (sweptCount > 0) this.#keys.notify(this.#key, "hexpired");
  }

  #setTime(field: string, ms: number): void {
    const key = fieldKey(field);
    const previous = ms === 0 ? this.#times.delete(key) : this.#times.set(key, encodeTime(ms));
    const previousMs = previous === null ? 0 : decodeTime(previous);
    this.#changedCount += 1;
    if (previousMs === ms) return;
    if (previousMs !== 0) this.#times.delete(timeKey(previousMs, field));
    if (ms !== 0) this.#times.set(timeKey(ms, field), "");
  }

  #timeAt(rank: number): number {
    return decodeTimeKey(this.#times.at(rank).key).ms;
  }

  #storedExpiry(field: string): number {
    const time = this.#times.get(fieldKey(field));
    return time === null ? 0 : decodeTime(time);
  }

  #hasExpired(field: string): boolean {
    const ms = this.#mayHaveExpired ? this.#storedExpiry(field) : 0;
    return ms !== 0 && ms <= this.#nowMs;
  }

  #living(entries: readonly Entry[]): Entry[] {
    return entries.filter(({ key }) => !this.#hasExpired(key));
  }
}
