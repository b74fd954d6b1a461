/**
 * Writes one backup: the catalog and the buckets as of a pinned moment, and then the manifest. Quorum buckets have no
 * moments, and are scanned.
 */
import { isQuorum } from "../../core/bucket-kinds.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { LocationLock } from "./locations/location-lock.ts";
import { writeListed } from "./locations/location.ts";
import { type Backup, backupName, encodeManifest, stampMs } from "./manifest-format.ts";
import { PartWriter } from "./part-writer.ts";
import type { ReportedRun } from "./reported-run.ts";
import { splitIntoParts } from "./parts.ts";
import { checkInterrupt } from "../../env/retries.ts";
import { bucketOfRow, bucketsIn, clustersFor, type SavedBucket, seedOfSchemaRow } from "./saved-buckets.ts";
import { isPageSpace, pageSpaceOf } from "../../core/companions.ts";

const LOCK_POLL_MS = 500;

/** A run, with its way to the database. */
export interface BackupSource extends ReportedRun {
  readonly shardCount: number;
  /** The names of the cluster in the origins of ledgers. */
  clusters(): Promise<string[]>;
  quorumRows(bucket: string): AsyncIterable<readonly Row[]>;
  /** Keeps `expectedKeys` up to date until it is disposed. */
  estimateKeys?(buckets: readonly SavedBucket[], previous: Backup | null): Disposable;
}

/** A moment that is pinned in every shard. */
export interface PinnedMoment {
  readonly stamp: string;
  /** For each bucket and space of pages, the shards in which `rows` may find any. */
  shardsOf(buckets: readonly number[], since: null): Promise<ReadonlyMap<number, readonly number[]>>;
  rows(shard: number, bucket: number, since: null): AsyncIterable<readonly Row[]>;
}

export interface BackupRequest {
  readonly id: string;
  /** Empty: all buckets, and the users. */
  readonly names: readonly string[];
  readonly isFull: boolean;
  /** The schedule, if its start causes this backup. */
  readonly starting?: ((afterMs: number) => number) | null;
}

/** Backups of one series are successive states of the same thing. Schedules and retention work within a series. */
export function seriesOf({ database, isWhole, buckets }: Backup): string {
  return seriesName(database, isWhole ? [] : buckets.map(({ name }) => name));
}

function seriesName(database: string, names: readonly string[]): string {
  return [database, ...names.toSorted()].join("/");
}

export async function takeBackup(run: BackupSource, pin: PinnedMoment, request: BackupRequest): Promise<Backup> {
  const { repository, progress, signal, onRetry } = run.task;
  const { location } = repository;
  run.momentMs = stampMs(pin.stamp);
  await using lock = await LocationLock.take(location, "backup");
  for (let rival = await lock.rival("prune"); rival !== null; rival = await lock.rival("prune")) {
    checkInterrupt(signal);
    onRetry(`old backups are being removed (${rival})`);
    await Bun.sleep(LOCK_POLL_MS);
  }
  const backup: Backup = {
    ...(await writeFiles(run, pin, request)),
    ...((await isExtra(run, request)) && { isExtra: true }),
  };
  await lock.confirm();
  const name = backupName(backup.id);
  await writeListed(location, name, repository.stored(name, encodeManifest(backup)));
  await lock.confirm().catch(async (cause: unknown) => {
    await location.remove(name);
    throw cause;
  });
  progress.finish(run.keys);
  return backup;
}

/** Whether this is the first backup of a schedule, and none has been due since the last one that `--keep` counts. */
async function isExtra(
  { task, database, momentMs }: BackupSource,
  { names, starting = null }: BackupRequest,
): Promise<boolean> {
  if (starting === null) return false;
  const series = seriesName(database, names);
  const counted = await task.repository.newest((backup) => seriesOf(backup) === series && !backup.isExtra);
  return counted !== null && starting(stampMs(counted.stamp)) > momentMs;
}

async function writeFiles(run: BackupSource, pin: PinnedMoment, { id, names, isFull }: BackupRequest): Promise<Backup> {
  const { database, task } = run;
  const isWhole = names.length === 0;
  const entries = (await Array.fromAsync(pin.rows(0, SYSTEM_BUCKET, null))).flat();
  const chosen = bucketsIn(entries, names, "the database");
  const previous = await task.repository.recent((backup) => seriesOf(backup) === seriesName(database, names));
  const writer = await PartWriter.open(task.repository, isFull);
  using _estimate = run.estimateKeys?.(chosen, previous);
  const ids = chosen.filter((bucket) => !isQuorum(bucket.profile)).map((bucket) => bucket.id);
  const shards = await pin.shardsOf(ids, null);
  async function* partsOf(bucket: SavedBucket): AsyncGenerator<readonly Row[]> {
    if (isQuorum(bucket.profile)) yield* splitIntoParts(run.counted(run.quorumRows(bucket.name)));
    else yield* partsIn(bucket.id);
  }
  async function* partsIn(id: number): AsyncGenerator<readonly Row[]> {
    for (const shard of shards.get(id) ?? [])
      yield* splitIntoParts(run.counted(pin.rows(shard, id, null), isPageSpace(id)));
  }
  const isChosen = (row: Row): boolean =>
    names.includes(bucketOfRow(row)?.name ?? "") || chosen.some(({ seed }) => seed === seedOfSchemaRow(row));
  const kept = entries.filter((row) => isWhole || isChosen(row));
  const catalog = await writer.write(splitIntoParts([kept]), previous?.catalog ?? []);
  const earlier = new Map(previous?.buckets.map((bucket) => [bucket.name, bucket]));
  const buckets: Backup["buckets"] = [];
  for (const bucket of chosen) {
    const { keys, bytes } = run;
    const parts = await writer.write(partsOf(bucket), earlier.get(bucket.name)?.parts ?? []);
    const pages = await writer.write(partsIn(pageSpaceOf(bucket.id)), earlier.get(bucket.name)?.pages ?? []);
    const counts = { keys: run.keys - keys, bytes: run.bytes - bytes };
    buckets.push({ name: bucket.name, id: bucket.id, ...counts, parts, ...(pages.length > 0 && { pages }) });
    run.storedBytes = writer.storedBytes;
  }
  const scanned = chosen.filter(({ profile }) => isQuorum(profile)).map(({ name }) => name);
  const optional = {
    ...(scanned.length > 0 && { scanned }),
    ...(run.hasCollections && { hasCollections: true as const }),
    ...(await clustersFor(run, chosen)),
  };
  return { id, database, stamp: pin.stamp, shards: run.shardCount, isWhole, catalog, buckets, ...optional };
}
