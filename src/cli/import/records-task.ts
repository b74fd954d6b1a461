/**
 * `import FILE --key …`: stores each record as JSON text under its key. Every record is counted once: acknowledged,
 * blank, failed (no key, or refused for good), or not reached because of an interruption.
 */
import { z } from "zod";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../core/errors.ts";
import {
  type Checkpoint,
  type Comparison,
  type ImportTask,
  type OpenInput,
  OtherInput,
  type Problem,
  problemLines,
  readCheckpoint,
  type RunFigures,
  type Step,
  type Tally,
} from "./import-task.ts";
import { type InputReader, openRecords } from "./input-records.ts";
import type { ImportOptions } from "./options.ts";
import { type KeyTemplate, keyOf, keyTemplate } from "./record-key.ts";

const NEWLINE = utf8("\n");
const FORMAT = "envelopedb-import/1";
const COUNT = z.int().min(0);
const CHECKPOINT = z.object({
  format: z.literal(FORMAT),
  bucket: z.string().nullable(),
  key: z.string().nullable(),
  /** Absent in old checkpoints. */
  database: z.string().nullable().optional(),
  bucketId: z.int().nullable().optional(),
  lines: COUNT,
  crc: COUNT,
  acknowledged: COUNT,
  skipped: COUNT,
  failedCount: COUNT,
  failed: z.array(z.object({ line: z.int(), reason: z.string() })),
});

/**
 * The number of records from the start, their CRC-32 and the blank ones among them. A resumed import checks by the CRC
 * that it continues the same input, which may have grown at its end.
 */
type Position = Pick<z.infer<typeof CHECKPOINT>, "lines" | "crc" | "skipped">;

/** `key` is null with `--keyed`. Throws INVALID_ARGUMENT if it is no template (record-key.ts). */
export function recordsTask(options: ImportOptions, key: string | null): ImportTask<Position> {
  if (key !== null) keyTemplate(key);
  let passCount = 0;
  return {
    unit: "records",
    isFile: true,
    async open(shown) {
      // Only the import tells how it has understood the input.
      const note = passCount++ === 0 && !options.verifyOnly ? shown : () => undefined;
      const template = key === null ? null : keyTemplate(key, note);
      return new Records({ options, key, template, note, reader: await openRecords(options, template, note) });
    },
  };
}

interface Parts {
  readonly options: ImportOptions;
  readonly key: string | null;
  readonly template: KeyTemplate | null;
  readonly reader: InputReader;
  note(text: string): void;
}

class Records implements OpenInput<Position> {
  readonly checkpointStem: string;
  readonly needsCheckpoint = true;
  readonly reportsStop = true;
  readonly emptyWarning = "the input has no records";
  readonly #parts: Parts;
  #readCount = 0;
  #checkpointPath = "";

  constructor(parts: Parts) {
    this.#parts = parts;
    this.checkpointStem = parts.options.file;
  }

  readCheckpoint(path: string): Checkpoint<Position> | null {
    const found = readCheckpoint(path, CHECKPOINT);
    if (found === null) return null;
    const { bucket, key, database, bucketId, lines, crc, skipped, acknowledged: doneCount, failedCount } = found;
    const { options } = this.#parts;
    if (bucket !== options.bucket || key !== this.#parts.key) {
      const was = `bucket ${bucket ?? "(default)"}, key ${key ?? "(--keyed)"}`;
      throw new EnvelopeError("INVALID_ARGUMENT", `${path} is of another import of ${options.file} (${was})`);
    }
    this.#checkpointPath = path;
    const destination = database === undefined || bucketId === undefined ? null : { database, bucketId };
    const problems = found.failed.map(this.describe);
    return { destination, position: { lines, crc, skipped }, doneCount, failedCount, problems };
  }

  fileOf(checkpoint: Checkpoint<Position>): z.infer<typeof CHECKPOINT> {
    const { destination, position, doneCount: acknowledged, failedCount, problems } = checkpoint;
    const { bucket } = this.#parts.options;
    const { key } = this.#parts;
    const failed = problems.map((one) => ({ line: Number(/\d+/.exec(one)), reason: one.slice(one.indexOf(": ") + 2) }));
    return { format: FORMAT, bucket, key, ...destination, ...position, acknowledged, failedCount, failed };
  }

  async resumes({ position: { lines } }: Checkpoint<Position>, why: string | null): Promise<boolean> {
    this.#parts.note(
      why === null ? `resuming behind line ${lines}` : `starting over instead of resuming behind line ${lines}: ${why}`,
    );
    return why === null;
  }

  async *steps(from: Position | null): AsyncGenerator<readonly Step<Position>[]> {
    const { reader, template } = this.#parts;
    const doneLines = from?.lines ?? 0;
    let skipped = from?.skipped ?? 0;
    let crc = 0;
    for await (const records of reader.records()) {
      yield records.map((record) => {
        const { line, bytes: value } = record;
        const lines = ++this.#readCount;
        if (record.key !== undefined) crc = crc32(utf8(record.key), crc);
        crc = crc32(NEWLINE, crc32(value, crc));
        if (lines === doneLines && crc !== from?.crc) throw this.#otherInput();
        const key = keyOf(record, template);
        const keyed = typeof key === "string" ? { line, entry: { key: utf8(key), value, expiryMs: 0 } } : null;
        if (lines <= doneLines) return { ...keyed, isStored: true };
        if (key === null) skipped += 1;
        const position = { lines, crc, skipped };
        return key === null || typeof key === "string"
          ? { ...keyed, position }
          : { line, problem: key.problem, position };
      });
    }
    if (this.#readCount < doneLines) throw this.#otherInput();
  }

  fraction(): number | null {
    return this.#parts.reader.fraction();
  }

  describe({ line, reason }: Problem): string {
    return `line ${line}: ${reason}`;
  }

  summary({ doneCount, failedCount }: Tally, position: Position | null, { seconds, retryCount }: RunFigures): string {
    const counts = `${doneCount} acknowledged, ${position?.skipped ?? 0} blank, ${failedCount} failed`;
    const time = seconds === null ? "" : ` in ${seconds.toFixed(1)} s`;
    return `${this.#readCount} lines read, ${counts}${time}${retryCount > 0 ? `, ${retryCount} retries` : ""}`;
  }

  compared({ readCount, wrongCount, missingCount, wrong, unread }: Comparison): string[] {
    const verdict =
      wrongCount === 0 ? "all as in the input" : `${missingCount} missing, ${wrongCount - missingCount} different`;
    return [
      `${readCount} records read back, ${verdict}`,
      ...(unread.failedCount > 0 ? [`${unread.failedCount} lines have no key and were not looked up`] : []),
      ...problemLines(
        wrong.map(({ line, key, reason }) => `line ${line}, key ${text(key!)}: ${reason}`),
        wrongCount,
      ),
    ];
  }

  close(): void {}

  #otherInput(): EnvelopeError {
    const why = "the input is not the one it was written for (its acknowledged lines differ)";
    const advice = "if the file is unchanged, repeat --types and the other options that say how to read it";
    return new OtherInput("INVALID_ARGUMENT", `${this.#checkpointPath}: ${why}; ${advice}`);
  }
}
