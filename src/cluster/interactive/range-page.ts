/** One page of a scan inside a transaction: the entries of all shards at its moment, under its own writes. Main thread only. */
import { compareBytes } from "../../core/bytes/bytes.ts";
import { keyBounds } from "../../core/key-bounds.ts";
import type { EntriesResult, ScanEntry } from "../../record/result.ts";
import type { Steps } from "../commit/steps.ts";
import type { BucketRef } from "../api/request.ts";
import type { PastView } from "../moments/moments.ts";
import { askAll } from "./host.ts";
import type { PageQuery } from "./interactive.ts";
import type { ReadSet } from "./read-set.ts";
import type { WrittenKeys } from "./written-keys.ts";

const PAGE_ENTRIES_MAX = 512;
const PAGE_BYTES_MAX = 256 * 1024;

/** The keys of the bucket that the transaction may have changed. */
export interface OwnWrites {
  readonly keys: WrittenKeys;
  /** Null: the key is absent. */
  entryOf(key: Uint8Array): ScanEntry | null;
}

/** A page that is cut has at least one entry. Only the range up to its last entry counts as read. */
export function* rangePage(reads: ReadSet, bucket: BucketRef, query: PageQuery, own: OwnWrites): Steps<EntriesResult> {
  const view = yield* reads.view();
  const limit = Math.min(query.limit === 0 ? PAGE_ENTRIES_MAX : query.limit, PAGE_ENTRIES_MAX);
  // After a page that the transaction has deleted entirely, more of the kind may follow, so the next ones are full.
  for (let rest = { ...query, limit }, fetchCount = limit; ; fetchCount = PAGE_ENTRIES_MAX) {
    const { stored, frontier } = yield* storedEntries(view, bucket, { ...rest, limit: fetchCount });
    const { entries, last = frontier } = merged(upTo(rest, frontier), stored, own);
    const covered = upTo(rest, last);
    const isCovered = rangeTest(covered);
    reads.addRange(
      bucket.name,
      keyBounds(covered.prefix, covered.lower, covered.upper),
      stored.filter(({ key }) => isCovered(key)),
    );
    if (entries.length > 0 || last === null) return { kind: "entries", entries, isCut: last !== null };
    rest = { ...rest, [query.isReverse ? "upper" : "lower"]: { key: last, isInclusive: false } };
  }
}

/** All shards have given their keys up to the frontier; null: up to the end. */
function* storedEntries(
  view: PastView,
  bucket: BucketRef,
  query: PageQuery,
): Steps<{ stored: readonly ScanEntry[]; frontier: Uint8Array | null }> {
  const { shardCount } = view;
  const { limit, ...range } = query;
  const scan = {
    ...range,
    entriesMax: Math.ceil(limit / shardCount) + 8,
    bytesMax: Math.ceil(PAGE_BYTES_MAX / shardCount),
  };
  const stored: ScanEntry[] = [];
  const ends: Uint8Array[] = [];
  yield* askAll(
    shardCount,
    (waiter, shard) => view.scan(bucket, shard, scan, waiter, shard),
    (page) => {
      if (page.kind !== "entries") return;
      for (const entry of page.entries) stored.push({ ...entry, key: entry.key.slice(), value: entry.value.slice() });
      if (page.isCut) ends.push(stored.at(-1)!.key);
    },
  );
  return { stored, frontier: ends.sort(orderOf(query))[0] ?? null };
}

/** `last`: the key at which the page became full. */
function merged(
  query: PageQuery,
  stored: readonly ScanEntry[],
  own: OwnWrites,
): { entries: readonly ScanEntry[]; last?: Uint8Array } {
  const entries: ScanEntry[] = [];
  let byteCount = 0;
  for (const { key, entry = own.entryOf(key) } of inOrder(query, stored, own)) {
    if (entry === null) continue;
    entries.push(entry);
    byteCount += key.length + entry.value.length;
    if (entries.length === query.limit || byteCount >= PAGE_BYTES_MAX) return { entries, last: key };
  }
  return { entries };
}

/** A written key takes the place of the stored one, and has no entry yet. */
function* inOrder(
  query: PageQuery,
  stored: readonly ScanEntry[],
  own: OwnWrites,
): Generator<{ readonly key: Uint8Array; readonly entry?: ScanEntry }> {
  const isInside = rangeTest(query);
  const order = orderOf(query);
  const entries = stored.filter(({ key }) => isInside(key)).sort((a, b) => order(b.key, a.key));
  const { low, high } = keyBounds(query.prefix, query.lower, query.upper);
  for (const key of own.keys.between(low, high, query.isReverse)) {
    while (entries.length > 0 && order(entries.at(-1)!.key, key) <= 0) {
      const entry = entries.pop()!;
      if (order(entry.key, key) < 0) yield { key: entry.key, entry };
    }
    yield { key };
  }
  for (const entry of entries.reverse()) yield { key: entry.key, entry };
}

function upTo(query: PageQuery, key: Uint8Array | null): PageQuery {
  return key === null ? query : { ...query, [query.isReverse ? "lower" : "upper"]: { key, isInclusive: true } };
}

function rangeTest({ prefix, lower, upper }: PageQuery): (key: Uint8Array) => boolean {
  const { low, high } = keyBounds(prefix, lower, upper);
  return (key) => compareBytes(key, low) >= 0 && (high === null || compareBytes(key, high) < 0);
}

function orderOf({ isReverse }: PageQuery): (a: Uint8Array, b: Uint8Array) => number {
  return isReverse ? (a, b) => compareBytes(b, a) : compareBytes;
}
