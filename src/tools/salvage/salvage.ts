/**
 * Writes a sound database from whatever can still be read in a damaged one, and reports what is lost. The old directory
 * is only read. Shards, bucket ids and stamps stay as they are, so tables are copied and no command is sent again.
 *
 *   1  gather.ts       each shard: its sound blocks (old-tables.ts) and then its log (old-log.ts, replay.ts) go into a
 *                      work shard, in which doubts.ts marks the keys that cannot be trusted
 *   2  buckets.ts      the catalog, from the system buckets of all shards; users.ts, node-files.ts
 *   3  new-shard.ts    each shard: the report, and the copy of its sound keys
 *   4                  `node.meta`. Without it the new directory does not open, so an interrupted salvage is noticed
 *
 * Memory: one memtable, one table that is being written, the catalog, and the filters of one shard's tables. Part of
 * the composition root. It blocks its thread.
 */
import { resolve, sep } from "node:path";
import { NO_FEATURES } from "../../cluster/members/identity-format.ts";
import { caught, EnvelopeError, invalidArgument } from "../../core/errors.ts";
import { LOCAL_SHARD, shardDirectory } from "../../core/ids.ts";
import { interruptedSalvageAdvice, SALVAGE_DIRECTORY } from "../../core/reports/damage-advice.ts";
import type { Disk, DiskFile, OpenMode } from "../../env/disk.ts";
import { lockForReading } from "../../env/disk/directory-lock.ts";
import { MemoryDisk } from "../../env/disk/memory-disk.ts";
import { LOST_AND_FOUND } from "../../env/disk/private-files.ts";
import { RealDisk, realPath } from "../../env/disk/real-disk.ts";
import { withDataKey } from "../../env/encryption/encrypted-disk.ts";
import { parseKey } from "../../env/encryption/master-key.ts";
import { RealClock } from "../../env/real-clock.ts";
import { settingsFrom } from "../../node/config.ts";
import { createDataKey, findDataKey } from "../../node/directory-keys.ts";
import { shardOptions } from "../../node/node-shards.ts";
import { BlockCache } from "../../engine/sstable/block-cache.ts";
import { Buckets, type Gathered } from "./buckets.ts";
import { type GatheredShard, gatherShard } from "./gather.ts";
import { NewShard } from "./new-shard.ts";
import { OldNode, randomHex, writeIdentity } from "./node-files.ts";
import { Report } from "./report.ts";
import type { SalvageOptions, SalvageSummary } from "./salvage-types.ts";
import { SystemRecords } from "./system-records.ts";
import { salvageUsers } from "./users.ts";
import type { ShardHome } from "./work-shard.ts";

const BLOCK_CACHE_BYTES = 8 * 1024 * 1024;
const IGNORE = (): void => undefined;
const OPTIONS: Record<keyof SalvageOptions, readonly string[]> = {
  encryptionKey: ["string", "object"],
  keepDoubtful: ["boolean"],
  report: ["string"],
  onProgress: ["function"],
};

/** Tables are read with ordinary reads: a mapping would keep all their pages in the memory of the process. */
class UnmappedDisk extends RealDisk {
  override open(path: string, mode: OpenMode): DiskFile {
    return super.open(path, mode === "readDirect" ? "read" : mode);
  }
}

/**
 * The package's `salvage`, which embedded.ts describes. After an error, the new directory is empty again. What the
 * files cannot tell is added to `unknowns`.
 */
export function salvage(
  oldPath: string,
  newPath: string,
  options: SalvageOptions = {},
  unknowns: string[] = [],
): SalvageSummary {
  const disk = new UnmappedDisk();
  const paths = checkedPaths(disk, oldPath, newPath, options);
  const masterKey = options.encryptionKey === undefined ? undefined : parseKey(options.encryptionKey, "encryptionKey");
  const oldDisk = withDataKey(disk, findDataKey(disk, paths.from, masterKey));
  using undo = new DisposableStack();
  undo.adopt(lockForReading(paths.from), (lock) => lock.release());
  disk.makeDirectory(paths.to);
  undo.adopt(disk.lock(paths.to), (lock) => lock.release());
  requireVacant(disk, paths.to);
  let summary: SalvageSummary | null = null;
  undo.defer(() => summary === null && removeContent(disk, paths.to));
  const newDisk = withDataKey(disk, createDataKey(disk, paths.to, masterKey));
  for (const name of [shardDirectory(0), SALVAGE_DIRECTORY]) disk.makeDirectory(`${paths.to}/${name}`);
  if (disk.exists(paths.report)) disk.remove(paths.report);
  const file = undo.adopt(disk.open(paths.report, "create"), (opened) => opened.close());
  undo.defer(() => summary === null && disk.remove(paths.report));
  const report = new Report(file, options.onProgress);
  const old = new OldNode(oldDisk, paths.from, report);
  summary = rebuild(old, paths.to, newDisk, { report, keepDoubtful: options.keepDoubtful === true });
  unknowns.push(...report.unknowns);
  return summary;
}

function rebuild(
  old: OldNode,
  directory: string,
  disk: Disk,
  { report, keepDoubtful }: Pick<Gathered, "report" | "keepDoubtful">,
): SalvageSummary {
  const log = { debug: IGNORE, info: IGNORE, warn: IGNORE, error: IGNORE };
  const env = { disk, log, clock: new RealClock(), blockCache: new BlockCache(BLOCK_CACHE_BYTES) };
  const settings = settingsFrom({ tableIo: "direct" }, "salvage", 1);
  const homeIn = (
    data: string,
    identity: Parameters<typeof shardOptions>[0]["identity"],
    shard: number,
  ): ShardHome => ({
    env,
    options: shardOptions({ settings: { ...settings, data }, identity, hasPeers: false }, shard),
  });
  const work = `${directory}/${SALVAGE_DIRECTORY}`;
  const features = old.identity?.features ?? NO_FEATURES;
  const provisional = { clusterId: randomHex(), features, shardCount: old.shardCount };
  const gather = (shard: number): GatheredShard => {
    const home = homeIn(work, provisional, shard);
    const name = shardDirectory(shard);
    const identity = old.ownerOf(name, shard === LOCAL_SHARD ? null : shard) ?? home.options.log;
    const path = `${old.directory}/${name}`;
    if (old.disk.exists(path)) return gatherShard({ disk: old.disk, directory: path, identity, report }, home);
    const nothing = new MemoryDisk();
    nothing.makeDirectory(path);
    return gatherShard({ disk: nothing, directory: path, identity, report }, home);
  };
  report.totalBytes = Math.max(1, 2 * old.dataBytes());
  const shards = Array.from({ length: old.shardCount }, (_, shard) => gather(shard));
  const local = old.hasLocal ? gather(LOCAL_SHARD) : null;
  const identity = old.newIdentity(shards, settings);
  const from: Gathered = { shards, local, ring: old.ringFor(identity, shards[0]!), keepDoubtful, report };
  const buckets = new Buckets(from, identity);
  const users = salvageUsers(shards[0]!, old.login, report);
  for (const shard of local === null ? shards : [...shards, local]) {
    const records = new SystemRecords();
    if (shard === shards[0]) records.addCatalog(from, buckets, users, identity);
    const number = shard === local ? LOCAL_SHARD : shards.indexOf(shard);
    new NewShard(from, buckets, shard).write(homeIn(directory, identity, number), records);
    disk.removeTree(shard.work.options.directory);
  }
  // The catalog may have added shards that the old node had not opened yet.
  for (let shard = shards.length; shard < (identity.openedShardCount ?? 0); shard++)
    disk.makeDirectory(`${directory}/${shardDirectory(shard)}`);
  old.copyFiles(disk, directory, from.ring, users);
  const summary = report.finish();
  disk.removeTree(work);
  writeIdentity(disk, directory, identity);
  return summary;
}

/** Throws INVALID_ARGUMENT. Links are followed, so that nothing is written into the old directory through one. */
function checkedPaths(disk: Disk, oldPath: string, newPath: string, options: SalvageOptions) {
  for (const path of [oldPath, newPath])
    if (typeof path !== "string" || path === "") throw invalidArgument("salvage needs the paths of two directories");
  if (typeof options !== "object" || options === null) throw invalidArgument("the options of salvage are an object");
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(OPTIONS, name)) throw invalidArgument(`${name} is no option of salvage`);
    const types = OPTIONS[name as keyof SalvageOptions];
    if (value !== undefined && !types.includes(typeof value)) throw invalidArgument(`${name} must be a ${types[0]}`);
  }
  const from = realPath(oldPath);
  const to = realPath(newPath);
  const report = realPath(options.report ?? `${resolve(newPath)}.report.jsonl`);
  const names = caught(() => disk.list(from));
  if (names instanceof EnvelopeError)
    throw invalidArgument(`${from} is no directory that can be read: ${names.message}`);
  if (names.includes(SALVAGE_DIRECTORY)) throw invalidArgument(interruptedSalvageAdvice(from));
  if (!names.some((name) => /^shard-\d+$/.test(name)))
    throw invalidArgument(`${from} is not a data directory with shards`);
  const isWithin = (path: string, directory: string): boolean => `${path}${sep}`.startsWith(`${directory}${sep}`);
  for (const path of [to, report])
    if (isWithin(path, from)) throw invalidArgument(`${path} must lie outside ${from}, which salvage does not change`);
  if (isWithin(report, to)) throw invalidArgument(`the report must lie outside ${to}`);
  if (disk.exists(to)) requireVacant(disk, to);
  if (options.report !== undefined && disk.exists(report)) throw invalidArgument(`${report} exists already`);
  return { from, to, report };
}

function requireVacant(disk: Disk, directory: string): void {
  const names = caught(() => disk.list(directory));
  if (!(names instanceof EnvelopeError) && !names.some(isContent)) return;
  throw invalidArgument(`${directory} exists and is not an empty directory; remove it, or choose another`);
}

/** A failed salvage leaves its lock file. */
function isContent(name: string): boolean {
  return name !== LOST_AND_FOUND && !name.startsWith("LOCK");
}

/** The first shard goes last, because the directory does not open while it has one. */
function removeContent(disk: Disk, directory: string): void {
  const first = shardDirectory(0);
  const names = disk.list(directory).filter((name) => isContent(name) && name !== first);
  for (const name of [...names, first]) disk.removeTree(`${directory}/${name}`);
}
