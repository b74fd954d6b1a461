/** Answers a read of one key that has found a collection, in a memtable or in a shard. Any thread. */
import { assert } from "../../core/assert.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { withScratch } from "../../core/bytes/slab-bytes.ts";
import { isCall } from "../../record/collections/call-format.ts";
import { collectionBytes, FIXED_BYTES } from "../../record/collections/head-format.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { CollectionKind, FoundVersion } from "../../record/version.ts";
import { WRONG_TYPE } from "../key-context.ts";
import { type Call, decodeCall, runCall } from "./commands.ts";
import { type KeyVersion, type KeyVersions, storedCollection } from "./versions.ts";

/** Where the pages of the key's bucket are read. */
export type PageReader = Pick<KeyVersions, "clockMs" | "valueBytesMax" | "page">;

interface KeyRead {
  readonly metadataOnly: boolean;
  readonly isStamped?: boolean | undefined;
  readonly query?: Uint8Array | undefined;
}

export type Found = Omit<FoundVersion, "origin" | "value">;

/** Makes the random members of two reads differ. */
let readCount = 0;

/** Only a stamped read gets the head, and a plain one is refused. The result owns its bytes. */
export function readCollection(found: Found, { metadataOnly, isStamped, query }: KeyRead, pages: PageReader): Result {
  if (!isCall(query)) return metadataOnly || isStamped ? describe(found, metadataOnly, isStamped === true) : WRONG_TYPE;
  return withScratch(() => {
    const version = { expiryMs: found.expiryMs, collection: storedCollection(found) };
    return readOneKey(version, EMPTY_BYTES, decodeCall(rangeOf(query)), pages);
  });
}

/** The version of a collection, with its type and whole size. The metadata include the start of its head. */
export function describe(found: Found, metadataOnly: boolean, isStamped = true): Result {
  const { kind, stampHigh, stampLow, expiryMs, valueBytes: bytes, valueStart, valueEnd } = found;
  const value = bytes.slice(valueStart, metadataOnly ? valueStart + FIXED_BYTES : valueEnd);
  const version = { type: kind as CollectionKind, valueBytes: collectionBytes(bytes, valueStart), expiryMs, value };
  return isStamped ? { kind: "stamped", stampHigh, stampLow, ...version } : { kind: "version", ...version };
}

/** Runs a reading command on an absent key or a string, which the read has brought instead of a reply. */
export function readWithoutCollection(value: Uint8Array | null, call: Call | null, valueBytesMax: number): Result {
  const version = value === null ? null : { expiryMs: 0, collection: null };
  return readOneKey(version, value ?? EMPTY_BYTES, call, { clockMs: 0, valueBytesMax, page: () => null });
}

function readOneKey(version: KeyVersion | null, string: Uint8Array, call: Call | null, pages: PageReader): Result {
  const versions: KeyVersions = {
    clockMs: pages.clockMs,
    valueBytesMax: pages.valueBytesMax,
    allowsBulk: false,
    page: (key, id, number) => pages.page(key, id, number),
    nextSeed: () => [0, pages.clockMs, readCount++],
    versionOf: () => version,
    stringOf: () => string,
    change: () => assert(false, "a read changes nothing"),
  };
  return runCall(versions, call);
}
