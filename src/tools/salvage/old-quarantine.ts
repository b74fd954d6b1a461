/**
 * The quarantine records of a damaged shard (shard/repair/quarantine.ts). They tell which keys may be wrong although
 * their blocks are sound, because the node has refused commands on them. A start may have refused acknowledged ones,
 * and a later flush takes those out of the replay. Memory: the keys whose values lie in quarantined files.
 */
import { byteString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { companionIdsOf, isUserBucket, owningBucket, USER_BUCKETS_END } from "../../core/companions.ts";
import { fileNumber, SYSTEM_BUCKET } from "../../core/ids.ts";
import { firstStampAt, MAX_STAMP, type Stamp } from "../../core/stamp.ts";
import type { DiskFile } from "../../env/disk.ts";
import {
  decodeQuarantine,
  QuarantineKind,
  type QuarantineRecord,
  quarantinedName,
} from "../../engine/wal/recovery/quarantine-format.ts";
import { type VersionCursor, VersionKind } from "../../record/version.ts";
import { blocksOf } from "../../shard/repair/quarantine-records.ts";
import { tableKeyOf } from "../../engine/sstable/key-ranges.ts";
import { mayHaveBucket, type TableContents } from "../../engine/sstable/table-contents.ts";
import { tableName } from "../../engine/sstable/table-format.ts";
import { ValuePointer, valueFileOfNumber, valueFileOfSegment } from "../../engine/value-log/value-pointer-format.ts";
import { decoded, withFile } from "../verify/check.ts";
import { ALL_KEYS, type Gaps, isInSpan, keyAfter, overlapOf, type Span, spanOfBucket } from "./gaps.ts";
import { OldTable, readable } from "./old-table.ts";
import type { OldShard } from "./old-tables.ts";

const USER_KEYS: Span = {
  low: tableKeyOf(SYSTEM_BUCKET + 1, EMPTY_BYTES),
  high: tableKeyOf(USER_BUCKETS_END, EMPTY_BYTES),
};

/** Keys of a quarantined table. From `sinceMs` on, the node has refused the commands that needed them. */
interface Refused extends Span {
  readonly sinceMs: number;
  /** Null if the table may have any bucket. */
  readonly contents: TableContents | null;
}

export class OldQuarantine {
  /** Lost blocks are not listed, because their gaps already make the commands on them doubtful. */
  readonly #spans: Refused[] = [];
  /** When each value file was quarantined. */
  readonly #filesSinceMs = new Map<number, number>();
  /** The same time for each table key whose value is in such a file, and for each bucket with such a companion. */
  readonly #keysSinceMs = new Map<string, number>();
  readonly #companionsSinceMs = new Map<number, number>();
  readonly #gaps: Gaps;
  /** The value files for which a start has refused more commands than their records can list. */
  readonly #valueFiles = new Set<number>();
  readonly #pointer = new ValuePointer();

  /** Enters the keys that may be wrong as gaps. The replay has all commands after `flushedMs`. */
  constructor(old: OldShard, gaps: Gaps, flushedMs: number) {
    const { disk, directory, identity, report } = old;
    this.#gaps = gaps;
    for (const name of disk.list(directory).filter((one) => quarantinedName(one) !== null)) {
      const path = `${directory}/${name}`;
      const record = readable(() => decoded(decodeQuarantine(disk.readWhole(path), identity, path)), report.noteDamage);
      const span = record?.largest.length ? { low: record.smallest, high: keyAfter(record.largest) } : null;
      const undecided = /^keys-(\d+)\./.exec(name)?.[1];
      if (undecided !== undefined) this.#addGap(span ?? spanOfBucket(Number(undecided)), MAX_STAMP);
      else if (record === null) this.#spans.push({ ...ALL_KEYS, sinceMs: 0, contents: null });
      else if (record.kind !== QuarantineKind.sessions) {
        if (span === null) this.#filesSinceMs.set(valueFileOf(record), record.foundMs);
        else this.#addTable(old, record, span);
        this.#addRefusedAtStart(record, span, flushedMs);
      }
    }
  }

  /** Whether the node may have refused commands on data that can be read. */
  get refusesAny(): boolean {
    return this.#spans.length + this.#keysSinceMs.size + this.#companionsSinceMs.size > 0;
  }

  /** Whether the node may have refused a command of this time because it read the key. */
  refusesKey(bucket: number, key: Uint8Array, timeMs: number): boolean {
    if (!isUserBucket(bucket) || !this.refusesAny) return false;
    const tableKey = tableKeyOf(bucket, key);
    if (timeMs >= (this.#keysSinceMs.get(byteString(tableKey)) ?? Number.POSITIVE_INFINITY)) return true;
    return this.#spansOf(bucket, timeMs).some((span) => isInSpan(span, tableKey));
  }

  /** The same for a command that read the pages, index entries or other companions of the bucket. */
  refusesCompanions(bucket: number, timeMs: number): boolean {
    if (timeMs >= (this.#companionsSinceMs.get(bucket) ?? Number.POSITIVE_INFINITY)) return true;
    return this.#spansOf(bucket, timeMs).some((span) =>
      companionIdsOf(bucket).some((id) => overlapOf(span, spanOfBucket(id)) !== null),
    );
  }

  /** Call it with the newest version of each key in the tables, before the replay. */
  noteNewest({ bucket, key, kind, value }: Pick<VersionCursor, "bucket" | "key" | "kind" | "value">): void {
    const sinceMs =
      kind === VersionKind.pointer ? this.#filesSinceMs.get(this.#pointer.read(value, 0).file) : undefined;
    if (sinceMs === undefined) return;
    const owner = owningBucket(bucket);
    if (owner === bucket) this.#keysSinceMs.set(byteString(tableKeyOf(bucket, key)), sinceMs);
    else this.#companionsSinceMs.set(owner, Math.min(sinceMs, this.#companionsSinceMs.get(owner) ?? sinceMs));
  }

  /** Whether a start may have refused a command for the file of this version's value, without listing its key. */
  mayBeOutdated(version: Pick<VersionCursor, "kind" | "value">): boolean {
    return version.kind === VersionKind.pointer && this.#valueFiles.has(this.#pointer.read(version.value, 0).file);
  }

  #spansOf(bucket: number, timeMs: number): Refused[] {
    return this.#spans.filter(({ sinceMs, contents }) => timeMs >= sinceMs && mayHaveBucket(contents, bucket));
  }

  /** A single node fails only the blocks that the record names. */
  #addTable({ disk, directory, identity }: OldShard, record: QuarantineRecord, whole: Span): void {
    const number = fileNumber(record.number);
    const blocks = blocksOf(record);
    // The copy of the table reports its damage.
    const ignore = (): void => undefined;
    const read = (file: DiskFile) => {
      const table = new OldTable(file, identity, number, ignore);
      return { span: blocks === null ? whole : table.soundSpanOf(blocks), contents: table.footer?.contents ?? null };
    };
    const found = readable(() => withFile(disk, `${directory}/${tableName(number)}`, read), ignore);
    const { span, contents } = found ?? { span: whole, contents: null };
    if (span !== null) this.#spans.push({ ...span, contents, sinceMs: record.foundMs });
  }

  /** `span` is that of a table. */
  #addRefusedAtStart(record: QuarantineRecord, span: Span | null, flushedMs: number): void {
    const { refused } = record;
    if (refused === undefined || refused.sinceMs > flushedMs) return;
    const maxStamp = firstStampAt(refused.untilMs + 1);
    for (const key of refused.keys) this.#addGap({ low: key, high: keyAfter(key) }, maxStamp);
    if (refused.keys.length > 0) return;
    if (span !== null) this.#addGap(overlapOf(span, USER_KEYS), maxStamp);
    else this.#valueFiles.add(valueFileOf(record));
  }

  #addGap(span: Span | null, maxStamp: Stamp): void {
    if (span !== null) this.#gaps.all.push({ ...span, place: null, maxStamp, header: null });
  }
}

function valueFileOf({ kind, number }: QuarantineRecord): number {
  return kind === QuarantineKind.segment ? valueFileOfSegment(number) : valueFileOfNumber(fileNumber(number));
}
