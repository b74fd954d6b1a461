/**
 * The quarantine records of a damaged shard (shard/repair/quarantine.ts). They tell which keys may be wrong although
 * their blocks are sound, because the node has refused commands on them. A start may have refused acknowledged ones,
 * and a later flush takes those out of the replay.
 */
import { EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { USER_BUCKETS_END } from "../core/companions.ts";
import { fileNumber, SYSTEM_BUCKET } from "../core/ids.ts";
import { firstStampAt, MAX_STAMP, type Stamp } from "../core/stamp.ts";
import {
  decodeQuarantine,
  QuarantineKind,
  type QuarantineRecord,
  quarantinedName,
} from "../log/recovery/quarantine-format.ts";
import { type VersionCursor, VersionKind } from "../record/version.ts";
import { tableKeyOf } from "../storage/table/key-ranges.ts";
import { ValuePointer, valueFileOfNumber, valueFileOfSegment } from "../storage/values/value-pointer-format.ts";
import { decoded } from "../tools/check.ts";
import { ALL_KEYS, type Gaps, keyAfter, NEWEST_RANK, overlapOf, type Span, spanOfBucket } from "./gaps.ts";
import { readable } from "./old-table.ts";
import type { OldShard } from "./old-tables.ts";
import type { Refused } from "./replay.ts";

const USER_KEYS: Span = {
  low: tableKeyOf(SYSTEM_BUCKET + 1, EMPTY_BYTES),
  high: tableKeyOf(USER_BUCKETS_END, EMPTY_BYTES),
};

export class OldQuarantine {
  /** The keys of quarantined files. */
  readonly refused: Refused[] = [];
  readonly #gaps: Gaps;
  /** The value files for which a start has refused more commands than their records can list. */
  readonly #valueFiles = new Set<number>();
  readonly #pointer = new ValuePointer();

  /** Enters the keys that may be wrong as gaps. The replay has all commands after `flushedMs`. */
  constructor({ disk, directory, identity, report }: OldShard, gaps: Gaps, flushedMs: number) {
    this.#gaps = gaps;
    for (const name of disk.list(directory).filter((one) => quarantinedName(one) !== null)) {
      const path = `${directory}/${name}`;
      const record = readable(() => decoded(decodeQuarantine(disk.readWhole(path), identity, path)), report.noteDamage);
      const span = record?.largest.length ? { low: record.smallest, high: keyAfter(record.largest) } : null;
      const undecided = /^keys-(\d+)\./.exec(name)?.[1];
      if (undecided !== undefined) this.#addGap(span ?? spanOfBucket(Number(undecided)), MAX_STAMP);
      else if (record?.kind !== QuarantineKind.sessions) {
        this.refused.push({ ...(span ?? ALL_KEYS), sinceMs: record?.foundMs ?? 0 });
        if (record !== null) this.#addRefusedAtStart(record, span, flushedMs);
      }
    }
  }

  /** Whether a start may have refused a command for the file of this version's value, without listing its key. */
  mayBeOutdated(version: Pick<VersionCursor, "kind" | "value">): boolean {
    return version.kind === VersionKind.pointer && this.#valueFiles.has(this.#pointer.read(version.value, 0).file);
  }

  /** `span` is that of a table. */
  #addRefusedAtStart({ kind, number, refused }: QuarantineRecord, span: Span | null, flushedMs: number): void {
    if (refused === undefined || refused.sinceMs > flushedMs) return;
    const maxStamp = firstStampAt(refused.untilMs + 1);
    for (const key of refused.keys) this.#addGap({ low: key, high: keyAfter(key) }, maxStamp);
    if (refused.keys.length > 0) return;
    if (span !== null) this.#addGap(overlapOf(span, USER_KEYS), maxStamp);
    else if (kind === QuarantineKind.segment) this.#valueFiles.add(valueFileOfSegment(number));
    else this.#valueFiles.add(valueFileOfNumber(fileNumber(number)));
  }

  #addGap(span: Span | null, maxStamp: Stamp): void {
    if (span !== null) this.#gaps.all.push({ ...span, rank: NEWEST_RANK, maxStamp, header: null });
  }
}
