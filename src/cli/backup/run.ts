/** One run of a backup, an archive or a restore. It reports its figures to the terminal and to the cluster. */
import { replyText } from "../resp/reply.ts";
import type { Target } from "../../client/target.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import { type BackupRun, RUN_TEXT_MAX } from "../../core/reports/backup-run.ts";
import type { ProgressLine } from "../progress.ts";
import { ClusterLink } from "../resp/cluster-link.ts";
import type { Repository } from "./repository.ts";
import { checkInterrupt, outcomeOf, type RetryOptions } from "../resp/retries.ts";

const REPORT_MS = 5_000;

/** The location, the progress line and the retry options, which every subcommand needs. */
export interface Task extends RetryOptions {
  readonly repository: Repository;
  readonly progress: ProgressLine;
}

export interface RunOptions extends Pick<BackupRun, "id" | "kind" | "nextMs"> {
  readonly targets: readonly Target[];
}

export class Run {
  readonly task: Task;
  readonly link: ClusterLink;
  /** Identifies the cluster's data in a location. */
  database = "";
  momentMs = 0;
  keys = 0;
  bytes = 0;
  storedBytes = 0;
  /** An estimate of `keys` at the end. */
  expectedKeys: number | null = null;
  readonly #options: RunOptions;
  readonly #startedMs = Date.now();
  #timer: ReturnType<typeof setInterval> | undefined;
  #reporting: Promise<unknown> | null = null;

  private constructor(task: Task, link: ClusterLink, options: RunOptions) {
    this.task = task;
    this.link = link;
    this.#options = options;
  }

  static async perform<Result>(task: Task, options: RunOptions, work: (run: Run) => Promise<Result>): Promise<Result> {
    using link = await ClusterLink.open(options.targets, task);
    const run = new Run(task, link, options);
    run.database = replyText(await link.command(...run.#report("running", null))) ?? "";
    run.#timer = setInterval(() => {
      run.#reporting ??= outcomeOf(link.once(run.#report("running", null))).finally(() => {
        run.#reporting = null;
      });
    }, REPORT_MS);
    try {
      const result = await work(run);
      await run.end();
      return result;
    } catch (cause) {
      clearInterval(run.#timer);
      await outcomeOf(link.once(run.#report("failed", (cause as Error).message)));
      throw cause;
    }
  }

  /** Throws CANCELLED after an interruption. */
  count(rows: readonly Row[]): void {
    checkInterrupt(this.task.signal);
    this.keys += rows.length;
    for (const { key, value } of rows) this.bytes += key.length + (value?.length ?? 0);
    this.task.progress.update(this.keys, this.#fraction);
  }

  async *counted(pages: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
    for await (const rows of pages) {
      this.count(rows);
      yield rows;
    }
  }

  /** Reports success, once. A lost report does not undo the work. */
  async end(): Promise<void> {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#reporting;
    await outcomeOf(this.link.command(...this.#report("done", null)));
  }

  get #fraction(): number | null {
    return this.expectedKeys === null ? null : Math.min(1, this.keys / Math.max(1, this.expectedKeys));
  }

  #report(state: BackupRun["state"], error: string | null): string[] {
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
    return ["BACKUP", "REPORT", JSON.stringify(run)];
  }
}
