/**
 * `import` from a source of keys. Each key is sent until a server has acknowledged it. The checkpoint holds the source's position
 * after the last batch that is acknowledged completely, so an interrupted import continues there.
 */
import { z } from "zod";
import { ReliablePipeline } from "../../client/reliable-pipeline.ts";
import type { Reply } from "../../client/reply.ts";
import { encodeRequest } from "../../client/request.ts";
import type { Target } from "../../client/target.ts";
import { equalBytes, utf8 } from "../../core/bytes.ts";
import { crc32 } from "../../core/crc32.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { visibleLines } from "../../core/visible-text.ts";
import { readCheckpointAs, removeCheckpoint, writeCheckpoint } from "../import/checkpoint.ts";
import { ASK_DESTINATION, type Destination, destinationOf, whyElsewhere } from "../import/destination.ts";
import { isPipe } from "../import/input-file.ts";
import type { ImportOptions } from "../import/options.ts";
import { Progress } from "../progress.ts";
import { whenAborted } from "../stop-signals.ts";
import { shownKey } from "./escaped-bytes.ts";
import { type KeyEntry, setRequest } from "./key-entry.ts";
import type { KeySource, SourceOptions } from "./key-source.ts";
import { isDatabase, openSource } from "./open-source.ts";

const CHECKPOINT_EVERY_MS = 1_000;
const PROBLEMS_KEPT = 20;
const PING = encodeRequest(["PING"]);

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

/** What is done with each entry: its request, and the problem that the reply shows. */
interface Action {
  request(entry: KeyEntry): Uint8Array;
  problem(entry: KeyEntry, reply: Reply): string | null;
}

const STORE: Action = { request: setRequest, problem: () => null };
const COMPARE: Action = {
  request: ({ key }) => encodeRequest(["GET", key]),
  problem({ value, expiryMs }, reply) {
    if (reply.kind === "bytes") return equalBytes(reply.bytes, value) ? null : "different";
    return expiryMs !== 0 && expiryMs <= Date.now() ? null : "missing";
  },
};

/** Runs the command; returns the exit code. */
export async function importKeys(options: KeyImportOptions, interrupted: AbortSignal): Promise<number> {
  const passes = [
    ...(options.verifyOnly ? [] : [null]),
    ...(options.verify || options.verifyOnly ? options.targets : []),
  ];
  for (const target of passes) {
    const progress = new Progress(target === null ? "import" : `verify ${target.address}`, "keys", process.stderr);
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
  readonly #progress: Progress;
  readonly #pipeline: ReliablePipeline<{ request: Uint8Array; answer: (reply: Reply) => void }>;
  readonly #task: string;
  #tally: Tally = { doneCount: 0, failedCount: 0, problems: [] };
  #checkpointPath: string | null = null;
  #checkpoint: KeysCheckpoint | null = null;

  /** `target` null: any of the targets. */
  constructor(options: KeyImportOptions, source: KeySource, progress: Progress, target: Target | null) {
    this.#options = options;
    this.#source = source;
    this.#progress = progress;
    this.#task = JSON.stringify([source.name, options.source.prefix.toHex(), options.bucket]);
    this.#pipeline = new ReliablePipeline({
      ...options,
      targets: target === null ? options.targets : [target],
      windowMax: options.pipeline,
      onAnswer: (sent, reply) => sent.answer(reply),
      onRetry: (reason) => progress.noteRetry(reason),
    });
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
  }

  async compare({ address }: Target, interrupted: AbortSignal): Promise<void> {
    await unlessInterrupted(
      this.#walk(COMPARE, null, () => undefined),
      interrupted,
    );
    this.#report(`${address}: ${this.#tally.doneCount} keys as in the source, ${this.#tally.failedCount} not`);
  }

  async close(): Promise<void> {
    this.#progress.endLine();
    this.#pipeline.close();
    await this.#source.close();
  }

  async #load(): Promise<void> {
    const start = await this.#resume();
    let destination: Destination | null = null;
    await this.#walk(STORE, start, (position, reply) => {
      destination ??= destinationOf(reply);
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
    const { promise: reply, resolve: answer } = Promise.withResolvers<Reply>();
    this.#pipeline.push({ request: ASK_DESTINATION, answer });
    await this.#pipeline.drained();
    const why = whyElsewhere(found, destinationOf(await reply)) ?? (await this.#source.whyStale(found.position));
    this.#progress.note(why === null ? `resuming after ${found.doneCount} keys` : `starting over: ${why}`);
    if (why !== null) return null;
    const { doneCount, failedCount, problems } = found;
    this.#tally = { doneCount, failedCount, problems };
    return found.position;
  }

  /** `reached` is called when a batch has all its answers. The first call gets the reply that identifies the destination. */
  async #walk(action: Action, start: string | null, reached: (position: string, reply: Reply) => void): Promise<void> {
    const pipeline = this.#pipeline;
    const { prefix } = this.#options.source;
    let request = ASK_DESTINATION;
    for await (const { entries, problems, position } of this.#source.batches(start)) {
      for (const entry of entries) {
        if (prefix.length > 0 && !equalBytes(entry.key.subarray(0, prefix.length), prefix)) continue;
        if (!pipeline.hasRoom) await pipeline.room();
        pipeline.push({ request: action.request(entry), answer: (reply) => this.#count(action, entry, reply) });
      }
      const answer = (reply: Reply): void => {
        for (const problem of problems) this.#fail(problem);
        reached(position, reply);
      };
      pipeline.push({ request, answer });
      request = PING;
      await (action === COMPARE ? pipeline.drained() : pipeline.room());
      const { doneCount, failedCount } = this.#tally;
      this.#progress.update(doneCount, this.#source.fraction(doneCount + failedCount));
    }
    await pipeline.drained();
    this.#progress.finish(this.#tally.doneCount);
  }

  #count(action: Action, entry: KeyEntry, reply: Reply): void {
    const problem = reply.kind === "error" ? `${reply.code} ${reply.message}` : action.problem(entry, reply);
    if (problem === null) this.#tally.doneCount += 1;
    else this.#fail(`${shownKey(entry.key)}: ${problem}`);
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
