/**
 * The damage that is known in a shard: tables, sealed segments and value files with a wrong byte. It is recorded
 * durably (quarantine-format.ts) before any decision depends on it, and stays recorded until the file is gone or has
 * been repaired. Only records are ever deleted here.
 *
 *   damaged                          found by                consequence
 *   table, value file                read, job, scrubber,    quarantined; repaired by key ranges (range-repair.ts)
 *                                    start
 *   sealed segment whose entries     scrubber, read of old   quarantined; leaves the log as soon as all tables are
 *   are in tables                    entries                 valid; members that need more of the log get a snapshot
 *   sealed segment whose entries     the same, while         the entries are applied from memory and flushed, then as
 *   are not in tables yet            running                 above; if one must be read back, the shard fails
 *   log, where a start must read it  start                   with other members the shard continues without the lost
 *                                                            part (open-log.ts); otherwise it refuses to start
 *   hint, one copy of the hard state start                   written again
 *   footer, manifest, both hard      start, read             no start, or the shard fails: the member is lost and has
 *   states, node.meta, blocks of                             to be replaced
 *   the system bucket
 *
 * A read that needs a quarantined file is an error, never a wrong value or a missing one. A command that needs it gets
 * that error and changes nothing. From then on this replica lacks a change of the key that others have, but it never
 * answers anything else for that key: the damaged table, or the pointer into the damaged value file, makes every
 * look-up fail until a plain put has written a newer version. From there all replicas agree again. So the record must
 * be durable first: after a restart the table must not happen to be readable.
 *
 * Two effects of refused commands are not covered by a damaged file, and have records of their own. A refused command
 * of a client session leaves the error as its result, so the stored sessions are incomplete. A refused transaction may
 * have been about keys outside of the damaged file, so the state of all keys in that range is unknown, and look-ups
 * there fail too (undecided-keys.ts). A repair of `ranges` restores everything that one damaged file may have made
 * wrong, and removes the records with the file.
 *
 * A lone member (lone-member.ts) has no repair to wait for. There only the damaged blocks of a table fail, and a record
 * lists the keys of the commands that a start has refused. Any record ends when nothing that it stands for is needed
 * any more (quarantine-end.ts). Shard thread.
 */
import { at } from "../../core/assert.ts";
import { quarantineAdvice } from "../../core/reports/damage-advice.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import { laterStamp, type Stamp, ZERO_STAMP } from "../../core/stamp.ts";
import type { Clock } from "../../env/clock.ts";
import type { Disk } from "../../env/disk.ts";
import type { Logger } from "../../env/environment.ts";
import type { Log } from "../../engine/wal/log.ts";
import type { LogIdentity } from "../../engine/wal/log-options.ts";
import {
  decodeQuarantine,
  encodeQuarantine,
  QuarantineKind,
  quarantinedName,
  quarantinePath,
  type QuarantineRecord,
  type RefusedKeys,
} from "../../engine/wal/recovery/quarantine-format.ts";
import { replaceFile } from "../../engine/wal/replace-file.ts";
import type { Segment } from "../../engine/wal/segments/segment.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import {
  coversRange,
  joined,
  type KeyRange,
  SESSION_RANGE,
  spanOf,
  tableKeyOf,
} from "../../engine/sstable/key-ranges.ts";
import { rangeOf, rangesOverlap } from "../../engine/lsm/compaction/older-ranges.ts";
import type { Table } from "../../engine/sstable/table.ts";
import type { Tree } from "../../engine/lsm/tree.ts";
import type { UndecidedKeys } from "../store/undecided-keys.ts";
import {
  blocksOf,
  keysRecord,
  type Parts,
  recordOf,
  sessionsRecord,
  withBlocks,
  withRefused,
} from "./quarantine-records.ts";

/** Prefix of the names of records about keys; the bucket's id follows. */
const KEYS = "keys-";

/** Name of the record that the stored sessions are incomplete. */
const SESSIONS = "sessions";

/** Time between two attempts while the disk is full. */
const RETRY_MS = 500;

/** Called when a file has been quarantined, with the segment if it is one of the log. */
type QuarantineListener = (segment: Segment | null) => void;

/** The parts of a shard that a quarantine affects. */
interface Affected {
  readonly tree: Tree;
  readonly log: Log;
  readonly undecided: UndecidedKeys;
  /** Whether the shard has no other member. */
  readonly isAlone: () => boolean;
}

export class Quarantine {
  /** Counts the times that a command has met damage. */
  refusalCount = 0;
  /** Counts the times that further keys have begun to fail. */
  growthCount = 0;
  readonly #isAlone: () => boolean;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #identity: LogIdentity;
  readonly #tree: Tree;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The records, by the path of the damaged file. */
  readonly #records = new Map<string, QuarantineRecord>();
  /** Records that are not on disk yet, because it is full. */
  readonly #unwritten = new Set<string>();
  readonly #undecided: UndecidedKeys;
  #retryAtMs = 0;
  #listener: QuarantineListener = () => undefined;

  /** Reads the records of a directory and applies them to tree and log. Throws FOREIGN_DIRECTORY, NEWER_FORMAT, IO. */
  constructor(
    { disk, clock, log: logger }: { disk: Disk; clock: Clock; log: Logger },
    directory: string,
    identity: LogIdentity,
    { tree, log, undecided, isAlone }: Affected,
  ) {
    this.#isAlone = isAlone;
    this.#disk = disk;
    this.#directory = directory;
    this.#identity = identity;
    this.#tree = tree;
    this.#log = log;
    this.#clock = clock;
    this.#logger = logger;
    this.#undecided = undecided;
    for (const name of disk.list(directory)) this.#load(name);
    for (const { damage } of tree.liveTables) if (damage !== null) this.note(damage);
  }

  /** All records, for repairs and statistics. */
  get records(): readonly QuarantineRecord[] {
    return [...this.#records.values()];
  }

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  get undecidedRecords(): readonly QuarantineRecord[] {
    return this.records.filter(({ kind }) => kind === QuarantineKind.keys);
  }

  refusedFor({ path }: Table): RefusedKeys | undefined {
    return this.#records.get(path)?.refused;
  }

  /** Whether every record is on disk. */
  get isDurable(): boolean {
    return this.#unwritten.size === 0;
  }

  /**
   * Call before refusing a command of a session, whose true result is then missing. False while the record is not on
   * disk: the command must not be refused yet. Throws IO.
   */
  noteSessions(): boolean {
    const path = this.#sessionsPath;
    if (!this.#records.has(path)) {
      this.#records.set(path, sessionsRecord(this.#clock.wallMs()));
      this.#unwritten.add(path);
      this.#retryAtMs = 0;
      this.#listener(null);
    }
    this.retry();
    return this.isDurable;
  }

  /**
   * Call before refusing a transaction on these keys of a bucket, or with another reason for which they may be wrong.
   * False while the record is not on disk: the transaction must not be refused yet. A lone member gives the time of the
   * command, and the record then lists the keys. Throws IO.
   */
  noteUndecided(
    bucket: number,
    keys: readonly Uint8Array[],
    reason?: string,
    commandMs: number | null = null,
  ): boolean {
    const path = this.#keysPath(bucket);
    const known = this.#records.get(path);
    const named = keys.map((key) => tableKeyOf(bucket, key)).map((key) => ({ smallest: key, largest: key }));
    const range = spanOf(known === undefined ? named : [known, ...named]);
    // A list that would lack a key must not be kept.
    const isListed = commandMs !== null && (known === undefined || known.refused !== undefined);
    const refused = isListed ? this.#withRefused(known, bucket, keys, commandMs) : undefined;
    const isKnown = range !== null && known !== undefined && coversRange([known], range) && refused === known.refused;
    if (range === null || isKnown) return this.isDurable;
    const record = { ...keysRecord(bucket, range, this.#clock.wallMs(), reason), refused };
    this.#records.set(path, record);
    this.growthCount += 1;
    this.#undecided.set(bucket, range, corruption(path, 0, record.reason));
    this.#unwritten.add(path);
    this.#retryAtMs = 0;
    this.#listener(null);
    this.retry();
    return this.isDurable;
  }

  /**
   * Call before a lone member refuses a command that it may have executed before its start. The record of the cause
   * must then outlast the key. False while it is not on disk. Throws IO.
   */
  noteRefused(cause: EnvelopeError, bucket: number, key: Uint8Array, commandMs: number): boolean {
    const path = this.#writtenAs(cause.place?.file ?? "");
    const known = this.#records.get(path);
    if (known?.kind === QuarantineKind.keys && known.number === bucket)
      return this.noteUndecided(bucket, [key], known.reason, commandMs);
    if (known === undefined || known.kind === QuarantineKind.keys) return this.isDurable;
    const refused = this.#withRefused(known, bucket, [key], commandMs);
    if (refused !== known.refused) this.#change(path, { ...known, refused });
    return this.isDurable;
  }

  #withRefused(
    known: QuarantineRecord | undefined,
    bucket: number,
    keys: readonly Uint8Array[],
    atMs: number,
  ): RefusedKeys {
    // The later time spares most commands of a replay a write of the record.
    const untilMs = Math.max(atMs, this.#clock.wallMs());
    return withRefused(known?.refused, { keys: keys.map((key) => tableKeyOf(bucket, key)), sinceMs: atMs, untilMs });
  }

  #change(path: string, record: QuarantineRecord): void {
    this.#records.set(path, record);
    this.#unwritten.add(path);
    this.retry();
  }

  /** The content of these ranges has been restored from another member. */
  keysRepaired(ranges: readonly KeyRange[]): void {
    this.keysDecided(this.undecidedRecords.filter((record) => coversRange(ranges, record)));
  }

  /** Removes these records about keys, unless they have changed. */
  keysDecided(records: readonly QuarantineRecord[]): void {
    for (const [path, record] of this.#records) {
      if (!records.includes(record)) continue;
      this.#undecided.forget(record.number);
      this.#unwritten.delete(path);
      this.#records.delete(path);
      this.#remove(quarantinePath(path));
    }
  }

  /** Whether the stored sessions are incomplete. */
  get lacksSessions(): boolean {
    return this.#records.has(this.#sessionsPath);
  }

  /** They have been restored from another member. */
  sessionsRepaired(): void {
    const path = this.#sessionsPath;
    this.#unwritten.delete(path);
    if (this.#records.delete(path)) this.#remove(quarantinePath(path));
  }

  /**
   * The key ranges that one damaged file may have made wrong (the `attempt`-th of the damaged files), and the sessions
   * if they are incomplete. Empty if no range can be repaired.
   */
  rangesOf(attempt: number): readonly KeyRange[] {
    const damaged: (KeyRange | null)[] = this.#tree.damagedTables.map(({ footer }) => footer);
    for (const file of this.#tree.valueFiles.live) {
      if (file.damage !== null && !file.obsolete) damaged.push(rangeOf(this.#tree.tablesInto(file)));
    }
    const found = damaged.filter((range) => range !== null);
    const ranges: KeyRange[] = found.length === 0 ? [] : [at(found, attempt % found.length)];
    ranges.push(...this.#undecided.ranges);
    return joined(this.lacksSessions ? [...ranges, SESSION_RANGE] : ranges);
  }

  /** Whether data between these keys may be wrong, so that it must not be sent to another member. */
  concerns(ranges: readonly KeyRange[]): boolean {
    const isHere = (own: KeyRange | null): boolean => own !== null && ranges.some((range) => rangesOverlap(range, own));
    if (this.lacksSessions && isHere(SESSION_RANGE)) return true;
    if (this.#undecided.ranges.some(isHere)) return true;
    if (this.#tree.damagedTables.some(({ footer }) => isHere(footer))) return true;
    return this.#tree.valueFiles.live.some(
      (file) => file.damage !== null && isHere(rangeOf(this.#tree.tablesInto(file))),
    );
  }

  /** The same for a range within one bucket, which a damaged table may span without having the bucket. */
  concernsBucket(bucket: number, range: KeyRange): boolean {
    if (!this.concerns([range])) return false;
    if (this.#undecided.ranges.some((own) => rangesOverlap(own, range))) return true;
    return this.#tree.withheldTables.some((table) => table.mayHoldBucket(bucket));
  }

  /** The newest stamp of the tables in these ranges that are damaged, or point into a damaged value file. */
  newestLostIn(ranges: readonly KeyRange[]): Stamp {
    const files = this.#tree.valueFiles.live.filter(({ damage }) => damage !== null);
    return [...this.#tree.damagedTables, ...files.flatMap((file) => this.#tree.tablesInto(file))]
      .filter(({ footer }) => ranges.some((range) => rangesOverlap(range, footer)))
      .reduce((newest, { footer }) => laterStamp(newest, footer.maxStamp), ZERO_STAMP);
  }

  onDamage(listener: QuarantineListener): void {
    this.#listener = listener;
  }

  /**
   * Quarantines the table, sealed segment or value file that an error names. False if it names none: the caller must
   * not continue. Throws IO if the record cannot be written; on a full disk `retry` writes it later.
   */
  note(cause: unknown): boolean {
    if (!(cause instanceof EnvelopeError) || cause.place === null) return false;
    const seen = cause.place.file;
    if (this.#records.get(seen)?.kind === QuarantineKind.keys) return true;
    const file = this.#writtenAs(seen);
    const parts = this.#partsOf(file);
    const found = { offset: cause.place.offset, reason: cause.place.what, foundMs: this.#clock.wallMs() };
    const whole = recordOf(parts, found);
    if (whole === null) return false;
    const known = this.#records.get(file);
    if (known !== undefined) {
      if (parts.table !== null) this.#widen(parts.table, known, found.offset);
      return true;
    }
    const { table } = parts;
    const isNarrow = table !== null && table.blockCount > 0 && this.#isAlone();
    const record = isNarrow ? withBlocks(whole, table.blocksAt(found.offset)) : whole;
    this.growthCount += 1;
    this.#heed(parts, cause, record);
    this.#records.set(file, record);
    this.#unwritten.add(file);
    const { shard } = this.#identity;
    this.#logger.error("damage found; the file is quarantined", {
      shard,
      file,
      offset: record.offset,
      why: record.reason,
      next: quarantineAdvice(this.#isAlone()),
    });
    this.#listener(parts.segment);
    this.retry();
    return true;
  }

  /** The path under which a file has its record. A segment gets another name when it leaves the log. */
  #writtenAs(file: string): string {
    return this.#tree.valueFiles.live.find(({ path }) => path === file)?.writtenAs ?? file;
  }

  /** A further block of a quarantined table is damaged. The blocks between the two fail too. */
  #widen(table: Table, known: QuarantineRecord, offset: number): void {
    if (table.damagedBlocks === null) return;
    const record = withBlocks(known, table.blocksAt(offset));
    if (record.firstIndex === known.firstIndex && record.lastIndex === known.lastIndex) return;
    this.growthCount += 1;
    table.damagedBlocks = blocksOf(record);
    this.#change(table.path, { ...record, foundMs: this.#clock.wallMs() });
    this.#listener(null);
  }

  /** Writes the records for which the disk was full, if another attempt is due. Throws IO. */
  retry(): void {
    if (this.#unwritten.size === 0 || this.#clock.monotonicMs() < this.#retryAtMs) return;
    for (const file of this.#unwritten) {
      const record = this.#records.get(file);
      const path = quarantinePath(file);
      try {
        if (record !== undefined)
          replaceFile(this.#disk, this.#directory, path, encodeQuarantine(record, this.#identity));
      } catch (cause) {
        if (!(cause instanceof EnvelopeError) || cause.code !== "DISKFULL") throw cause;
        this.#logger.warn("no room for a quarantine record; trying again", { file, error: cause.message });
        this.#retryAtMs = this.#clock.monotonicMs() + RETRY_MS;
        return;
      }
      this.#unwritten.delete(file);
    }
  }

  /** Removes the records of files that do not exist any more. */
  sweep(): void {
    const live = new Set<string>([this.#sessionsPath]);
    for (const [path, { kind }] of this.#records) if (kind === QuarantineKind.keys) live.add(path);
    for (const { path } of this.#tree.damagedTables) live.add(path);
    for (const { path } of this.#log.damagedSegments) live.add(path);
    for (const { writtenAs, damage, obsolete } of this.#tree.valueFiles.live) {
      if (damage !== null && !obsolete) live.add(writtenAs);
    }
    for (const file of this.#records.keys()) {
      if (live.has(file)) continue;
      this.#records.delete(file);
      this.#unwritten.delete(file);
      this.#remove(quarantinePath(file));
    }
  }

  #load(name: string): void {
    const path = `${this.#directory}/${name}`;
    if (quarantinedName(name.replace(/\.next$/, "")) === null) return;
    const damagedName = quarantinedName(name);
    if (damagedName === null) return this.#remove(path);
    const file = `${this.#directory}/${damagedName}`;
    if (damagedName === SESSIONS) {
      this.#records.set(file, sessionsRecord(0));
      return;
    }
    if (damagedName.startsWith(KEYS)) return this.#loadKeys(path, file, Number(damagedName.slice(KEYS.length)));
    const parts = this.#partsOf(file);
    const record = this.#recordIn(path, parts);
    const { table, segment, values } = parts;
    const checksum = table?.record.footerChecksum ?? segment?.checksum ?? values?.record.checksum ?? null;
    // The file is gone, or has been replaced by another one.
    if (record === null || checksum !== record.fileChecksum) return this.#remove(path);
    this.#heed(parts, corruption(file, record.offset, record.reason), record);
    this.#records.set(file, record);
    const { shard } = this.#identity;
    const next = quarantineAdvice(this.#isAlone());
    this.#logger.error("a file is quarantined", { shard, file, offset: record.offset, why: record.reason, next });
  }

  /** A damaged record applies to the whole bucket. */
  #loadKeys(path: string, file: string, bucket: number): void {
    const read = decodeQuarantine(this.#disk.readWhole(path), this.#identity, path);
    if (read instanceof EnvelopeError && read.code !== "CORRUPTION") throw read;
    const whole = { smallest: tableKeyOf(bucket, EMPTY_BYTES), largest: tableKeyOf(bucket + 1, EMPTY_BYTES) };
    const record = read instanceof EnvelopeError ? keysRecord(bucket, whole, 0) : read;
    this.#records.set(file, record);
    this.#undecided.set(bucket, record, corruption(file, 0, record.reason));
  }

  #keysPath(bucket: number): string {
    return `${this.#directory}/${KEYS}${bucket}`;
  }

  get #sessionsPath(): string {
    return `${this.#directory}/${SESSIONS}`;
  }

  /** A damaged record still names the file by its own name. */
  #recordIn(path: string, parts: Parts): QuarantineRecord | null {
    const record = decodeQuarantine(this.#disk.readWhole(path), this.#identity, path);
    if (!(record instanceof EnvelopeError)) return record;
    if (record.code !== "CORRUPTION") throw record;
    const found = { offset: 0, reason: "it was found damaged once, and the record of that is damaged too", foundMs: 0 };
    return recordOf(parts, found);
  }

  /** The users of the file that was written under this path. */
  #partsOf(file: string): Parts {
    return {
      table: this.#tree.liveTables.find(({ path }) => path === file) ?? null,
      segment: this.#log.sealedSegments.find(({ path }) => path === file) ?? null,
      values: this.#tree.valueFiles.live.find(({ writtenAs }) => writtenAs === file) ?? null,
    };
  }

  #heed({ table, segment, values }: Parts, damage: EnvelopeError, record: QuarantineRecord): void {
    if (table !== null && table.blockCount > 0) table.damagedBlocks = blocksOf(record);
    if (table !== null) this.#tree.quarantine(table, damage);
    if (segment !== null) this.#log.quarantine(segment);
    if (values !== null) this.#tree.quarantineValues(values, damage);
  }

  #remove(path: string): void {
    if (!this.#disk.exists(path)) return;
    this.#disk.remove(path);
    this.#disk.syncDirectory(this.#directory);
  }
}
