/**
 * The settings of a bucket that influence how commands are applied. Applying must not read the catalog, so every shard
 * has them in its own log and system bucket.
 *
 *   command setBucket    u32 bucket id, u32 revision of its catalog entry, u64 history ms, u64 changes ms, more
 *   key settings/<id>    the same, with two stamps (u32 high, u32 low) before `more`: since when the history, and the
 *                        changes, are complete
 *
 * `more` is a MessagePack map of the other settings that are copied to shards and set. It has no bytes if there are
 * none. In the command it also has the definitions of indexes, which
 * the shard stores apart (indexing/upkeep-format.ts). Any thread.
 */
import { encode } from "@msgpack/msgpack";
import { type BucketSettings, isSet, settingsWhere } from "../../core/bucket-settings.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import {
  decodeWhole,
  encodeWhole,
  type Field,
  record,
  rest,
  u32,
  u64,
  type ValueOf,
} from "../../core/bytes/message-fields.ts";
import { hasPrefix } from "../../core/prefix-index.ts";
import { type Stamp, stampField } from "../../core/stamp.ts";
import type { IndexDefinition } from "../../indexing/definition.ts";
import { decodePack } from "../decode-pack.ts";
import type { BucketSchema } from "./schema-format.ts";

/** Lets a check of one shard's files find and name its ledgers without the catalog. */
interface LedgerPlace {
  readonly name: string;
  readonly shard: number | null;
}

type More = Partial<BucketSettings> & {
  readonly ledger?: LedgerPlace;
  readonly indexes?: readonly IndexDefinition[];
  readonly schema?: BucketSchema;
  /** As in the profile. */
  readonly movedAt?: Stamp | undefined;
};

export const SETTINGS_PREFIX = "settings/";
const PREFIX_BYTES = utf8(SETTINGS_PREFIX);
const FIXED = { bucket: u32, revision: u32, historyMs: u64, changesMs: u64 };
const more: Field<More> = {
  write: (settings, into) => (Object.keys(settings).length === 0 ? undefined : rest.write(encode(settings), into)),
  read: (from) => (from.remaining === 0 ? {} : { ...(decodePack(rest.read(from), "a bucket's settings") as object) }),
};
const STORED = record({ ...FIXED, historySince: stampField, changesSince: stampField, more });

export const SET_BUCKET = record({ ...FIXED, more });

export type ShardSettings = ValueOf<typeof STORED>;

export function encodeSetBucket(
  bucket: number,
  revision: number,
  settings: BucketSettings,
  { ledger: place, indexes = [], schema, movedAt }: Omit<More, keyof BucketSettings> = {},
): Uint8Array {
  const others = settingsWhere(
    settings,
    (row, value) => row.isCopiedToShards && !(row.field in FIXED) && isSet(row, value),
  );
  const isLedger = place !== undefined && settings.integrity === "ledger";
  return encodeWhole(SET_BUCKET, {
    ...settings,
    bucket,
    revision,
    more: {
      ...others,
      ...(isLedger && { ledger: place }),
      ...(indexes.length > 0 && { indexes }),
      ...(schema && { schema }),
      ...(movedAt && { movedAt }),
    },
  });
}

export function settingsKey(bucket: number): Uint8Array {
  return utf8(`${SETTINGS_PREFIX}${bucket}`);
}

export function encodeSettings(settings: ShardSettings): Uint8Array {
  return encodeWhole(STORED, settings);
}

/** The settings in an entry of the system bucket; null for any other entry. */
export function settingsIn(key: Uint8Array, value: Uint8Array | null): ShardSettings | null {
  return value !== null && hasPrefix(key, PREFIX_BYTES) ? decodeWhole(STORED, value) : null;
}
