/**
 * A shard without a log, in a directory of the salvage: tables, one memtable and the engine's applier. Nothing in it
 * is stored before `flush`.
 */
import { NewVersion } from "../../engine/memtable/new-version.ts";
import { createShardMemory } from "../../bridge/shard-memory.ts";
import { SharedState } from "../../engine/memtable/shared-state.ts";
import { assert } from "../../core/assert.ts";
import { EMPTY_BYTES, equalBytes, viewOf } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { CATALOG_SHARD, logIndex, SESSION_BUCKET, term } from "../../core/ids.ts";
import { HybridClock, laterStamp, type Stamp, stampMs, stampOf } from "../../core/stamp.ts";
import { type Command, encodeCommand, encodedBytes, sealCommand } from "../../record/command-format.ts";
import { ENTRY_HEADER_BYTES, EntryKind, sealEntry } from "../../record/entry-format.ts";
import { NO_CONFIGURATION } from "../../record/logged-configuration.ts";
import { FOREIGN_ORIGIN, isVisible, type VersionCursor, type VersionKind } from "../../record/version.ts";
import { Applier } from "../../shard/apply/apply.ts";
import type { OutcomeNotes } from "../../shard/apply/outcome-notes.ts";
import { CommandContext, type DamageRecords } from "../../shard/command-context.ts";
import { Maintenance } from "../../shard/maintenance/maintenance.ts";
import { loadSystem, memtableTooSmall, systemContent } from "../../shard/recovery.ts";
import type { ShardEnvironment, ShardOptions } from "../../shard/shard-options.ts";
import { Fences } from "../../shard/store/fences.ts";
import type { ShardVersion } from "../../shard/store/open-versions.ts";
import { VersionStore } from "../../shard/store/version-store.ts";
import { LAST_LEVEL } from "../../engine/lsm/layout.ts";
import type { FlushedPosition, TableRecord } from "../../engine/manifest-format.ts";
import { Manifest } from "../../engine/lsm/manifest.ts";
import { tableName } from "../../engine/sstable/table-format.ts";
import { TableWriter } from "../../engine/sstable/table-writer.ts";
import { Tree } from "../../engine/lsm/tree.ts";
import { SHARD_MODULES } from "../../node/shard-modules.ts";

/** Salvage has no quarantine, so damage that a command meets is thrown. */
const NO_RECORDS: DamageRecords = {
  onDamage: () => false,
  onReadDamage: () => undefined,
  onSessionLost: () => false,
  isRefusalFinal: () => false,
  onUndecided: () => false,
  onRefused: () => true,
  mayDeleteUnread: () => false,
};

/** A memtable of this size takes a command with the longest value that any setting allows. */
export const REPLAY_MEMTABLE_BYTES: number = 64 * 1024 * 1024;
/** Without the commands of clients, the longest version is a key or a record of the catalog. */
const MEMTABLE_BYTES = 20 * 1024 * 1024;
const FLUSH_BYTES = 16 * 1024 * 1024;
const ARENA_COUNT = 3;
/** The tables of a new shard stand for this entry of its log. */
export const ORIGIN = { index: logIndex(1), term: term(1) } as const;

export interface ShardHome {
  readonly env: ShardEnvironment;
  readonly options: ShardOptions;
}

export type StoredVersion = Omit<VersionCursor, "valid" | "seek" | "next" | "leap">;

/** Fills an empty directory with tables. The versions of each level are added in order. */
export class NewTables implements Disposable {
  readonly #home: ShardHome;
  readonly #manifest: Manifest;
  readonly #writers = new Map<number, TableWriter>();
  readonly #added: TableRecord[] = [];

  constructor(home: ShardHome) {
    const { env, options } = home;
    env.disk.makeDirectory(options.directory);
    this.#home = home;
    this.#manifest = Manifest.open(env.disk, options.directory, options.log);
    this.#manifest.start();
  }

  add(version: StoredVersion, level: number = LAST_LEVEL): void {
    const { tree, log, directory } = this.#home.options;
    const { bucket, key, kind, stampHigh, stampLow, origin, expiryMs, value } = version;
    const last = this.#writers.get(level);
    if (last !== undefined && last.byteCount >= tree.tableBytesMax && !last.endsWith(bucket, key)) this.#end(level);
    const writer = this.#writers.getOrInsertComputed(level, () => {
      const number = this.#manifest.takeFileNumber();
      return new TableWriter(tree, log, number, `${directory}/${tableName(number)}`);
    });
    writer.add(bucket, key, kind, stampHigh, stampLow, origin, expiryMs, value);
  }

  /** `stamp` is that of the last command whose versions the tables have. */
  publish(stamp: Stamp): void {
    for (const level of this.#writers.keys()) this.#end(level);
    this.#manifest.publish({ flushed: positionAt(stamp), removed: [], added: this.#added });
  }

  [Symbol.dispose](): void {
    for (const writer of this.#writers.values()) writer.close();
    this.#manifest.close();
  }

  #end(level: number): void {
    const writer = this.#writers.get(level)!;
    this.#writers.delete(level);
    writer.seal(this.#home.env.disk);
    while (writer.writeStep(Number.POSITIVE_INFINITY));
    this.#added.push(writer.record(level, 0));
  }
}

function positionAt({ high, low }: Stamp): FlushedPosition {
  return { ...ORIGIN, sequence: 0, stampHigh: high, stampLow: low, configuration: NO_CONFIGURATION };
}

/** Tells a listener which keys a command looks up. replay.ts sets the listener while it applies a command. */
class WatchedStore extends VersionStore {
  onFind: ((bucket: number, key: Uint8Array) => void) | null = null;

  override find(bucket: number, key: Uint8Array, keyStart: number, keyEnd: number, keyHash: number): boolean {
    this.onFind?.(bucket, key.slice(keyStart, keyEnd));
    return super.find(bucket, key, keyStart, keyEnd, keyHash);
  }
}

export class WorkShard implements Disposable {
  readonly store: WatchedStore;
  readonly context: CommandContext;
  readonly applier: Applier;
  /** The stamp of the last command, or a later one. */
  stamp: Stamp;
  readonly #maintenance: Maintenance;
  readonly #version: ShardVersion = new NewVersion();

  constructor({ env, options }: ShardHome, memtableBytes: number = MEMTABLE_BYTES, notes?: OutcomeNotes) {
    const tree = Tree.look(env.disk, options.directory, options.tree, options.log, env.blockCache).start();
    const memory = createShardMemory(memtableBytes, ARENA_COUNT);
    const state = new SharedState(memory.state);
    const fences = new Fences();
    this.stamp = stampOf(tree.flushed);
    this.store = new WatchedStore(tree, { memory, state }, null, env.clock, options);
    this.context = new CommandContext(
      this.store,
      fences,
      options.valueBytesMax,
      options.shard === CATALOG_SHARD,
      NO_RECORDS,
    );
    this.applier = new Applier(this.context, SHARD_MODULES, notes);
    this.applier.continueBehind(tree.flushed);
    loadSystem(this.context, this.applier, systemContent(this.store, this.nowMs));
    this.#maintenance = new Maintenance(this.context, state, env, options, {
      position: () => positionAt(this.stamp),
      appliedStamp: () => this.store.lastStamp,
      wantsLogBack: () => false,
      arenaFlushed: () => undefined,
      damaged: () => false,
    });
  }

  get nowMs(): number {
    return stampMs(this.stamp);
  }

  /** Advances to a stamp above the present one and the given one. */
  tick(above: Stamp = this.stamp): Stamp {
    const clock = new HybridClock();
    const { high, low } = laterStamp(above, this.stamp);
    clock.observe(high, low);
    clock.next(0);
    this.stamp = { high: clock.high, low: clock.low };
    return this.stamp;
  }

  /** Applies a command as an entry of its own, without its receipt. `flags` are those that decide its outcome. */
  apply(command: Command, stamp: Stamp, origin: number, flags = 0): void {
    const { applier, store } = this;
    const entry = new Uint8Array(ENTRY_HEADER_BYTES + encodedBytes(command));
    const view = viewOf(entry);
    encodeCommand(entry, view, ENTRY_HEADER_BYTES, command, flags);
    sealCommand(entry, view, ENTRY_HEADER_BYTES, entry.length, origin, stamp.high, stamp.low);
    sealEntry(entry, view, 0, entry.length, logIndex(applier.index + 1), ORIGIN.term, 1, EntryKind.commands);
    this.context.system = [];
    applier.begin(entry, false);
    while (!applier.run()) {
      if (store.active.entryCount === 0) throw memtableTooSmall();
      this.flush();
    }
    this.stamp = stamp;
    store.writeOpen();
    if (store.active.bytesUsed > FLUSH_BYTES) this.flush();
  }

  /** Writes a version at the present stamp, above any that a command has written there. Null deletes the key. */
  write(bucket: number, key: Uint8Array, value: Uint8Array | null): void {
    if (this.store.active.bytesUsed > FLUSH_BYTES || !this.store.hasRoom(key.length + (value?.length ?? 0), 1))
      this.flush();
    const version = this.#version.setKey(bucket, key, 0, key.length, murmur3(key, 0, key.length, bucket));
    version.setStamp(this.stamp.high, this.stamp.low, FOREIGN_ORIGIN);
    if (value === null) version.setTombstone();
    else version.setValue(value, 0, value.length, 0);
    assert(this.store.write(version), "an empty memtable has room for a version");
  }

  /** A copy of the newest value; null if the key is absent or has expired. */
  valueOf(bucket: number, key: Uint8Array): Uint8Array | null {
    const { store } = this;
    const isPresent = store.findKey(bucket, key) && isVisible(store.kind, store.expiryMs, this.nowMs);
    return isPresent ? store.valueBytes.slice(store.valueStart, store.valueEnd) : null;
  }

  /** The keys of a bucket that have a value. The caller may write meanwhile, but those writes may be missed. */
  *keysOf(bucket: number): Generator<{ readonly key: Uint8Array; readonly kind: VersionKind }> {
    this.flush();
    using cursor = this.store.tree.cursor();
    let last: Uint8Array | null = null;
    for (cursor.seek(bucket, EMPTY_BYTES); cursor.valid && cursor.bucket === bucket; cursor.next()) {
      if (last !== null && equalBytes(last, cursor.key)) continue;
      last = cursor.key.slice();
      if (isVisible(cursor.kind, cursor.expiryMs, this.nowMs)) yield { key: last, kind: cursor.kind };
    }
  }

  /** The ids of the buckets and hidden spaces that have versions. */
  bucketIds(): number[] {
    const ids: number[] = [];
    using cursor = this.store.cursor();
    for (cursor.seek(0, EMPTY_BYTES); cursor.valid; cursor.seek(cursor.bucket + 1, EMPTY_BYTES)) {
      if (cursor.bucket === SESSION_BUCKET) break;
      ids.push(cursor.bucket);
    }
    return ids;
  }

  flush(): void {
    this.store.writeOpen();
    if (this.store.active.entryCount > 0) this.#maintenance.flushInPlace();
  }

  [Symbol.dispose](): void {
    this.store.tree.close();
  }
}
