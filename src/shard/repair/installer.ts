/**
 * Prepares the generation that will replace the present data: a snapshot from another member, or an empty one. A
 * snapshot arrives file by file in a generation of its own:
 *
 *   begin    stores the description. Of an interrupted snapshot it keeps the complete files that this one has too
 *   write    adds a piece of a file. A complete file with the right checksum is synced and then gets its name, so the
 *            name proves that its bytes are valid and on disk
 *   end      reads the files of an earlier process again, in steps, and compares their checksums
 *   prepare  creates the log after the snapshot, opens everything as a start would, and writes the pointer to the new
 *            generation under a temporary name. The shard continues from there (shard.ts)
 *
 * An empty generation needs only the last step. The present data stay untouched until then. An interrupted snapshot
 * is removed when another one begins, when the shard has applied its entries or is emptied, when another shard needs
 * its room, and after a day without a piece. Shard thread.
 */
import { assert } from "../../core/assert.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { caught, corruption, EnvelopeError } from "../../core/errors.ts";
import { removeGarbage } from "../../engine/garbage.ts";
import { caughtDamage, Shortage } from "../../core/shortage.ts";
import { type LogIndex, logIndex, term } from "../../core/ids.ts";
import type { InstallFile } from "../../bridge/shard-protocol.ts";
import type { Clock } from "../../env/clock.ts";
import type { DiskFile } from "../../env/disk.ts";
import type { Logger } from "../../env/environment.ts";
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

export const KEPT_FILES_MESSAGE = "files of an interrupted snapshot are kept for the next one";
/** Bytes between two syncs of a file. */
const UNSYNCED_BYTES_MAX = 4 * 1024 * 1024;
/** Ending of a file that is incomplete, unverified or not synced. */
const PART_ENDING = ".part";
/** An interrupted snapshot is kept for this time. A leader may need hours to make the next one. */
const KEPT_MS_MAX = 24 * 3_600_000;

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
  readonly clock: Clock;
  readonly log: Logger;
  /** Free bytes that a snapshot must leave for the logs and votes of all shards. The switch needs a segment, too. */
  readonly spareBytes: number;
}

export class Installer {
  readonly #home: InstallerHome;
  #current: number;
  #incoming: Incoming | null = null;
  /** The pending request to end the installation, or null. */
  #endRequest: number | null = null;
  /** Reads the unproven files, once the end has been requested. */
  #proof: Generator<number, void> | null = null;
  /** When the arriving snapshot was last begun or written, or the shard was opened. */
  #usedMs: number;
  /** Whether the installation is that of an empty generation. */
  #isEmptying = false;

  /** `current` is the generation in use. Other remains are passed to `clearing`, except one that may be continued. */
  constructor(home: InstallerHome, current: number, appliedIndex: LogIndex) {
    const { disk, root, clearing } = home;
    this.#home = home;
    this.#current = current;
    this.#usedMs = home.clock.monotonicMs();
    removeUnfinishedSwitch(disk, root);
    for (const generation of generationNumbers(disk, root).reverse()) {
      const found = generation > current && this.#incoming === null ? this.#stored(generation) : null;
      if (found !== null) this.#incoming = found;
      else if (generation !== current) clearing.addDirectory(dataDirectory(root, generation));
    }
    this.dropUnneeded(appliedIndex);
  }

  /** Milliseconds until an interrupted snapshot has been kept long enough. */
  get dueInMs(): number {
    if (this.#incoming === null) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.#usedMs + KEPT_MS_MAX - this.#home.clock.monotonicMs());
  }

  /** Abandons a snapshot that has nothing new any more, or that nobody continues. True if it has done so. */
  dropUnneeded(appliedIndex: LogIndex): boolean {
    const { position } = this;
    if (position === null || this.isEnding || (position.index > appliedIndex && this.dueInMs > 0)) return false;
    this.abandon();
    return true;
  }

  /** The position of the arriving snapshot; null if there is none. */
  get position(): FlushedPosition | null {
    return this.#incoming?.description.position ?? null;
  }

  /** Whether a request to end the installation is pending. */
  get isEnding(): boolean {
    return this.#endRequest !== null;
  }

  /** The figures of `installMeasured`. Throws CORRUPTION, FOREIGN_DIRECTORY, NEWER_FORMAT, IO. */
  measure(encoded: Uint8Array): Record<"wantedBytes" | "heldBytes" | "roomBytes", number> {
    const { disk, root, spareBytes } = this.#home;
    const wanted = encoded.length === 0 ? [] : this.#decode(encoded).files;
    return {
      wantedBytes: wanted.reduce((sum, { byteCount }) => sum + byteCount, 0),
      heldBytes: this.#incoming?.files.reduce((sum, { heldBytes }) => sum + heldBytes, 0) ?? 0,
      roomBytes: Math.max(0, disk.freeBytes(root) - spareBytes),
    };
  }

  #decode(encoded: Uint8Array): SnapshotDescription {
    return decodeSnapshotDescription(encoded, this.#home.identity, "a snapshot that was offered");
  }

  /**
   * Begins or continues the snapshot of this description. Throws CORRUPTION, FOREIGN_DIRECTORY, NEWER_FORMAT, DISKFULL,
   * IO.
   */
  begin(encoded: Uint8Array, refuse: (position: FlushedPosition) => void): readonly InstallFile[] {
    const description = this.#decode(encoded);
    refuse(description.position);
    this.#usedMs = this.#home.clock.monotonicMs();
    if (this.#incoming === null || !equalBytes(this.#incoming.encoded, encoded)) this.#replace(encoded, description);
    const { files } = this.#expected();
    this.#checkRoomFor(files);
    return files;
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
    this.#usedMs = this.#home.clock.monotonicMs();
    const part = this.#pathOf(incoming) + PART_ENDING;
    try {
      // An earlier process may have left a part.
      if (offset === 0 && this.#home.disk.exists(part)) this.#home.disk.remove(part);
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
    this.#proof ??= this.#prove(this.#expected().files);
    for (let left = this.#home.stepBytes; left > 0; ) {
      const { done, value } = this.#proof.next();
      if (done === true) return "proven";
      left -= value;
    }
    return "working";
  }

  *#prove(files: readonly IncomingFile[]): Generator<number, void> {
    for (const file of files) {
      file.isProven ||= yield* this.#isAsDescribed(file);
      if (file.isProven) continue;
      removeGarbage(this.#home.disk, this.#pathOf(file));
      file.heldBytes = 0;
      throw corruption(this.#pathOf(file), 0, "a file that is not the one described");
    }
  }

  /** An unreadable file counts as wrong. */
  *#isAsDescribed(file: IncomingFile): Generator<number, boolean> {
    const opened = caughtDamage(() => this.#home.disk.open(this.#pathOf(file), "read"));
    if (opened instanceof EnvelopeError) return false;
    try {
      return isSameFile(yield* new FileChecksum(opened).finish(this.#home.stepBytes), file);
    } catch (cause) {
      if (!(cause instanceof EnvelopeError) || cause instanceof Shortage) throw cause;
      return false;
    } finally {
      opened.close();
    }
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
    this.#proof = null;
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
    this.#proof?.return();
    this.#proof = null;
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

  /**
   * Begins a snapshot in a new directory, with links to the files that can be kept. Only digests can tell which those
   * are (snapshot-format.ts). A file that cannot be linked is fetched again. The former directory is removed even after
   * a failure, because its room may be needed.
   */
  #replace(encoded: Uint8Array, description: SnapshotDescription): void {
    const { disk, clearing, log, identity } = this.#home;
    const former = this.#incoming;
    this.abandon();
    const whole = former?.files.filter((file) => file.heldBytes === file.byteCount);
    const received = new Map(whole?.map((file) => [file.name, file]));
    const wanted = description.files.map((file) => {
      const known = received.get(file.name);
      return known !== undefined && isSameFile(known, file) ? known : incomingFile(file, 0);
    });
    if (wanted.every(({ heldBytes }) => heldBytes === 0)) this.#checkRoomFor(wanted);
    const { generation, directory } = this.#newDirectory();
    const isLinked = ({ name }: SnapshotFile): boolean =>
      !(caught(() => disk.link(`${former?.directory}/${name}`, `${directory}/${name}`)) instanceof EnvelopeError);
    const files = wanted.map((file) => (file.heldBytes > 0 && isLinked(file) ? file : incomingFile(file, 0)));
    const kept = files.filter(({ heldBytes }) => heldBytes > 0);
    try {
      replaceFile(disk, directory, `${directory}/${SNAPSHOT_DESCRIPTION_NAME}`, encoded);
    } catch (cause) {
      clearing.addDirectory(directory);
      throw cause;
    }
    this.#incoming = { generation, directory, encoded, description, files };
    if (kept.length === 0) return;
    const byteCount = kept.reduce((sum, file) => sum + file.byteCount, 0);
    log.info(KEPT_FILES_MESSAGE, { shard: identity.shard, fileCount: kept.length, byteCount });
  }

  #newDirectory(): { readonly generation: number; readonly directory: string } {
    const numbers = generationNumbers(this.#home.disk, this.#home.root);
    const generation = Math.max(this.#current, numbers.at(-1) ?? 0) + 1;
    const directory = dataDirectory(this.#home.root, generation);
    this.#home.disk.makeDirectory(directory);
    return { generation, directory };
  }

  /** What an earlier process has received into a generation; null if that has no valid description. */
  #stored(generation: number): Incoming | null {
    const { disk, root, identity } = this.#home;
    const directory = dataDirectory(root, generation);
    const path = `${directory}/${SNAPSHOT_DESCRIPTION_NAME}`;
    if (!disk.exists(path)) return null;
    const encoded = disk.readWhole(path);
    const description = caughtDamage(() => decodeSnapshotDescription(encoded, identity, path));
    if (description instanceof EnvelopeError) return null;
    const names = new Set(disk.list(directory));
    // An incomplete file is fetched from its start, and its room is needed for that.
    for (const name of names) if (name.endsWith(PART_ENDING)) removeGarbage(disk, `${directory}/${name}`);
    const files = description.files.map((file) => incomingFile(file, names.has(file.name) ? file.byteCount : 0));
    return { generation, directory, encoded, description, files };
  }
}

function isSameFile(a: Omit<SnapshotFile, "name">, b: SnapshotFile): boolean {
  return a.byteCount === b.byteCount && a.checksum === b.checksum && a.digest === b.digest;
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
