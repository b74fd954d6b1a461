/** Compares the entries of indexes in one replica with those that its values should have. */
import { byteString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { COMPANIONS, companionId, pageSpaceOf } from "../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { entriesOf, HAS_STALE, HAS_WIDE, HEAD_BYTES, isWide, partsOf } from "../../indexing/entry-format.ts";
import { HashDocument } from "../../indexing/hash-document.ts";
import { documentOf } from "../../indexing/json-document.ts";
import { bucketOfKey, decodeIndexes, liveIndexes, taskOf } from "../../indexing/upkeep-format.ts";
import { pageKey } from "../../record/collections/page-format.ts";
import { storedHash } from "../../record/collections/stored-hash.ts";
import { VersionKind } from "../../record/version.ts";
import type { ShardReader } from "../../shard/reads/shard-reader.ts";
import { entriesOf as rowsOf } from "./replica-state.ts";

/** Describes the first difference; null if there is none. All builds and removals must have ended. */
export function wrongEntry(reader: ShardReader): string | null {
  for (const [key, value] of rowsOf(reader, SYSTEM_BUCKET, null)) {
    const bucket = bucketOfKey(key);
    if (bucket === null) continue;
    const record = decodeIndexes(value);
    if (taskOf(record) !== null) return `the indexes of bucket ${bucket} are unfinished`;
    const parts = liveIndexes(record).flatMap(({ definition }) => partsOf(definition));
    const expected = new Set<string>();
    const pageAt = (id: string, number: number) =>
      reader.get(pageSpaceOf(bucket), pageKey(id, number), null)?.value ?? null;
    for (const { key, value, expiryMs, isHash } of versionsOf(reader, bucket)) {
      const hash = isHash ? new HashDocument(storedHash(VersionKind.hash, value, pageAt)!) : null;
      for (const part of parts) {
        for (const entry of entriesOf(part, { key, document: part.index.on === "hash" ? hash : documentOf(value) })) {
          expected.add(shown({ ...entry, expiryMs }));
          if (isWide(entry)) expected.add(shown({ key: part.head + HAS_WIDE, value: EMPTY_BYTES, expiryMs: 0 }));
        }
      }
    }
    // A mark outlives its cause.
    const isMark = (key: string): boolean =>
      [HAS_WIDE, HAS_STALE].includes(key[HEAD_BYTES]!) && parts.some(({ head }) => key.startsWith(head));
    for (const entry of versionsOf(reader, companionId(COMPANIONS.index, bucket)))
      if (!expected.delete(shown(entry)) && !isMark(entry.key))
        return `bucket ${bucket} has the stale entry ${shown(entry)}`;
    for (const entry of expected) return `bucket ${bucket} lacks the entry ${entry}`;
  }
  return null;
}

interface Row {
  readonly key: string;
  readonly value: Uint8Array;
  readonly expiryMs: number;
}

function* versionsOf(reader: ShardReader, bucket: number): Generator<Row & { readonly isHash: boolean }> {
  using walk = reader.iterate({ bucket, prefix: EMPTY_BYTES, low: EMPTY_BYTES, high: null }, null);
  for (walk.first(); walk.valid; walk.next()) {
    const isHash = walk.keyType === "hash";
    const value = isHash ? reader.get(bucket, walk.key, null)!.value : walk.value.slice();
    yield { key: byteString(walk.key), value, expiryMs: walk.expiryMs, isHash };
  }
}

function shown({ key, value, expiryMs }: Row): string {
  return `${JSON.stringify(key)}=${value.toHex()} until ${expiryMs}`;
}
