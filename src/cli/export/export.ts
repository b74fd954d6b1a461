/** `export`: streams a bucket in key order. A file gets its name only when it is complete. */
import { createWriteStream, realpathSync, renameSync, rmSync, statSync } from "node:fs";
import { PassThrough, Readable, type Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGzip, createZstdCompress } from "node:zlib";
import { bytes } from "../../client/codec.ts";
import type { CallResult, Entry, Snapshot } from "../../client/database.ts";
import type { Target } from "../../client/target.ts";
import { bytesOfString, byteString, plainBytes, utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { type Level, PARTITION_COUNT } from "../../core/levels.ts";
import { ProgressLine } from "../progress.ts";
import { encodeRequest } from "../resp/request.ts";
import { CommandWriter } from "./collection-commands.ts";
import { piecesOf } from "./collection-parts.ts";
import { type Answer, COLLECTIONS_AHEAD, readCollection, started } from "./collection-reader.ts";
import { CSV_HEADER, csvPieceRow, csvRow, jsonPieceRow, jsonRow } from "./export-format.ts";
import { type KeyEntry, type Piece, setRequest, shownKey } from "./key-entry.ts";
import { reachablePartitions } from "./reachable-partitions.ts";
import { connectTo } from "../typed-client.ts";

const WRITE_BYTES = 256 * 1024;
const CALL_TIMEOUT_MS = 60_000;
const SNAPSHOT_REFUSALS = ["HISTORY_GONE", "DISKFULL"];

const ROW_OF = {
  jsonl: (entry: KeyEntry) => utf8(jsonRow(entry)),
  csv: (entry: KeyEntry) => utf8(csvRow(entry)),
  resp: setRequest,
};
type ExportFormat = keyof typeof ROW_OF;
const NAME_OF: Record<ExportFormat, string> = { jsonl: "JSON lines", csv: "CSV", resp: "RESP" };

export interface ExportOptions {
  /** A path, or "-" for standard output. */
  readonly file: string;
  readonly targets: readonly Target[];
  readonly bucket: string;
  readonly snapshot: boolean;
  readonly level?: Level;
  /** Scans at the level ONE, and leaves out the partitions without a reachable owner. */
  readonly partial?: boolean;
  readonly prefix?: string;
  readonly format?: ExportFormat;
}

export async function runExport(options: ExportOptions, signal: AbortSignal): Promise<void> {
  try {
    await exportBucket(options, signal);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError) || !options.snapshot || !SNAPSHOT_REFUSALS.includes(cause.code)) throw cause;
    throw new EnvelopeError(cause.code, `${cause.message} (--no-snapshot exports without one)`);
  }
}

async function exportBucket(options: ExportOptions, signal: AbortSignal): Promise<void> {
  const {
    file,
    bucket,
    partial = false,
    level = partial ? "one" : undefined,
    prefix = "",
    format = formatOf(file),
  } = options;
  if (format === "resp" && file === "-" && process.stdout.isTTY) {
    throw new EnvelopeError("INVALID_ARGUMENT", "RESP holds raw bytes: write it to a file or a pipe");
  }
  const client = { clientName: "envelopedb-export", timeoutMs: CALL_TIMEOUT_MS };
  await using database = await connectTo(options.targets, client);
  const listed = options.snapshot ? await database.buckets.list({ signal }) : [];
  const isQuorum = listed.some(({ name, consistency }) => name === bucket && consistency === "quorum");
  await using snapshot = options.snapshot && !isQuorum ? await database.snapshot({ signal }) : null;
  const reader: Pick<Snapshot, "bucket"> = snapshot ?? database;
  const source = reader.bucket(bucket, { codec: bytes });
  const nowMs = (): number => snapshot?.time.getTime() ?? Date.now();
  const partitions = partial ? await reachablePartitions(options.targets, bucket) : null;
  const lostCount = PARTITION_COUNT - (partitions?.length ?? PARTITION_COUNT);
  const scan = (partition?: number) => source.scan({ prefix, level, partition, signal });
  const groups = groupsOf(lostCount === 0 ? scan() : scanEach(partitions!, scan), (key, type) => {
    const ask = async (name: string, ...args: string[]): Promise<Answer> =>
      answerOfCall(await source.call(name, key, args.map(bytesOfString), { signal }));
    return started(piecesOf(readCollection({ ask, nowMs }, type)));
  });
  const progress = new ProgressLine("export", "keys", process.stderr);
  if (isQuorum) progress.note(`${bucket} is a quorum bucket, so the export is a scan and shows no single moment`);
  if (lostCount > 0)
    progress.note(
      `${lostCount} of ${PARTITION_COUNT} partitions have no reachable owner, so their keys are NOT exported`,
    );
  let keyCount = 0;
  const chunks = chunksOf(groups, format, (count) => {
    keyCount = count;
    if (file !== "-") progress.update(count, null);
  });
  if (file === "-") return await writeOut(chunks);
  await writeFile(chunks, file).finally(() => progress.endLine());
  progress.note(`${keyCount} keys exported to ${file} as ${NAME_OF[format]}`);
}

async function* scanEach<One>(
  partitions: readonly number[],
  scan: (partition: number) => AsyncIterable<One>,
): AsyncGenerator<One> {
  for (const partition of partitions) yield* scan(partition);
}

type Pieces = AsyncIterable<Piece>;

/** The entries in their order, in groups. The reading of a group's collections has begun. */
async function* groupsOf(
  entries: AsyncIterable<Entry<Uint8Array>>,
  read: (key: Uint8Array, type: string) => Pieces,
): AsyncGenerator<readonly (readonly [Entry<Uint8Array>, Pieces | null])[]> {
  let [group, weight] = [[] as [Entry<Uint8Array>, Pieces | null][], 0];
  for await (const entry of entries) {
    const { keyBytes, keyType, value } = entry;
    group.push([entry, keyType === undefined ? null : read(keyBytes, keyType)]);
    weight += keyType === undefined ? keyBytes.length + value.length + 64 : WRITE_BYTES / COLLECTIONS_AHEAD;
    if (weight < WRITE_BYTES) continue;
    yield group;
    [group, weight] = [[], 0];
  }
  yield group;
}

async function* chunksOf(
  groups: ReturnType<typeof groupsOf>,
  format: ExportFormat,
  counted: (keyCount: number) => void,
): AsyncGenerator<Uint8Array> {
  const rows = format === "csv" ? [utf8(CSV_HEADER)] : [];
  const commands = new CommandWriter();
  const pieceRows = (...row: Parameters<CommandWriter["commandsOf"]>): Uint8Array[] =>
    format === "resp"
      ? commands.commandsOf(...row).map(encodeRequest)
      : [utf8((format === "csv" ? csvPieceRow : jsonPieceRow)(...row))];
  let keyCount = 0;
  for await (const group of groups) {
    for (const [{ keyBytes: key, value, expiresAt }, pieces] of group) {
      // The latest expiry is beyond the range of Date.
      const expiryMs = expiresAt === null ? 0 : expiresAt.getTime() || Number.MAX_SAFE_INTEGER;
      if (pieces === null) {
        rows.push(ROW_OF[format]({ key, value, expiryMs }));
        keyCount += 1;
        continue;
      }
      for await (const { part, index, isLast } of pieces) {
        if (typeof part === "string") throw new EnvelopeError("CONFLICT", `${shownKey(key)}: ${part}`);
        rows.push(...pieceRows(key, expiryMs, { part, index, isLast }));
        if (isLast) keyCount += 1;
        else yield plainBytes(Buffer.concat(rows.splice(0)));
      }
    }
    counted(keyCount);
    yield plainBytes(Buffer.concat(rows.splice(0)));
  }
}

function answerOfCall(result: CallResult): Answer {
  if (result instanceof Uint8Array) return byteString(result);
  return result === null ? null : typeof result === "object" ? result.map(answerOfCall) : `${result}`;
}

/** Stops at a failure, which main.ts reports. */
async function writeOut(chunks: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const chunk of chunks) {
    if (await new Promise((resolve) => process.stdout.write(chunk, resolve))) return;
  }
}

async function writeFile(chunks: AsyncIterable<Uint8Array>, file: string): Promise<void> {
  const found = statSync(file, { throwIfNoEntry: false });
  // A device or a pipe must not be replaced.
  if (found?.isFile() === false) return pipeline(Readable.from(chunks), compressorOf(file), createWriteStream(file));
  const path = found === undefined ? file : realpathSync(file);
  const partial = `${path}.part`;
  try {
    await pipeline(Readable.from(chunks), compressorOf(file), createWriteStream(partial, { mode: 0o600, flush: true }));
    renameSync(partial, path);
  } finally {
    rmSync(partial, { force: true });
  }
}

function compressorOf(file: string): Transform {
  if (/\.gz$/i.test(file)) return createGzip();
  return /\.zst$/i.test(file) ? createZstdCompress() : new PassThrough();
}

function formatOf(file: string): ExportFormat {
  const extension = /\.(\w+?)(\.gz|\.zst)?$/.exec(file.toLowerCase())?.[1];
  return extension === "csv" || extension === "resp" ? extension : "jsonl";
}
