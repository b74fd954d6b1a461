/**
 * `import dump.rdb`. The whole file is checked before anything is written, and each of its databases is then an import
 * of its own. A position is the file's checksum and the offset of a key, so an interrupted collection starts again.
 */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { EnvelopeError, messageOf } from "../../../core/errors.ts";
import { hasPrefix } from "../../../core/prefix-index.ts";
import { entryOfPiece, piecesOf } from "../../export/collection-parts.ts";
import { type KeyEntry, shownKey } from "../../export/key-entry.ts";
import { bytesOf } from "../../load/rounds.ts";
import { runImport, unlessInterrupted } from "../import.ts";
import { isPipe } from "../input-file.ts";
import type { ImportOptions } from "../options.ts";
import { BATCH_BYTES, BATCH_KEYS, type KeyBatch, type KeySource, type SourceOptions } from "./key-source.ts";
import { keysTask } from "./keys-task.ts";
import { RDB_HEADER, RDB_HEADER_BYTES, type RdbKey, RdbReader } from "./rdb-format.ts";
import { type SourceFile, sourceFile } from "./source-file.ts";

/** The check lets signals in after reading this much. */
const CHECK_STEP_BYTES = 1024 * 1024;
const DATABASES_MAX = 10_000;

/** The offsets of the first and the last key of a database. */
interface Section {
  readonly first: number;
  last: number;
}

interface CheckedFile {
  readonly file: SourceFile;
  readonly name: string;
  readonly checksum: bigint;
  readonly sections: ReadonlyMap<number, Section>;
  readonly libraries: readonly string[];
  /** Keys that expired before this time are skipped. */
  readonly nowMs: number;
}

export function isRdb(head: Uint8Array): boolean {
  return RDB_HEADER.test(Buffer.from(head.subarray(0, RDB_HEADER_BYTES)).toString("latin1"));
}

/** `chunks` are the unpacked bytes of the input. Returns the exit code. */
export async function importRdb(
  chunks: AsyncGenerator<Uint8Array>,
  options: ImportOptions,
  given: Omit<SourceOptions, "note">,
  interrupted: AbortSignal,
): Promise<number> {
  if (!/^\d{1,9}$/.test(given.database ?? "0"))
    throw new EnvelopeError("INVALID_ARGUMENT", "--source-database of an RDB file is the number of a database");
  const isReadOnce = await isPipe(options.file);
  const isPlain = !isReadOnce && isRdb(sourceFile(options.file).read(0, RDB_HEADER_BYTES));
  const directory = isPlain ? null : mkdtempSync(join(tmpdir(), "envelopedb-import-"));
  try {
    const file = sourceFile(directory === null ? options.file : join(directory, "dump.rdb"));
    if (!isPlain) await unlessInterrupted(copy(chunks, file.path), interrupted);
    const checked = await unlessInterrupted(check(file, options.file, interrupted), interrupted);
    const databases = chosenDatabases(checked, given.database, options.bucket);
    const stem =
      options.checkpoint ?? `${isReadOnce ? `import-${checked.checksum.toString(16)}` : options.file}.checkpoint`;
    const checkpointOf = (database: number): string => (databases.length > 1 ? `${stem}.${database}` : stem);
    let code = 0;
    for (const database of databases) {
      const bucket = options.bucket ?? (database === 0 ? null : `${database}`);
      const own = { ...options, bucket, checkpoint: checkpointOf(database), keepsCheckpoint: true };
      process.stdout.write(`database ${database} → ${bucket === null ? "the default bucket" : `bucket ${bucket}`}\n`);
      const libraries = database === databases.at(-1) ? checked.libraries : [];
      const task = keysTask(own, given, async () => ({ ...sourceOf(checked, database, given.prefix), libraries }));
      code = Math.max(code, await runImport({ ...task, isFile: false }, own, interrupted));
    }
    for (const database of options.verifyOnly ? [] : databases) rmSync(checkpointOf(database), { force: true });
    return code;
  } finally {
    if (directory !== null) rmSync(directory, { recursive: true, force: true });
  }
}

/** A pipe or a compressed file cannot be read twice or from an offset. */
async function copy(chunks: AsyncGenerator<Uint8Array>, path: string): Promise<void> {
  try {
    await pipeline(Readable.from(chunks), createWriteStream(path));
  } catch (cause) {
    if (cause instanceof EnvelopeError) throw cause;
    throw new EnvelopeError(
      "IO",
      `the input cannot be copied to ${path} (TMPDIR chooses the place): ${messageOf(cause)}`,
    );
  }
}

async function check(file: SourceFile, name: string, interrupted: AbortSignal): Promise<CheckedFile> {
  const [reader, sections, nowMs] = [
    new RdbReader(file, name === "-" ? "standard input" : name),
    new Map<number, Section>(),
    Date.now(),
  ];
  let [expiredCount, nextPause] = [0, 0];
  const pause = async (): Promise<void> => {
    nextPause = reader.input.offset + CHECK_STEP_BYTES;
    await new Promise(setImmediate);
    interrupted.throwIfAborted();
  };
  for (const { database, offset, expiryMs, value } of reader.keys()) {
    if (!sections.has(database) && sections.set(database, { first: offset, last: offset }).size > DATABASES_MAX)
      throw reader.input.damaged(`it has more than ${DATABASES_MAX} databases`);
    sections.get(database)!.last = offset;
    if (expiryMs !== null && expiryMs <= nowMs) expiredCount += 1;
    for (const _ of isParts(value) ? value : [value]) if (reader.input.offset >= nextPause) await pause();
  }
  const steps = reader.checkEnd();
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) await pause();
  for (const what of reader.omitted) process.stderr.write(`warning: ${what} is not imported\n`);
  if (expiredCount > 0) process.stderr.write(`${expiredCount} keys of the file have expired, and are skipped\n`);
  return { file, name, checksum: step.value, sections, libraries: reader.libraries, nowMs };
}

function chosenDatabases({ sections, name }: CheckedFile, chosen: string | null, bucket: string | null): number[] {
  const all = [...sections.keys()];
  const has = `${name} has keys in ${all.length === 0 ? "no database" : `the databases ${all.join(", ")}`}`;
  if (chosen !== null && !sections.has(Number(chosen)))
    throw new EnvelopeError("INVALID_ARGUMENT", `${has}, and none in ${chosen}`);
  if (chosen !== null || all.length === 0) return [Number(chosen)];
  if (bucket === null || all.length === 1) return all;
  const advice = "leave out --bucket to load each into the bucket of its number, or choose one with --source-database";
  throw new EnvelopeError("INVALID_ARGUMENT", `${has}: ${advice}`);
}

function isParts(value: RdbKey["value"]): value is Exclude<RdbKey["value"], string | Uint8Array> {
  return typeof value !== "string" && !(value instanceof Uint8Array);
}

function sourceOf(
  { file, name, checksum, sections, nowMs }: CheckedFile,
  database: number,
  prefix: Uint8Array,
): KeySource {
  const reader = new RdbReader(file, name);
  const { first, last } = sections.get(database) ?? { first: 1, last: 0 };
  async function* batches(from: string | null): AsyncGenerator<KeyBatch> {
    let reached = from === null ? first : Number(from.split(":")[1]);
    const [entries, problems] = [[] as KeyEntry[], [] as string[]];
    // Skipped keys count too, so that signals are noticed. A value may be far longer than its bytes in the file.
    let [keyCount, byteCount] = [0, 0];
    const add = (entry: KeyEntry): void => {
      entries.push(entry);
      byteCount += bytesOf(entry);
    };
    const take = (): KeyBatch => {
      [keyCount, byteCount] = [0, 0];
      return { entries: entries.splice(0), problems: problems.splice(0), position: `${checksum}:${reached}` };
    };
    reader.input.offset = reached;
    for (const { key, value, ...found } of reached > last ? [] : reader.keys(database)) {
      const expiryMs = Math.min(found.expiryMs ?? 0, Number.MAX_SAFE_INTEGER);
      const isWanted =
        found.database === database && hasPrefix(key, prefix) && (found.expiryMs === null || expiryMs > nowMs);
      if (isWanted && typeof value === "string") problems.push(`${shownKey(key)}: ${value}`);
      else if (isWanted && value instanceof Uint8Array) add({ key, value, expiryMs });
      else if (isParts(value)) {
        // Without `return`, the generator stays open when a problem ends the pieces.
        for await (const piece of piecesOf(
          isWanted ? { [Symbol.iterator]: () => ({ next: () => value.next() }) } : [],
        )) {
          add(entryOfPiece(key, expiryMs, piece));
          if (!piece.isLast) yield take();
        }
        for (const _ of value);
      }
      reached = reader.input.offset;
      if (found.offset >= last) break;
      if (++keyCount < BATCH_KEYS && byteCount < BATCH_BYTES) continue;
      yield take();
      await new Promise(setImmediate);
    }
    yield take();
  }
  return {
    name: `${name === "-" ? "standard input" : resolve(name)}, database ${database},`,
    whyStale: async (position) => (position.startsWith(`${checksum}:`) ? null : "the file has changed"),
    batches,
    fraction: () => Math.min(1, Math.max(0, reader.input.offset - first) / Math.max(1, last - first)),
    close: () => undefined,
  };
}
