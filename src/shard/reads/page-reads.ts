/**
 * Answers the read `pages`, for a command on collections that runs away from the shard. The command runs here too,
 * without effect, to learn all pages that it needs. Shard thread.
 */
import { byteString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { owningBucket } from "../../core/companions.ts";
import { willCopy } from "../../core/read-meter.ts";
import type { ReadRequest } from "../../bridge/shard-protocol.ts";
import { callKeys, decodeCall, runCall } from "../../keys/collections/commands.ts";
import { type KeyVersion, type KeyVersions, storedCollection } from "../../keys/collections/versions.ts";
import { Refusal, TOO_LARGE } from "../../keys/key-context.ts";
import { collectionBytes } from "../../record/collections/head-format.ts";
import { isSeenPage, PAGE_KEY_BYTES, pageKey } from "../../record/collections/page-format.ts";
import { ALL_RULES, rangeOf } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { isCollection } from "../../record/version.ts";
import { storedPage } from "../collection-versions.ts";
import type { VersionStore } from "../store/version-store.ts";
import { announceLeaves } from "../announce/announce-keys.ts";

/** The answer ends with the page that reaches this size. */
const ANSWER_BYTES = 4 * 1024 * 1024;

type PagesRead = Extract<ReadRequest, { type: "pages" }>;

export function readPages(store: VersionStore, read: PagesRead, clockMs: number, valueBytesMax: number): Result {
  const bucket = owningBucket(read.bucket);
  const [name, id] = [byteString(read.key), byteString(read.id)];
  const version = collectionAt(store, bucket, read.key);
  const wholeBytes = version?.collection ? collectionBytes(version.collection.head) : 0;
  const pages = new Map<number, Uint8Array | null>();
  let byteCount = 0;
  const take = (number: number): Uint8Array | null => {
    const hasRoom = byteCount < ANSWER_BYTES;
    const page = hasRoom ? storedPage(store, bucket, id, number) : null;
    // An empty value says that a seen page is absent. Otherwise each consumer would cost a read of its own.
    const isUnseen = hasRoom && page === null && isSeenPage(number);
    byteCount += isUnseen ? PAGE_KEY_BYTES : (page?.length ?? 0);
    pages.set(number, isUnseen ? EMPTY_BYTES : page);
    // The command may need as many pages as an answer holds, or only a few.
    willCopy(page?.length ?? 0, Math.min(wholeBytes, ANSWER_BYTES));
    return page;
  };
  let isNeeded = false;
  take(read.number);
  const versions: KeyVersions = {
    clockMs,
    valueBytesMax,
    rules: ALL_RULES,
    // A STORE command has read its sources when its target needs an id, and building that would be wasted.
    nextSeed: () => (callKeys(rangeOf(read.call)).length > 1 ? abandon() : [0, 0, 0]),
    versionOf: (key) => (key === name ? version : null),
    stringOf: () => read.key,
    change: () => undefined,
    announceLeaves: (wanted, span) => announceLeaves(store, bucket, wanted, span),
    page: (_, wanted, number) => {
      if (wanted !== id) return null;
      if (!isNeeded && number === read.number) {
        // The requester has come this far, so it has the pages before.
        isNeeded = true;
        for (const earlier of pages.keys()) if (earlier !== number) pages.delete(earlier);
        byteCount = pages.get(number)?.length ?? 0;
      }
      const page = pages.get(number) ?? take(number);
      if (page === EMPTY_BYTES) return null;
      return page ?? (isNeeded ? null : storedPage(store, bucket, id, number));
    },
  };
  if (version !== null) runCall(versions, decodeCall(rangeOf(read.call)));
  // The requester's run depends on other keys, or on its own writes. Pages with neighbouring numbers are a guess.
  const aheadCount = isNeeded || isSeenPage(read.number) ? 0 : read.aheadCount;
  for (let i = 1; i <= aheadCount && byteCount < ANSWER_BYTES; i++) take(read.number + i);
  const entries = [...pages].flatMap(([number, page]) =>
    page === null ? [] : [{ key: pageKey(id, number), expiryMs: 0, value: page }],
  );
  return { kind: "entries", entries, isCut: false };
}

function abandon(): never {
  throw new Refusal(TOO_LARGE);
}

function collectionAt(store: VersionStore, bucket: number, key: Uint8Array): KeyVersion | null {
  if (!store.findKey(bucket, key) || !isCollection(store.kind)) return null;
  return { expiryMs: store.expiryMs, collection: storedCollection(store) };
}
