/**
 * Creates, drops and empties buckets. The catalog command commits on shard 0, then the old id is fenced in every shard,
 * then the catalog records that the fence is everywhere, and only then the client gets its answer. If a node crashes in
 * between, the leader of shard 0 completes the work, because fences are idempotent. Main thread only.
 */
import { isLedger, isQuorum, supports } from "../../core/bucket-kinds.ts";
import { encode } from "@msgpack/msgpack";
import type { BucketSettings } from "../../core/bucket-settings.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { BUCKET_PREFIX, bucketKey, PENDING_PREFIX, type Profile } from "../../record/system/catalog-format.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { gather, SharedRun, type Waiting } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import { CommandType } from "../../record/command-format.ts";
import { type Done, errorAmong, errorResult, isError, OK, type Result } from "../../record/result.ts";
import { encodeRetirement, type Retirement } from "../../record/system/retirement-format.ts";
import { awaitedValue } from "../api/request.ts";
import { type Catalog, isCopiedToShards } from "./catalog.ts";
import { encodeFence } from "./fence-set.ts";
import { SettingsSpread } from "./settings-spread.ts";
import { CAUSED } from "../../record/error-cause-format.ts";

/** Linearizable access to the system buckets of the shards, wherever their leaders are. */
export interface SystemAccess {
  /** The number of shards that this node reaches. It covers every bucket that has been created by now. */
  readonly shardCount: number;
  /** Executes a command on the system bucket of a shard. */
  command(shard: number, type: CommandType, key: Uint8Array, value: Uint8Array, done: Done): void;
  /** Reads a key of the system bucket of a shard. */
  get(shard: number, key: Uint8Array, done: Done): void;
  /** Reads a page of the system bucket's keys. */
  page(shard: number, after: Uint8Array | null, pattern: Uint8Array, done: Done): void;
  /** Calls `again` soon for a request that has met a bucket in its switch so often. False if its time is up. */
  awaitSwitch(tries: number, again: () => void): boolean;
}

/** Returns a copy of a value in the catalog, or in the system bucket of another shard; null if the key is absent. */
export function catalogValue(
  access: SystemAccess,
  key: Uint8Array,
  shard: number = CATALOG_SHARD,
): Waiting<Uint8Array | null> {
  return awaitedValue<Uint8Array | null>((done) =>
    access.get(shard, key, (result) => {
      if (result.kind === "version") done(new Uint8Array(result.value));
      else done(isError(result) ? result : null);
    }),
  );
}

const FOLLOW_PAUSE_FACTOR = 50;
const FOLLOW_PAUSE_MS_MAX = 10_000;

const UNFINISHED: Result = errorResult(
  "UNKNOWN_OUTCOME",
  "the bucket is dropped or emptied, but not every shard has confirmed it in time; it is being finished",
);

const UNREAD = errorResult("UNKNOWN_OUTCOME", "the bucket is created, but its settings could not be read in time");

const HIDDEN: Profile = { isHidden: true };

interface Fenced {
  readonly result: Result;
  /** Former ids of the name whose fence may not be everywhere; null if this node does not know them. */
  readonly older: readonly number[] | null;
}

export class BucketAdmin {
  readonly settings: SettingsSpread;
  readonly #catalog: Catalog;
  readonly #access: SystemAccess;
  /** The fences under way, by bucket id, with their waiting callers. */
  readonly #fencing = new Map<number, ((fenced: Fenced) => void)[]>();
  /** The buckets that are being emptied, by name. */
  readonly #renewals = new Map<string, SharedRun<Result>>();
  /** The new ledgers that are being revealed, by name. */
  readonly #revealing = new Map<string, SharedRun<Result>>();
  /** The shards of the single buckets that this node is creating. */
  readonly #placing = new Set<{ readonly shard: number }>();
  #nextFollowMs = 0;
  readonly #pendingIds: SharedRun<readonly number[] | Result>;

  constructor(catalog: Catalog, access: SystemAccess) {
    this.#catalog = catalog;
    this.#access = access;
    this.settings = new SettingsSpread(access);
    this.#pendingIds = new SharedRun((done) =>
      this.#list(PENDING_PREFIX, null, [], (ids) => done(isList(ids) ? ids.map(Number) : ids)),
    );
  }

  create(name: string, settings: Partial<BucketSettings>, done: Done, replacedId?: number): void {
    if (replacedId === undefined) return this.#create(name, settings, done);
    this.#create(name, { ...settings, replacedId }, (result) => {
      if (isError(result)) done(result);
      else this.#fenceWithOlder(replacedId, (fenced) => done(isError(fenced) ? UNFINISHED : OK));
    });
  }

  #create(name: string, settings: Profile, done: Done): void {
    const place =
      settings.placement === "single" || supports(settings, "proofs") ? { shard: this.#emptiestShard() } : null;
    const profile: Profile = {
      consistency: "raft",
      ...settings,
      ...(place ?? (isQuorum(settings) ? {} : this.#catalog.fullWidth)),
      ...(isLedger(settings) && HIDDEN),
    };
    if (place !== null) this.#placing.add(place);
    this.#access.command(CATALOG_SHARD, CommandType.createBucket, utf8(name), encode(profile), (result) => {
      if (place !== null) this.#placing.delete(place);
      if (result.kind === "integer") {
        this.#catalog.learnEntry(name, encode({ id: Number(result.value), profile }));
        // Read the entry again, because the bucket may have inherited the quota of an earlier one.
        return this.lookUp(name, (found) => {
          if (found.kind === "error" && found.code !== "NO_BUCKET") done(UNREAD);
          else if (this.#catalog.hidden.has(name)) this.#reveal(name, (shown) => done(isError(shown) ? UNREAD : OK));
          else this.settings.ensure(this.#catalog.ref(name), done);
        });
      }
      // Another node may have created it, and this node may not know it yet.
      const isThere = result.kind === "error" && result.code === "BUCKET_EXISTS";
      if (isThere) this.lookUp(name, () => this.#reveal(name, () => done(result)));
      else done(result);
    });
  }

  /** Gives a new ledger's shard its settings, and then lets clients see the ledger. */
  #reveal(name: string, done: Done): void {
    joinRun(this.#revealing, name, done, (ended) => {
      const ledger = this.#catalog.hidden.get(name);
      if (ledger === undefined) return ended(OK);
      this.settings.send(ledger, (sent) => {
        if (isError(sent)) ended(sent);
        else this.alter(name, { isHidden: false, ifId: ledger.id }, ended);
      });
    });
  }

  /** The shard with the fewest single buckets. A tie goes to the last, as shard 0 has the catalog and database 0. */
  #emptiestShard(): number {
    const counts = new Array<number>(this.#catalog.usableShardCount).fill(0);
    const singles = this.#catalog.list().filter(({ settings }) => settings.placement === "single");
    for (const { shard } of [...singles, ...this.#placing]) if (shard !== null) counts[shard]! += 1;
    return counts.lastIndexOf(Math.min(...counts));
  }

  alter(name: string, changes: Profile, done: Done): void {
    const concernsShards = isCopiedToShards(changes);
    this.#access.command(CATALOG_SHARD, CommandType.alterBucket, utf8(name), encode(changes), (result) => {
      if (result.kind !== "integer") return done(result);
      // Shard 0 has decided; the next caller here must see the result.
      this.lookUp(name, (found) => {
        if (found.kind === "error" || !concernsShards) done(found);
        else this.settings.ensure(this.#catalog.ref(name), done);
      });
    });
  }

  drop(name: string, done: Done, retirement: Retirement = {}): void {
    this.#retire(CommandType.dropBucket, name, done, retirement);
  }

  /** Calls that arrive while the bucket is being emptied share the next run, unless they have a condition. */
  renew(name: string, done: Done, retirement: Retirement = {}): void {
    if (retirement.ifId !== undefined) return this.#retire(CommandType.renewBucket, name, done, retirement);
    joinRun(this.#renewals, name, done, (ended) => this.#retire(CommandType.renewBucket, name, ended));
  }

  /** Reads a name from shard 0 and updates the catalog; ok, NO_BUCKET, or the error. */
  lookUp(name: string, done: Done, tries = 0): void {
    const ref = this.#catalog.ref(name);
    const { id } = ref;
    const dropCount = this.#catalog.dropCountOf(ref);
    this.#access.get(CATALOG_SHARD, bucketKey(name), (result) => {
      if (result.kind === "error") return done(result);
      if (result.kind === "version" && this.#catalog.dropCountOf(ref) > dropCount) return this.lookUp(name, done);
      if (result.kind !== "version") this.#catalog.forget(name, id);
      else if (!this.#catalog.learnEntry(name, result.value)) {
        if (!this.#access.awaitSwitch(tries, () => this.lookUp(name, done, tries + 1))) done(CAUSED.switching);
        return;
      }
      done(ref.id === 0 ? errorResult("NO_BUCKET", `no such bucket: ${name}`) : OK);
    });
  }

  /** Updates the whole view: all names of shard 0, and no others. */
  refresh(done: Done): void {
    const known = this.#catalog.list().map(({ name, id }) => ({ name, id }));
    this.#list(BUCKET_PREFIX, null, [], (names) => {
      if (!isList(names)) return done(names);
      const found = new Set(names);
      for (const { name, id } of known) if (!found.has(name)) this.#catalog.forget(name, id);
      gather<Result>(
        names.length,
        (at, answer) => this.lookUp(names[at]!, answer),
        (results) => done(results.find((result) => result.kind === "error" && result.code !== "NO_BUCKET") ?? OK),
      );
    });
  }

  /**
   * Called regularly on a node without a replica of the catalog. Its shards' quotas and its clients' transactions need
   * the settings of buckets that no client of this node has named. Many buckets take long to read, so they are read
   * less often.
   */
  tickCopy(clock: Pick<Clock, "monotonicMs">): void {
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#nextFollowMs) return;
    this.#nextFollowMs = Number.POSITIVE_INFINITY;
    this.refresh((result) => {
      const durationMs = result.kind === "error" ? 0 : clock.monotonicMs() - beganMs;
      this.#nextFollowMs = clock.monotonicMs() + Math.min(FOLLOW_PAUSE_FACTOR * durationMs, FOLLOW_PAUSE_MS_MAX);
    });
  }

  /** Lists the keys of the catalog that begin with a prefix, and strips the prefix. */
  #list(prefix: string, after: Uint8Array | null, found: string[], done: (names: string[] | Result) => void): void {
    this.#access.page(CATALOG_SHARD, after, utf8(`${prefix}*`), (result) => {
      if (result.kind !== "page") return done(result);
      const names = [...found, ...result.keys.map((key) => text(key).slice(prefix.length))];
      if (result.next === null) done(names);
      else this.#list(prefix, result.next.slice(), names, done);
    });
  }

  /** Called regularly on the leader of shard 0: completes fences and settings that another node has begun. */
  tick(): void {
    for (const bucket of this.#catalog.withShardSettings()) this.settings.ensure(bucket);
    for (const name of this.#catalog.hidden.keys()) if (!this.#revealing.has(name)) this.#reveal(name, () => undefined);
    for (const id of this.#catalog.pendingFences()) if (!this.#fencing.has(id)) this.#fence(id, () => undefined);
  }

  #retire(type: CommandType, name: string, done: Done, retirement: Retirement = {}): void {
    this.#access.command(CATALOG_SHARD, type, utf8(name), encodeRetirement(retirement), (result) => {
      if (result.kind !== "integer") return done(result);
      const id = Number(result.value);
      if (type === CommandType.dropBucket) this.#catalog.forget(name, id);
      this.#fenceWithOlder(id, (fenced) => {
        // The change of the catalog is final. The rest is completed later, so the caller must not get "not done".
        if (fenced.kind === "error") return done(UNFINISHED);
        if (type === CommandType.dropBucket) return done(OK);
        this.lookUp(name, (found) =>
          found.kind === "error" ? done(UNFINISHED) : this.settings.ensure(this.#catalog.ref(name), done),
        );
      });
    });
  }

  /**
   * Fences an id and the earlier retired ids of its name. The node that retired those may have died before their fences
   * were everywhere, and a node that is far behind would still read them. A node without a current replica of the
   * catalog asks for all ids that are not fenced everywhere.
   */
  #fenceWithOlder(id: number, done: Done): void {
    this.#fence(id, ({ result, older }) => {
      if (result.kind === "error") return done(result);
      if (older !== null) return this.#fenceEach(older, done);
      this.#pendingIds.join((ids) => {
        if (!isList(ids)) return done(ids);
        const others = ids.filter((other) => other !== id);
        this.#fenceEach(others, done);
      });
    });
  }

  #fenceEach(ids: readonly number[], done: Done): void {
    gather<Fenced>(
      ids.length,
      (at, answer) => this.#fence(ids[at]!, answer),
      (fences) => done(errorAmong(fences.map(({ result }) => result)) ?? OK),
    );
  }

  /** Fences the id in every shard and records that in the catalog. Concurrent callers share one run. */
  #fence(id: number, done: (fenced: Fenced) => void): void {
    const callers = this.#fencing.getOrInsert(id, []);
    if (callers.push(done) > 1) return;
    const finish = (result: Result, older: readonly number[] | null): void => {
      this.#fencing.delete(id);
      if (result.kind !== "error") this.#catalog.fencedEverywhere(id);
      for (const caller of callers) caller({ result, older });
    };
    this.#fenceShards(id, (fenced) => {
      // Ask now, because the catalog forgets the id once `fenceDone` is applied.
      const older = this.#catalog.retiredBefore(id);
      if (fenced.kind === "error") return finish(fenced, older);
      this.#access.command(CATALOG_SHARD, CommandType.fenceDone, utf8(`pending/${id}`), encodeFence(id), (noted) =>
        finish(noted.kind === "error" ? noted : OK, older),
      );
    });
  }

  #fenceShards(id: number, done: Done): void {
    gather<Result>(
      this.#access.shardCount,
      (shard, answer) => this.#access.command(shard, CommandType.fence, utf8(`fence/${id}`), encodeFence(id), answer),
      (results) => done(errorAmong(results) ?? OK),
    );
  }
}

/** Joins the shared run of a name. The map has only runs with callers. */
function joinRun(runs: Map<string, SharedRun<Result>>, name: string, done: Done, begin: (ended: Done) => void): void {
  const run = runs.getOrInsertComputed(name, () => new SharedRun(begin));
  run.join((result) => {
    if (run.isIdle) runs.delete(name);
    done(result);
  });
}

function isList<Item>(answer: readonly Item[] | Result): answer is readonly Item[] {
  return Array.isArray(answer);
}
