/**
 * The settings of a bucket that influence how commands are applied. Applying must not read the catalog, so every shard has them in
 * its own log and system bucket.
 *
 *   command setBucket    u32 bucket id, u32 revision of its catalog entry, u64 history ms, u64 changes ms
 *   key settings/<id>    the same, then two stamps (u32 high, u32 low): since when history, and changes, are complete
 *
 * Any thread.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { hasPrefix } from "../../core/prefix-index.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/whole-message.ts";
import { record, u32, u64, type ValueOf } from "../../core/bytes/message-fields.ts";
import { stampField } from "../../core/stamp-order.ts";
import type { Stamp } from "../../core/stamp.ts";

const PREFIX = "settings/";
const PREFIX_BYTES = utf8(PREFIX);
const CHOSEN = { bucket: u32, revision: u32, historyMs: u64, changesMs: u64 };
const STORED = record({ ...CHOSEN, historySince: stampField, changesSince: stampField });

export const SET_BUCKET = record(CHOSEN);

export interface BucketSettings extends ValueOf<typeof SET_BUCKET> {
  readonly historySince: Stamp;
  readonly changesSince: Stamp;
}

export function settingsKey(bucket: number): Uint8Array {
  return utf8(`${PREFIX}${bucket}`);
}

export function encodeSettings(settings: BucketSettings): Uint8Array {
  return encodeWhole(STORED, settings);
}

/** The settings in an entry of the system bucket; null for any other entry. */
export function settingsIn(key: Uint8Array, value: Uint8Array | null): BucketSettings | null {
  return value !== null && hasPrefix(key, PREFIX_BYTES) ? decodeWhole(STORED, value) : null;
}
