/** Follows every head in a replica to its pages, and finds the pages that no head reaches. */
import { byteString, bytesOfString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { decodeHead, type Head } from "../../record/collections/head-format.ts";
import {
  childrenIn,
  contentOf,
  decodePageKey,
  entriesIn,
  isSeenPage,
  OWNER_PAGE,
  pageKey,
  revisionOf,
} from "../../record/collections/page-format.ts";
import { ARRIVAL, arrivalKey } from "../../record/system/arrival-format.ts";
import type { ShardReader } from "../../shard/reads/shard-reader.ts";

export interface Survey {
  /** Describes the first head that does not fit its pages. */
  fault: string | null;
  garbageCount: number;
  /** Of all heads, and of the pages that they reach with their stamps. */
  checksum: number;
}

/** Judges expiry by the last applied command. */
export function surveyPages(reader: ShardReader, buckets: readonly number[]): Survey {
  const survey: Survey = { fault: null, garbageCount: 0, checksum: 0 };
  const at = reader.asOf(reader.lastStamp);
  const walkOf = (bucket: number) => reader.iterate({ bucket, prefix: EMPTY_BYTES, low: EMPTY_BYTES, high: null }, at);
  for (const bucket of buckets) {
    // A replica that lags may be in the middle of a move, in which heads and pages arrive apart.
    const arrival = reader.get(SYSTEM_BUCKET, arrivalKey(bucket), at);
    if (arrival !== null && !decodeWhole(ARRIVAL, arrival.value)!.isOpen) continue;
    const pages = new Map<string, { readonly bytes: Uint8Array; readonly stampLow: number }>();
    using pageWalk = walkOf(pageSpaceOf(bucket));
    for (pageWalk.first(); pageWalk.valid; pageWalk.next())
      pages.set(byteString(pageWalk.key), { bytes: pageWalk.value.slice(), stampLow: pageWalk.stampLow });
    using keys = walkOf(bucket);
    for (keys.first(); keys.valid; keys.next()) {
      if (keys.keyType === undefined) continue;
      const { value, expiryMs } = reader.get(bucket, keys.key, at)!;
      const head = decodeHead(value)!;
      const sum = (bytes: Uint8Array, stampLow = 0): void => {
        if (expiryMs === 0) survey.checksum = crc32(bytes, (survey.checksum ^ stampLow) >>> 0);
      };
      sum(value);
      const fault = faultOf(byteString(keys.key), head, (number) => {
        const name = byteString(pageKey(head.id, number));
        const page = pages.get(name);
        if (pages.delete(name)) sum(page!.bytes, page!.stampLow);
        return page?.bytes;
      });
      for (const name of keys.keyType === "stream" ? pages.keys() : []) {
        const { id, number } = decodePageKey(bytesOfString(name));
        // A damaged replica may have skipped a seen page, so it is not summed.
        if (id === head.id && isSeenPage(number)) pages.delete(name);
      }
      if (fault !== null) survey.fault ??= `the ${keys.keyType} ${byteString(keys.key)} of bucket ${bucket} ${fault}`;
    }
    survey.garbageCount += pages.size;
  }
  return survey;
}

/** `take` returns each page only once. */
function faultOf(key: string, head: Head, take: (number: number) => Uint8Array | undefined): string | null {
  if (head.id !== "" && contentOf(take(OWNER_PAGE) ?? EMPTY_BYTES) !== key) return "is not the owner of its pages";
  for (const tree of [head.first, head.second]) {
    let pages = [tree.root];
    for (let height = tree.height; height > 0; height--) {
      const children = pages.flatMap(childrenIn).map(take);
      pages = children.filter((page) => page !== undefined);
      if (pages.length < children.length) return "lacks a page";
      if (pages.some((page) => revisionOf(page) > head.revision)) return "has a page of a later version";
    }
    const count = pages.reduce((sum, page) => sum + entriesIn(page).length, 0);
    if (count !== tree.count) return `has ${count} entries in its pages, and counts ${tree.count}`;
  }
  return null;
}
