/**
 * Archives the log for restores to a point in time. A segment holds what the commands between two pinned moments have
 * written, over all shards: versions with their times, not the commands, whose results depend on the number of shards
 * and on their locks and sessions. All writes of a transaction have one stamp, so no time divides one.
 *
 * The shards keep every version since the pin of the last segment. That pin is released only after the next segment is
 * stored.
 */
import { isQuorum } from "../../core/bucket-kinds.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { LocationLock } from "../../tools/backup/locations/location-lock.ts";
import {
  type Backup,
  backupName,
  encodeManifest,
  fileName,
  filesOf,
  newBackupId,
  type Segment,
  segmentName,
  type Span,
  stampMs,
  stampTime,
} from "../../tools/backup/manifest-format.ts";
import { overlapped } from "../../tools/backup/overlapped.ts";
import { joinRows, splitIntoParts } from "../../tools/backup/parts.ts";
import { Pin } from "./pin.ts";
import { orDamage } from "../../tools/backup/repository.ts";
import { outcomeOf } from "../../env/retries.ts";
import type { Run } from "./run.ts";
import { bucketOfRow, bucketsIn, clustersFor } from "../../tools/backup/saved-buckets.ts";
import { takeBackup } from "../../tools/backup/take-backup.ts";
import { isPageSpace } from "../../core/companions.ts";

/** Under some lifecycle rules no backup is known to last. The archive then takes one at this interval. */
const RENEWAL_PAUSE_MS = 3_600_000;

type Content = Pick<Segment, "files" | "unlogged" | "hasCollections" | "clusters">;

export interface Archived {
  readonly segment: Segment;
  /** The backup with which the archive has begun now, or which replaces one that expires. */
  readonly backup: Backup | null;
}

export class Archive {
  readonly #holdMs: number;
  readonly #isEnding: boolean;
  /** The last segment that this process wrote. It saves listing the location each time. */
  #last: Segment | null = null;
  /** The backup that a restore of the last segment was found to begin with. */
  #base: Backup | null = null;
  #renewedMs = Number.NEGATIVE_INFINITY;

  /** `holdMs`: how long the shards wait for the next segment. `isEnding`: there will be none. */
  constructor(holdMs: number, isEnding: boolean) {
    this.#isEnding = isEnding;
    this.#holdMs = holdMs;
  }

  /** Archives everything up to now. */
  async advance(run: Run): Promise<Archived> {
    const { repository } = run.task;
    await using lock = await LocationLock.take(repository.location, `archive-${run.database}`);
    const rival = await lock.rival(`archive-${run.database}`);
    if (rival !== null) throw new EnvelopeError("CONFLICT", `another process is archiving this database (${rival})`);
    const known = this.#last?.database === run.database ? this.#last : null;
    this.#last = null;
    let segment = known === null ? null : await this.#continue(run, known);
    const stored = segment === null ? await lastSegment(run) : null;
    if (stored !== null) {
      segment = await this.#continue(run, stored);
      if (segment === null) await noteGap(run, stored);
    }
    const archived = segment === null ? await this.#begin(run) : { segment, backup: null };
    this.#last = archived.segment;
    return segment === null ? archived : { segment, backup: await this.#renewBase(run) };
  }

  /** Segments cannot be restored without a backup before them. So one that expires before them gets a successor. */
  async #renewBase(run: Run): Promise<Backup | null> {
    const { location } = run.task.repository;
    if (location.willLast === undefined || performance.now() - this.#renewedMs < RENEWAL_PAUSE_MS) return null;
    const willLast = async (backup: Backup | null): Promise<boolean> => {
      if (backup?.database !== run.database) return false;
      // The catalog stands for all files, none of which expires before one that was written with the backup.
      const names = [backupName(backup.id), ...backup.catalog.flatMap(filesOf).map((file) => fileName(file))];
      return (await Promise.all(names.map((name) => location.willLast?.(name)))).every(Boolean);
    };
    if (await willLast(this.#base)) return null;
    this.#base = await wholeBackup(run);
    if (await willLast(this.#base)) return null;
    await using pin = await Pin.take(run.link, false);
    this.#base = await takeBackup(run, pin, { id: newBackupId(), names: [], isFull: false });
    this.#renewedMs = performance.now();
    return this.#base;
  }

  async #begin(run: Run): Promise<Archived> {
    if (this.#isEnding) throw new EnvelopeError("HISTORY_GONE", "there is no archive to stop");
    const archived = await unlessGone(this.#backUp(run));
    if (archived !== null) return archived;
    run.task.progress.note("the pin of the archive's backup has ended, as it does in a growth; taking another backup");
    return await this.#backUp(run);
  }

  async #backUp(run: Run): Promise<Archived> {
    await using pin = await Pin.take(run.link, true);
    const backup = await takeBackup(run, pin, { id: newBackupId(), names: [], isFull: false });
    return {
      backup,
      segment: await this.#commit(run, pin, pin, { files: [], ...(backup.scanned && { unlogged: backup.scanned }) }),
    };
  }

  /** Null if the shards no longer keep the writes since `last`. */
  async #continue(run: Run, last: Segment): Promise<Segment | null> {
    await using since = new Pin(run.link, last.pin, this.#holdMs);
    await using pin = await Pin.take(run.link, true);
    const segment = await unlessGone(
      writeFiles(run, pin, since).then((content) => this.#commit(run, pin, since, content)),
    );
    if (segment !== null) await since.release();
    return segment;
  }

  async #commit(run: Run, pin: Pin, since: Pin, content: Content): Promise<Segment> {
    const segment = { ...spanBetween(run, since, pin), pin: pin.token, ...content };
    if (!this.#isEnding) await pin.keep(this.#holdMs);
    await run.task.repository.write(segmentName(segment), encodeManifest(segment));
    run.momentMs = stampMs(pin.stamp);
    return segment;
  }
}

/** Null if a pin has ended. */
async function unlessGone<Value>(work: Promise<Value>): Promise<Value | null> {
  const outcome = await outcomeOf(work, ["HISTORY_GONE"]);
  return outcome instanceof EnvelopeError ? null : outcome;
}

/** A growth ends the pin only in shard 0. The other shards would keep all versions until its lease ends. */
async function noteGap({ link, task }: Run, last: Segment): Promise<void> {
  task.progress.note(`the archive has a gap: writes since ${stampTime(last.to)} are no longer kept`);
  await outcomeOf(link.command("BACKUP", "RELEASE", last.pin));
}

function wholeBackup({ task, database }: Run): Promise<Backup | null> {
  return task.repository.recent((backup) => backup.database === database && backup.isWhole);
}

/** Null if there is nothing that could be continued. */
async function lastSegment(run: Run): Promise<Segment | null> {
  const { repository, progress } = run.task;
  const span = (await repository.spans(run.database)).at(-1);
  if (span === undefined || (await wholeBackup(run)) === null) return null;
  const segment = await orDamage(repository.segment(span));
  if (!(segment instanceof EnvelopeError)) return segment;
  progress.note(`the archive has a gap: ${segment.message}`);
  return null;
}

async function writeFiles(run: Run, pin: Pin, since: Pin): Promise<Content> {
  const changes = await readCatalog(pin, since);
  const buckets = [...bucketsIn(await readCatalog(since, null)), ...changes.flatMap((row) => bucketOfRow(row) ?? [])];
  const logged = buckets.filter((bucket) => !isQuorum(bucket.profile));
  const shards = await pin.shardsOf([...new Set(logged.map(({ id }) => id))], since);
  const unlogged = [...new Set(buckets.filter(({ profile }) => isQuorum(profile)).map(({ name }) => name))];
  async function* versionsOf(bucket: number): AsyncGenerator<readonly Row[]> {
    for (const shard of shards.get(bucket)!) yield* run.counted(pin.rows(shard, bucket, since), isPageSpace(bucket));
  }
  async function* parts(): AsyncGenerator<{ bucket: number; rows: readonly Row[] }> {
    for await (const rows of splitIntoParts([changes])) yield { bucket: SYSTEM_BUCKET, rows };
    for (const bucket of shards.keys()) {
      for await (const rows of splitIntoParts(versionsOf(bucket))) yield { bucket, rows };
    }
  }
  const files = overlapped(parts(), async ({ bucket, rows }) => {
    const { file, packed } = await run.task.repository.pack(joinRows(rows));
    await run.task.repository.write(fileName(file, spanBetween(run, since, pin)), packed);
    run.storedBytes += file.bytes;
    return { ...file, bucket };
  });
  return {
    files: await Array.fromAsync(files),
    ...(unlogged.length > 0 && { unlogged }),
    ...(run.hasCollections && { hasCollections: true }),
    ...(await clustersFor(run, buckets)),
  };
}

function spanBetween({ database }: Run, since: Pin, pin: Pin): Span {
  return { database, from: since.stamp, to: pin.stamp };
}

async function readCatalog(pin: Pin, since: Pin | null): Promise<Row[]> {
  return (await Array.fromAsync(pin.rows(0, SYSTEM_BUCKET, since))).flat();
}
