/**
 * One page of a scan inside a transaction: the entries of all shards at its moment, under its own writes. Main thread
 * only.
 */
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { keyBounds } from "../../core/key-bounds.ts";
import { PageMerge } from "../../core/key-merge.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { EntriesResult, ScanEntry } from "../../record/result.ts";
import type { BucketRef, ShardScan } from "../api/request.ts";
import type { PastView } from "../moments/moments.ts";
import { askAll } from "./host.ts";
import type { PageQuery } from "./interactive.ts";
import type { ReadSet } from "./read-set.ts";
import type { Overlay } from "../../keys/overlay.ts";

const PAGE_ENTRIES_MAX = 512;
const PAGE_BYTES_MAX = 256 * 1024;

/** A page that is cut has at least one entry. Only the range up to its last entry counts as read. */
export function* rangePage(reads: ReadSet, bucket: BucketRef, query: PageQuery, own: Overlay): Waiting<EntriesResult> {
  const view = yield* reads.view();
  const { prefix, lower, upper, isReverse } = query;
  const limit = Math.min(query.limit || PAGE_ENTRIES_MAX, PAGE_ENTRIES_MAX);
  const merge = new PageMerge<ScanEntry>(view.shardCount, query);
  const whole = keyBounds(prefix, lower, upper);
  const written = own.writtenKeys(bucket.name, whole, isReverse);
  const entries: ScanEntry[] = [];
  /** The stored entries that were passed, and how many of them lie up to the last entry of the page. */
  const passed: ScanEntry[] = [];
  let [coveredCount, byteCount] = [0, 0];
  let stored: ScanEntry | undefined;
  let ownKey = written.next().value;
  while (entries.length < limit && byteCount < PAGE_BYTES_MAX) {
    if (stored === undefined && merge.isWaiting) {
      if (entries.length > 0) break;
      // If the transaction has deleted a whole page, more such pages may follow, so the next ones are read at full
      // size.
      yield* askShards(
        view,
        bucket,
        { ...query, limit: passed.length === 0 ? limit : PAGE_ENTRIES_MAX, account: reads.account },
        merge,
      );
      continue;
    }
    stored ??= merge.take();
    if (stored === undefined && ownKey === undefined) {
      reads.addRange(bucket.name, whole, passed);
      return { kind: "entries", entries, isCut: false };
    }
    // A written key takes the place of the stored one.
    const order =
      stored === undefined ? 1 : ownKey === undefined ? -1 : compareBytes(stored.key, ownKey) * (isReverse ? -1 : 1);
    const entry = order < 0 ? stored! : own.entryOf(bucket.name, ownKey!, query.keysOnly);
    if (order <= 0) passed.push({ ...stored!, value: EMPTY_BYTES });
    if (order <= 0) stored = undefined;
    if (order >= 0) ownKey = written.next().value;
    if (entry === null) continue;
    entries.push(entry);
    coveredCount = passed.length;
    byteCount += entry.key.length + entry.value.length;
  }
  const last = { key: entries.at(-1)!.key, isInclusive: true };
  const covered = isReverse ? keyBounds(prefix, last, upper) : keyBounds(prefix, lower, last);
  reads.addRange(bucket.name, covered, passed.slice(0, coveredCount));
  return { kind: "entries", entries, isCut: true };
}

function askShards(
  view: PastView,
  bucket: BucketRef,
  { limit, ...range }: PageQuery & Pick<ShardScan, "account">,
  merge: PageMerge<ScanEntry>,
): Waiting {
  const { shardCount } = view;
  const limits = { entriesMax: Math.ceil(limit / shardCount) + 8, bytesMax: Math.ceil(PAGE_BYTES_MAX / shardCount) };
  const wanted = merge.wanted();
  return askAll(
    wanted.length,
    (waiter, i) => view.scan(bucket, wanted[i]!.shard, { ...range, ...wanted[i]!.bounds, ...limits }, waiter, i),
    (page, i) => {
      const { entries = [], isCut = false } = page.kind === "entries" ? page : {};
      const owned = entries.map((entry) => ({ ...entry, key: entry.key.slice(), value: entry.value.slice() }));
      merge.give(wanted[i]!.shard, owned, isCut);
    },
  );
}
