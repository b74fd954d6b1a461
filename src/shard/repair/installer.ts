/**
 * Prepares the generation that will replace the present data: a snapshot from another member, or an empty one. A
 * snapshot arrives file by file in a generation of its own:
 *
 *   begin    stores the description, and keeps what an earlier process has received of the same snapshot
 *   write    adds a piece of a file. A complete file with the right checksum is synced and then gets its name, so the
 *            name proves that its bytes are valid and on disk
 *   end      reads the files of an earlier process again, in steps
 *   prepare  creates the log after the snapshot, opens everything as a start would, and writes the pointer to the new
 *            generation under a temporary name. The shard continues from there (shard.ts)
 *
 * An empty generation needs only the last step. The present data stay untouched until then. A generation that will not
 * be continued is removed by a start, or when another snapshot begins. Shard thread.
 */
import { assert } from "../../core/assert.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import { type LogIndex, logIndex, term } from "../../core/ids.ts";
import type { InstallFile } from "../../bridge/shard-protocol.ts";
import type { DiskFile } from "../../env/disk.ts";
import { beginLogBehind } from "../../engine/wal/recovery/log-origin.ts";
import type { LogIdentity } from "../../engine/wal/log-options.ts";
import { replaceFile } from "../../engine/wal/replace-file.ts";
import { FileChecksum } from "../../engine/lsm/file-checksum.ts";
import type { FlushedPosition } from "../../engine/manifest-format.ts";
import {
  dataDirectory,
  generationNumbers,
  prepareSwitch,
  removeUnfinishedSwitch,
} from "../../engine/lsm/shard-directories.ts";
import {
  decodeSnapshotDescription,
  SNAPSHOT_DESCRIPTION_NAME,
  type SnapshotDescription,
  type SnapshotFile,
} from "../../engine/lsm/snapshot-format.ts";
import type { UnstartedTree } from "../../engine/lsm/tree.ts";
import { isLogSegment, stemOf } from "../../engine/value-log/value-pointer-format.ts";
import { valueFileOfName } from "../../engine/value-log/value-file-names.ts";
import type { SnapshotHome } from "./transfer-snapshots.ts";

/** Bytes between two syncs of a file. */
const UNSYNCED_BYTES_MAX = 4 * 1024 * 1024;
/** Ending of a file that is incomplete, unverified or not synced. */
const PART_ENDING = ".part";

interface IncomingFile extends SnapshotFile {
  heldBytes: number;
  /** Checksum of the bytes received so far. */
  heldChecksum: number;
  unsyncedBytes: number;
  opened: DiskFile | null;
  /** Whether this process has computed the checksum itself. */
  isProven: boolean;
}

interface Incoming {
  readonly generation: number;
  readonly directory: string;
  readonly encoded: Uint8Array;
  readonly description: SnapshotDescription;
  readonly files: readonly IncomingFile[];
}

interface InstallerHome extends SnapshotHome {
  readonly identity: LogIdentity;
  /** Free bytes that a snapshot must leave for the logs and votes of all shards. The switch needs a segment, too. */
  readonly spareBytes: number;
}

export class Installer {
  readonly #home: InstallerHome;
  #current: number;
  #incoming: Incoming | null = null;
  /** The pending request to end the installation, or null. */
  #endRequest: number | null = null;
  #reading: FileChecksum | null = null;
  /** Whether the installation is that of an empty generation. */
  #isEmptying = false;

  /** `current` is the generation in use. Other remains are passed to `clearing`, except one that may be continued. */
  constructor(home: InstallerHome, current: number, appliedIndex: LogIndex) {
    const { disk, root, clearing } = home;
    this.#home = home;
    this.#current = current;
    removeUnfinishedSwitch(disk, root);
    for (const generation of generationNumbers(disk, root)) {
      if (generation === current) continue;
      const directory = dataDirectory(root, generation);
      const stored = generation > current ? this.#stored(directory) : null;
      if (stored === null || stored.position.index <= appliedIndex) clearing.addDirectory(directory);
    }
  }

  /** The position of the arriving snapshot; null if there is none. */
  get position(): FlushedPosition | null {
    return this.#incoming?.description.position ?? null;
  }

  /** Whether a request to end the installation is pending. */
  get isEnding(): boolean {
    return this.#endRequest !== null;
  }

  /**
   * Begins or continues the snapshot of this description. Throws CORRUPTION, FOREIGN_DIRECTORY, NEWER_FORMAT, DISKFULL,
   * IO.
   */
  begin(encoded: Uint8Array, refuse: (position: FlushedPosition) => void): readonly InstallFile[] {
    const description = decodeSnapshotDescription(encoded, this.#home.identity, "a snapshot that was offered");
    refuse(description.position);
    if (this.#incoming === null || !equalBytes(this.#incoming.encoded, encoded)) {
      this.abandon();
      this.#incoming = this.#found(encoded, description) ?? this.#started(encoded, description);
    }
    this.#checkRoomFor(this.#incoming.files);
    return this.#incoming.files;
  }

  /** Takes the next piece of a file. Throws INVALID_ARGUMENT if it is another one, CORRUPTION, DISKFULL, IO. */
  write(file: number, offset: number, bytes: Uint8Array): void {
    const incoming = this.#incoming?.files[file];
    const isNext =
      incoming !== undefined &&
      offset === incoming.heldBytes &&
      offset < incoming.byteCount &&
      offset + bytes.length <= incoming.byteCount;
    if (!isNext) throw new EnvelopeError("INVALID_ARGUMENT", `no piece of file ${file} is expected at ${offset}`);
    this.#checkRoom(bytes.length);
    const part = this.#pathOf(incoming) + PART_ENDING;
    try {
      incoming.opened ??= this.#home.disk.open(part, "create");
      incoming.opened.write(bytes, offset);
      incoming.heldBytes += bytes.length;
      incoming.heldChecksum = crc32(bytes, incoming.heldChecksum);
      incoming.unsyncedBytes += bytes.length;
      this.#syncIfDue(incoming, incoming.opened);
    } catch (cause) {
      this.#startOver(incoming);
      throw cause;
    }
  }

  /** The sender has sent all pieces. Throws INVALID_ARGUMENT if some are missing. */
  end(requestId: number): void {
    const { files } = this.#expected();
    if (files.some(({ byteCount, heldBytes }) => heldBytes < byteCount)) {
      throw new EnvelopeError("INVALID_ARGUMENT", "files of the snapshot are missing");
    }
    this.#endRequest = requestId;
  }

  /** The shard will be empty; an arriving snapshot is abandoned. */
  empty(requestId: number): void {
    this.abandon();
    this.#isEmptying = true;
    this.#endRequest = requestId;
  }

  /**
   * Reads a piece of a file that an earlier process has received. "proven": everything is as described. Throws
   * CORRUPTION: then the file must be sent again.
   */
  step(): "working" | "proven" {
    if (this.#isEmptying) return "proven";
    const next = this.#expected().files.find(({ isProven }) => !isProven);
    if (next === undefined) return "proven";
    const found = this.#stepReading(next);
    if (found === "working") return found;
    next.isProven = found === "right";
    if (next.isProven) return "working";
    this.#home.disk.remove(this.#pathOf(next));
    next.heldBytes = 0;
    throw corruption(this.#pathOf(next), 0, "a file that is not the one described");
  }

  /** An unreadable file counts as wrong. */
  #stepReading(file: IncomingFile): "working" | "right" | "wrong" {
    let isWorking = false;
    let isRight = false;
    try {
      this.#reading ??= new FileChecksum(this.#home.disk, this.#pathOf(file), this.#home.stepBytes);
      isWorking = this.#reading.step();
      isRight = this.#reading.byteCount === file.byteCount && this.#reading.checksum === file.checksum;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
    }
    if (isWorking) return "working";
    this.#reading?.close();
    this.#reading = null;
    return isRight ? "right" : "wrong";
  }

  /**
   * Prepares the switch and returns the opened tables with their generation and its directory. Throws the errors that a
   * start would find there. If the snapshot itself is invalid, it is abandoned.
   */
  prepare(look: (directory: string) => UnstartedTree): PreparedGeneration {
    if (this.#isEmptying) return this.#prepareEmpty(look);
    const { generation, directory, description } = this.#expected();
    const { position, files } = description;
    this.#checkRoom(0);
    const segments = files
      .map(({ name }) => valueFileOfName(name))
      .filter((file) => file !== null && isLogSegment(file));
    const lastSegment = Math.max(0, ...segments.map((file) => (file === null ? 0 : stemOf(file))));
    beginLogBehind(this.#home.disk, directory, this.#home.identity, lastSegment + 1, position.index, position.term);
    const tables = this.#opened(directory, position, look);
    try {
      this.#home.disk.syncDirectory(directory);
      prepareSwitch(this.#home.disk, this.#home.root, this.#home.identity, generation);
    } catch (cause) {
      tables.close();
      throw cause;
    }
    return { generation, directory, tables, isEmpty: false, requestId: this.takeEnd() };
  }

  /** An empty generation, as a new shard has it. Log and manifest exist before the pointer names them. */
  #prepareEmpty(look: (directory: string) => UnstartedTree): PreparedGeneration {
    const { generation, directory } = this.#newDirectory();
    try {
      beginLogBehind(this.#home.disk, directory, this.#home.identity, 1, logIndex(0), term(0));
      look(directory).start().close();
      const tables = look(directory);
      prepareSwitch(this.#home.disk, this.#home.root, this.#home.identity, generation);
      return { generation, directory, tables, isEmpty: true, requestId: this.takeEnd() };
    } catch (cause) {
      this.#home.clearing.addDirectory(directory);
      throw cause;
    }
  }

  #opened(
    directory: string,
    { index, term }: FlushedPosition,
    look: (directory: string) => UnstartedTree,
  ): UnstartedTree {
    try {
      const tables = look(directory);
      if (tables.flushed.index === index && tables.flushed.term === term) return tables;
      tables.close();
      throw corruption(directory, 0, "tables of another index than the snapshot's");
    } catch (cause) {
      if (cause instanceof EnvelopeError && cause.code !== "IO" && cause.code !== "DISKFULL") this.abandon();
      throw cause;
    }
  }

  /** Takes over the pending request. */
  takeEnd(): number {
    const request = this.#endRequest;
    assert(request !== null, "an end was asked for");
    this.#endRequest = null;
    this.#isEmptying = false;
    return request;
  }

  /** The generation is in use, so the description of the snapshot is not needed any more. */
  installed({ directory, generation, isEmpty }: PreparedGeneration): void {
    this.#incoming = null;
    this.#current = generation;
    if (!isEmpty) this.#home.clearing.addFiles(directory, [SNAPSHOT_DESCRIPTION_NAME]);
  }

  /** The snapshot will not be continued. */
  abandon(): void {
    this.close();
    if (this.#incoming !== null) this.#home.clearing.addDirectory(this.#incoming.directory);
    this.#incoming = null;
  }

  /** Closes its files. A later process may continue. */
  close(): void {
    this.#reading?.close();
    this.#reading = null;
    for (const file of this.#incoming?.files ?? []) {
      file.opened?.close();
      file.opened = null;
    }
  }

  #expected(): Incoming {
    if (this.#incoming === null) throw new EnvelopeError("INVALID_ARGUMENT", "no snapshot is being installed");
    return this.#incoming;
  }

  /** A snapshot that does not fit would only be fetched until the disk is full, again at each attempt. */
  #checkRoomFor(files: readonly IncomingFile[]): void {
    this.#checkRoom(files.reduce((sum, { byteCount, heldBytes }) => sum + byteCount - heldBytes, 0));
  }

  #checkRoom(byteCount: number): void {
    const { disk, root, spareBytes } = this.#home;
    if (disk.freeBytes(root) >= byteCount + spareBytes) return;
    throw new EnvelopeError("DISKFULL", `no room for a snapshot in ${root}: ${spareBytes} bytes must stay free`);
  }

  #pathOf({ name }: SnapshotFile): string {
    return `${this.#expected().directory}/${name}`;
  }

  #syncIfDue(file: IncomingFile, opened: DiskFile): void {
    const isWhole = file.heldBytes === file.byteCount;
    if (isWhole && file.heldChecksum !== file.checksum) {
      throw corruption(this.#pathOf(file), 0, "a file that is not the one described");
    }
    if (!isWhole && file.unsyncedBytes < UNSYNCED_BYTES_MAX) return;
    opened.sync();
    file.unsyncedBytes = 0;
    if (!isWhole) return;
    opened.close();
    file.opened = null;
    this.#home.disk.rename(this.#pathOf(file) + PART_ENDING, this.#pathOf(file));
    file.isProven = true;
  }

  /** The bytes written so far may be torn, or never reach the disk. */
  #startOver(file: IncomingFile): void {
    file.opened?.close();
    file.opened = null;
    file.heldBytes = 0;
    file.heldChecksum = 0;
    file.unsyncedBytes = 0;
    const part = this.#pathOf(file) + PART_ENDING;
    if (this.#home.disk.exists(part)) this.#home.disk.remove(part);
  }

  /** The part of this snapshot that an earlier process has received, or null. Other snapshots are removed. */
  #found(encoded: Uint8Array, description: SnapshotDescription): Incoming | null {
    for (const generation of generationNumbers(this.#home.disk, this.#home.root)) {
      const directory = dataDirectory(this.#home.root, generation);
      const path = `${directory}/${SNAPSHOT_DESCRIPTION_NAME}`;
      const isUnused = generation !== this.#current && !this.#home.clearing.has(directory);
      if (!isUnused || !this.#home.disk.exists(path)) continue;
      if (!equalBytes(this.#home.disk.readWhole(path), encoded)) this.#home.clearing.addDirectory(directory);
      else return { generation, directory, encoded, description, files: this.#filesIn(directory, description) };
    }
    return null;
  }

  #filesIn(directory: string, { files }: SnapshotDescription): IncomingFile[] {
    for (const name of this.#home.disk.list(directory)) {
      if (name.endsWith(PART_ENDING)) this.#home.disk.remove(`${directory}/${name}`);
    }
    return files.map((file) =>
      incomingFile(file, this.#home.disk.exists(`${directory}/${file.name}`) ? file.byteCount : 0),
    );
  }

  #started(encoded: Uint8Array, description: SnapshotDescription): Incoming {
    const files = description.files.map((file) => incomingFile(file, 0));
    this.#checkRoomFor(files);
    const { generation, directory } = this.#newDirectory();
    replaceFile(this.#home.disk, directory, `${directory}/${SNAPSHOT_DESCRIPTION_NAME}`, encoded);
    return { generation, directory, encoded, description, files };
  }

  #newDirectory(): { readonly generation: number; readonly directory: string } {
    const numbers = generationNumbers(this.#home.disk, this.#home.root);
    const generation = Math.max(this.#current, numbers.at(-1) ?? 0) + 1;
    const directory = dataDirectory(this.#home.root, generation);
    this.#home.disk.makeDirectory(directory);
    return { generation, directory };
  }

  /** The description in a directory; null if there is no valid one. */
  #stored(directory: string): SnapshotDescription | null {
    const path = `${directory}/${SNAPSHOT_DESCRIPTION_NAME}`;
    if (!this.#home.disk.exists(path)) return null;
    try {
      return decodeSnapshotDescription(this.#home.disk.readWhole(path), this.#home.identity, path);
    } catch (cause) {
      if (!(cause instanceof EnvelopeError) || cause.code === "IO") throw cause;
      return null;
    }
  }
}

function incomingFile(file: SnapshotFile, heldBytes: number): IncomingFile {
  return { ...file, heldBytes, heldChecksum: 0, unsyncedBytes: 0, opened: null, isProven: false };
}

/** The data that will replace the present ones. */
export interface PreparedGeneration {
  readonly requestId: number;
  readonly generation: number;
  readonly isEmpty: boolean;
  readonly directory: string;
  readonly tables: UnstartedTree;
}
