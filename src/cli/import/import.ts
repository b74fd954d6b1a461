/**
 * `import FILE`: stores each record as JSON text under its key. A KeyLink sends each one until a server has
 * acknowledged it. The checkpoint follows the acknowledgements, so an interrupted import can continue. Only the window
 * and the keys' hashes are in memory.
 *
 * Every record is counted once: acknowledged, skipped (blank), failed (no key, or refused for good), or not reached because of an
 * interruption. The exit code is 0 only if all were acknowledged or blank.
 */

import { utf8 } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { ProgressLine } from "../progress.ts";
import { whenAborted } from "../stop-signals.ts";
import { shownKey } from "../export/escaped-bytes.ts";
import { KeyLink } from "./sources/key-link.ts";
import { Rounds } from "./sources/rounds.ts";
import { type Checkpoint, readCheckpoint, removeCheckpoint, writeCheckpoint } from "./checkpoint.ts";
import { whyElsewhere } from "./destination.ts";
import { isPipe } from "./input-file.ts";
import type { InputRecord } from "./input-record.ts";
import { type InputReader, openRecords } from "./input-records.ts";
import type { ImportOptions } from "./options.ts";
import { type KeyTemplate, keyOf, keyTemplate } from "./record-key.ts";
import { ReplacedRecords } from "./replaced-records.ts";
import { verifyImport } from "./verify.ts";

const CHECKPOINT_EVERY_MS = 1_000;
const FAILURES_KEPT = 100;
const FAILURES_SHOWN = 20;
const NEWLINE = utf8("\n");

interface Sent {
  readonly key: Uint8Array;
  /** Line number of its start, from 1. */
  readonly line: number;
  /** Number of records up to this one. */
  readonly count: number;
  /** CRC-32 of all records up to this one. */
  readonly crc: number;
  readonly before: Unsent;
}

/** Records that are not sent to a server. They are counted with the next record. */
interface Unsent {
  skipped: number;
  failedCount: number;
  readonly failed: { line: number; reason: string }[];
}

/** Runs the command; returns the exit code. Throws INVALID_ARGUMENT, MISSING_FILE, CORRUPTION. */
export async function runImport(options: ImportOptions, interrupted: AbortSignal): Promise<number> {
  const key = keyTemplate(options.key);
  const isReadOnce = await isPipe(options.file);
  if (options.verify && isReadOnce) {
    throw new EnvelopeError(
      "INVALID_ARGUMENT",
      "--verify reads the input again, which standard input and pipes do not allow",
    );
  }
  if (!options.verifyOnly) {
    const checkpoint = options.checkpoint ?? (isReadOnce ? null : `${options.file}.checkpoint`);
    const code = await new Import(options, checkpoint).run(interrupted);
    if (code !== 0 || !options.verify) return code;
  }
  return verifyImport(options, key, interrupted);
}

class Import {
  readonly #options: ImportOptions;
  readonly #key: KeyTemplate;
  #checkpointPath: string | null;
  readonly #progress = new ProgressLine("import", "records", process.stderr);
  readonly #replaced = new ReplacedRecords();
  readonly #link: KeyLink;
  readonly #rounds: Rounds<string | null>;
  /** Changes only with acknowledgements, so it can be saved at any time. */
  #state: Checkpoint;
  #readCount = 0;
  #crc = 0;
  #unsent: Unsent = { skipped: 0, failedCount: 0, failed: [] };
  #retries = 0;
  #savedLines = 0;
  /** Never resolves; rejects if the checkpoint file that the user named cannot be written. */
  readonly #saveFailure = Promise.withResolvers<never>();

  constructor(options: ImportOptions, checkpointPath: string | null) {
    this.#options = options;
    this.#key = keyTemplate(options.key, (text) => this.#progress.note(text));
    this.#checkpointPath = checkpointPath;
    this.#state = this.#firstState();
    this.#link = new KeyLink({ ...options, onRetry: (reason) => this.#noticeRetry(reason) });
    this.#rounds = new Rounds(options.pipeline, this.#link.write);
  }

  async run(interrupted: AbortSignal): Promise<number> {
    const startedAt = performance.now();
    const note = (text: string): void => this.#progress.note(text);
    const input = await openRecords(this.#options, this.#key, note);
    const stop = whenAborted(interrupted).then(() => "interrupted" as const);
    const saving = setInterval(() => this.#save(), CHECKPOINT_EVERY_MS);
    try {
      const load = this.#load(input);
      // After an interruption the load still fails or ends by itself, and its result is ignored.
      load.catch(() => undefined);
      const outcome = await Promise.race([load, stop, this.#saveFailure.promise]);
      if (outcome === "interrupted") return this.#cutOff("interrupted");
      this.#progress.finish(this.#state.acknowledged);
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      return this.#cutOff(cause.message);
    } finally {
      clearInterval(saving);
      await this.#link[Symbol.asyncDispose]();
    }
    if (this.#checkpointPath !== null) removeCheckpoint(this.#checkpointPath);
    this.#report((performance.now() - startedAt) / 1000);
    if (this.#state.acknowledged + this.#state.failedCount === 0) note("warning: the input has no records");
    return this.#state.failedCount === 0 ? 0 : 1;
  }

  #firstState(): Checkpoint {
    const { bucket, key, resume, file } = this.#options;
    const fresh = emptyCheckpoint(this.#options);
    if (!resume) return fresh;
    if (this.#checkpointPath === null) {
      throw new EnvelopeError("INVALID_ARGUMENT", "--resume of a pipe needs --checkpoint FILE");
    }
    const found = readCheckpoint(this.#checkpointPath);
    if (found === null) return fresh;
    if (found.bucket === bucket && found.key === key) return found;
    const was = `bucket ${found.bucket ?? "(default)"}, key ${found.key}`;
    throw new EnvelopeError("INVALID_ARGUMENT", `${this.#checkpointPath} is of another import of ${file} (${was})`);
  }

  /** Number of records that are done; 0 if the checkpoint belongs to another destination. */
  async #resume(): Promise<number> {
    if (this.#state.lines === 0) return 0;
    const why = whyElsewhere(this.#state, await this.#link.destination());
    if (why === null) this.#progress.note(`resuming behind line ${this.#state.lines}`);
    else {
      this.#progress.note(`starting over instead of resuming behind line ${this.#state.lines}: ${why}`);
      this.#state = emptyCheckpoint(this.#options);
    }
    return this.#state.lines;
  }

  /** Waits for the first record's acknowledgement, because that creates the bucket. */
  async #noteDestination(): Promise<void> {
    await this.#rounds.drained();
    Object.assign(this.#state, await this.#link.destination());
  }

  async #load(input: InputReader): Promise<"done"> {
    const resumedAt = await this.#resume();
    for await (const batch of input.records()) {
      for (const record of batch) {
        if (!this.#rounds.hasRoom) await this.#rounds.room();
        const isSent = this.#take(record, resumedAt);
        if (isSent && this.#state.database === undefined) await this.#noteDestination();
      }
      this.#progress.update(this.#state.acknowledged, input.fraction());
    }
    await this.#rounds.drained();
    if (this.#readCount < resumedAt) throw otherInput(this.#checkpointPath);
    this.#advance(this.#readCount, this.#crc, this.#unsent);
    return "done";
  }

  /** Returns whether the record is sent to a server. */
  #take(record: InputRecord, resumedAt: number): boolean {
    const { line, bytes } = record;
    this.#readCount += 1;
    this.#crc = crc32(NEWLINE, crc32(bytes, this.#crc));
    const key = keyOf(record, this.#key);
    if (this.#readCount <= resumedAt) {
      if (this.#readCount === resumedAt && this.#crc !== this.#state.crc) throw otherInput(this.#checkpointPath);
      if (typeof key === "string") this.#stored(utf8(key), line);
      return false;
    }
    if (key === null) {
      this.#unsent.skipped += 1;
      return false;
    }
    if (typeof key !== "string") {
      this.#unsent.failedCount += 1;
      if (this.#unsent.failed.length < FAILURES_KEPT) this.#unsent.failed.push({ line, reason: key.problem });
      return false;
    }
    const before = this.#unsent;
    this.#unsent = { skipped: 0, failedCount: 0, failed: [] };
    const sent = { key: utf8(key), line, count: this.#readCount, crc: this.#crc, before };
    this.#rounds.push({ key: sent.key, value: bytes, expiryMs: 0 }, (problem) => this.#answer(sent, problem));
    return true;
  }

  #answer({ key, line, count, crc, before }: Sent, problem: string | null): void {
    this.#advance(count, crc, before);
    if (problem === null) {
      this.#state.acknowledged += 1;
      this.#stored(key, line);
      return;
    }
    this.#state.failedCount += 1;
    this.#keepFailures([{ line, reason: problem }]);
  }

  #stored(key: Uint8Array, line: number): void {
    this.#replaced.add(key, () => `line ${line} (${shownKey(key)})`);
  }

  #advance(count: number, crc: number, before: Unsent): void {
    this.#state.lines = count;
    this.#state.crc = crc;
    this.#state.skipped += before.skipped;
    this.#state.failedCount += before.failedCount;
    this.#keepFailures(before.failed);
  }

  #keepFailures(failures: readonly { line: number; reason: string }[]): void {
    this.#state.failed.push(...failures.slice(0, FAILURES_KEPT - this.#state.failed.length));
  }

  #save(): void {
    if (this.#checkpointPath === null || this.#state.lines === this.#savedLines) return;
    try {
      writeCheckpoint(this.#checkpointPath, this.#state);
      this.#savedLines = this.#state.lines;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.#checkpointPath = null;
      if (this.#options.checkpoint !== null || this.#options.resume) this.#saveFailure.reject(cause);
      else this.#progress.note(`going on without a checkpoint: ${cause.message}`);
    }
  }

  #noticeRetry(reason: string): void {
    this.#retries += 1;
    this.#progress.noteRetry(reason);
  }

  #cutOff(why: string): number {
    this.#save();
    this.#progress.note(`import stopped: ${why}`);
    this.#report(null);
    if (this.#checkpointPath !== null && this.#state.lines > 0) {
      process.stderr.write(`continue with the same command and --resume (checkpoint: ${this.#checkpointPath})\n`);
    }
    return 1;
  }

  #report(seconds: number | null): void {
    const { acknowledged, skipped, failedCount, failed } = this.#state;
    const rate = seconds === null ? "" : ` in ${seconds.toFixed(1)} s`;
    process.stdout.write(
      `${this.#readCount} lines read, ${acknowledged} acknowledged, ${skipped} blank, ${failedCount} failed${rate}` +
        `${this.#retries > 0 ? `, ${this.#retries} retries` : ""}\n`,
    );
    for (const { line, reason } of failed.slice(0, FAILURES_SHOWN)) {
      process.stdout.write(visibleLines(`  line ${line}: ${reason}\n`));
    }
    if (failedCount > FAILURES_SHOWN) process.stdout.write(`  and ${failedCount - FAILURES_SHOWN} more\n`);
    for (const line of this.#replaced.summary()) process.stdout.write(`${line}\n`);
  }
}

function emptyCheckpoint({ bucket, key }: ImportOptions): Checkpoint {
  const counts = { lines: 0, crc: 0, acknowledged: 0, skipped: 0, failedCount: 0, failed: [] };
  return { format: "envelopedb-import/1", bucket, key, ...counts };
}

function otherInput(checkpoint: string | null): EnvelopeError {
  const why = "the input is not the one it was written for (its acknowledged lines differ)";
  return new EnvelopeError("INVALID_ARGUMENT", `${checkpoint ?? "the checkpoint"}: ${why}`);
}
