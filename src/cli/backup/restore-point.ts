/** The state that a restore produces: a backup, and for a point in time the segments that follow it. */
import { isCutRow, type Row } from "../../core/reports/backup-row-format.ts";
import { equalBytes, text } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { shownKey } from "../export/key-entry.ts";
import {
  type Backup,
  type BackupPart,
  type Segment,
  stampMs,
  stampTime,
  type StoredFile,
} from "../../tools/backup/manifest-format.ts";
import { overlapped } from "../../tools/backup/overlapped.ts";
import { chainFrom, type Repository } from "../../tools/backup/repository.ts";
import { isPageSpace, owningBucket } from "../../core/companions.ts";

export interface RestoreMoment {
  /** The id of a backup; default: the newest that fits. */
  readonly backup?: string;
  /** Milliseconds since 1970; Infinity: the end of the archive. Default: the moment of the backup. */
  readonly toTime?: number;
  /** Empty: all. */
  readonly bucket: readonly string[];
}

export class RestorePoint {
  readonly backup: Backup;
  readonly timeMs: number;
  readonly #repository: Repository;
  readonly #segments: readonly Segment[];

  private constructor(repository: Repository, backup: Backup, segments: readonly Segment[], timeMs: number) {
    this.backup = backup;
    this.timeMs = timeMs;
    this.#repository = repository;
    this.#segments = segments;
  }

  /** Throws HISTORY_GONE if the location does not cover the time. */
  static async find(repository: Repository, request: RestoreMoment): Promise<RestorePoint> {
    const backup = await chooseBackup(repository, request);
    const { toTime } = request;
    if (toTime === undefined) return new RestorePoint(repository, backup, [], stampMs(backup.stamp));
    const spans = await repository.spans(backup.database);
    const chain = chainFrom(backup.stamp, spans);
    const end = chain.at(-1)?.to ?? backup.stamp;
    const afterGap = spans.find(({ from }) => from > end);
    if (toTime > stampMs(end) && (Number.isFinite(toTime) || afterGap !== undefined)) {
      const why =
        afterGap === undefined
          ? "later writes have not been archived (backup archive)"
          : `${repository.pathOf(`log/${backup.database}-${end}-*.json`)} is missing`;
      throw new EnvelopeError(
        "HISTORY_GONE",
        `backup ${backup.id} and its log reach only to ${stampTime(end)}: ${why}`,
      );
    }
    const needed = chain.filter(({ from }) => stampMs(from) <= toTime);
    const segments = await Array.fromAsync(overlapped(needed, (span) => repository.segment(span)));
    return new RestorePoint(repository, backup, segments, Math.min(toTime, stampMs(end)));
  }

  /** The names that the cluster had in the origins of ledgers. */
  get clusters(): readonly string[] {
    return [this.backup, ...this.#segments].findLast(({ clusters }) => clusters !== undefined)?.clusters ?? [];
  }

  async catalog(): Promise<Row[]> {
    const rows = (await Array.fromAsync(this.writes(SYSTEM_BUCKET))).flat();
    return [...new Map(rows.map((row) => [text(row.key), row])).values()].filter(({ value }) => value !== null);
  }

  /** How many times `writes` yields. */
  fileCount(bucket: number): number {
    return this.#parts(bucket).length + this.#logFiles(bucket).length;
  }

  /** The writes that, in this order, turn an empty bucket or space of pages into the one with this id. */
  async *writes(bucket: number): AsyncGenerator<readonly Row[]> {
    const repository = this.#repository;
    yield* overlapped(this.#parts(bucket), (part) => repository.partRows(part));
    const files = overlapped(this.#logFiles(bucket), async ([file, segment]) => ({
      segment,
      rows: await repository.rows(file, segment),
    }));
    // For each key, a segment contributes its newest version up to the restore time. If that version is older than the
    // backup, the backup has it too.
    let last: { readonly segment: Segment; readonly key: Uint8Array } | null = null;
    for await (const { segment, rows } of files) {
      yield rows.filter((row) => {
        const { key, timeMs } = row;
        if (last?.segment === segment && equalBytes(last.key, key)) return false;
        if (isCutRow(row)) throw notKept(isPageSpace(bucket) ? "a collection" : shownKey(key), segment);
        if (timeMs > this.timeMs) return false;
        last = { segment, key };
        return true;
      });
    }
  }

  #parts(bucket: number): readonly BackupPart[] {
    if (bucket === SYSTEM_BUCKET) return this.backup.catalog;
    const saved = this.backup.buckets.find(({ id }) => id === owningBucket(bucket));
    return (isPageSpace(bucket) ? saved?.pages : saved?.parts) ?? [];
  }

  #logFiles(bucket: number): (readonly [StoredFile, Segment])[] {
    return this.#segments.flatMap((segment) =>
      segment.files.filter((file) => file.bucket === bucket).map((file) => [file, segment] as const),
    );
  }
}

function notKept(what: string, { from, to }: Segment): EnvelopeError {
  const advice = `choose a time before ${stampTime(from)} or closer to ${stampTime(to)}, and archive more often`;
  return new EnvelopeError("HISTORY_GONE", `${what} changed too often for its value to be kept: ${advice}`);
}

/** A damaged manifest is an error, so that an older backup is never restored unasked. */
async function chooseBackup(repository: Repository, request: RestoreMoment): Promise<Backup> {
  const { toTime = Number.POSITIVE_INFINITY, bucket: names } = request;
  const { shown } = repository.location;
  let chosen: Backup | null = null;
  for (const id of await repository.chosenIds(request.backup)) {
    const backup = await repository.backup(id);
    const hasBuckets = backup.isWhole || names.every((name) => backup.buckets.some((one) => one.name === name));
    if (stampMs(backup.stamp) > toTime || !hasBuckets) continue;
    if (chosen === null || backup.isWhole) chosen = backup;
    if (backup.isWhole || names.length > 0) break;
  }
  if (chosen === null) {
    const what = names.length === 0 ? "" : ` of ${names.join(", ")}`;
    const when = Number.isFinite(toTime) ? ` from before ${new Date(toTime).toISOString()}` : "";
    throw new EnvelopeError("HISTORY_GONE", `no backup${what}${when} was found in ${shown}; see backup list`);
  }
  const { database } = chosen;
  if (request.backup === undefined && (await repository.recent((other) => other.database !== database)) !== null) {
    throw new EnvelopeError(
      "INVALID_ARGUMENT",
      `${shown} has backups of several databases: choose one with --backup (the newest is ${chosen.id})`,
    );
  }
  return chosen;
}
