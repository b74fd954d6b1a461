/**
 * Reads of hot keys. If `HotKeys` knows the place, one read of the command there answers the look-up. If the file is
 * gone or damaged, or the command has another key with the same hash, it is a miss, and the tables are searched. Shard
 * thread.
 */
import { grown, readU32 } from "../../core/bytes/bytes.ts";
import { CommandReader } from "../../record/command-format.ts";
import { type FoundVersion, VersionKind } from "../../record/version.ts";
import { HotKeys } from "./hot-keys.ts";
import type { ValueFiles } from "./value-files.ts";
import type { ValuePointer } from "./value-pointer-format.ts";

const HASHES_MIN = 1024;

export class HotReads {
  readonly keys: HotKeys;
  readonly #files: ValueFiles;
  readonly #found = new FoundCommand();
  /** Number of look-ups answered here since the tree was opened. */
  hitCount = 0;

  constructor(bytesMax: number, files: ValueFiles) {
    this.keys = new HotKeys(bytesMax);
    this.#files = files;
  }

  /** The newest version of a key in the tables if its place is known. The next call reuses the result. */
  find(bucket: number, key: Uint8Array, keyStart: number, keyEnd: number, keyHash: number): FoundVersion | null {
    const { keys } = this;
    const slot = keys.find(keyHash);
    if (slot < 0) return null;
    const file = this.#files.known(keys.fileAt(slot));
    const isReadable = file !== null && file.damage === null;
    const command = isReadable
      ? file.readCommand(keys.offsetAt(slot), keys.byteCountAt(slot), keys.checksumAt(slot))
      : null;
    if (command === null) {
      keys.forget(keyHash);
      return null;
    }
    if (!isOf(command, bucket, key, keyStart, keyEnd)) return null;
    this.#found.command = command;
    this.hitCount += 1;
    return this.#found;
  }

  /** Reads the value to which a pointer in a table leads, and remembers its place. Throws CORRUPTION. */
  read(pointer: ValuePointer, keyHash: number): Uint8Array {
    const { file, commandOffset, commandBytes, valueBytes } = pointer;
    const command = this.#files.of(file).command(pointer);
    this.keys.put(keyHash, file, commandOffset, commandBytes, readU32(command, 0));
    return command.subarray(commandBytes - valueBytes);
  }

  /** Removes these keys, which have newer versions now. */
  forget(written: KeyHashes): void {
    for (let i = 0; i < written.count; i++) this.keys.forget(written.hashes[i]!);
  }
}

/** The hashes of the keys written by a flush. */
export class KeyHashes {
  count = 0;
  hashes = new Uint32Array(HASHES_MIN);

  add(hash: number): void {
    if (this.count === this.hashes.length) this.hashes = grown(this.hashes);
    this.hashes[this.count++] = hash;
  }
}

/** A put command as the version that it created. */
class FoundCommand implements FoundVersion {
  command = new CommandReader();

  get stampHigh(): number {
    return this.command.stampHigh;
  }
  get stampLow(): number {
    return this.command.stampLow;
  }
  get origin(): number {
    return this.command.origin;
  }
  get kind(): VersionKind {
    return VersionKind.value;
  }
  get expiryMs(): number {
    return this.command.expiryMs;
  }
  get value(): Uint8Array {
    return this.command.value();
  }
  get valueBytes(): Uint8Array {
    return this.command.bytes;
  }
  get valueStart(): number {
    return this.command.valueStart;
  }
  get valueEnd(): number {
    return this.command.valueEnd;
  }
}

function isOf(command: CommandReader, bucket: number, key: Uint8Array, keyStart: number, keyEnd: number): boolean {
  const byteCount = keyEnd - keyStart;
  if (command.bucket !== bucket || command.keyEnd - command.keyStart !== byteCount) return false;
  for (let i = 0; i < byteCount; i++) if (command.bytes[command.keyStart + i] !== key[keyStart + i]) return false;
  return true;
}
