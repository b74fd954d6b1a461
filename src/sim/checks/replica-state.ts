/** The applied state of a replica, in a form that can be compared with that of another. */
import { byteString, EMPTY_BYTES, text } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { COMPANIONS, companionKindOf } from "../../core/companions.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../core/ids.ts";
import type { Stamp } from "../../core/stamp.ts";
import { HEAD_KEY } from "../../record/feed-format.ts";
import { FENCE_PREFIX } from "../../record/system/catalog-format.ts";
import type { ShardReader } from "../../shard/reads/shard-reader.ts";
import type { ReadPoint } from "../../shard/store/read-points.ts";

/** `bucket/key` → value. */
export type ReplicaState = ReadonlyMap<string, string>;

/** After all existing keys. */
const KEYS_END = Uint8Array.of(0xff);

/** The state at a stamp, without fenced buckets and with the client sessions. Throws HISTORY_GONE. */
export function replicaState(reader: ShardReader, stamp: Stamp, buckets: ReadonlySet<number>): ReplicaState {
  const at = reader.asOf(stamp);
  const state = new Map<string, string>();
  for (const [key, value] of entriesOf(reader, SYSTEM_BUCKET, at)) state.set(`system/${text(key)}`, value.toHex());
  for (const [key, value] of entriesOf(reader, SESSION_BUCKET, at)) state.set(`session/${key.toHex()}`, value.toHex());
  for (const bucket of [...buckets].sort((a, b) => a - b)) {
    const isInternal = bucket === SYSTEM_BUCKET || bucket === SESSION_BUCKET;
    if (isInternal || state.has(`system/${FENCE_PREFIX}${bucket}`)) continue;
    const shown = companionKindOf(bucket) === undefined ? text : (value: Uint8Array) => String(crc32(value));
    for (const [key, value] of entriesOf(reader, bucket, at)) state.set(`${bucket}/${byteString(key)}`, shown(value));
    // The tables may already have the head that the next command wrote ahead. The changes have their numbers anyway.
    if (companionKindOf(bucket) === COMPANIONS.feed) state.delete(`${bucket}/${byteString(HEAD_KEY)}`);
  }
  return state;
}

/** Without a read point, the entries of the present. */
export function entriesOf(reader: ShardReader, bucket: number, at: ReadPoint | null): [Uint8Array, Uint8Array][] {
  const entries: [Uint8Array, Uint8Array][] = [];
  using walk = reader.iterate({ bucket, prefix: EMPTY_BYTES, low: EMPTY_BYTES, high: KEYS_END }, at);
  for (walk.first(); walk.valid; walk.next()) entries.push([walk.key.slice(), walk.value.slice()]);
  return entries;
}
