/**
 * Retention: removes old backups, then the files and segments that no remaining backup needs. Manifests go first, so an
 * interruption leaves only unused files. Files with names that are not ours are never touched.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { LocationLock } from "./location-lock.ts";
import type { ListedFile } from "./location.ts";
import { backupName, fileName, filesOf, Folder, partsOf, SHARED_NAME, spanOf, stampMs } from "./manifest-format.ts";
import { overlapped } from "./overlapped.ts";
import { orDamage, type Repository } from "./repository.ts";
import { checkInterrupt } from "./retries.ts";
import type { Task } from "./run.ts";
import { seriesOf } from "./take-backup.ts";

/** A backup stays if either rule keeps it. Without rules all stay. The newest of a series always stays. */
export interface Retention {
  readonly keep?: number;
  /** Milliseconds. */
  readonly keepFor?: number;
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

/** `series`: the rules apply only to this one; null: to each. */
export async function prune(task: Task, retention: Retention, series: string | null): Promise<Pruned> {
  const { repository, progress, signal } = task;
  const { location } = repository;
  await using lock = await LocationLock.take(location, "prune");
  const rival = await lock.rival("backup");
  const { expired, needed, oldest } = await survey(repository, retention, series);
  for (const id of expired) await location.remove(backupName(id));
  if (rival !== null) {
    progress.note(`unused files stay until the next prune, because a backup is running (${rival})`);
    return { removed: expired, freedBytes: 0 };
  }
  const shared = (await location.list(Folder.files)).filter(({ name }) => SHARED_NAME.test(name) && !needed.has(name));
  const log = unusedLog(await location.list(Folder.log), oldest);
  const remove = async ({ name, bytes }: ListedFile): Promise<number> => {
    checkInterrupt(signal);
    await lock.confirm();
    await location.remove(name);
    return bytes;
  };
  let freedBytes = 0;
  for (const files of [log.filter(isManifest), log.filter((file) => !isManifest(file)), shared]) {
    for await (const bytes of overlapped(files, remove)) freedBytes += bytes;
  }
  return { removed: expired, freedBytes };
}

async function survey(repository: Repository, { keep, keepFor }: Retention, series: string | null): Promise<Survey> {
  const found: Survey = { expired: [], needed: new Set(), oldest: new Map() };
  const counts = new Map<string, number>();
  const countKept = keep ?? (keepFor === undefined ? Number.POSITIVE_INFINITY : 1);
  for (const id of await repository.backupIds()) {
    const backup = await orDamage(repository.backup(id));
    if (backup instanceof EnvelopeError) {
      throw new EnvelopeError(
        backup.code,
        `${backup.message}; nothing is pruned until it is repaired or removed (backup remove)`,
      );
    }
    const { database, stamp } = backup;
    const own = seriesOf(backup);
    const rank = (counts.get(own) ?? 0) + 1;
    counts.set(own, rank);
    const isRecent = keepFor !== undefined && stampMs(stamp) > Date.now() - keepFor;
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
