/**
 * The queue of one caller whose next jobs are joined commands that need no batch. It gives them to the coordinator, so
 * they have the errors and limits of any other command. The caller's later jobs wait until they are answered. Main
 * thread only.
 */
import { gather, type Waiting } from "../../../core/waiting.ts";
import { OK } from "../../../record/result.ts";
import { BATCH_JOBS_MAX, isOwnCommand, ScriptQueue } from "./script-queue.ts";

export class DirectQueue extends ScriptQueue {
  protected *attempt(): Waiting {
    const end = this.jobs.findIndex((job) => !isOwnCommand(job));
    const jobs = this.jobs.slice(0, Math.min(end < 0 ? this.jobs.length : end, BATCH_JOBS_MAX)).filter(isOwnCommand);
    yield (resume) => gather(jobs.length, (place, done) => jobs[place]!.runDirectly!(done), resume);
    this.finish(jobs.map(() => OK));
  }
}
