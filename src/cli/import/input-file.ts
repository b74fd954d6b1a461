/**
 * Streams a file, a pipe or standard input, decompressed, never all of it in memory. Gzip and zstd are recognized by their first
 * bytes. Other formats are refused with their name.
 */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { pipeline, Readable, type Transform } from "node:stream";
import { createGunzip, createZstdDecompress } from "node:zlib";
import { EnvelopeError } from "../../core/errors.ts";
import { peek } from "./peek.ts";

const READ_BYTES = 256 * 1024;
const MAGIC_BYTES = 6;
const STANDARD_INPUT = ["-", "/dev/stdin", "/dev/fd/0"];

interface Packing {
  readonly magic: readonly number[];
  readonly name: string;
  /** The decompressor, or advice if the format is refused. */
  readonly unpack: (() => Transform) | string;
}

const PACKINGS: readonly Packing[] = [
  { magic: [0x1f, 0x8b], name: "gzip", unpack: createGunzip },
  { magic: [0x28, 0xb5, 0x2f, 0xfd], name: "zstd", unpack: createZstdDecompress },
  { magic: [0xfd, 0x37, 0x7a, 0x58, 0x5a], name: "xz", unpack: "unpack it first: xz -dc FILE | … import -" },
  { magic: [0x42, 0x5a, 0x68], name: "bzip2", unpack: "unpack it first: bzip2 -dc FILE | … import -" },
  { magic: [0x50, 0x4b, 0x03, 0x04], name: "zip", unpack: "unpack it first; a spreadsheet has to be saved as CSV" },
  { magic: [0x37, 0x7a, 0xbc, 0xaf], name: "7z", unpack: "unpack it first" },
];

export interface InputFile {
  /** The part of the file that has been read, from 0 to 1; null for a pipe. */
  fraction(): number | null;
  chunks(): AsyncGenerator<Uint8Array>;
}

/** Whether the input can be read only once. Throws MISSING_FILE. */
export async function isPipe(path: string): Promise<boolean> {
  return (await fileBytes(path)) === null;
}

/** Throws MISSING_FILE; while reading, CORRUPTION for incomplete compressed data, INVALID_ARGUMENT for another compression. */
export async function openInput(path: string): Promise<InputFile> {
  const totalBytes = await fileBytes(path);
  const isStandard = STANDARD_INPUT.includes(path);
  const raw: Readable = isStandard ? process.stdin : createReadStream(path, { highWaterMark: READ_BYTES });
  let bytesRead = 0;
  async function* counted(): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of raw as AsyncIterable<Uint8Array>) {
        bytesRead += chunk.length;
        yield chunk;
      }
    } catch (cause) {
      throw unreadable(path, cause);
    }
  }
  const fraction = (): number | null => (totalBytes === null ? null : bytesRead / Math.max(1, totalBytes));
  return { fraction, chunks: () => unpacked(counted(), path) };
}

/** Null if the input has no length. */
async function fileBytes(path: string): Promise<number | null> {
  if (STANDARD_INPUT.includes(path)) return null;
  try {
    const found = await stat(path);
    if (found.isDirectory()) throw new EnvelopeError("MISSING_FILE", `${path} is a directory`);
    return found.isFile() ? found.size : null;
  } catch (cause) {
    throw cause instanceof EnvelopeError ? cause : unreadable(path, cause);
  }
}

async function* unpacked(raw: AsyncGenerator<Uint8Array>, path: string): AsyncGenerator<Uint8Array> {
  const { head, chunks } = await peek(raw, MAGIC_BYTES);
  const packing = PACKINGS.find(({ magic }) => magic.every((byte, i) => head[i] === byte));
  if (packing === undefined) return yield* chunks;
  const { name, unpack } = packing;
  if (typeof unpack === "string")
    throw new EnvelopeError("INVALID_ARGUMENT", `${path} is packed with ${name}: ${unpack}`);
  try {
    // The iteration throws the errors of both streams.
    yield* pipeline(Readable.from(chunks), unpack(), () => undefined) as AsyncIterable<Uint8Array>;
  } catch (cause) {
    if (cause instanceof EnvelopeError) throw cause;
    throw new EnvelopeError("CORRUPTION", `${path} is not a whole ${name} stream: ${messageOf(cause)}`);
  }
}

function unreadable(path: string, cause: unknown): EnvelopeError {
  return new EnvelopeError("MISSING_FILE", `${path} cannot be read: ${messageOf(cause)}`);
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
