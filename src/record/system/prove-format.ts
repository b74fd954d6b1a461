/**
 * The command `prove`, which fixes a head of a state bucket at its place in the log. It is a command of the system
 * bucket, and has no key.
 *
 *   value    u32 bucket id, u8 is compared, list of keys, the nonces (16 bytes each)
 *   result   bytes: the head, and a list with the entry of each key
 *
 * The entries end early when their values are long, but there is at least one. With the bucket id 0 the command only
 * lets the shard remove expired keys from its tries, and its result is ok. Any thread.
 */
import { EMPTY_BYTES, viewOf } from "../../core/bytes/bytes.ts";
import {
  blob,
  encodeWhole,
  flag,
  list,
  nullable,
  record,
  rest,
  u32,
  u64,
  type ValueOf,
} from "../../core/bytes/message-fields.ts";
import { stampField } from "../../core/stamp.ts";
import { type ByteRange, bytesIn } from "../command-format.ts";

/** `isCompared`: the replicas keep this head for their comparison, however many other heads follow it. */
export const PROVE = record({ bucket: u32, isCompared: flag, keys: list(blob, 4), nonces: rest });

export const RECOUNT = encodeWhole(PROVE, { bucket: 0, isCompared: false, keys: [], nonces: EMPTY_BYTES });

/** `index` is that of the entry with the command, and `noncesHash` is the SHA-256 of all its nonces. */
const HEAD = record({ index: u64, stamp: stampField, root: blob, noncesHash: blob });

const ENTRY = record({
  /** Null: the key is absent. */
  value: nullable(blob),
  /** 0: never, or absent. */
  expiryMs: u64,
  /** The siblings from the leaf up. Null stands for an empty subtree. */
  path: list(nullable(blob), 1),
  /** The leaf of another key at which the path of an absent key ends. `valueHash` includes its expiry. */
  neighbour: nullable(record({ keyHash: blob, valueHash: blob })),
});

export const PROVED = record({ head: HEAD, entries: list(ENTRY, 14) });

export type Prove = ValueOf<typeof PROVE>;
export type StateTop = ValueOf<typeof HEAD>;
export type StateEntry = ValueOf<typeof ENTRY>;

/** The id of the bucket in the value of a `prove`; 0 if the value is too short. */
export function provedBucket(value: ByteRange): number {
  return value.end - value.start < 4 ? 0 : viewOf(bytesIn(value)).getUint32(0, true);
}
