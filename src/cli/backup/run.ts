/** A run of the command line, which reaches its database over the network. */
import type { Backup } from "../../tools/backup/manifest-format.ts";
import { ReportedRun, type RunFacts, type RunTask } from "../../tools/backup/reported-run.ts";
import type { SavedBucket } from "../../tools/backup/saved-buckets.ts";
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Figures } from "../../core/reports/shard-rows.ts";
import { outcomeOf, withRetries } from "../../env/retries.ts";
import type { ProgressLine } from "../progress.ts";
import { ClusterLink } from "../resp/cluster-link.ts";
import { replyText, textsOf } from "../resp/reply.ts";
import { RespClient } from "../resp/resp-client.ts";
import { quorumRows } from "./quorum-rows.ts";

/** A shorter backup needs no estimate. */
const COUNT_AFTER_MS = 500;

/** The location, the progress line and the retry options, which every subcommand needs. */
export interface Task extends RunTask {
  readonly progress: ProgressLine;
}

export interface RunOptions extends RunFacts {
  readonly targets: readonly Target[];
}

export class Run extends ReportedRun {
  declare readonly task: Task;
  readonly link: ClusterLink;

  private constructor(task: Task, link: ClusterLink, options: RunOptions) {
    super(task, options, async (json, matters) => {
      const request = ["BACKUP", "REPORT", json];
      return replyText(await (matters ? link.command(...request) : link.once(request))) ?? "";
    });
    this.link = link;
  }

  static async perform<Result>(task: Task, options: RunOptions, work: (run: Run) => Promise<Result>): Promise<Result> {
    using link = await ClusterLink.open(options.targets, task);
    const run = new Run(task, link, options);
    return await run.reporting(() => work(run));
  }

  get shardCount(): number {
    return this.link.shardCount;
  }

  async clusters(): Promise<string[]> {
    return replyText(await this.link.command("BACKUP", "CLUSTERS"))!.split(" ");
  }

  /** Whether any member that answers encrypts its files. */
  isEncrypted(): Promise<boolean> {
    return withRetries(this.task, async () => {
      const { nodes }: Figures = JSON.parse(replyText(await this.link.once(["REPORT", "FIGURES"]))!);
      const reports = nodes.flatMap(({ report }) => report ?? []);
      if (reports.length === 0) throw new EnvelopeError("UNAVAILABLE", "no node says whether its files are encrypted");
      return reports.some(({ encryption }) => encryption !== undefined);
    });
  }

  quorumRows(bucket: string): ReturnType<typeof quorumRows> {
    return quorumRows(this.task, this.link.targets, bucket);
  }

  /**
   * The previous backup is the estimate. Without one, or if the database has outgrown it, a second connection counts
   * the keys.
   */
  estimateKeys(buckets: readonly SavedBucket[], previous: Backup | null): Disposable {
    const previousKeys = previous?.buckets.reduce((sum, { keys }) => sum + keys, 0) ?? 0;
    this.expectedKeys = previousKeys || this.link.roughKeyCount;
    const cleanUp = new DisposableStack();
    const count = async (): Promise<void> => {
      const client = cleanUp.use(new RespClient({ targets: this.link.targets, replyTimeoutMs: 0 }));
      let sum = 0;
      for (const { name } of buckets) {
        const info = textsOf(await client.command("BUCKET", "INFO", name));
        sum += Number(info[info.lastIndexOf("keys") + 1] ?? 0);
      }
      this.expectedKeys = sum;
    };
    const timer = setInterval(() => {
      if (this.keys <= previousKeys) return;
      clearInterval(timer);
      this.expectedKeys = this.link.roughKeyCount;
      void outcomeOf(count());
    }, COUNT_AFTER_MS);
    cleanUp.defer(() => clearInterval(timer));
    return cleanUp;
  }
}
