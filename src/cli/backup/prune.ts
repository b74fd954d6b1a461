/**
 * Retention: removes old backups, then the files and segments that no remaining backup needs. Manifests go first, so an
 * interruption leaves only unused files. Files with names that are not ours are never touched.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { KeepFor } from "./schedule.ts";
import { LocationLock } from "../../tools/backup/locations/location-lock.ts";
import type { ListedFile } from "../../tools/backup/locations/location.ts";
import {
  type Backup,
  backupName,
  fileName,
  filesOf,
  Folder,
  partsOf,
  SHARED_NAME,
  spanOf,
  stampMs,
} from "../../tools/backup/manifest-format.ts";
import { overlapped } from "../../tools/backup/overlapped.ts";
import { orDamage, type Repository } from "../../tools/backup/repository.ts";
import { checkInterrupt } from "../../env/retries.ts";
import type { Task } from "./run.ts";
import { seriesOf } from "../../tools/backup/take-backup.ts";

/** A backup stays if either rule keeps it. Without rules all stay. The newest of a series always stays. */
export interface Retention {
  readonly keep?: number;
  readonly keepFor?: KeepFor;
}

export interface PruneRequest extends Retention {
  /** The backup that was just taken. The rules then apply only to its series. */
  readonly after?: Backup;
  /** Ids of backups that are removed whatever the rules say. */
  readonly named?: readonly string[];
  /** Only find out what would be removed. */
  readonly dryRun?: boolean;
}

export interface Pruned {
  readonly removed: readonly string[];
  readonly freedBytes: number;
}

interface Survey {
  readonly expired: string[];
  /** Names of the files of the other backups. */
  readonly needed: Set<string>;
  /** By database, the stamp of its oldest remaining backup. */
  readonly oldest: Map<string, string>;
}

export async function prune(task: Task, request: PruneRequest): Promise<Pruned> {
  const { repository, progress, signal } = task;
  const { location } = repository;
  const { named = [], dryRun = false } = request;
  // A wrong key must be noticed before anything is removed.
  for (const id of named) await orDamage(repository.backup(id));
  // These go first, because another damaged manifest stops the rest.
  for (const id of dryRun ? [] : named) await location.remove(backupName(id));
  await using lock = dryRun ? null : await LocationLock.take(location, "prune");
  const rival = (await lock?.rival("backup")) ?? null;
  const { expired, needed, oldest } = await survey(repository, request);
  for (const id of dryRun ? [] : expired) await location.remove(backupName(id));
  const removed = [...named, ...expired];
  if (rival !== null) {
    progress.note(`unused files stay until the next prune, because a backup is running (${rival})`);
    return { removed, freedBytes: 0 };
  }
  const shared = (await location.list(Folder.files)).filter(({ name }) => SHARED_NAME.test(name) && !needed.has(name));
  const log = unusedLog(await location.list(Folder.log), oldest);
  const remove = async ({ name, bytes }: ListedFile): Promise<number> => {
    checkInterrupt(signal);
    if (lock === null) return bytes;
    await lock.confirm();
    await location.remove(name);
    return bytes;
  };
  let freedBytes = 0;
  for (const files of [log.filter(isManifest), log.filter((file) => !isManifest(file)), shared]) {
    for await (const bytes of overlapped(files, remove)) freedBytes += bytes;
  }
  return { removed, freedBytes };
}

async function survey(repository: Repository, { keep, keepFor, after, named }: PruneRequest): Promise<Survey> {
  const found: Survey = { expired: [], needed: new Set(), oldest: new Map() };
  const counts = new Map<string, number>();
  const countKept = keep ?? (keepFor === undefined ? Number.POSITIVE_INFINITY : 1);
  const series = after === undefined ? null : seriesOf(after);
  // If the clocks of this machine and of the database disagree, the earlier one decides, which keeps more.
  const nowMs = Math.min(Date.now(), after === undefined ? Number.POSITIVE_INFINITY : stampMs(after.stamp));
  for (const id of await repository.backupIds()) {
    if (named?.includes(id)) continue;
    const backup = await orDamage(repository.backup(id));
    if (backup instanceof EnvelopeError) {
      throw new EnvelopeError(
        backup.code,
        `${backup.message}; nothing is pruned until it is repaired or removed (backup remove)`,
      );
    }
    const { database, stamp } = backup;
    const own = seriesOf(backup);
    // An extra backup shares the rank of the counted one before it.
    const rank = (counts.get(own) ?? 0) + 1;
    if (!backup.isExtra) counts.set(own, rank);
    const isRecent = keepFor !== undefined && stampMs(stamp) > keepFor.since(nowMs);
    if (rank > countKept && !isRecent && own === (series ?? own)) {
      found.expired.push(id);
      continue;
    }
    for (const file of partsOf(backup).flatMap(filesOf)) found.needed.add(fileName(file));
    if (stamp <= (found.oldest.get(database) ?? stamp)) found.oldest.set(database, stamp);
  }
  return found;
}

/** The last segment of a database with backups stays, because the archive continues from it. */
function unusedLog(files: readonly ListedFile[], oldest: Survey["oldest"]): ListedFile[] {
  const ends = new Map<string, string>();
  for (const { database, to } of files.filter(isManifest).flatMap(({ name }) => spanOf(name) ?? [])) {
    if (to > (ends.get(database) ?? "")) ends.set(database, to);
  }
  return files.filter(({ name }) => {
    const span = spanOf(name);
    if (span === null) return false;
    const stamp = oldest.get(span.database);
    return stamp === undefined || (span.to <= stamp && span.to < (ends.get(span.database) ?? ""));
  });
}

function isManifest({ name }: ListedFile): boolean {
  return name.endsWith(".json");
}
