/** The only access to the files of another database. They are opened for reading, and never locked or mapped. */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { EnvelopeError } from "../../../core/errors.ts";

const READ_BYTES_MAX = 1024 * 1024 * 1024;

export interface SourceFile {
  readonly path: string;
  size(): number;
  /** Returns fewer bytes at the end of the file. */
  read(offset: number, byteCount: number): Uint8Array;
}

/** Each read opens the file, so that a database of many files needs no descriptors. Its methods throw IO. */
export function sourceFile(path: string): SourceFile {
  const size = (): number => orUnreadable(path, () => statSync(path).size);
  const read = (offset: number, byteCount: number): Uint8Array => {
    const bytes = new Uint8Array(Math.max(0, Math.min(byteCount, size() - offset, READ_BYTES_MAX)));
    if (bytes.length === 0) return bytes;
    return orUnreadable(path, () => {
      const descriptor = openSync(path, "r");
      try {
        return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, offset));
      } finally {
        closeSync(descriptor);
      }
    });
  };
  return { path, size, read };
}

export function orUnreadable<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    throw new EnvelopeError("IO", `${path} cannot be read: ${(cause as Error).message}`);
  }
}

/** Throws CORRUPTION if the file does not have all these bytes. */
export function readExactly(file: SourceFile, offset: number, byteCount: number): Uint8Array {
  const bytes = byteCount > READ_BYTES_MAX || offset < 0 ? null : file.read(offset, byteCount);
  if (bytes?.length !== byteCount) throw damaged(file, offset, `it lacks ${byteCount} bytes that should be there`);
  return bytes;
}

export function damaged(file: SourceFile, offset: number, what: string): EnvelopeError {
  return new EnvelopeError("CORRUPTION", `${file.path} is damaged at offset ${offset}: ${what}`);
}

/** A reader of bytes that come from this offset of the file. Its errors name both. */
export function readerOf(bytes: Uint8Array, file: SourceFile, offset: number): ByteReader {
  return new FileReader(file, offset).over(bytes);
}

class FileReader extends ByteReader {
  readonly #file: SourceFile;
  readonly #start: number;

  constructor(file: SourceFile, start: number) {
    super("CORRUPTION", file.path);
    this.#file = file;
    this.#start = start;
  }

  override invalid(what: string): EnvelopeError {
    return damaged(this.#file, this.#start, what);
  }
}

/** Keys that were read before a write would miss it, and later pages or tables may belong to another state. */
export function changedWhileRead(path: string): EnvelopeError {
  const advice = "stop the program that writes to it, and import again into an empty bucket";
  return new EnvelopeError("IO", `${path} has changed while it was read; ${advice}`);
}

/** A position is valid only in the state of the files in which it was reached. */
export function positionAfter(key: Uint8Array, state: number): string {
  return `${state}:${key.toBase64()}`;
}

/** Null if the position belongs to another state. */
export function keyAt(position: string, state: number): Uint8Array | null {
  const [found, key = ""] = position.split(":");
  return found === String(state) ? Uint8Array.fromBase64(key) : null;
}
