/**
 * Streams a file, a pipe or standard input, decompressed, never all of it in memory. Gzip and zstd are recognized by
 * their first bytes. Other formats are refused with their name.
 */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { pipeline, Readable, type Transform } from "node:stream";
import { createGunzip, createZstdDecompress } from "node:zlib";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError, messageOf } from "../../core/errors.ts";
import { peek } from "./peek.ts";

const READ_BYTES = 256 * 1024;
const HEAD_BYTES = 128;
const STANDARD_INPUT = ["-", "/dev/stdin", "/dev/fd/0"];

const DECOMPRESSORS: readonly { magic: RegExp; name: string; create: () => Transform }[] = [
  { magic: /^1f8b/, name: "gzip", create: createGunzip },
  { magic: /^28b52ffd/, name: "zstd", create: createZstdDecompress },
];

const hexOf = (text: string): string => Buffer.from(text).toHex();
const SAVE_AS_CSV = "a spreadsheet has to be saved as CSV (File, Save As, CSV UTF-8), one file for each sheet";

/** Files that are not read: their first bytes in hexadecimal, and what to do. The first match counts. */
const REFUSED: readonly (readonly [magic: RegExp, what: string])[] = [
  [/^fd377a585a/, "packed with xz: unpack it first: xz -dc FILE | … import -"],
  [/^425a683[1-9]/, "packed with bzip2: unpack it first: bzip2 -dc FILE | … import -"],
  [/^377abcaf/, "packed with 7z: unpack it first"],
  [
    new RegExp(`^504b0304.{52}(${["[Content_Types]", "_rels/", "docProps/", "xl/", "mimetype"].map(hexOf).join("|")})`),
    `a workbook (.xlsx, .ods) or another office document: ${SAVE_AS_CSV}`,
  ],
  [/^504b0304/, `packed with zip: unpack it first; ${SAVE_AS_CSV}`],
  [/^d0cf11e0a1b11ae1/, `an Excel workbook (.xls, or with a password) or another office document: ${SAVE_AS_CSV}`],
  [
    new RegExp(`^(${hexOf("REDIS00")}|${hexOf("VALKEY0")})3.3.f[a-f]`),
    "an RDB file of Redis, which has keys already: import it without --key",
  ],
  [
    /^0{16}.{16}edda0ced/,
    "an etcd snapshot or another bbolt file: run etcdutl snapshot restore FILE (before etcd 3.5: etcdctl), " +
      "start etcd with that --data-dir, then import etcd://127.0.0.1:2379",
  ],
  [
    new RegExp(`^${hexOf("SQLite format 3\0")}`),
    "an SQLite database: write a table with sqlite3 -json, and import that",
  ],
  [new RegExp(`^${hexOf("PAR1")}15`), "a Parquet file: convert it to JSON lines or CSV"],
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

/**
 * Throws MISSING_FILE; while reading, CORRUPTION for incomplete compressed data, INVALID_ARGUMENT for a format that is
 * not read. `isTaken` exempts a format by its first bytes.
 */
export async function openInput(path: string, isTaken?: (head: Uint8Array) => boolean): Promise<InputFile> {
  const totalBytes = await fileBytes(path);
  const isStandard = STANDARD_INPUT.includes(path);
  const raw: Readable = isStandard ? process.stdin : createReadStream(path, { highWaterMark: READ_BYTES });
  let bytesRead = 0;
  async function* counted(): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of raw as AsyncIterable<Buffer>) {
        bytesRead += chunk.length;
        yield plainBytes(chunk);
      }
    } catch (cause) {
      throw unreadable(path, cause);
    }
  }
  const fraction = (): number | null => (totalBytes === null ? null : bytesRead / Math.max(1, totalBytes));
  return { fraction, chunks: () => readable(unpacked(counted(), path), path, isTaken) };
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

async function* readable(
  source: AsyncGenerator<Uint8Array>,
  path: string,
  isTaken?: (head: Uint8Array) => boolean,
): AsyncGenerator<Uint8Array> {
  const { head, chunks } = await peek(source, HEAD_BYTES);
  const hex = head.subarray(0, HEAD_BYTES).toHex();
  const [, what] = REFUSED.find(([magic]) => magic.test(hex)) ?? [];
  if (what !== undefined && isTaken?.(head) !== true) throw new EnvelopeError("INVALID_ARGUMENT", `${path} is ${what}`);
  yield* chunks;
}

async function* unpacked(raw: AsyncGenerator<Uint8Array>, path: string): AsyncGenerator<Uint8Array> {
  const { head, chunks } = await peek(raw, HEAD_BYTES);
  const decompressor = DECOMPRESSORS.find(({ magic }) => magic.test(head.subarray(0, HEAD_BYTES).toHex()));
  if (decompressor === undefined) return yield* chunks;
  const { name, create } = decompressor;
  try {
    // The iteration throws the errors of both streams.
    yield* pipeline(Readable.from(chunks), create(), () => undefined) as AsyncIterable<Uint8Array>;
  } catch (cause) {
    if (cause instanceof EnvelopeError) throw cause;
    throw new EnvelopeError("CORRUPTION", `${path} is not a whole ${name} stream: ${messageOf(cause)}`);
  }
}

function unreadable(path: string, cause: unknown): EnvelopeError {
  return new EnvelopeError("MISSING_FILE", `${path} cannot be read: ${messageOf(cause)}`);
}
