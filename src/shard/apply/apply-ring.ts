/** Changes the ring in the catalog (record/system/ring-format.ts). Shard thread. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import {
  decodeLayout,
  decodeRing,
  encodeRingPart,
  QUORUM_BUCKETS_MAX,
  RING_BYTES_MAX,
  RING_KEY,
} from "../../record/system/ring-format.ts";
import type { CommandContext } from "../command-context.ts";

const KEY = utf8(RING_KEY);
/** The buckets leave this much of the ring to the layout, which grows when members join. */
const LAYOUT_BYTES_MAX = RING_BYTES_MAX / 3;
/** New buckets leave this much room, because an entry grows a little when its bucket is emptied or altered. */
const GROWTH_BYTES = QUORUM_BUCKETS_MAX * 32;
const TOO_MANY = errorResult(
  "TOO_LARGE",
  `a cluster has at most ${QUORUM_BUCKETS_MAX} quorum buckets, and fewer if their names or settings are long`,
);

/** Stores the next layout. The first one creates the ring. */
export function applyChangeLayout(context: CommandContext): Result | null {
  const bytes = context.command.value();
  const layout = context.hasCatalog && bytes.length <= LAYOUT_BYTES_MAX ? decodeLayout(bytes) : null;
  if (layout === null) return errorResult("INVALID_ARGUMENT", "this is no layout of the ring, or it is too large");
  const ring = decodeRing(context.systemValue(KEY));
  const number = ring?.layout.number ?? 0;
  if (layout.number !== number + 1) return errorResult("CONFLICT", `the layout has the number ${number} now`);
  const next = encodeRingPart({ epoch: (ring?.epoch ?? 0) + 1, layout, buckets: ring?.buckets ?? [] });
  if (!context.hasRoom(KEY.length + next.length, 1)) return null;
  context.setSystem(KEY, next);
  return OK;
}

/**
 * Gives a quorum bucket a new entry in the ring, or removes it if `entry` is null. It also asks for the room of the
 * caller's own writes. Returns ok, or an error, or null if there is no room.
 */
export function putIntoRing(
  context: CommandContext,
  name: string,
  entry: Uint8Array | null,
  own: { readonly byteCount: number; readonly versionCount: number },
): Result | null {
  const ring = decodeRing(context.systemValue(KEY));
  if (ring === null) return errorResult("UNAVAILABLE", "the ring has no layout yet; it is safe to retry");
  const others = ring.buckets.filter((bucket) => bucket.name !== name);
  const buckets = entry === null ? others : [...others, { name, entry }];
  const next = encodeRingPart({ ...ring, epoch: ring.epoch + 1, buckets });
  const bytesMax = RING_BYTES_MAX - LAYOUT_BYTES_MAX - (buckets.length > ring.buckets.length ? GROWTH_BYTES : 0);
  const isFull = next.length - encodeRingPart(ring.layout).length > bytesMax || buckets.length > QUORUM_BUCKETS_MAX;
  if (isFull && entry !== null) return TOO_MANY;
  if (!context.hasRoom(own.byteCount + KEY.length + next.length, own.versionCount + 1)) return null;
  context.setSystem(KEY, next);
  return OK;
}
