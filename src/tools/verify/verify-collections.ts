/**
 * Follows the head of every collection to all its pages, in the tables of a shard that is not in use. A head and its
 * pages enter one memtable, so the tables are complete wherever they end.
 */
import { byteString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { isUserBucket, pageSpaceOf } from "../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { MAX_STAMP, stampMs, stampOf } from "../../core/stamp.ts";
import { keyLabel } from "../../core/text/shown-bytes.ts";
import { decodeHead, type Head } from "../../record/collections/head-format.ts";
import {
  childrenIn,
  contentOf,
  entriesIn,
  OWNER_PAGE,
  pageKey,
  revisionOf,
} from "../../record/collections/page-format.ts";
import { fenceKey } from "../../record/system/catalog-format.ts";
import { isCollection, isVisible, typeName, VersionKind } from "../../record/version.ts";
import type { Tree } from "../../engine/lsm/tree.ts";
import type { Check } from "./check.ts";

/** The first collections with a fault are named, and the others counted. */
const NAMED_MAX = 16;

type PageReader = (number: number) => Uint8Array | null;

export function verifyCollections(check: Check, directory: string, tree: Tree): void {
  const stored = (bucket: number, key: Uint8Array): Uint8Array | null => {
    const found = tree.find(bucket, key, 0, key.length, murmur3(key, 0, key.length, bucket), MAX_STAMP);
    return found === null || found.kind === VersionKind.tombstone ? null : found.value.slice();
  };
  const nowMs = stampMs(stampOf(tree.flushed));
  let faultCount = 0;
  using cursor = tree.cursor([], null);
  for (cursor.seek(SYSTEM_BUCKET + 1, EMPTY_BYTES); cursor.valid && isUserBucket(cursor.bucket); ) {
    const { bucket } = cursor;
    const isFenced = stored(SYSTEM_BUCKET, fenceKey(bucket)) !== null;
    for (const keys = cursor.newestKeys(bucket, EMPTY_BYTES, EMPTY_BYTES); keys.valid && !isFenced; keys.next()) {
      if (!isCollection(keys.kind) || !isVisible(keys.kind, keys.expiryMs, nowMs)) continue;
      const head = decodeHead(stored(bucket, keys.key)!);
      const page: PageReader = (number) => stored(pageSpaceOf(bucket), pageKey(head!.id, number));
      const fault = head === null ? "its head is invalid" : faultOf(head, byteString(keys.key), page);
      if (fault !== null && ++faultCount <= NAMED_MAX)
        check.damage(directory, `${typeName(keys.kind)} ${keyLabel(keys.key)} of bucket ${bucket}: ${fault}`);
    }
    cursor.seek(bucket + 1, EMPTY_BYTES);
  }
  if (faultCount > NAMED_MAX) check.damage(directory, `${faultCount - NAMED_MAX} more collections have faults`);
}

/** Null if the collection has all its pages. */
export function faultOf(head: Head, key: string, page: PageReader): string | null {
  if (head.id !== "" && contentOf(page(OWNER_PAGE) ?? EMPTY_BYTES) !== key)
    return "page 0 is missing, or names another key";
  for (const { root, height, count } of [head.first, head.second]) {
    let foundCount = 0;
    for (const open = [{ content: root, height }]; open.length > 0; ) {
      const { content, height } = open.pop()!;
      if (height === 0) foundCount += entriesIn(content).length;
      for (const number of height === 0 ? [] : childrenIn(content)) {
        const child = page(number);
        if (child === null) return `page ${number} is missing`;
        if (revisionOf(child) > head.revision) return `page ${number} is newer than the head`;
        open.push({ content: child, height: height - 1 });
      }
    }
    if (foundCount !== count) return `its pages have ${foundCount} entries instead of ${count}`;
  }
  return null;
}
