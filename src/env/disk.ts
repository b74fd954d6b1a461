/**
 * The interface of storage to the disk. It is synchronous, because a shard owns its thread. Three implementations:
 * `real-disk.ts`, `memory-disk.ts` and the simulator's; `encrypted-disk.ts` wraps them. Every failure is an
 * EnvelopeError of code IO, DISKFULL, MISSING_FILE or DIRECTORY_IN_USE with the path in its message. Written data is
 * durable only after a sync of the file, and a name (created, renamed, removed) only after `syncDirectory`.
 */
import type { EnvelopeError } from "../core/errors.ts";
import type { DirectoryHold } from "./disk/directory-hold.ts";

/**
 * `create` fails if the file exists; the others fail with MISSING_FILE if it does not. `writeDirect` writes past the
 * page cache, in whole blocks of 4096 bytes; a write may then be durable by itself. It needs a directory without a
 * `directWriteObstacle`. `readDirect` reads any range past the page cache, and needs one without a
 * `directReadObstacle`.
 */
export type OpenMode = "read" | "readDirect" | "write" | "writeDirect" | "create";

export interface DiskFile {
  readonly path: string;
  /** Present length of the file. */
  size(): number;
  /** Fills `into` from `position`; returns the bytes read, fewer only at the end of the file. */
  read(into: Uint8Array, position: number): number;
  /** Starts to read a range into the page cache without waiting, and never fails. */
  willNeed?(start: number, end: number): void;
  /** Writes all of `bytes` at `position`. */
  write(bytes: Uint8Array, position: number): void;
  /** Durable on return: data and the size needed to read it back (fdatasync). */
  sync(): void;
  /**
   * Starts a sync of everything written so far. `done` gets null or the failure, during this call or later. After a
   * failed sync no data written through this file may ever be counted as durable.
   */
  beginSync(done: (failure: EnvelopeError | null) => void): void;
  /**
   * A hint for a file that is written from start to end: the system may write the bytes before `end` to the disk in the
   * background, so that a later sync is short. It makes nothing durable and never fails.
   */
  startWriteback?(end: number): void;
  /** Gives an empty file this length and its space, to be read as zeros, without writing. False if that has failed. */
  allocate?(byteCount: number): boolean;
  truncate(byteCount: number): void;
  close(): void;
}

/** How a mapping will be read: at random places (the default), or from start to end. */
export type MapAccess = "scattered" | "through";

export interface DirectoryLock {
  /** Present if a heartbeat guards the directory. Ask it before an operation of this process takes effect. */
  readonly hold?: DirectoryHold;
  /** Whether the path no longer leads to the locked directory, because that was removed, moved or replaced. */
  isDisplaced?(): boolean;
  release(): void;
}

/** The key from which those of all files in an encrypted directory are derived. It is never logged. */
export interface DataKey {
  readonly id: Uint8Array;
  readonly secret: Uint8Array;
}

export interface DiskEncryption {
  readonly key: DataKey;
  /** The disk with the files as they are stored. */
  readonly stored: Disk;
  /** Whether a file can be read although a part of its header, or one of two copies in it, is damaged. */
  hasDamagedCopy(path: string): boolean;
}

/** Lets a thread sync several files at once. */
export interface SyncOverlap {
  /** Whether a sync has not been reported yet. */
  readonly isRunning: boolean;
  /**
   * Runs `work`, starts the syncs that it has begun with `beginSync`, and reports those that have ended. A later call
   * reports the others. Until then, their files must not be closed, and their `sync` waits for that one first.
   */
  run(work: () => void): void;
  /**
   * Sleeps for a part of a sync's duration. While no sync is about to end, it does so by `sleep`, which other work may
   * end early. True if `run` has a sync to report.
   */
  wait(sleep: (timeoutMs: number) => void): boolean;
}

export interface Disk {
  /** Present if syncs can overlap. */
  readonly syncs?: SyncOverlap | undefined;
  /** Present if files are encrypted. */
  readonly encryption?: DiskEncryption;
  /** Present if `map` copies the whole file, so that a node reads instead. */
  readonly mapsByCopy?: true;
  /** Names the present run of the machine. Until it changes, written data is not lost, even without a sync. */
  readonly bootId?: Uint8Array | undefined;
  open(path: string, mode: OpenMode): DiskFile;
  /** The whole file in memory. */
  readWhole(path: string): Uint8Array;
  /**
   * Maps an immutable file into memory (the simulator copies it). An empty file gives an empty view. Call `unmap` when
   * nothing reads the view any more. Null if the process can afford no further mapping: read the file instead.
   */
  map(path: string, access?: MapAccess): Uint8Array<ArrayBuffer> | null;
  /** Tells the kernel that this range of a mapping will be read soon, so that it can read ahead. */
  willNeed(view: Uint8Array<ArrayBuffer>, start: number, end: number): void;
  /** About the number of pages that the kernel has read from devices for this thread. It costs a system call. */
  deviceReads?(): number;
  unmap(view: Uint8Array<ArrayBuffer>): void;
  exists(path: string): boolean;
  /** Names (not paths) in a directory, sorted. */
  list(directory: string): string[];
  /** Creates a directory and its parents; syncs the parents that it changed. */
  makeDirectory(directory: string): void;
  rename(from: string, to: string): void;
  /** Gives a file a second name on the same file system (a hard link). */
  link(from: string, to: string): void;
  /** The number of names of a file. */
  linkCount(path: string): number;
  remove(path: string): void;
  removeTree(directory: string): void;
  syncDirectory(directory: string): void;
  /** Bytes that an ordinary user may still write to this file system. */
  freeBytes(directory: string): number;
  /** Why files of this directory cannot be opened for direct writes; null if they can. */
  directWriteObstacle(directory: string): string | null;
  /** Why files of this directory cannot be opened for direct reads; null if they can. */
  directReadObstacle(directory: string): string | null;
  /**
   * Locks the directory for this process, or throws DIRECTORY_IN_USE. The lock ends with its release or with the
   * process.
   */
  lock(directory: string): DirectoryLock;
}

/** All bytes of the file. */
export function readAndClose(file: DiskFile): Uint8Array<ArrayBuffer> {
  try {
    const bytes = new Uint8Array(file.size());
    return bytes.subarray(0, file.read(bytes, 0));
  } finally {
    file.close();
  }
}
