/**
 * After a commit with joined commands, a queue waits briefly for the clients that it has answered, by the
 * rule of cluster/writes/gathering.ts. Otherwise the requests of a shared connection form two groups that take turns,
 * and each command waits for two commits. The jobs of a follower gather on their own node. Main thread only.
 */
import { Gathering } from "../../../cluster/writes/gathering.ts";
import type { Wait } from "../../../core/waiting.ts";
import type { Clock } from "../../../env/clock.ts";
import { isJoined, type Job } from "../../../server/command-api/scripting.ts";

export class JobGathering {
  readonly #gathering: Gathering;
  /** After a change of the leader a bucket may have two queues. */
  readonly #resumes: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#gathering = new Gathering(clock, () => this.wake());
  }

  /** A batch that began at `beganMs` has finished these jobs, and `openCount` others wait. */
  finished(jobs: readonly Job[], openCount: number, beganMs: number): void {
    if (jobs.some((job) => isJoined(job) && isOwn(job)))
      this.#gathering.committed(jobs.filter(isOwn).length, openCount, beganMs);
  }

  /** Whether a batch of so many jobs should wait for the next `change`. */
  waits(jobCount: number): boolean {
    return this.#gathering.waits(jobCount, 0);
  }

  readonly change: Wait = (resume) => void this.#resumes.push(resume);

  /** A job has arrived, or time has passed. */
  wake(): void {
    if (this.#resumes.length > 0) for (const resume of this.#resumes.splice(0)) resume();
  }
}

function isOwn({ caller }: Job): boolean {
  return caller.forwarded === undefined;
}
