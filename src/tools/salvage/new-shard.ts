/**
 * The second pass over a shard: reports what it has lost, and writes its sound versions as a shard of the new database.
 * Sessions are not kept. Indexes are built anew by the engine's own steps.
 */
import { isLedger, isQuorum } from "../../core/bucket-kinds.ts";
import { byteString, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import {
  COMPANIONS,
  companionId,
  companionKindOf,
  isUserBucket,
  owningBucket,
  pageSpaceOf,
} from "../../core/companions.ts";
import { NO_NODE, SYSTEM_BUCKET } from "../../core/ids.ts";
import { isAbove, type Stamp, stampMs, stampOf } from "../../core/stamp.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import { liesIn } from "../../core/token-table.ts";
import { decodeIndexes, encodeStep, indexesKey, type UpkeepStep } from "../../indexing/upkeep-format.ts";
import { HardStateFile } from "../../engine/wal/hard-state-file.ts";
import { beginLogBehind } from "../../engine/wal/recovery/log-origin.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import { settingsKey } from "../../record/system/bucket-settings-format.ts";
import { FOREIGN_ORIGIN, isVisible, VersionKind } from "../../record/version.ts";
import { BUCKET_BYTES } from "../../engine/sstable/block-format.ts";
import type { TreeCursor } from "../../engine/lsm/tree-cursor.ts";
import type { Buckets, Gathered } from "./buckets.ts";
import { DOUBTS, Doubts } from "./doubts.ts";
import { type GatheredShard, recordIn } from "./gather.ts";
import { spanOfBucket } from "./gaps.ts";
import type { SalvageFinding } from "./salvage-types.ts";
import { LedgerRewrite, removeIncompleteCollections } from "./structures.ts";
import type { SystemRecords } from "./system-records.ts";
import { copyOpenTransactions, TORN, tornAfter } from "./transactions.ts";
import { closedTables } from "../../engine/lsm/close-record.ts";
import { Manifest } from "../../engine/lsm/manifest.ts";
import { NewTables, ORIGIN, type ShardHome, WorkShard } from "./work-shard.ts";
import { ShardIndexes } from "../../modules/query/shard/shard-indexes.ts";

/** The keys that one step of the build of an index visits. */
const INDEX_VISITS_MAX = 16_384;
/** The report remembers so many keys of omitted writes, in order to name each only once. */
const OMITTED_KEYS_MAX = 16_384;

export class NewShard {
  readonly #from: Gathered;
  readonly #buckets: Buckets;
  readonly #own: GatheredShard;
  /** Undefined for the local shard. */
  readonly #number: number | undefined;
  /** The buckets that have lost something here. */
  readonly #touched = new Set<number>();

  constructor(from: Gathered, buckets: Buckets, own: GatheredShard) {
    this.#from = from;
    this.#buckets = buckets;
    this.#own = own;
    this.#number = own === from.local ? undefined : from.shards.indexOf(own);
  }

  /** `records` has the catalog if this is shard 0. */
  write(home: ShardHome, records: SystemRecords): void {
    const { disk } = home.env;
    const { directory, log, birthShardCount = 0 } = home.options;
    const hardState = HardStateFile.open(disk, directory, log);
    using _open = { [Symbol.dispose]: () => hardState.close() };
    hardState.save(ORIGIN.term, NO_NODE);
    this.#writeTables(home, records);
    this.#buildIndexes(home);
    beginLogBehind(disk, directory, log, 1, ORIGIN.index, ORIGIN.term);
    const tables = closedTables(disk, directory, [...Manifest.open(disk, directory, log).records.keys()]);
    const extent = { firstSegment: 1, flushedIndex: ORIGIN.index, lastIndex: ORIGIN.index };
    hardState.saveClose({ ...tables, ...extent, dataGeneration: 0, birthShardCount });
  }

  #writeTables(home: ShardHome, records: SystemRecords): void {
    const own = this.#own;
    using shard = new WorkShard(own.work);
    using tables = new NewTables(home);
    const doubts = new Doubts(shard, own.gaps);
    const now = shard.tick(own.maxStamp);
    if (doubts.any) removeIncompleteCollections(doubts);
    this.#reportUncertainty();
    this.#reportShard();
    for (const id of this.#bucketsHere()) this.#reportBucket(id, doubts);
    for (const { bucket, key, doubt } of doubts.marked()) this.#say(bucket, { ...DOUBTS[doubt], key: showKey(key) });
    for (const torn of copyOpenTransactions(this.#from.shards, own, doubts, records)) {
      const what = "a transaction that was decided in this shard may lack its writes in a damaged one";
      if (torn === null) this.#from.report.add({ kind: "transaction", shard: this.#number, what });
      else this.#say(torn.bucket, { kind: "transaction", key: showKey(torn.key), what: TORN });
    }
    for (const id of [...this.#touched].filter((one) => this.#buckets.live.get(one)!.entry.profile.changesMs))
      this.#say(id, { kind: "bucket", what: "its stored changes are left out, so watchers must read its keys again" });
    records.addShard(own, this.#buckets, this.#touched, now);
    for (const { key, value } of records.inOrder()) {
      const { high, low } = own.system.get(byteString(key))?.stamp ?? now;
      const fixed = { bucket: SYSTEM_BUCKET, kind: VersionKind.value, origin: 0, expiryMs: 0 };
      tables.add({ ...fixed, key, value, stampHigh: high, stampLow: low });
    }
    this.#copyVersions(doubts, tables);
    tables.publish(now);
  }

  #bucketsHere(): number[] {
    const { live, catalog } = this.#buckets;
    const number = this.#number;
    return [...live].flatMap(([id, { name, entry }]) => {
      const isHere = isQuorum(entry.profile)
        ? number === undefined
        : number !== undefined && liesIn(catalog.placeOf(name, entry), number);
      return isHere ? [id] : [];
    });
  }

  /** The buckets do not count as touched, so they keep all that was read. */
  #reportUncertainty(): void {
    const { uncertainty } = this.#own;
    const { report } = this.#from;
    if (uncertainty === null) return;
    report.addUnknown("catalog", `${uncertainty}, so keys and definitions of this shard may be missing or outdated`);
    const what = "keys in this range may be missing, and those that are kept may be outdated or may have been deleted";
    for (const id of this.#bucketsHere()) {
      const bucket = this.#buckets.live.get(id)!.name;
      report.add({ kind: "range", shard: this.#number, bucket, from: null, to: null, what });
    }
  }

  #reportShard(): void {
    const { loss, stamp, omitted } = this.#own;
    if (loss === null) return;
    const time = stampMs(stamp) === 0 ? null : new Date(stampMs(stamp)).toISOString();
    const state = time === null ? "the shard is empty" : `the shard has its state of ${time}`;
    const what = `${loss}; all later writes are left out, even acknowledged ones, so ${state}`;
    this.#from.report.add({ kind: "shard", shard: this.#number, time, what });
    const named = new Set<string>();
    for (const { bucket, key } of omitted) {
      const name = `${bucket} ${byteString(key)}`;
      if (named.has(name)) continue;
      if (named.size === OMITTED_KEYS_MAX) named.clear();
      named.add(name);
      this.#say(bucket, { kind: "omitted", key: showKey(key), what: "a write after the loss in the log is left out" });
    }
  }

  #reportBucket(id: number, doubts: Doubts): void {
    const { gaps, loss, lostPasts, isDamaged, cutLedgers } = this.#own;
    const { profile } = this.#buckets.live.get(id)!.entry;
    const whole = spanOfBucket(id);
    const hasGapIn = (space: number): boolean => gaps.within(spanOfBucket(space)).length > 0;
    // Without its settings, the replay has kept neither the history nor the changes of the bucket.
    const lacksSettings = recordIn(this.#own, settingsKey(id)).doubt !== null;
    if (loss !== null || lacksSettings || hasGapIn(companionId(COMPANIONS.feed, id))) this.#touched.add(id);
    for (const { low, high } of gaps.within(whole)) {
      const from = equalBytes(low, whole.low) ? null : showKey(low.subarray(BUCKET_BYTES));
      const to = equalBytes(high, whole.high) ? null : showKey(high.subarray(BUCKET_BYTES));
      const missing = profile.historyMs ? "keys and their earlier versions" : "keys";
      this.#say(id, { kind: "range", from, to, what: `${missing} in this range may be missing` });
    }
    if (profile.historyMs && (lacksSettings || lostPasts.has(id) || hasGapIn(pageSpaceOf(id))))
      this.#say(id, { kind: "bucket", what: "its history may lack earlier versions, or have doubtful ones" });
    if (!isDamaged || !isLedger(profile)) return;
    const ledger = new LedgerRewrite(doubts, id, profile.batch);
    const soundRecords = ledger.takeSound(cutLedgers.get(id) ?? Number.POSITIVE_INFINITY);
    const isCut = ledger.isCut || cutLedgers.has(id) || loss !== null;
    if (ledger.markRest(this.#from.keepDoubtful) === 0 && !isCut) return;
    const last = soundRecords === 0 ? "no record is sound" : `its last sound record is number ${soundRecords - 1}`;
    this.#say(id, { kind: "ledger", soundRecords, what: `${last}; later ones may be lost` });
  }

  /** Reports a finding in a bucket, unless the bucket is gone or hidden. */
  #say(id: number, finding: SalvageFinding): void {
    const bucket = this.#buckets.live.get(id)?.name;
    if (bucket === undefined) return;
    this.#touched.add(id);
    const { kind, what, ...place } = finding;
    this.#from.report.add({ kind, shard: this.#number, bucket, ...place, what });
  }

  #copyVersions(doubts: Doubts, tables: NewTables): void {
    const { shard } = doubts;
    const ids = shard.bucketIds().filter((id) => this.#isCopied(id));
    using cursor = shard.store.cursor();
    for (const id of ids) {
      const isRewritten = this.#own.isDamaged && companionKindOf(id) === COMPANIONS.ledger;
      let last: { readonly key: Uint8Array; readonly isKept: boolean } | null = null;
      let lastStamp: Stamp = shard.stamp;
      for (cursor.seek(id, EMPTY_BYTES); cursor.valid && cursor.bucket === id; cursor.next()) {
        const stamp = stampOf(cursor);
        const isNewest: boolean = last === null || !equalBytes(last.key, cursor.key);
        if (isNewest) last = { key: cursor.key.slice(), isKept: !isUserBucket(id) || this.#judgeKey(cursor, doubts) };
        // A command that runs again writes its companions a second time.
        const isRepeated = !isNewest && !isAbove(lastStamp, stamp);
        if (last!.isKept && !isRepeated && !(isRewritten && isAbove(shard.stamp, stamp))) tables.add(cursor);
        lastStamp = stamp;
        this.#from.report.step(cursor.key.length + cursor.value.length);
      }
    }
  }

  #isCopied(id: number): boolean {
    const owner = owningBucket(id);
    const bucket = this.#buckets.live.get(owner);
    const kind = companionKindOf(id);
    if (bucket === undefined || kind === COMPANIONS.index) return false;
    if (kind === COMPANIONS.ledger) return isLedger(bucket.entry.profile);
    return kind !== COMPANIONS.feed || !this.#touched.has(owner);
  }

  /** Takes the newest version of a user's key, and returns whether the key is kept. */
  #judgeKey(cursor: TreeCursor, doubts: Doubts): boolean {
    const { shards, keepDoubtful, report } = this.#from;
    const { bucket, key, kind, expiryMs, origin } = cursor;
    const doubt = this.#touched.has(bucket) ? doubts.of(bucket, key) : null;
    if (doubt !== null && !(keepDoubtful && DOUBTS[doubt].kind === "doubtful")) return false;
    if (isVisible(kind, expiryMs, doubts.shard.nowMs)) report.keyCount += 1;
    if (origin === FOREIGN_ORIGIN && isAbove(stampOf(cursor), tornAfter(shards, this.#own)))
      this.#from.report.add({
        kind: "transaction",
        shard: this.#number,
        bucket: this.#buckets.live.get(bucket)!.name,
        key: showKey(key),
        what: TORN,
      });
    return true;
  }

  #buildIndexes(home: ShardHome): void {
    const indexed = [...this.#buckets.live].filter(([, { entry }]) => entry.profile.indexes?.length);
    if (indexed.length === 0) return;
    using shard = new WorkShard(home);
    const query = { kind: "upkeep", visitsMax: INDEX_VISITS_MAX } as const;
    for (const [id] of indexed) {
      const key = indexesKey(id);
      const fixed = { type: CommandType.indexStep, modifiers: 0, bucket: SYSTEM_BUCKET, expiryMs: 0 };
      const next = (): UpkeepStep | null =>
        shard.applier.modules.partOf(ShardIndexes).answer(id, query, shard.nowMs) as UpkeepStep | null;
      for (let step = next(); step !== null; step = next()) {
        shard.apply({ ...fixed, key: rangeOf(key), value: rangeOf(encodeStep(step)) }, shard.tick(), NO_NODE);
        this.#from.report.step(0);
      }
      const before = decodeIndexes(recordIn(this.#own, key).value).indexes;
      for (const { definition, state, why } of decodeIndexes(shard.valueOf(SYSTEM_BUCKET, key)).indexes) {
        const hadFailed = before.some((old) => old.definition.number === definition.number && old.state === "failed");
        if (state === "failed" && !hadFailed)
          this.#say(id, { kind: "index", what: `the index ${definition.name} cannot be built: ${why}` });
      }
    }
    shard.flush();
  }
}
