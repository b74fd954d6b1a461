/**
 * Decides which buckets the new database has. Ids and places stay, so that no key moves. A fence in any shard proves
 * that an id is gone. Keys under an id that is neither gone nor in the catalog get a bucket with a generated name.
 */
import { Catalog } from "../../cluster/catalog/catalog.ts";
import { isQuorum } from "../../core/bucket-kinds.ts";
import { decodeWhole, u32 } from "../../core/bytes/message-fields.ts";
import { SYNC } from "../../core/durability.ts";
import { type BucketPlace, TokenTable } from "../../core/token-table.ts";
import { decodeIndexes, indexesKey } from "../../indexing/upkeep-format.ts";
import { settingsIn, settingsKey } from "../../record/system/bucket-settings-format.ts";
import {
  BUCKET_PREFIX,
  type BucketEntry,
  bucketKey,
  decodeBucketEntry,
  FENCE_PREFIX,
  fenceKey,
  FIRST_FREE_BUCKET,
  NEXT_BUCKET_KEY,
  NUMBERED_BUCKETS,
  PENDING_PREFIX,
  type Profile,
} from "../../record/system/catalog-format.ts";
import { decodeMoves, MOVES_KEY } from "../../record/system/move-format.ts";
import type { RingRecord } from "../../record/system/ring-format.ts";
import type { NodeIdentity } from "../../cluster/members/identity-format.ts";
import { type GatheredShard, recordIn, recordsUnder } from "./gather.ts";
import type { Report } from "./report.ts";
import { WorkShard } from "./work-shard.ts";

export interface SalvagedBucket {
  readonly name: string;
  readonly entry: BucketEntry;
}

export interface Gathered {
  /** By their numbers. */
  readonly shards: readonly GatheredShard[];
  /** The shard of the quorum buckets, and their ring. */
  readonly local: GatheredShard | null;
  readonly ring: RingRecord | null;
  readonly keepDoubtful: boolean;
  readonly report: Report;
}

export class Buckets {
  /** By their ids. */
  readonly live = new Map<number, SalvagedBucket>();
  readonly gone = new Set<number>();
  readonly catalog: Catalog;
  nextId: number;
  readonly #from: Gathered;
  readonly #identity: NodeIdentity;

  constructor(from: Gathered, identity: NodeIdentity) {
    this.#from = from;
    this.#identity = identity;
    this.catalog = new Catalog(SYNC, identity);
    const first = from.shards[0]!;
    this.#findGone();
    const entries = this.#readEntries();
    const withKeys = new Set(from.shards.flatMap(({ buckets }) => buckets));
    const stored = recordIn(first, NEXT_BUCKET_KEY).value;
    const used = [...withKeys, ...this.gone, ...entries.values().map(({ id }) => id), ...(from.local?.buckets ?? [])];
    const unused = (stored && decodeWhole(u32, stored)) ?? FIRST_FREE_BUCKET;
    this.nextId = used.reduce((next, id) => Math.max(next, id + 1), unused);
    for (const [name, entry] of entries) this.#take(name, entry, withKeys.has(entry.id));
    for (const id of withKeys) if (!this.live.has(id) && !this.gone.has(id)) this.#adopt(id, entries);
    for (const id of from.local?.buckets ?? []) {
      // The lower ids hold the hints and purge marks for other members.
      if (id < FIRST_FREE_BUCKET || this.live.has(id) || this.gone.has(id)) continue;
      from.report.add({
        kind: "bucket",
        what: `the keys of the quorum bucket with the id ${id} are left out: no ring has it`,
      });
    }
  }

  /** A move is not continued, because the pins of its rounds are not kept. */
  #findGone(): void {
    const { shards, local, report } = this.#from;
    const first = shards[0]!;
    for (const shard of local === null ? shards : [...shards, local])
      for (const [id, { value }] of recordsUnder(shard, FENCE_PREFIX)) if (value !== null) this.gone.add(Number(id));
    for (const [id, { value, doubt }] of recordsUnder(first, PENDING_PREFIX))
      if (value !== null && doubt !== "computed") this.gone.add(Number(id));
    const record = recordIn(first, MOVES_KEY);
    const { move, goal, orders } = decodeMoves(record.doubt === null ? record.value : null);
    if (move !== null) this.gone.add(move.isSwitched || this.gone.has(move.oldId) ? move.oldId : move.newId);
    if (goal !== null || orders.length > 0)
      report.add({ kind: "note", what: "a growth or a move was unfinished; order it again" });
  }

  /** By name. The ring has the entries of the quorum buckets. */
  #readEntries(): Map<string, BucketEntry> {
    const { shards, ring, report } = this.#from;
    const entries = new Map(NUMBERED_BUCKETS.map((name) => [name, decodeBucketEntry(name, null)!]));
    for (const [name, { value, doubt }] of recordsUnder(shards[0]!, BUCKET_PREFIX)) {
      const entry = decodeBucketEntry(name, doubt === "computed" ? null : value);
      if (entry !== null && !isQuorum(entry.profile)) entries.set(name, entry);
      if (entry === null && doubt !== null)
        report.add({ kind: "bucket", bucket: name, what: "its record is lost; its keys get a generated name" });
    }
    for (const { name, entry } of ring?.buckets ?? []) entries.set(name, decodeBucketEntry(name, entry)!);
    return entries;
  }

  #take(name: string, stored: BucketEntry, hasKeys: boolean): void {
    const { shards, keepDoubtful, report } = this.#from;
    const { isArriving: _, ...profile } = stored.profile;
    const { value, doubt } = recordIn(shards[0]!, bucketKey(name));
    const isDoubtful = doubt !== null && (hasKeys || value !== null) && !isQuorum(profile);
    const fence = fenceKey(stored.id);
    const mayBeGone = isDoubtful && hasKeys && shards.every((shard) => recordIn(shard, fence).doubt !== null);
    const isEmptied = (this.gone.has(stored.id) && !isQuorum(profile)) || (mayBeGone && !keepDoubtful);
    const id = isEmptied ? this.nextId++ : stored.id;
    this.live.set(id, { name, entry: { ...stored, id, profile } });
    const what = isEmptied
      ? "it may have been emptied, moved or dropped; it is empty now, and its keys are under a generated name"
      : "its settings may be older than their last change, or it may have been emptied or dropped";
    if (isEmptied || isDoubtful) report.add({ kind: "bucket", bucket: name, what });
  }

  /** The shards have copies of the settings that matter for the keys. */
  #adopt(id: number, taken: ReadonlyMap<string, unknown>): void {
    const { shards, report } = this.#from;
    const copyOf = (key: Uint8Array): Uint8Array | null =>
      shards.map((shard) => recordIn(shard, key)).find(({ value, doubt }) => value && !doubt)?.value ?? null;
    const settings = settingsIn(settingsKey(id), copyOf(settingsKey(id)));
    const { ledger: _, movedAt: _movedAt, ...more } = settings?.more ?? {};
    const indexes = decodeIndexes(copyOf(indexesKey(id))).indexes.map(({ definition }) => definition);
    const { seed, shard, width, hasSlots } = this.#placeOf(id);
    const profile: Profile = {
      ...more,
      ...(settings !== null && { historyMs: settings.historyMs, changesMs: settings.changesMs }),
      ...(indexes.length > 0 && { indexes }),
      ...(shard === null ? { width, hasSlots } : { placement: "single", shard }),
    };
    let name = `salvaged-${id}`;
    while (taken.has(name)) name += "_";
    // The number of a new index follows from the revision.
    const revision = Math.max(settings?.revision ?? 0, ...indexes.map(({ number }) => number));
    this.live.set(id, { name, entry: { id, seed, profile, revision } });
    report.add({ kind: "bucket", bucket: name, what: "its record is lost, so it has this name and may lack settings" });
  }

  /** Searches the place that leads every key to its shard. The seed is the first id that the bucket had. */
  #placeOf(id: number): BucketPlace {
    const { shards, report } = this.#from;
    const holders = shards.flatMap(({ buckets }, shard) => (buckets.includes(id) ? [shard] : []));
    if (holders.length === 1) return { seed: id, shard: holders[0]!, width: 1, hasSlots: false };
    let places: BucketPlace[] = [];
    for (let width = shards.length; width > holders.at(-1)!; width--) {
      for (let seed = id; seed > 0; seed--) places.push({ seed, shard: null, width, hasSlots: false });
      places.push({ seed: id, shard: null, width, hasSlots: true });
    }
    const usual = places[0]!;
    const tokens = new TokenTable(this.#identity.pointsPerShard);
    for (const holder of holders) {
      using shard = new WorkShard(shards[holder]!.work);
      for (const { key } of shard.keysOf(id)) {
        if (places.length <= 1) break;
        places = places.filter((place) => tokens.shardOf(place, key, 0, key.length) === holder);
      }
    }
    if (places.length === 0)
      report.add({ kind: "bucket", what: `only scans find all keys of the bucket with the id ${id}; export them` });
    return places[0] ?? usual;
  }
}
