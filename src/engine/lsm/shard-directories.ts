/**
 * The directories within a shard's directory, and the choice of the one with its data:
 *
 *   shard-0000/                   hard state, and the data of a shard that has never installed a snapshot
 *     generation.meta             names the generation that holds the data; may be absent (generation-format.ts)
 *     generation-00000001/        the data since the installation of a snapshot, or one that is still being received
 *     vectors-5-1-0.graph         the saved graph of a vector field, by bucket, index and part; it is derived
 *     snapshot-0001/              hard links for other members; removed by the next start
 *
 * Generation 0 is the shard's directory itself. A switch renames a pointer that has been synced before. After a crash
 * the old or the new one applies, and the data of both stay unchanged until the rename is durable. Any thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { Disk } from "../../env/disk.ts";
import { unfinishedPath } from "../wal/log-files.ts";
import { takeName, writeAside } from "../wal/replace-file.ts";
import { decodeGenerationPointer, encodeGenerationPointer, GENERATION_POINTER_NAME } from "./generation-format.ts";
import { removeGarbage } from "../garbage.ts";
import type { TreeIdentity } from "../tree-options.ts";

const SNAPSHOT = /^snapshot-(\d{4,15})$/;
const GENERATION = /^generation-(\d{8,15})$/;
/** Files of a generation, including incomplete ones. */
const DATA_FILE = /^\d{8,}\./;
const MANIFEST = /\.manifest$/;

export function snapshotDirectory(root: string, id: number): string {
  return `${root}/snapshot-${String(id).padStart(4, "0")}`;
}

/** The ids of existing snapshot directories, ascending. */
export function snapshotIds(disk: Disk, root: string): number[] {
  return numbersOf(disk, root, SNAPSHOT);
}

/** The directory of a generation. */
export function dataDirectory(root: string, generation: number): string {
  return generation === 0 ? root : `${root}/generation-${String(generation).padStart(8, "0")}`;
}

/** The shard's directory, given that of one of its generations. */
export function rootOf(directory: string): string {
  const slash = directory.lastIndexOf("/");
  return GENERATION.test(directory.slice(slash + 1)) ? directory.slice(0, slash) : directory;
}

/** The existing generations except 0, ascending. */
export function generationNumbers(disk: Disk, root: string): number[] {
  return numbersOf(disk, root, GENERATION);
}

export function graphFileName(bucket: number, index: number, part: number): string {
  return `vectors-${bucket}-${index}-${part}.graph`;
}

/** Whether this is the name of a saved graph, finished or not. */
export function isGraphFile(name: string): boolean {
  return /^vectors-\d+-\d+-\d+\.graph(\.new)?$/.test(name);
}

/** Whether this is the name of a directory within a shard's directory. */
export function isDirectoryName(name: string): boolean {
  return SNAPSHOT.test(name) || GENERATION.test(name);
}

/** The data files of generation 0. The first ones identify the directory as a shard's. */
export function rootDataFiles(disk: Disk, root: string): string[] {
  const names = disk.list(root).filter((name) => DATA_FILE.test(name));
  return [...names.filter((name) => MANIFEST.test(name)), ...names.filter((name) => !MANIFEST.test(name))];
}

/**
 * The generation that holds the data. Throws CORRUPTION, FOREIGN_DIRECTORY, NEWER_FORMAT, and MISSING_FILE if that
 * generation is missing. It is never guessed, and a missing one is never taken for an empty one.
 */
export function currentGeneration(disk: Disk, root: string, identity: TreeIdentity | null): number {
  const path = pointerPath(root);
  if (!disk.exists(path)) return 0;
  const { generation } = decodeGenerationPointer(disk.readWhole(path), identity, path);
  const directory = dataDirectory(root, generation);
  const isThere = disk.exists(directory) && disk.list(directory).some((name) => MANIFEST.test(name));
  if (isThere) return generation;
  throw new EnvelopeError("MISSING_FILE", `${directory} is missing or has no manifest, and the shard's data are in it`);
}

/** Removes what a crash has left of an incomplete switch. */
export function removeUnfinishedSwitch(disk: Disk, root: string): void {
  const aside = unfinishedPath(pointerPath(root));
  if (disk.exists(aside)) removeGarbage(disk, aside);
}

/** Writes a new pointer durably under a temporary name. Throws DISKFULL, IO. */
export function prepareSwitch(disk: Disk, root: string, identity: TreeIdentity, generation: number): void {
  const { shard, clusterId } = identity;
  writeAside(disk, pointerPath(root), encodeGenerationPointer({ shard, clusterId, generation }));
}

/**
 * Makes the prepared pointer valid, durably. After an error it is unknown which pointer applies. Throws DISKFULL, IO.
 */
export function switchGeneration(disk: Disk, root: string): void {
  takeName(disk, root, pointerPath(root));
}

function pointerPath(root: string): string {
  return `${root}/${GENERATION_POINTER_NAME}`;
}

function numbersOf(disk: Disk, root: string, pattern: RegExp): number[] {
  const numbers: number[] = [];
  for (const name of disk.list(root)) {
    const digits = pattern.exec(name)?.[1];
    if (digits !== undefined) numbers.push(Number(digits));
  }
  return numbers.sort((a, b) => a - b);
}
