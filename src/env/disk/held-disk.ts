/**
 * The disk of a process that holds its directory by a heartbeat (directory-hold.ts). Another process may take the
 * directory over while this one is frozen. So each change first checks that the directory is still held. A sync checks
 * again afterwards: only then is it certain that the synced data was durable before a next owner started. Any thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { DirectoryHold, type HoldShare } from "./directory-hold.ts";
import type { DataKey, Disk, DiskFile, OpenMode } from "../disk.ts";
import { RealDisk } from "./real-disk.ts";
import { withDataKey } from "../encryption/encrypted-disk.ts";

/** The disk for a thread of the process that owns the directory. `hold` is undefined if the kernel's lock guards it. */
export function diskUnder(hold: HoldShare | undefined, dataKey?: DataKey): Disk {
  return withDataKey(hold === undefined ? new RealDisk() : new HeldDisk(new DirectoryHold(hold)), dataKey);
}

export class HeldDisk extends RealDisk {
  readonly #hold: DirectoryHold;

  constructor(hold: DirectoryHold) {
    super();
    this.#hold = hold;
  }

  override open(path: string, mode: OpenMode): DiskFile {
    if (mode === "read" || mode === "readDirect") return super.open(path, mode);
    requireHeld(this.#hold);
    return new HeldFile(super.open(path, mode), this.#hold);
  }

  override makeDirectory(directory: string): void {
    requireHeld(this.#hold);
    super.makeDirectory(directory);
  }

  override rename(from: string, to: string): void {
    requireHeld(this.#hold);
    super.rename(from, to);
  }

  override link(from: string, to: string): void {
    requireHeld(this.#hold);
    super.link(from, to);
  }

  override remove(path: string): void {
    requireHeld(this.#hold);
    super.remove(path);
  }

  override removeTree(directory: string): void {
    requireHeld(this.#hold);
    super.removeTree(directory);
  }

  override syncDirectory(directory: string): void {
    super.syncDirectory(directory);
    requireHeld(this.#hold);
  }
}

class HeldFile implements DiskFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #hold: DirectoryHold;

  constructor(file: DiskFile, hold: DirectoryHold) {
    this.path = file.path;
    this.#file = file;
    this.#hold = hold;
  }

  size(): number {
    return this.#file.size();
  }

  read(into: Uint8Array, position: number): number {
    return this.#file.read(into, position);
  }

  write(bytes: Uint8Array, position: number): void {
    requireHeld(this.#hold);
    this.#file.write(bytes, position);
  }

  sync(): void {
    this.#file.sync();
    requireHeld(this.#hold);
  }

  beginSync(done: (failure: EnvelopeError | null) => void): void {
    this.#file.beginSync((failure) => done(failure ?? lossOf(this.#hold)));
  }

  truncate(byteCount: number): void {
    requireHeld(this.#hold);
    this.#file.truncate(byteCount);
  }

  close(): void {
    this.#file.close();
  }
}

function requireHeld(hold: DirectoryHold): void {
  const loss = lossOf(hold);
  if (loss !== null) throw loss;
}

function lossOf(hold: DirectoryHold): EnvelopeError | null {
  return hold.isHeld() ? null : new EnvelopeError("IO", hold.lossMessage);
}
