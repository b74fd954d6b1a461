/**
 * Verifies a data directory, or that of one shard, which no process uses: all checksums, orders, and references between files. It
 * continues after each finding, so that one run shows all damage, and changes nothing. The caller locks the directory.
 * Composition: each part checks its own files, and this file checks them together. Any thread.
 */
import { decodeIdentity, IDENTITY_FILE, type NodeIdentity } from "../cluster/members/identity-format.ts";
import { EnvelopeError } from "../core/errors.ts";
import { attempt, type Finding, type FindingVisitor } from "../core/reports/file-report.ts";
import { shardId } from "../core/ids.ts";
import type { Disk } from "../env/disk.ts";
import { decodeHardState, hardStateIdentity } from "../log/hard-state-format.ts";
import { hardStatePaths } from "../log/hard-state-file.ts";
import { sortLogFiles } from "../log/log-files.ts";
import type { LogIdentity } from "../log/log-options.ts";
import { decodeQuarantine, quarantinedName } from "../log/recovery/quarantine-format.ts";
import { verifyLog } from "./verify-log.ts";
import { currentGeneration, dataDirectory, isDirectoryName, rootDataFiles } from "../storage/shard-directories.ts";
import { SNAPSHOT_DESCRIPTION_NAME } from "../storage/snapshot-format.ts";
import { verifyTables } from "./verify-tables.ts";

export interface VerifySummary {
  readonly shardCount: number;
  readonly fileCount: number;
  readonly byteCount: number;
  readonly damageCount: number;
  readonly noteCount: number;
}

const SHARD_NAME = /^shard-(\d{4,})$/;
const SHARD_FILE =
  /^(\d{8,}\.(((values\.)?evp|sst)(\.quarantine)?|kept\.evp|hint|manifest)|(sessions|keys-\d+)\.quarantine|(hard-state\.[01]|generation|snapshot)\.meta)$/;
/** An incomplete file of a process that has ended, or a spare file. */
const UNFINISHED = /\.(next|new)$/;
const NODE_FILE =
  /^(node\.meta|default-open|login-required|settings\.json|LOCK(\.pid|\.owner)?|audit\.(head|log(\.\d+)?))$/;

/** Whether the directory belongs to one shard instead of a node. */
export function isShardDirectory(disk: Disk, directory: string): boolean {
  return !disk.exists(`${directory}/${IDENTITY_FILE}`) && disk.list(directory).some((name) => SHARD_FILE.test(name));
}

/**
 * `isShallow`: only headers, footers and manifests. Throws INVALID_ARGUMENT if the directory has no data of this database,
 * MISSING_FILE if it does not exist, IO if it cannot be listed.
 */
export function verifyDirectory(
  disk: Disk,
  directory: string,
  isShallow: boolean,
  report: FindingVisitor,
): VerifySummary {
  let damageCount = 0;
  let noteCount = 0;
  const visit = (finding: Finding): void => {
    if (finding.severity === "damage") damageCount += 1;
    else noteCount += 1;
    report(finding);
  };
  const directories = isShardDirectory(disk, directory)
    ? [verifyShard(disk, directory, null, isShallow, visit)]
    : verifyNode(disk, directory, isShallow, visit);
  return {
    shardCount: directories.filter(({ isShard }) => isShard).length,
    fileCount: directories.reduce((sum, one) => sum + one.fileCount, 0),
    byteCount: directories.reduce((sum, one) => sum + one.byteCount, 0),
    damageCount,
    noteCount,
  };
}

interface Counted {
  readonly isShard: boolean;
  readonly fileCount: number;
  readonly byteCount: number;
}

function verifyNode(disk: Disk, directory: string, isShallow: boolean, visit: FindingVisitor): Counted[] {
  const names = disk.list(directory);
  const shardNames = names.filter((name) => SHARD_NAME.test(name));
  const path = `${directory}/${IDENTITY_FILE}`;
  const hasIdentity = names.includes(IDENTITY_FILE);
  if (!hasIdentity && shardNames.length === 0) {
    throw new EnvelopeError("INVALID_ARGUMENT", `${directory} holds neither a node's data nor a shard's`);
  }
  let identity: NodeIdentity | null = null;
  if (hasIdentity) {
    attempt(path, visit, () => {
      identity = decodeIdentity(disk.readWhole(path), path);
    });
  } else {
    visit({ severity: "damage", file: path, offset: null, what: "missing, although the directory holds shards" });
  }
  const own = names.filter((name) => !SHARD_NAME.test(name));
  noteStrays(directory, own, NODE_FILE, visit);
  const known = identity as NodeIdentity | null;
  const wanted = known === null ? shardNames : shardNamesOf(known.shardCount);
  for (const name of wanted) {
    if (shardNames.includes(name)) continue;
    visit({ severity: "damage", file: `${directory}/${name}`, offset: null, what: "the shard's directory is missing" });
  }
  const counted: Counted[] = [count(disk, directory, own, false)];
  for (const name of shardNames) {
    const shard = `${directory}/${name}`;
    if (!wanted.includes(name))
      visit({ severity: "note", file: shard, offset: null, what: "a shard the node has not" });
    counted.push(verifyShard(disk, shard, known === null ? null : ownerOf(known, name), isShallow, visit));
  }
  return counted;
}

function shardNamesOf(shardCount: number): string[] {
  return Array.from({ length: shardCount }, (_, shard) => `shard-${String(shard).padStart(4, "0")}`);
}

function ownerOf(identity: NodeIdentity, name: string): LogIdentity {
  const shard = shardId(Number(SHARD_NAME.exec(name)?.[1]));
  return { shard, clusterId: Uint8Array.fromHex(identity.clusterId) };
}

/** With a null `owner` the shard is identified by its hard state. */
function verifyShard(
  disk: Disk,
  directory: string,
  owner: LogIdentity | null,
  isShallow: boolean,
  visit: FindingVisitor,
): Counted {
  const all = disk.list(directory);
  const names = all.filter((name) => !isDirectoryName(name));
  noteStrays(directory, names, SHARD_FILE, visit);
  const identity = verifyHardState(disk, directory, owner, visit);
  const counted = count(disk, directory, names, true);
  if (identity === null) {
    const what = "whose shard it is cannot be found out: nothing else in it was checked";
    visit({ severity: "damage", file: directory, offset: null, what });
    return counted;
  }
  const generation = verifyPointer(disk, directory, identity, visit);
  if (generation === null) return counted;
  noteUnused(disk, directory, all, generation, visit);
  const data = dataDirectory(directory, generation);
  verifyData(disk, data, identity, isShallow, visit);
  if (generation === 0) return counted;
  const inGeneration = disk.list(data);
  noteStrays(data, inGeneration, SHARD_FILE, visit);
  const { fileCount, byteCount } = count(disk, data, inGeneration, true);
  return { isShard: true, fileCount: counted.fileCount + fileCount, byteCount: counted.byteCount + byteCount };
}

/** The generation that holds the data; null if it is unknown or missing, which has been reported to the visitor. */
function verifyPointer(disk: Disk, directory: string, identity: LogIdentity, visit: FindingVisitor): number | null {
  let generation: number | null = null;
  attempt(directory, visit, () => {
    generation = currentGeneration(disk, directory, identity);
  });
  return generation;
}

/** Reports files that are not part of the shard's data: snapshots, other generations, and replaced data. */
function noteUnused(
  disk: Disk,
  directory: string,
  names: readonly string[],
  generation: number,
  visit: FindingVisitor,
): void {
  const current = dataDirectory(directory, generation);
  for (const name of names.filter(isDirectoryName)) {
    const file = `${directory}/${name}`;
    if (file === current) continue;
    const isComing = disk.exists(`${file}/${SNAPSHOT_DESCRIPTION_NAME}`) && name.startsWith("generation");
    const what = isComing
      ? "a snapshot of another member that was being installed; a start goes on with it or removes it"
      : "a snapshot for another member, or a former generation; the next start removes it";
    visit({ severity: "note", file, offset: null, what });
  }
  if (generation === 0) return;
  for (const name of rootDataFiles(disk, directory)) {
    const what = "a file of a former generation; the next start removes it";
    visit({ severity: "note", file: `${directory}/${name}`, offset: null, what });
  }
}

function verifyData(
  disk: Disk,
  directory: string,
  identity: LogIdentity,
  isShallow: boolean,
  visit: FindingVisitor,
): void {
  for (const name of disk.list(directory)) noteQuarantine(disk, directory, name, identity, visit);
  const tables = verifyTables(disk, directory, identity, isShallow, visit);
  const log = verifyLog(disk, directory, identity, isShallow, visit);
  if (tables.flushed !== null && sortLogFiles(disk.list(directory)).segments.length === 0) {
    visit({ severity: "damage", file: directory, offset: null, what: "there is a manifest, and the log is gone" });
  }
  const index = tables.flushed?.index ?? null;
  if (index !== null && log.entries !== null) verifyContinuity(directory, index, log.entries, visit);
}

/** Checks both copies and returns their owner. A shard without a hard state has no other data either. */
function verifyHardState(
  disk: Disk,
  directory: string,
  owner: LogIdentity | null,
  visit: FindingVisitor,
): LogIdentity | null {
  let identity = owner;
  const generations: number[] = [];
  for (const path of hardStatePaths(directory)) {
    attempt(path, visit, () => {
      const bytes = disk.readWhole(path);
      const state = decodeHardState(bytes, identity, path);
      if (state instanceof EnvelopeError) throw state;
      identity ??= hardStateIdentity(bytes);
      generations.push(state.generation);
    });
  }
  const [first, second] = generations;
  if (first !== undefined && second !== undefined && first !== second) {
    const what = `two copies of different generations, ${first} and ${second}; the newer one counts`;
    visit({ severity: "note", file: directory, offset: null, what });
  }
  return identity;
}

/** Reports a record of damage that the shard has found itself. The check of the file tells whether it is still damaged. */
function noteQuarantine(
  disk: Disk,
  directory: string,
  name: string,
  identity: LogIdentity,
  visit: FindingVisitor,
): void {
  const path = `${directory}/${name}`;
  const damagedName = quarantinedName(name);
  if (damagedName === null) return;
  attempt(path, visit, () => {
    const record = decodeQuarantine(disk.readWhole(path), identity, path);
    if (record instanceof EnvelopeError) throw record;
    const file = `${directory}/${damagedName}`;
    visit({ severity: "note", file, offset: record.offset, what: `quarantined: ${record.reason}` });
  });
}

/** Tables and log must belong to one history, without a gap between them. */
function verifyContinuity(
  directory: string,
  flushedIndex: number,
  { firstIndex, lastIndex }: { readonly firstIndex: number; readonly lastIndex: number },
  visit: FindingVisitor,
): void {
  const damaged = (what: string): void => visit({ severity: "damage", file: directory, offset: null, what });
  if (lastIndex < flushedIndex)
    damaged(`the log ends at entry ${lastIndex}, its tables hold all up to ${flushedIndex}`);
  if (firstIndex > flushedIndex + 1) {
    damaged(`the log begins at entry ${firstIndex}, its tables end at ${flushedIndex}: entries are missing`);
  }
}

function noteStrays(directory: string, names: readonly string[], known: RegExp, visit: FindingVisitor): void {
  for (const name of names) {
    if (known.test(name)) continue;
    const what = UNFINISHED.test(name) ? "unfinished or spare; the next start removes it" : "not a file of EnvelopeDB";
    visit({ severity: "note", file: `${directory}/${name}`, offset: null, what });
  }
}

/** Counts the files, read or not, without subdirectories. */
function count(disk: Disk, directory: string, names: readonly string[], isShard: boolean): Counted {
  let byteCount = 0;
  for (const name of names) {
    const file = disk.open(`${directory}/${name}`, "read");
    byteCount += file.size();
    file.close();
  }
  return { isShard, fileCount: names.length, byteCount };
}
