/**
 * A disk in the memory of the process, for databases that end with it. It never fails, and a sync does nothing. Each
 * instance has its own files; releasing the lock frees their memory. One thread only.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { DirectoryLock, Disk, DiskFile, OpenMode } from "../disk.ts";
import type { AppendFile } from "../append-file.ts";
import { copyWithRoom } from "../../core/bytes/bytes.ts";

const OBSTACLE = "the files are in memory";

/** The bytes of a file in memory. The simulator's disk uses it too. */
export class FileContent {
  /** All bytes after `size` are zero. */
  data = new Uint8Array(0);
  size = 0;

  read(into: Uint8Array, position: number): number {
    const bytes = this.whole().subarray(position, position + into.length);
    into.set(bytes);
    return bytes.length;
  }

  write(bytes: Uint8Array, position: number): void {
    this.resize(Math.max(this.size, position + bytes.length));
    this.data.set(bytes, position);
  }

  /** New bytes read as zeros. */
  resize(byteCount: number): void {
    if (byteCount > this.data.length) this.data = copyWithRoom(this.whole(), Math.max(byteCount, this.data.length * 2));
    this.data.fill(0, byteCount, this.size);
    this.size = byteCount;
  }

  whole(): Uint8Array<ArrayBuffer> {
    return this.data.subarray(0, this.size);
  }
}

export class Content extends FileContent {
  linkCount = 0;
}

type Directory = Map<string, Node>;
type Node = Content | Directory;

export class MemoryDisk implements Disk {
  readonly #root: Directory = new Map();

  open(path: string, mode: OpenMode): DiskFile {
    if (mode === "create") {
      if (this.exists(path)) throw new EnvelopeError("IO", `cannot create ${path}: it exists`);
      this.name(path, new Content());
    }
    return fileOver(path, this.content(path));
  }

  readWhole(path: string): Uint8Array {
    return this.content(path).whole().slice();
  }

  /** The file's own memory. The caller must not change the file any more. */
  map(path: string): Uint8Array<ArrayBuffer> {
    const content = this.content(path);
    if (content.data.length > content.size) content.data = content.whole().slice();
    return content.data;
  }

  willNeed(): void {}

  unmap(): void {}

  exists(path: string): boolean {
    return this.#find(path) !== undefined;
  }

  list(directory: string): string[] {
    return [...this.#directory(directory).keys()].sort();
  }

  makeDirectory(directory: string): void {
    let parent = this.#root;
    for (const part of partsOf(directory)) {
      const next = parent.getOrInsertComputed(part, () => new Map());
      if (next instanceof Content) throw new EnvelopeError("IO", `cannot create ${directory}: ${part} is a file`);
      parent = next;
    }
  }

  rename(from: string, to: string): void {
    const node = this.#node(from);
    this.#unname(from);
    this.name(to, node);
  }

  link(from: string, to: string): void {
    if (this.exists(to)) throw new EnvelopeError("IO", `cannot link ${to}: it exists`);
    this.name(to, this.content(from));
  }

  linkCount(path: string): number {
    return this.content(path).linkCount;
  }

  remove(path: string): void {
    this.content(path);
    this.#unname(path);
  }

  removeTree(directory: string): void {
    const node = this.#find(directory);
    if (node === undefined) return;
    if (!(node instanceof Content)) for (const name of [...node.keys()]) this.removeTree(`${directory}/${name}`);
    this.#unname(directory);
  }

  syncDirectory(): void {}

  freeBytes(): number {
    return Number.MAX_SAFE_INTEGER;
  }

  directWriteObstacle(): string | null {
    return OBSTACLE;
  }

  directReadObstacle(): string | null {
    return OBSTACLE;
  }

  lock(_directory: string): DirectoryLock {
    return { release: () => this.#root.clear() };
  }

  #find(path: string): Node | undefined {
    let node: Node | undefined = this.#root;
    for (const part of partsOf(path)) node = node instanceof Map ? node.get(part) : undefined;
    return node;
  }

  #node(path: string): Node {
    const node = this.#find(path);
    if (node === undefined) throw new EnvelopeError("MISSING_FILE", `${path} is missing`);
    return node;
  }

  protected content(path: string): Content {
    const node = this.#node(path);
    if (node instanceof Content) return node;
    throw new EnvelopeError("IO", `${path} is a directory`);
  }

  #directory(path: string): Directory {
    const node = this.#node(path);
    if (node instanceof Map) return node;
    throw new EnvelopeError("IO", `${path} is not a directory`);
  }

  /** Replaces an existing file of this name. */
  protected name(path: string, node: Node): void {
    if (this.exists(path)) this.#unname(path);
    this.#directory(parentOf(path)).set(nameOf(path), node);
    if (node instanceof Content) node.linkCount += 1;
  }

  #unname(path: string): void {
    const node = this.#node(path);
    this.#directory(parentOf(path)).delete(nameOf(path));
    if (node instanceof Content) node.linkCount -= 1;
  }
}

function fileOver(path: string, content: FileContent): DiskFile {
  return {
    path,
    size: () => content.size,
    read: (into, position) => content.read(into, position),
    write: (bytes, position) => content.write(bytes, position),
    truncate: (byteCount) => content.resize(byteCount),
    sync() {},
    beginSync: (done) => done(null),
    close() {},
  };
}

export function partsOf(path: string): string[] {
  return path.split("/").filter((part) => part !== "" && part !== ".");
}

export function parentOf(path: string): string {
  return partsOf(path).slice(0, -1).join("/");
}

export function nameOf(path: string): string {
  return partsOf(path).at(-1) ?? "";
}

/** The append file of a node whose files are in memory. It stores no lines, only their length. */
export class MemoryAppendFile implements AppendFile {
  size = 0;

  async append(bytes: Uint8Array): Promise<boolean> {
    this.size += bytes.length;
    return true;
  }

  async note(): Promise<void> {}

  async rotate(): Promise<void> {
    this.size = 0;
  }

  async lastLineToRemove(): Promise<null> {
    return null;
  }

  async close(): Promise<void> {}
}
