/**
 * Verifies a data directory, or that of one shard, which no process uses: all checksums, orders, and references between
 * files. It continues after each finding, so that one run shows all damage, and changes nothing. The caller locks the
 * directory. Composition: each part checks its own files, and this file checks them together. Any thread.
 */
import { refuseNewer } from "../../cluster/members/identity.ts";
import { decodeIdentity, IDENTITY_FILE, type NodeIdentity } from "../../cluster/members/identity-format.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { DAY_FILE, recordsOf } from "../../core/reports/day-format.ts";
import type { FindingVisitor } from "../../core/reports/file-report.ts";
import { LOCAL_DIRECTORY, shardDirectory, shardId } from "../../core/ids.ts";
import type { Disk } from "../../env/disk.ts";
import { decodeHardState, hardStateIdentity } from "../../engine/wal/hard-state-format.ts";
import { hardStatePaths } from "../../engine/wal/hard-state-file.ts";
import { sortLogFiles } from "../../engine/wal/log-files.ts";
import type { LogIdentity } from "../../engine/wal/log-options.ts";
import { decodeQuarantine, quarantinedName } from "../../engine/wal/recovery/quarantine-format.ts";
import { PASSWORD_RESET_FILE } from "../../record/system/access-format.ts";
import { CATALOG_COPY_FILE, RING_FILE } from "../../record/system/ring-format.ts";
import { verifyLog } from "./verify-log.ts";
import {
  currentGeneration,
  dataDirectory,
  isDirectoryName,
  isGraphFile,
  rootDataFiles,
} from "../../engine/lsm/shard-directories.ts";
import { SNAPSHOT_DESCRIPTION_NAME } from "../../engine/lsm/snapshot-format.ts";
import type { TreeOptions } from "../../engine/tree-options.ts";
import { Tree } from "../../engine/lsm/tree.ts";
import { verifyCollections } from "./verify-collections.ts";
import { verifyIndexes } from "./verify-indexes.ts";
import { verifyTables } from "./verify-tables.ts";
import { AFTER_CRASH, verifyLedgers } from "./verify-ledgers.ts";
import { Check, decoded, type LedgerChecks, withFile } from "./check.ts";

/** Only the options for reading matter. */
// biome-ignore format: a list
const READING: TreeOptions = {
  blockChecks: "always", tableIo: "mmap", compaction: "leveled", compression: "none", compressionLevel: 1,
  blockBytes: 4096, bloomBitsPerKey: 10, prefixFilterBytes: 0, level0Tables: 4, levelBytesBase: 2 ** 28,
  tableBytesMax: 2 ** 26,
};

export interface VerifySummary {
  readonly shardCount: number;
  readonly fileCount: number;
  readonly byteCount: number;
  readonly damageCount: number;
  readonly noteCount: number;
}

const SHARD_NAME = /^(shard-\d{4,}|local-0000)$/;
const SHARD_FILE =
  /^(\d{8,}\.(((values\.)?evp|sst)(\.quarantine)?|kept\.evp|hint|manifest)|(sessions|keys-\d+)\.quarantine|outcomes\.[01]\.notes|(hard-state\.[01]|generation|scrub|snapshot)\.meta)$/;
/** An incomplete file of a process that has ended, or a spare file. */
const UNFINISHED = /\.(next|new)$/;
const NODE_FILE =
  /^((node|ring|catalog|keys|password)\.meta|signing\.key|default-open|login-required|settings\.json|day\.figures|LOCK(\.pid|\.owner)?|audit\.(head|log(\.\d+)?))$/;

/** Whether the directory belongs to one shard instead of a node. */
export function isShardDirectory(disk: Disk, directory: string): boolean {
  return !disk.exists(`${directory}/${IDENTITY_FILE}`) && disk.list(directory).some((name) => SHARD_FILE.test(name));
}

/**
 * `isShallow`: only headers, footers and manifests. Throws INVALID_ARGUMENT if the directory has no data of this
 * database, MISSING_FILE if it does not exist, IO if it cannot be listed.
 */
export function verifyDirectory(
  disk: Disk,
  directory: string,
  isShallow: boolean,
  report: FindingVisitor,
  ledgers?: LedgerChecks,
): VerifySummary {
  const check = new Check(disk, isShallow, report);
  check.ledgers = ledgers ?? check.ledgers;
  const isShard = isShardDirectory(disk, directory);
  const { shardCount, files } = isShard
    ? { shardCount: 1, files: verifyShard(check, directory, null) }
    : verifyNode(check, directory);
  const { checkpoint } = check.ledgers;
  if (checkpoint !== null && !check.hasMetCheckpoint)
    check.damage(directory, `ledger ${checkpoint.bucket}: the tables lack it or cannot be read (${AFTER_CRASH})`);
  const byteCount = files.reduce((sum, path) => sum + withFile(disk, path, (file) => file.size()), 0);
  return {
    shardCount,
    fileCount: files.length,
    byteCount,
    damageCount: check.counts.damage,
    noteCount: check.counts.note,
  };
}

function verifyNode(check: Check, directory: string): { shardCount: number; files: string[] } {
  const names = check.disk.list(directory);
  const shardNames = names.filter((name) => SHARD_NAME.test(name));
  const path = `${directory}/${IDENTITY_FILE}`;
  const hasIdentity = names.includes(IDENTITY_FILE);
  if (!hasIdentity && shardNames.length === 0) {
    throw new EnvelopeError("INVALID_ARGUMENT", `${directory} holds neither a node's data nor a shard's`);
  }
  if (!hasIdentity) check.damage(path, "missing, although the directory holds shards");
  const identity = hasIdentity ? check.attempt(path, () => decodeIdentity(check.disk.readWhole(path), path)) : null;
  // The data of an unknown feature would look like damage.
  if (identity !== null) refuseNewer(identity, path);
  const own = names.filter((name) => !SHARD_NAME.test(name));
  const files = listFiles(check, directory, own, NODE_FILE);
  for (const { name, decode } of [RING_FILE, CATALOG_COPY_FILE, PASSWORD_RESET_FILE]) {
    const file = `${directory}/${name}`;
    if (names.includes(name)) check.attempt(file, () => decode(check.disk.readWhole(file), file));
  }
  if (names.includes(DAY_FILE)) verifyDay(check, `${directory}/${DAY_FILE}`);
  const lacking = identity?.lackingBuckets;
  if (lacking !== undefined && !names.includes(RING_FILE.name))
    check.damage(`${directory}/${RING_FILE.name}`, "missing; a start gets the ring from the cluster again");
  if (lacking !== undefined && lacking.length > 0)
    check.note(`${directory}/${LOCAL_DIRECTORY}`, `has lost data of the buckets with the ids ${lacking.join(", ")}`);
  const hasLocal = lacking !== undefined || names.includes(LOCAL_DIRECTORY);
  const wanted =
    identity === null ? shardNames : shardNamesOf(identity.openedShardCount ?? identity.shardCount, hasLocal);
  for (const name of wanted) {
    if (!shardNames.includes(name)) check.damage(`${directory}/${name}`, "the shard's directory is missing");
  }
  const ofShards = shardNames.flatMap((name) => {
    const shard = `${directory}/${name}`;
    if (!wanted.includes(name)) check.note(shard, "a shard the node has not");
    return verifyShard(check, shard, identity && ownerOf(identity, name));
  });
  return { shardCount: shardNames.length, files: [...files, ...ofShards] };
}

/** Damage is only a note, because no data depends on this file. */
function verifyDay(check: Check, path: string): void {
  const damaged = check.attempt(path, () =>
    recordsOf(check.disk.readWhole(path)).find(({ minute }) => minute === null),
  );
  if (damaged) check.note(path, "the figures of some minutes are damaged; the node leaves them out", damaged.offset);
}

function shardNamesOf(shardCount: number, hasLocal: boolean): string[] {
  const names = Array.from({ length: shardCount }, (_, shard) => shardDirectory(shard));
  return hasLocal ? [...names, LOCAL_DIRECTORY] : names;
}

function ownerOf(identity: NodeIdentity, name: string): LogIdentity {
  const shard = shardId(name === LOCAL_DIRECTORY ? identity.shardCount : Number(name.split("-")[1]));
  return { shard, clusterId: Uint8Array.fromHex(identity.clusterId) };
}

/** Returns the paths of its files, read or not. With a null `owner` the shard is identified by its hard state. */
function verifyShard(check: Check, directory: string, owner: LogIdentity | null): string[] {
  const { disk } = check;
  const all = disk.list(directory);
  // A start checks the saved graphs, and builds a damaged one again.
  const names = all.filter((name) => !isDirectoryName(name) && !isGraphFile(name));
  const files = listFiles(check, directory, names, SHARD_FILE);
  const identity = verifyHardState(check, directory, owner);
  if (identity === null) {
    check.damage(directory, "whose shard it is cannot be found out: nothing else in it was checked");
    return files;
  }
  const generation = check.attempt(directory, () => currentGeneration(disk, directory, identity));
  if (generation === null) return files;
  noteUnused(check, directory, all, generation);
  const data = dataDirectory(directory, generation);
  verifyData(check, data, identity);
  return generation === 0 ? files : [...files, ...listFiles(check, data, disk.list(data), SHARD_FILE)];
}

/** Reports files that are not part of the shard's data: snapshots, other generations, and replaced data. */
function noteUnused(check: Check, directory: string, names: readonly string[], generation: number): void {
  const current = dataDirectory(directory, generation);
  for (const name of names.filter(isDirectoryName)) {
    const file = `${directory}/${name}`;
    if (file === current) continue;
    const isComing = check.disk.exists(`${file}/${SNAPSHOT_DESCRIPTION_NAME}`) && name.startsWith("generation");
    const what = isComing
      ? "a snapshot of another member that was being installed; a start goes on with it or removes it"
      : "a snapshot for another member, or a former generation; the next start removes it";
    check.note(file, what);
  }
  if (generation === 0) return;
  for (const name of rootDataFiles(check.disk, directory)) {
    const what = "a file of a former generation; the next start removes it";
    check.note(`${directory}/${name}`, what);
  }
}

/** `isComplete`: the log has no entry that the tables lack. */
function verifyContent(check: Check, directory: string, identity: LogIdentity, isComplete: boolean): void {
  check.attempt(directory, () => {
    const tree = Tree.look(check.disk, directory, READING, identity).read();
    using _open = { [Symbol.dispose]: () => tree.close() };
    verifyLedgers(check, directory, tree, identity.shard, isComplete);
    verifyIndexes(check, directory, tree, isComplete);
    verifyCollections(check, directory, tree);
  });
}

function verifyData(check: Check, directory: string, identity: LogIdentity): void {
  for (const name of check.disk.list(directory)) noteQuarantine(check, directory, name, identity);
  const damageBefore = check.counts.damage;
  const flushed = verifyTables(check, directory, identity);
  const areTablesSound = check.counts.damage === damageBefore && !check.isShallow;
  const entries = verifyLog(check, directory, identity);
  if (flushed === null) return;
  if (areTablesSound) verifyContent(check, directory, identity, entries?.lastIndex === flushed.index);
  if (sortLogFiles(check.disk.list(directory)).segments.length === 0) {
    check.damage(directory, "there is a manifest, and the log is gone");
  }
  if (entries === null) return;
  // Tables and log must belong to one history, without a gap between them.
  const { firstIndex, lastIndex } = entries;
  if (lastIndex < flushed.index) {
    check.damage(directory, `the log ends at entry ${lastIndex}, its tables hold all up to ${flushed.index}`);
  }
  if (firstIndex > flushed.index + 1) {
    const ends = `the log begins at entry ${firstIndex}, its tables end at ${flushed.index}`;
    check.damage(directory, `${ends}: entries are missing`);
  }
}

/** Checks both copies and returns their owner. A shard without a hard state has no other data either. */
function verifyHardState(check: Check, directory: string, owner: LogIdentity | null): LogIdentity | null {
  let identity = owner;
  const generations: number[] = [];
  for (const path of hardStatePaths(directory)) {
    check.attempt(path, () => {
      const bytes = check.disk.readWhole(path);
      const state = decoded(decodeHardState(bytes, identity, path));
      identity ??= hardStateIdentity(bytes);
      generations.push(state.generation);
    });
  }
  const [first, second] = generations;
  if (first !== undefined && second !== undefined && first !== second) {
    const what = `two copies of different generations, ${first} and ${second}; the newer one counts`;
    check.note(directory, what);
  }
  return identity;
}

/** Reports damage that the shard has found itself. The check of the file shows whether it is still damaged. */
function noteQuarantine(check: Check, directory: string, name: string, identity: LogIdentity): void {
  const path = `${directory}/${name}`;
  const damagedName = quarantinedName(name);
  if (damagedName === null) return;
  check.attempt(path, () => {
    const record = decoded(decodeQuarantine(check.disk.readWhole(path), identity, path));
    const file = `${directory}/${damagedName}`;
    check.note(file, `quarantined: ${record.reason}`, record.offset);
  });
}

/** Notes the files with unknown names, and returns the paths of all. */
function listFiles(check: Check, directory: string, names: readonly string[], known: RegExp): string[] {
  const { encryption } = check.disk;
  for (const name of names) {
    const path = `${directory}/${name}`;
    if (known.test(name) && check.attempt(path, () => encryption?.hasDamagedCopy(path)))
      check.note(path, "one copy of its encryption header is damaged; rekey --new-data-key writes it again");
    if (known.test(name)) continue;
    const what = UNFINISHED.test(name) ? "unfinished or spare; the next start removes it" : "not a file of EnvelopeDB";
    check.note(path, what);
  }
  return names.map((name) => `${directory}/${name}`);
}
