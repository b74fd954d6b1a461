/**
 * The disk of a real node: node:fs, synchronous. Every failure is translated here, once, into the closed set of
 * `disk.ts`. A file whose sync has failed is poisoned: the kernel may have thrown the dirty pages away and would report
 * the next sync as a success (Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020), so no later
 * sync of that file ever succeeds. Other calls outlast a shortage of descriptors or memory (patience.ts). New files are
 * private (private-files.ts). Any thread; objects are not shared between threads.
 */
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  realpathSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { assert } from "../../core/assert.ts";
import { EnvelopeError, isDiskFull } from "../../core/errors.ts";
import { caughtDamage, isShortageErrno, Shortage } from "../../core/shortage.ts";
import { type BackgroundSync, startBackgroundSync } from "./background-sync.ts";
import { DirectIoReader } from "./direct-io-reader.ts";
import { DirectIoWriter } from "./direct-io-writer.ts";
import type { DirectoryLock, Disk, DiskFile, MapAccess, OpenMode } from "../disk.ts";
import { lockDirectory, lockForReading } from "./directory-lock.ts";
import { adviseNeeded, adviseScattered } from "../memory-advice.ts";
import { OverlappedSyncs, type SyncedFile } from "./overlapped-syncs.ts";
import { allocate, deviceReads, startReading, startWriteback } from "./page-cache.ts";
import { returnMapping, takeMapping } from "./mappings.ts";
import { keepSpares, patiently, refillSpares } from "./patience.ts";
import { modeOfNewDirectory, modeOfNewFile } from "./private-files.ts";
import { errnoOf, nullOn, reasonOf } from "../system-error.ts";
import { noteMapped } from "../threads/thread-garbage.ts";
import { blockBytesOf, bootId } from "../system-figures.ts";
import { requireDataDirectories } from "../platform.ts";

/** Writeback is started for whole units of this size. */
const WRITEBACK_BYTES = 512 * 1024;
/** Linux cuts one advice to the device's read-ahead or its longest request, and either may be as short as this. */
const ADVICE_BYTES = 128 * 1024;
const FLAGS = { read: "r", write: "r+", create: "wx+" } as const;

export class RealDisk implements Disk {
  readonly syncs = new OverlappedSyncs(() => performance.now());
  #direct: DirectIoWriter | null = null;
  #directReader: DirectIoReader | null = null;

  get bootId(): Uint8Array | undefined {
    return nullOn("any", () => Uint8Array.fromHex(bootId().replaceAll("-", ""))) ?? undefined;
  }

  open(path: string, mode: OpenMode): DiskFile {
    if (mode === "writeDirect") return this.#openDirect(path);
    if (mode === "readDirect") return this.#openDirectReads(path);
    const fd = guarded(path, "open", () =>
      openSync(path, FLAGS[mode], mode === "create" ? modeOfNewFile(dirname(path)) : undefined),
    );
    return new RealFile(path, fd, this.syncs);
  }

  readWhole(path: string): Uint8Array {
    return withDescriptor(path, "read", () => plainBytes(readFileSync(path)));
  }

  map(path: string, access: MapAccess = "scattered"): Uint8Array<ArrayBuffer> | null {
    if (!takeMapping()) return null;
    let view: Uint8Array<ArrayBuffer> | null = null;
    try {
      view =
        statSync(path).size === 0 ? new Uint8Array(0) : (Bun.mmap(path, { shared: false }) as Uint8Array<ArrayBuffer>);
      noteMapped(view.length);
      if (access === "scattered") adviseScattered(view);
    } catch (cause) {
      if (!isShortageErrno(errnoOf(cause))) throw translate(path, "map", cause);
    } finally {
      if (view === null || view.length === 0) returnMapping();
    }
    return view;
  }

  willNeed(view: Uint8Array<ArrayBuffer>, start: number, end: number): void {
    inAdvisablePieces(start, Math.min(end, view.length), (from, to) => adviseNeeded(view, from, to));
  }

  deviceReads(): number {
    return deviceReads();
  }

  /** Unmaps at once. Every view of the mapping becomes empty. */
  unmap(view: Uint8Array<ArrayBuffer>): void {
    if (view.buffer.byteLength === 0) return;
    view.buffer.transfer(0);
    returnMapping();
  }

  /** `existsSync` alone would take a shortage for a missing file. */
  exists(path: string): boolean {
    if (existsSync(path)) return true;
    const found = caughtDamage(() => guarded(path, "look at", () => statSync(path, { throwIfNoEntry: false })));
    return found !== undefined && !(found instanceof EnvelopeError);
  }

  /** Null for a directory. */
  fileSize(path: string): number | null {
    const stats = guarded(path, "look at", () => statSync(path));
    return stats.isDirectory() ? null : stats.size;
  }

  list(directory: string): string[] {
    return withDescriptor(directory, "list", () => readdirSync(directory).sort());
  }

  makeDirectory(directory: string): void {
    requireDataDirectories();
    const path = resolve(directory);
    if (existsSync(path)) return;
    const parent = dirname(path);
    this.makeDirectory(parent);
    guarded(path, "create", () => mkdirSync(path, { recursive: true, mode: modeOfNewDirectory(parent) }));
    this.syncDirectory(parent);
  }

  rename(from: string, to: string): void {
    guarded(from, "rename", () => renameSync(from, to));
  }

  link(from: string, to: string): void {
    guarded(from, "link", () => linkSync(from, to));
  }

  linkCount(path: string): number {
    return guarded(path, "look at", () => statSync(path).nlink);
  }

  remove(path: string): void {
    guarded(path, "remove", () => unlinkSync(path));
  }

  removeTree(directory: string): void {
    withDescriptor(directory, "remove", () => rmSync(directory, { recursive: true, force: true }));
  }

  syncDirectory(directory: string): void {
    const fd = guarded(directory, "sync", () => openSync(directory, "r"));
    try {
      once(directory, "sync", () => fsyncSync(fd));
    } finally {
      closeDescriptor(directory, fd);
    }
  }

  freeBytes(directory: string): number {
    const stats = guarded(directory, "measure", () => statfsSync(directory));
    return stats.bavail * blockBytesOf(stats);
  }

  directWriteObstacle(directory: string): string | null {
    const probed = guarded(directory, "probe", () => DirectIoWriter.probe(directory));
    if (typeof probed === "string") return probed;
    this.#direct = probed;
    return null;
  }

  directReadObstacle(directory: string): string | null {
    return guarded(directory, "probe", () => this.#reader().probe(directory));
  }

  #openDirect(path: string): DiskFile {
    const direct = this.#direct;
    assert(direct !== null, "direct writes were probed before a file is opened for them");
    const fd = guarded(path, "open", () => direct.open(path));
    return new DirectFile(path, fd, this.syncs, direct);
  }

  #openDirectReads(path: string): DiskFile {
    const reader = this.#reader();
    const fd = guarded(path, "open", () => reader.open(path));
    return new DirectlyReadFile(path, fd, this.syncs, reader);
  }

  /** Created on first use, because its buffer is large. */
  #reader(): DirectIoReader {
    this.#directReader ??= new DirectIoReader();
    return this.#directReader;
  }

  lock(directory: string): DirectoryLock {
    return withSpares(once(directory, "lock", () => lockDirectory(directory)));
  }

  lockForReading(directory: string): DirectoryLock {
    return withSpares(once(directory, "lock", () => lockForReading(directory)));
  }
}

class RealFile implements DiskFile, SyncedFile {
  readonly path: string;
  protected fd: number;
  protected syncFailure: EnvelopeError | null = null;
  readonly #syncs: OverlappedSyncs;
  #background: BackgroundSync | null = null;
  #writebackEnd = 0;

  constructor(path: string, fd: number, syncs: OverlappedSyncs) {
    this.path = path;
    this.fd = fd;
    this.#syncs = syncs;
  }

  size(): number {
    return guarded(this.path, "measure", () => fstatSync(this.fd).size);
  }

  read(into: Uint8Array, position: number): number {
    return guarded(this.path, "read", () => {
      let done = 0;
      while (done < into.length) {
        const count = readSync(this.fd, into, done, into.length - done, position + done);
        if (count === 0) break;
        done += count;
      }
      return done;
    });
  }

  willNeed(start: number, end: number): void {
    inAdvisablePieces(start, end, (from, to) => startReading(this.fd, from, to));
  }

  write(bytes: Uint8Array, position: number): void {
    try {
      for (let done = 0; done < bytes.length; ) {
        const count = patiently(() => writeSync(this.fd, bytes, done, bytes.length - done, position + done));
        if (count === 0) throw new EnvelopeError("IO", `write took no bytes of ${this.path} at ${position + done}`);
        done += count;
      }
    } catch (cause) {
      throw translate(this.path, "write", cause);
    }
  }

  sync(): void {
    this.#finishBackgroundSync();
    this.#syncBy(() => fdatasyncSync(this.fd));
  }

  beginSync(done: (failure: EnvelopeError | null) => void): void {
    this.#syncs.begin(this, done);
  }

  startSync(): BackgroundSync | null {
    this.#assertNoBackgroundSync();
    const background = this.syncFailure === null ? startBackgroundSync(this.fd) : null;
    if (background === null) return null;
    this.#background = background;
    // `sync` may have finished it, and its request may serve another file by now.
    const isRunning = (): boolean => this.#background === background;
    return {
      hasEnded: () => !isRunning() || background.hasEnded(),
      wait: (timeoutMs) => (isRunning() ? background.wait(timeoutMs) : undefined),
      finish: () => this.#finishBackgroundSync(),
    };
  }

  /** Throws the failure of any earlier sync. */
  #finishBackgroundSync(): void {
    const background = this.#background;
    this.#background = null;
    this.#syncBy(() => background?.finish());
  }

  startWriteback(end: number): void {
    const start = this.#writebackEnd;
    if (end < start + WRITEBACK_BYTES) return;
    this.#writebackEnd = end - (end % WRITEBACK_BYTES);
    startWriteback(this.fd, start, this.#writebackEnd);
  }

  allocate(byteCount: number): boolean {
    return allocate(this.fd, byteCount);
  }

  truncate(byteCount: number): void {
    guarded(this.path, "truncate", () => ftruncateSync(this.fd, byteCount));
  }

  close(): void {
    if (this.fd < 0) return;
    this.#assertNoBackgroundSync();
    const fd = this.fd;
    this.fd = -1;
    closeDescriptor(this.path, fd);
  }

  #syncBy(systemCall: () => void): void {
    if (this.syncFailure !== null) throw this.syncFailure;
    try {
      systemCall();
    } catch (cause) {
      this.syncFailure = translate(this.path, "sync", cause);
      throw this.syncFailure;
    }
  }

  #assertNoBackgroundSync(): void {
    assert(this.#background === null, "a file has one background sync at a time, and is not closed during it");
  }
}

/** Every write is durable when it returns. */
class DirectFile extends RealFile {
  readonly #writer: DirectIoWriter;

  constructor(path: string, fd: number, syncs: OverlappedSyncs, writer: DirectIoWriter) {
    super(path, fd, syncs);
    this.#writer = writer;
  }

  override write(bytes: Uint8Array, position: number): void {
    try {
      this.#writer.write(this.fd, this.path, bytes, position);
    } catch (cause) {
      const failure = translate(this.path, "write", cause);
      // A failed write counts as a failed sync. A write that found no room left nothing in a cache, and may be
      // repeated.
      if (!isDiskFull(failure)) this.syncFailure = failure;
      throw failure;
    }
  }

  override sync(): void {
    if (this.syncFailure !== null) throw this.syncFailure;
  }

  override startSync(): null {
    return null;
  }
}

class DirectlyReadFile extends RealFile {
  readonly #reader: DirectIoReader;

  constructor(path: string, fd: number, syncs: OverlappedSyncs, reader: DirectIoReader) {
    super(path, fd, syncs);
    this.#reader = reader;
  }

  /** Its reads would not use what the page cache has fetched. */
  override willNeed(): void {}

  override read(into: Uint8Array, position: number): number {
    return guarded(this.path, "read", () => this.#reader.read(this.fd, into, position));
  }
}

function inAdvisablePieces(start: number, end: number, advise: (from: number, to: number) => void): void {
  for (let from = start; from < end; ) {
    const to = Math.min(end, from - (from % ADVICE_BYTES) + ADVICE_BYTES);
    advise(from, to);
    from = to;
  }
}

function withSpares(lock: DirectoryLock): DirectoryLock {
  const dropSpares = keepSpares();
  const release = (): void => {
    dropSpares();
    lock.release();
  };
  return { ...lock, release };
}

function closeDescriptor(path: string, fd: number): void {
  once(path, "close", () => closeSync(fd));
  refillSpares();
}

/** Like `guarded`, for a call that opens and closes a descriptor itself. */
function withDescriptor<T>(path: string, action: string, run: () => T): T {
  try {
    return guarded(path, action, run);
  } finally {
    refillSpares();
  }
}

function guarded<T>(path: string, action: string, run: () => T): T {
  try {
    return patiently(run);
  } catch (cause) {
    throw translate(path, action, cause);
  }
}

function once<T>(path: string, action: string, run: () => T): T {
  try {
    return run();
  } catch (cause) {
    throw translate(path, action, cause);
  }
}

function translate(path: string, action: string, cause: unknown): EnvelopeError {
  if (cause instanceof EnvelopeError) return cause;
  const errno = reasonOf(cause);
  const said = `cannot ${action} ${path}: ${errno}`;
  if (errno === "ENOSPC" || errno === "EDQUOT") return new EnvelopeError("DISKFULL", said);
  if (errno === "ENOENT") return new EnvelopeError("MISSING_FILE", said);
  return isShortageErrno(errno) ? new Shortage(said) : new EnvelopeError("IO", said);
}

/** The absolute path without links. Its last parts need not exist. */
export function realPath(path: string): string {
  const absolute = resolve(path);
  return nullOn("any", () => realpathSync(absolute)) ?? join(realPath(dirname(absolute)), basename(absolute));
}
