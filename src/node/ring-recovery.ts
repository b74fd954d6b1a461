/**
 * The part of `cluster recover` that concerns quorum buckets. A node gets rings from its peers too, so its ring.meta
 * may be ahead of its replica of the catalog. The recovered catalog would then lack buckets that have keys, and would
 * give out their ids, epochs and layout numbers a second time. The same holds for the users in its catalog.meta.
 * Part of the composition root; main thread.
 */
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { EMPTY_BYTES, utf8 } from "../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole, u32 } from "../core/bytes/message-fields.ts";
import { EnvelopeError } from "../core/errors.ts";
import { CATALOG_SHARD } from "../core/ids.ts";
import { CommandType } from "../record/command-format.ts";
import type { Done } from "../record/result.ts";
import {
  bucketKey,
  decodeBucketEntry,
  FIRST_FREE_BUCKET,
  NEXT_BUCKET_KEY,
  PENDING_PREFIX,
} from "../record/system/catalog-format.ts";
import { ACCESS_CENSUS_KEY } from "../record/system/access-format.ts";
import { decodeSettings, encodeSettings, SETTINGS_KEY } from "../record/system/cluster-settings-format.ts";
import { decodeRing, encodeRingPart, RING_KEY } from "../record/system/ring-format.ts";

/**
 * Writes the node's ring into the catalog if it is the newer one. The node must lead shard 0, and its clock must not
 * run yet, or it would change the ring meanwhile. The ring is written last, so an interrupted run can be repeated.
 */
export async function restoreRing(node: ClusterNode): Promise<void> {
  const { get, set } = catalogOf(node);
  const stored = decodeRing(await get(utf8(RING_KEY)));
  const ring = node.ring.current;
  if (ring === null || ring.epoch <= (stored?.epoch ?? 0)) return;
  const next = await get(NEXT_BUCKET_KEY);
  const used = [...ring.buckets.keys(), ...node.ring.retiredIds, ...node.groups.local!.fences.applied];
  const first = next === null ? FIRST_FREE_BUCKET : decodeWhole(u32, next)!;
  const nextId = used.reduce((id, taken) => Math.max(id, taken + 1), first);
  await set(NEXT_BUCKET_KEY, encodeWhole(u32, nextId));
  const entries = new Map(ring.record.buckets.map(({ name, entry }) => [name, entry]));
  for (const name of new Set([...(stored?.buckets ?? []).map((bucket) => bucket.name), ...entries.keys()])) {
    // An earlier bucket of this name was dropped in the lost part of the log. It may have keys in the shards.
    const earlier = decodeBucketEntry(name, await get(bucketKey(name)));
    if (earlier !== null && !ring.buckets.has(earlier.id))
      await set(utf8(`${PENDING_PREFIX}${earlier.id}`), utf8(name));
    await set(bucketKey(name), entries.get(name) ?? null);
  }
  await set(utf8(RING_KEY), encodeRingPart(ring.record));
}

/**
 * Writes the users and settings that the node has from its peers into the catalog if they are newer, so that no deleted
 * user returns. The version of the users is written last, so an interrupted run can be repeated.
 */
export async function restoreCopy(node: ClusterNode): Promise<void> {
  const { get, set } = catalogOf(node);
  const storedSettings = await get(utf8(SETTINGS_KEY));
  const { record } = node.records.settings;
  if (record.revision > ((storedSettings && decodeSettings(storedSettings)?.revision) ?? 0))
    await set(utf8(SETTINGS_KEY), encodeSettings(record));
  const { content, applied } = node.records.access;
  if (content.version <= applied.version) return;
  const wanted = new Map(content.entries().map(({ key, value }) => [key, value]));
  const keys = new Set([...applied.entries().map(({ key }) => key), ...wanted.keys()]);
  keys.delete(ACCESS_CENSUS_KEY);
  for (const key of [...keys, ACCESS_CENSUS_KEY]) await set(utf8(key), wanted.get(key) ?? null);
}

function catalogOf(node: ClusterNode) {
  const { dispatcher } = node.coordinator;
  const get = (key: Uint8Array) => answerTo((done) => dispatcher.get(CATALOG_SHARD, key, done));
  const set = (key: Uint8Array, value: Uint8Array | null) => {
    const type = value === null ? CommandType.delete : CommandType.put;
    return answerTo((done) => dispatcher.command(CATALOG_SHARD, type, key, value ?? EMPTY_BYTES, done));
  };
  return { get, set };
}

/** The value that a request returns, or null if it returns none. Rejects with its error. */
function answerTo(ask: (done: Done) => void): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) =>
    ask((result) => {
      if (result.kind === "error") reject(new EnvelopeError(result.code, result.message));
      else resolve(result.kind === "version" ? result.value : null);
    }),
  );
}
