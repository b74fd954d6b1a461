/**
 * Builds the system bucket of each new shard. Fences and settings are derived from the salvaged catalog, so they are
 * right even where a shard has lost its own. Pins, moves, members and the reports of backups are not kept.
 */
import { encode } from "@msgpack/msgpack";
import { isCopiedToShards } from "../../cluster/catalog/catalog.ts";
import { encodeDescription } from "../../cluster/catalog/settings-spread.ts";
import type { NodeIdentity } from "../../cluster/members/identity-format.ts";
import { byteString, bytesOfString, EMPTY_BYTES, utf8 } from "../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole, u32 } from "../../core/bytes/message-fields.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import type { Stamp } from "../../core/stamp.ts";
import { encodeIndexes, indexesKey, NO_INDEXES, withDefinitions } from "../../indexing/upkeep-format.ts";
import { encodeAddedShards, SHARDS_KEY } from "../../record/system/added-shards-format.ts";
import { encodeSettings, SET_BUCKET, settingsIn, settingsKey } from "../../record/system/bucket-settings-format.ts";
import {
  BUCKET_PREFIX,
  bucketKey,
  fenceKey,
  NEXT_BUCKET_KEY,
  NUMBERED_BUCKETS,
  QUOTA_PREFIX,
} from "../../record/system/catalog-format.ts";
import { SETTINGS_KEY } from "../../record/system/cluster-settings-format.ts";
import { KEY_LIST_KEY } from "../../record/system/key-list-format.ts";
import { LIBRARIES_KEY } from "../../record/system/library-format.ts";
import { LIMITS_KEY } from "../../record/system/limits-format.ts";
import { CENSUS_KEY, encodeCensus, encodeMemberRecord, MEMBER_PREFIX } from "../../record/system/member-format.ts";
import { encodeRingPart, RING_KEY } from "../../record/system/ring-format.ts";
import { SCHEMA_PREFIX } from "../../record/system/schema-format.ts";
import { tableKeyOf } from "../../engine/sstable/key-ranges.ts";
import type { Buckets, Gathered } from "./buckets.ts";
import { type GatheredShard, recordIn, recordsUnder } from "./gather.ts";
import type { Span } from "./gaps.ts";
import type { SalvagedUsers } from "./users.ts";

/** The records that are copied, by the beginnings of their keys, with their names in the report. */
const COPIED = {
  [SCHEMA_PREFIX]: "earlier versions of schemas",
  [QUOTA_PREFIX]: "the quotas of dropped buckets",
  [SETTINGS_KEY]: "the settings that were changed at run time",
  [KEY_LIST_KEY]: "the list of signing keys",
  [LIBRARIES_KEY]: "the libraries of functions",
};

export class SystemRecords {
  /** By their keys, as strings of bytes. */
  readonly #values = new Map<string, Uint8Array>();

  set(key: Uint8Array | string, value: Uint8Array): void {
    this.#values.set(byteString(typeof key === "string" ? utf8(key) : key), value.slice());
  }

  *inOrder(): Generator<{ readonly key: Uint8Array; readonly value: Uint8Array }> {
    for (const key of [...this.#values.keys()].sort()) yield { key: bytesOfString(key), value: this.#values.get(key)! };
  }

  /** The records that every shard has. The feeds of the `touched` buckets begin anew at `now`. */
  addShard(shard: GatheredShard, buckets: Buckets, touched: ReadonlySet<number>, now: Stamp): void {
    for (const id of buckets.gone) this.set(fenceKey(id), EMPTY_BYTES);
    const limits = recordIn(shard, utf8(LIMITS_KEY)).value;
    if (limits !== null) this.set(LIMITS_KEY, limits);
    for (const [id, { name, entry }] of buckets.live) {
      if (!isCopiedToShards(entry.profile)) continue;
      const chosen = decodeWhole(SET_BUCKET, encodeDescription(buckets.catalog.descriptionOf(name, entry)))!;
      const { indexes = [], ...more } = chosen.more;
      const { value, doubt } = recordIn(shard, settingsKey(id));
      const old = doubt === null ? settingsIn(settingsKey(id), value) : null;
      const historySince = old?.historyMs ? old.historySince : now;
      const changesSince = old?.changesMs && !touched.has(id) ? old.changesSince : now;
      this.set(settingsKey(id), encodeSettings({ ...chosen, more, historySince, changesSince }));
      if (indexes.length > 0) this.set(indexesKey(id), encodeIndexes(withDefinitions(NO_INDEXES, indexes)));
    }
  }

  /** The records of shard 0. */
  addCatalog(from: Gathered, buckets: Buckets, users: SalvagedUsers, { members: list }: NodeIdentity): void {
    this.#copySound(from);
    for (const { name, entry } of buckets.live.values()) {
      const isUnchanged = NUMBERED_BUCKETS[entry.id - 1] === name && entry.revision === 0;
      if (!isUnchanged) this.set(bucketKey(name), encode(entry));
    }
    this.set(NEXT_BUCKET_KEY, encodeWhole(u32, buckets.nextId));
    for (const { key, value } of users.content.entries()) this.set(key, value);
    for (const member of list.members) this.set(MEMBER_PREFIX + member.name, encodeMemberRecord(member));
    this.set(CENSUS_KEY, encodeCensus({ version: list.version, nextId: list.nextId, stayingCount: 1 }));
    if (list.shards !== undefined) this.set(SHARDS_KEY, encodeAddedShards(list.shards));
    if (from.ring !== null) this.set(RING_KEY, encodeRingPart(from.ring));
  }

  #copySound({ shards, keepDoubtful, report }: Gathered): void {
    const first = shards[0]!;
    for (const [prefix, name] of Object.entries({ ...COPIED, [BUCKET_PREFIX]: "whole buckets" }))
      if (mayLack(first, prefix)) report.add({ kind: "catalog", what: `${name} may be missing` });
    for (const prefix of Object.keys(COPIED)) {
      for (const [rest, { value, doubt }] of recordsUnder(first, prefix)) {
        const isKept = doubt === null || (doubt === "older" && keepDoubtful);
        if (isKept && value !== null) this.set(prefix + rest, value);
        if (doubt !== null) report.add({ kind: "catalog", what: `${prefix}${rest} is doubtful` });
      }
    }
  }
}

/** Whether a gap lies over records whose keys begin with this text. */
export function mayLack({ gaps }: GatheredShard, prefix: string): boolean {
  const low = tableKeyOf(SYSTEM_BUCKET, utf8(prefix));
  const span: Span = { low, high: Uint8Array.of(...low, 0xff) };
  return gaps.within(span).length > 0;
}
