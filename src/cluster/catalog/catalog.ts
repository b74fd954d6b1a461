/**
 * This node's view of the buckets: names and ids, from the system bucket of shard 0 as it is applied here. The view may be old;
 * callers that need certainty read shard 0 linearizably and pass on the result. Ids are never reused and the larger id of a name
 * is the newer one, so updates may arrive in any order. Main thread only.
 *
 * The sixteen numbered databases ("0" to "15") always exist, initially with the ids 1 to 16. They can be emptied but not dropped.
 *
 * All users of a name share one ref, which is updated when the bucket changes. Clients can ask for any name, so a ref without a
 * bucket is kept only while it is referenced.
 */
import { decode } from "@msgpack/msgpack";
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { NO_QUOTA, quotaOf } from "./bucket-quota.ts";
import type { BucketInfo, BucketQuota, BucketRef } from "../api/request.ts";

export const BUCKET_PREFIX = "bucket/";
export const PENDING_PREFIX = "pending/";
const NUMBERED_BUCKETS = 16;

interface MutableRef extends BucketRef {
  id: number;
  seed: number;
  durability: number;
  quota: BucketQuota;
  selects?: string | undefined;
  keeps?: BucketRef["keeps"];
  revision: number;
}

/** A bucket in the catalog, with its profile. */
interface BucketEntry {
  readonly id: number;
  /** Absent: the id. */
  readonly seed?: number;
  readonly profile?: Profile;
  /** Number of changes of the profile. */
  readonly revision?: number;
}

interface Profile {
  readonly durability?: number;
  readonly quotaBytes?: number;
  readonly quotaKeys?: number;
  readonly rate?: number;
  readonly historyMs?: number;
  readonly changesMs?: number;
  readonly selects?: string;
}

export class Catalog {
  /** Of live buckets. */
  readonly #live = new Map<string, MutableRef>();
  /** Of all names. */
  readonly #refs = new Map<string, WeakRef<MutableRef>>();
  readonly #unheld = new FinalizationRegistry<string>((name) => {
    if (this.#refs.get(name)?.deref() === undefined) this.#refs.delete(name);
  });
  /** Quotas of bytes or keys, by the ids of the buckets. */
  readonly #quotas = new Map<number, BucketQuota>();
  /** Dropped or emptied buckets whose fence may not be everywhere: id → name. */
  readonly #pending = new Map<number, string>();
  /** The same by name. */
  readonly #pendingOf = new Map<string, Set<number>>();

  readonly #defaultDurability: number;
  /** Called with every new id of a name. */
  onNewId: (bucket: BucketRef) => void = () => undefined;

  /** `defaultDurability` applies to buckets that were created without one. */
  constructor(defaultDurability: number) {
    this.#defaultDurability = defaultDurability;
    for (let number = 0; number < NUMBERED_BUCKETS; number++) this.#set(String(number), number + 1, number + 1, {}, 0);
  }

  /** The one ref of a name; its id is 0 while no bucket of that name is known. */
  ref(name: string): BucketRef {
    return this.#ref(name);
  }

  /** Whether a bucket of this name is known to exist. */
  has(name: string): boolean {
    return this.#live.has(name);
  }

  list(): readonly BucketInfo[] {
    return [...this.#live.values()].map(({ name, id }) => ({ name, id })).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** The buckets whose `history` or `changes` have been set. */
  withKeeps(): readonly BucketRef[] {
    return [...this.#live.values()].filter(({ keeps }) => keeps !== undefined);
  }

  /** Ids with an unfinished fence. */
  pendingFences(): readonly number[] {
    return [...this.#pending.keys()];
  }

  /** The fence is everywhere, and shard 0 has recorded it. This may be old news, from entries of a snapshot. */
  fencedEverywhere(id: number): void {
    const name = this.#pending.get(id);
    if (name === undefined) return;
    this.#pending.delete(id);
    const ids = this.#pendingOf.get(name);
    ids?.delete(id);
    if (ids?.size === 0) this.#pendingOf.delete(name);
  }

  /**
   * The other ids of the same name whose fence may not be everywhere. Null if this node does not know that the id was retired,
   * because then it may not know of the others either.
   */
  retiredBefore(id: number): readonly number[] | null {
    const name = this.#pending.get(id);
    if (name === undefined) return null;
    return [...(this.#pendingOf.get(name) ?? [])].filter((other) => other !== id);
  }

  learn(change: SystemChange): void {
    const key = text(change.key);
    if (key.startsWith(PENDING_PREFIX)) {
      const id = Number(key.slice(PENDING_PREFIX.length));
      if (change.value === null) this.fencedEverywhere(id);
      else this.#retired(id, text(change.value));
    } else if (key.startsWith(BUCKET_PREFIX)) {
      const name = key.slice(BUCKET_PREFIX.length);
      if (change.value === null) this.forget(name, this.#live.get(name)?.id ?? 0);
      else this.learnEntry(name, change.value);
    }
  }

  /** Takes the catalog's entry for a name, as read from shard 0. */
  learnEntry(name: string, value: Uint8Array): void {
    const { id, seed = id, profile = {}, revision = 0 } = decode(value) as BucketEntry;
    const known = this.#live.get(name);
    const isNewer = known === undefined || id > known.id || (id === known.id && revision > known.revision);
    if (isNewer) this.#set(name, id, seed, profile, revision);
  }

  get hasQuotas(): boolean {
    return this.#quotas.size > 0;
  }

  /** The quota of the bucket with this id; null if it has none of bytes or keys. */
  quotaOf(bucket: number): BucketQuota | null {
    return this.#quotas.get(bucket) ?? null;
  }

  /** Whether an earlier id of a name and its present one are known to mean the same bucket. The seed is a bucket's first id. */
  isSameBucket(earlier: number, present: number): boolean {
    return this.#live.values().some(({ id, seed }) => id === present && seed <= earlier);
  }

  /** The name's bucket with this id is gone. A newer one is not affected, because such news may arrive late. */
  forget(name: string, id: number): void {
    const ref = this.#live.get(name);
    if (ref === undefined || isNumbered(name) || ref.id > id) return;
    this.#live.delete(name);
    this.#quotas.delete(ref.id);
    ref.id = 0;
    ref.quota = NO_QUOTA;
  }

  #retired(id: number, name: string): void {
    this.#pending.set(id, name);
    const ids = this.#pendingOf.get(name);
    if (ids === undefined) this.#pendingOf.set(name, new Set([id]));
    else ids.add(id);
  }

  #set(name: string, id: number, seed: number, profile: Profile, revision: number): void {
    const ref = this.#ref(name);
    this.#live.set(name, ref);
    const isNew = ref.id !== id;
    this.#quotas.delete(ref.id);
    ref.id = id;
    ref.seed = seed;
    ref.durability = profile.durability ?? this.#defaultDurability;
    ref.quota = quotaOf(profile);
    ref.selects = profile.selects;
    const { historyMs, changesMs } = profile;
    const hasKeeps = historyMs !== undefined || changesMs !== undefined;
    ref.keeps = hasKeeps ? { historyMs: historyMs ?? 0, changesMs: changesMs ?? 0, revision } : undefined;
    ref.revision = revision;
    if (ref.quota.bytes > 0 || ref.quota.keys > 0) this.#quotas.set(id, ref.quota);
    if (isNew) this.onNewId(ref);
  }

  #ref(name: string): MutableRef {
    const known = this.#live.get(name) ?? this.#refs.get(name)?.deref();
    if (known !== undefined) return known;
    const ref = { name, id: 0, seed: 0, durability: this.#defaultDurability, quota: NO_QUOTA, revision: 0 };
    this.#refs.set(name, new WeakRef(ref));
    this.#unheld.register(ref, name);
    return ref;
  }
}

/** The key of a bucket's entry in the system bucket of shard 0. */
export function bucketKey(name: string): Uint8Array {
  return utf8(BUCKET_PREFIX + name);
}

export type BucketPlace = Pick<BucketRef, "id" | "seed">;

/** The bucket that a name means, given its entry in the catalog or null; null if there is no such bucket. */
export function placeOf(name: string, entry: Uint8Array | null): BucketPlace | null {
  if (entry === null) return isNumbered(name) ? { id: Number(name) + 1, seed: Number(name) + 1 } : null;
  const { id, seed = id } = decode(entry) as BucketEntry;
  return { id, seed };
}

function isNumbered(name: string): boolean {
  return /^(?:[0-9]|1[0-5])$/.test(name);
}
