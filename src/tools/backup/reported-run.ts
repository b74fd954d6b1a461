/** One run of a backup, an archive or a restore. It reports its figures to its user and to the database. */
import type { Row } from "../../core/reports/backup-row-format.ts";
import { type BackupRun, RUN_TEXT_MAX } from "../../core/reports/backup-run.ts";
import { checkInterrupt, outcomeOf, type RetryOptions } from "../../env/retries.ts";
import type { Repository } from "./repository.ts";

const REPORT_MS = 5_000;

export interface RunTask extends RetryOptions {
  readonly repository: Repository;
  readonly progress: { update(keys: number, fraction: number | null): void; finish(keys: number): void };
}

export type RunFacts = Pick<BackupRun, "id" | "kind" | "nextMs">;

/** Stores the JSON of a report, and returns the id of the database. A report that `matters` is repeated if it fails. */
type SendReport = (json: string, matters: boolean) => Promise<string>;

export class ReportedRun {
  readonly task: RunTask;
  /** Identifies the cluster's data in a location. */
  database = "";
  momentMs = 0;
  keys = 0;
  bytes = 0;
  storedBytes = 0;
  /** Whether a head or a page of a collection was among the rows. */
  hasCollections = false;
  /** An estimate of `keys` at the end. */
  expectedKeys: number | null = null;
  readonly #options: RunFacts;
  readonly #send: SendReport;
  readonly #startedMs = Date.now();
  #timer: ReturnType<typeof setInterval> | undefined;
  #reporting: Promise<unknown> | null = null;

  constructor(task: RunTask, options: RunFacts, send: SendReport) {
    this.task = task;
    this.#options = options;
    this.#send = send;
  }

  async reporting<Result>(work: () => Promise<Result>): Promise<Result> {
    this.database = await this.#send(this.#report("running", null), true);
    this.#timer = setInterval(() => {
      this.#reporting ??= outcomeOf(this.#send(this.#report("running", null), false)).finally(() => {
        this.#reporting = null;
      });
    }, REPORT_MS);
    try {
      const result = await work();
      await this.end();
      return result;
    } catch (cause) {
      clearInterval(this.#timer);
      await outcomeOf(this.#send(this.#report("failed", (cause as Error).message), false));
      throw cause;
    }
  }

  /** The pages of collections are no keys. Throws CANCELLED after an interruption. */
  count(rows: readonly Row[], arePages = false): void {
    checkInterrupt(this.task.signal);
    if (!arePages) this.keys += rows.length;
    for (const { key, value, keyType } of rows) {
      this.bytes += key.length + (value?.length ?? 0);
      this.hasCollections ||= arePages || keyType !== undefined;
    }
    this.task.progress.update(this.keys, this.#fraction);
  }

  async *counted(pages: AsyncIterable<readonly Row[]>, arePages = false): AsyncGenerator<readonly Row[]> {
    for await (const rows of pages) {
      this.count(rows, arePages);
      yield rows;
    }
  }

  /** Reports success, once. A lost report does not undo the work. */
  async end(): Promise<void> {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#reporting;
    await outcomeOf(this.#send(this.#report("done", null), true));
  }

  get #fraction(): number | null {
    return this.expectedKeys === null ? null : Math.min(1, this.keys / Math.max(1, this.expectedKeys));
  }

  #report(state: BackupRun["state"], error: string | null): string {
    const { id, kind, nextMs } = this.#options;
    const { momentMs, keys, bytes, storedBytes } = this;
    const run: BackupRun = {
      ...{ id, kind, state, nextMs, momentMs, keys, bytes, storedBytes },
      location: this.task.repository.location.shown.slice(0, RUN_TEXT_MAX),
      startedMs: this.#startedMs,
      updatedMs: Date.now(),
      fraction: state === "running" ? this.#fraction : null,
      error: error?.slice(0, RUN_TEXT_MAX) ?? null,
    };
    return JSON.stringify(run);
  }
}
