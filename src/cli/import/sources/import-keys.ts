/**
 * `import` from a source of keys. Each key is sent until a server has acknowledged it. The checkpoint holds the source's position
 * after the last batch that is acknowledged completely, so an interrupted import continues there.
 */
import { z } from "zod";
import type { Target } from "../../../client/target.ts";
import { byteString, utf8 } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { hasPrefix } from "../../../core/prefix-index.ts";
import { visibleLines } from "../../../core/text/visible-text.ts";
import { readCheckpointAs, removeCheckpoint, writeCheckpoint } from "../checkpoint.ts";
import { type Destination, whyElsewhere } from "../destination.ts";
import { isPipe } from "../input-file.ts";
import type { ImportOptions } from "../options.ts";
import { ReplacedRecords } from "../replaced-records.ts";
import { ProgressLine } from "../../progress.ts";
import { whenAborted } from "../../stop-signals.ts";
import { differences } from "./differences.ts";
import { shownKey } from "../../export/escaped-bytes.ts";
import type { KeyEntry } from "../../export/key-entry.ts";
import { KeyLink } from "./key-link.ts";
import type { KeySource, SourceOptions } from "./key-source.ts";
import { isDatabase, openSource } from "./open-source.ts";
import { Rounds } from "./rounds.ts";

const CHECKPOINT_EVERY_MS = 1_000;
const PROBLEMS_KEPT = 20;
const WRONG_KEYS_MAX = 100_000;

const CHECKPOINT = z.object({
  format: z.literal("envelopedb-import-keys/1"),
  /** Source, prefix and bucket. */
  task: z.string(),
  database: z.string().nullable(),
  bucketId: z.int().nullable(),
  position: z.string(),
  doneCount: z.int().min(0),
  failedCount: z.int().min(0),
  problems: z.array(z.string()),
});
type KeysCheckpoint = z.infer<typeof CHECKPOINT>;
type Tally = Pick<KeysCheckpoint, "doneCount" | "failedCount" | "problems">;

export interface KeyImportOptions extends Omit<ImportOptions, "key"> {
  readonly source: Omit<SourceOptions, "note">;
}

/** Runs the command; returns the exit code. */
export async function importKeys(options: KeyImportOptions, interrupted: AbortSignal): Promise<number> {
  const passes = [
    ...(options.verifyOnly ? [] : [null]),
    ...(options.verify || options.verifyOnly ? options.targets : []),
  ];
  for (const target of passes) {
    const progress = new ProgressLine(target === null ? "import" : `verify ${target.address}`, "keys", process.stderr);
    const source = await openSource(options, { ...options.source, note: (text) => progress.note(text) });
    const pass = new Pass(options, source, progress, target);
    try {
      const isReadOnce = !isDatabase(options.file) && (await isPipe(options.file));
      if (isReadOnce && passes.length > 1) {
        throw new EnvelopeError("INVALID_ARGUMENT", "--verify reads the input again, which a pipe does not allow");
      }
      await (target === null ? pass.store(isReadOnce, interrupted) : pass.compare(target, interrupted));
    } finally {
      await pass.close();
    }
    if (pass.hasFailures) return 1;
  }
  return 0;
}

/** One walk over the source. */
class Pass {
  readonly #options: KeyImportOptions;
  readonly #source: KeySource;
  readonly #progress: ProgressLine;
  readonly #link: KeyLink;
  /** Answers each key with its problem, or null. */
  readonly #rounds: Rounds<string | null>;
  readonly #task: string;
  /** Only a file can have several records with one key. */
  readonly #replaced: ReplacedRecords | null;
  /** While comparing: the problems by key. A later record with the same key replaces the problem. */
  readonly #wrong: Map<string, string> | null;
  #tally: Tally = { doneCount: 0, failedCount: 0, problems: [] };
  #checkpointPath: string | null = null;
  #checkpoint: KeysCheckpoint | null = null;

  /** `target` null: any of the targets. */
  constructor(options: KeyImportOptions, source: KeySource, progress: ProgressLine, target: Target | null) {
    this.#options = options;
    this.#source = source;
    this.#progress = progress;
    this.#task = JSON.stringify([source.name, options.source.prefix.toHex(), options.bucket]);
    this.#replaced = target === null && !isDatabase(options.file) ? new ReplacedRecords() : null;
    this.#wrong = target === null ? null : new Map();
    const targets = target === null ? options.targets : [target];
    const link = new KeyLink({ ...options, targets, onRetry: (reason) => progress.noteRetry(reason) });
    this.#link = link;
    this.#rounds = new Rounds(options.pipeline, target === null ? link.write : (round) => differences(link, round));
  }

  get hasFailures(): boolean {
    return this.#tally.failedCount > 0;
  }

  async store(isReadOnce: boolean, interrupted: AbortSignal): Promise<void> {
    const { file, checkpoint, resume } = this.#options;
    const stem = isDatabase(file) ? `import-${crc32(utf8(this.#task)).toString(16)}` : file;
    this.#checkpointPath = checkpoint ?? (isReadOnce ? null : `${stem}.checkpoint`);
    if (resume && this.#checkpointPath === null) {
      throw new EnvelopeError("INVALID_ARGUMENT", "--resume of a pipe needs --checkpoint FILE");
    }
    const saving = setInterval(() => this.#save(), CHECKPOINT_EVERY_MS);
    try {
      await unlessInterrupted(this.#load(), interrupted);
    } catch (cause) {
      if (this.#save()) {
        this.#progress.note(`continue with the same command and --resume (checkpoint: ${this.#checkpointPath})`);
      }
      throw cause;
    } finally {
      clearInterval(saving);
    }
    if (this.#checkpointPath !== null) removeCheckpoint(this.#checkpointPath);
    this.#report(`${this.#tally.doneCount} keys imported, ${this.#tally.failedCount} failed`);
    for (const line of this.#replaced?.summary() ?? []) process.stdout.write(`${line}\n`);
    if (this.#tally.doneCount + this.#tally.failedCount > 0) return;
    const selection = this.#options.source.prefix.length > 0 ? " that begin with the prefix" : "";
    this.#progress.note(`warning: ${this.#source.name} has no keys${selection}`);
  }

  async compare({ address }: Target, interrupted: AbortSignal): Promise<void> {
    await unlessInterrupted(this.#walk(null, null), interrupted);
    for (const problem of this.#wrong?.values() ?? []) this.#fail(problem);
    this.#report(`${address}: ${this.#tally.doneCount} keys as in the source, ${this.#tally.failedCount} not`);
  }

  async close(): Promise<void> {
    this.#progress.endLine();
    await this.#link[Symbol.asyncDispose]();
    await this.#source.close();
  }

  async #load(): Promise<void> {
    const start = await this.#resume();
    await this.#walk(start, (position, destination) => {
      // A position may span several batches, all of which a resumed import reads again.
      if (position === this.#checkpoint?.position) return;
      const tally = structuredClone(this.#tally);
      this.#checkpoint = { format: "envelopedb-import-keys/1", task: this.#task, ...destination, position, ...tally };
    });
  }

  /** The position to continue from; null: the start. */
  async #resume(): Promise<string | null> {
    const path = this.#checkpointPath;
    const found = this.#options.resume && path !== null ? readCheckpointAs(path, CHECKPOINT) : null;
    if (found === null) return null;
    if (found.task !== this.#task) {
      throw new EnvelopeError("INVALID_ARGUMENT", `${path} is of an import with another source, prefix or bucket`);
    }
    const why = whyElsewhere(found, await this.#link.destination()) ?? (await this.#source.whyStale(found.position));
    this.#progress.note(why === null ? `resuming after ${found.doneCount} keys` : `starting over: ${why}`);
    if (why !== null) return null;
    const { doneCount, failedCount, problems } = found;
    this.#tally = { doneCount, failedCount, problems };
    return found.position;
  }

  /** `reached` is called when a batch is stored. Null: the keys are only compared. */
  async #walk(
    start: string | null,
    reached: ((position: string, destination: Destination) => void) | null,
  ): Promise<void> {
    const rounds = this.#rounds;
    const { prefix } = this.#options.source;
    let destination: Destination | null = null;
    for await (const { entries, problems, position } of this.#source.batches(start)) {
      for (const entry of entries) {
        if (!hasPrefix(entry.key, prefix)) continue;
        if (!rounds.hasRoom) await rounds.room();
        rounds.push(entry, (problem) => this.#count(entry, problem));
      }
      // The first write creates the bucket, and so gives it its id.
      if (reached === null || destination === null) await rounds.drained();
      if (reached !== null) destination ??= await this.#link.destination();
      rounds.after(() => {
        for (const problem of problems) this.#fail(problem);
        if (destination !== null) reached?.(position, destination);
      });
      const { doneCount, failedCount } = this.#tally;
      this.#progress.update(doneCount, this.#source.fraction(doneCount + failedCount));
    }
    await rounds.drained();
    this.#progress.finish(this.#tally.doneCount);
  }

  #count({ key }: KeyEntry, problem: string | null): void {
    const wrong = this.#wrong;
    if (wrong !== null && wrong.size > 0) wrong.delete(byteString(key));
    if (problem === null) {
      this.#tally.doneCount += 1;
      this.#replaced?.add(key, () => shownKey(key));
    } else if (wrong === null || wrong.size === WRONG_KEYS_MAX) this.#fail(`${shownKey(key)}: ${problem}`);
    else wrong.set(byteString(key), `${shownKey(key)}: ${problem}`);
  }

  #fail(problem: string): void {
    this.#tally.failedCount += 1;
    if (this.#tally.problems.length < PROBLEMS_KEPT) this.#tally.problems.push(problem);
  }

  /** Returns whether a checkpoint was written. */
  #save(): boolean {
    if (this.#checkpointPath === null || this.#checkpoint === null) return false;
    try {
      writeCheckpoint(this.#checkpointPath, this.#checkpoint);
      return true;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.#checkpointPath = null;
      this.#progress.note(`going on without a checkpoint: ${cause.message}`);
      return false;
    }
  }

  #report(summary: string): void {
    const { failedCount, problems } = this.#tally;
    const more = failedCount > problems.length ? [`and ${failedCount - problems.length} more`] : [];
    process.stdout.write(visibleLines(`${[summary, ...problems, ...more].join("\n  ")}\n`));
  }
}

async function unlessInterrupted(work: Promise<void>, interrupted: AbortSignal): Promise<void> {
  const signal = await Promise.race([work, whenAborted(interrupted)]);
  if (signal !== undefined) throw new EnvelopeError("CANCELLED", "the import was interrupted");
}
