/**
 * The scripts of a node. Only their writes go to the log. Jobs share queues (script-queue.ts), so that one commit
 * serves many. A caller stays in its queue while it has jobs there, which keeps its order whatever keys they touch.
 * Main thread only.
 */
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { NodeQuestions } from "../../../cluster/peers/node-questions.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { run, type Waiting } from "../../../core/waiting.ts";
import type { Result } from "../../../record/result.ts";
import { ScriptCache, Topics } from "./cache.ts";
import { type ScriptHost, ScriptScheduler } from "./scheduler.ts";
import { forwardedJobs } from "./forwarded-scripts.ts";
import { JobGathering } from "./job-gathering.ts";
import { JobQueue } from "./job-queue.ts";
import { ABANDONED, type ScriptQueue, type QueueOwner, type Way } from "./script-queue.ts";
import { isPortable, RemoteQueue } from "./remote-queue.ts";
import type { Caller, Invocation, Job, Scripting, Step } from "../../../server/command-api/scripting.ts";
import { ScriptRoutes } from "../node.ts";

/** With more bytes of arguments in unfinished jobs, a connection waits. */
const CALLER_BYTES = 512 * 1024;
/** After a queue of a whole bucket has scattered, its jobs run apart for so many times `scriptStallMs`. */
const SCATTERED_STALLS = 20;
/** The same if the jobs share their keys (`QueueOwner.isSharing`). */
const SHARING_SCATTERED_STALLS = 1;
const SHARING_MS = 60_000;

interface CallerState {
  queue: ScriptQueue | null;
  /** The number of the caller's jobs in that queue. */
  jobCount: number;
  byteCount: number;
  isFetching: boolean;
}

export class Scripts implements Scripting, QueueOwner {
  readonly #topics = new Topics();
  readonly cache = new ScriptCache(this.#topics);
  readonly #scheduler: ScriptScheduler;
  readonly #queues = new Map<string, ScriptQueue>();
  readonly #scattered = new Set<string>();
  readonly #sharing = new Set<string>();
  readonly #callers = new WeakMap<Caller, CallerState>();
  /** They outlive the queues, which end whenever they are empty. */
  readonly #gatherings = new WeakMap<BucketRef, JobGathering>();

  constructor(host: ScriptHost) {
    this.#scheduler = new ScriptScheduler(host);
    this.#topics.serve("script.kill", (user) => {
      const jobs = [...this.#scheduler.slowJobs].filter((job) => user === null || job.user === user);
      for (const job of jobs) job.isKilled = true;
      return jobs.length;
    });
  }

  nextTime(): number {
    return this.#scheduler.micros.next();
  }

  attach(questions: NodeQuestions): void {
    this.#topics.join(questions);
    this.receiveForwarded();
  }

  /** Takes the scripts that followers send to this node. */
  receiveForwarded(): void {
    const { host } = this.#scheduler;
    host.coordinator.partOf(ScriptRoutes).onCall = (call) => {
      for (const job of forwardedJobs(call, host, this.cache, this)) this.submit(job);
    };
  }

  submit(job: Job): void {
    this.#stateOf(job.caller).byteCount += job.byteCount;
    if (job.steps.some(lacksScript)) run(this.#fetchScripts(job));
    else this.#enqueue(job);
  }

  isBusyWith(caller: Caller): boolean {
    const { isFetching, byteCount } = this.#stateOf(caller);
    return isFetching || byteCount > CALLER_BYTES;
  }

  heldBytesOf(caller: Caller): number {
    return this.#stateOf(caller).byteCount;
  }

  kill(user: string | null, done: (count: number) => void): void {
    this.#topics.ask<number>("script.kill", user, (counts) => done(counts.reduce((sum, count) => sum + count, 0)));
  }

  /** A job with conditions would be alone in its batch. */
  wayOf(job: Job): Way {
    if (job.conditions.length > 0 || this.#scattered.has(job.bucket)) return "apart";
    const { coordinator } = this.#scheduler.host;
    const scripts = coordinator.partOf(ScriptRoutes);
    const leader = scripts.leaderOf(coordinator.buckets.ref(job.bucket));
    if (leader === "self") return "together";
    return leader !== null && isPortable(job, scripts) ? "away" : "apart";
  }

  scatter(bucket: string): void {
    if (this.#scattered.has(bucket)) return;
    this.#scattered.add(bucket);
    const { clock, settings, coordinator } = this.#scheduler.host;
    coordinator.partOf(ScriptRoutes).counts.script_lanes_scattered += 1;
    const stalls = this.#sharing.has(bucket) ? SHARING_SCATTERED_STALLS : SCATTERED_STALLS;
    clock.after(stalls * settings.scriptStallMs, () => this.#scattered.delete(bucket));
  }

  noteSharing(bucket: string): void {
    if (this.#sharing.has(bucket)) return;
    this.#sharing.add(bucket);
    this.#scheduler.host.clock.after(SHARING_MS, () => this.#sharing.delete(bucket));
  }

  isSharing(bucket: string): boolean {
    return this.#sharing.has(bucket);
  }

  finished(job: Job, result: Result): void {
    this.#leave(job).byteCount -= job.byteCount;
    job.finish(result);
  }

  closed(queue: ScriptQueue, jobs: readonly Job[]): void {
    if (this.#queues.get(queue.name) === queue) this.#queues.delete(queue.name);
    for (const job of jobs) this.#leave(job);
    for (const job of jobs) this.#enqueue(job);
  }

  *#fetchScripts(job: Job): Waiting {
    const state = this.#stateOf(job.caller);
    const asked = new Set<string>();
    state.isFetching = true;
    for (const step of job.steps.filter(lacksScript)) {
      if (!asked.has(step.sha)) yield (resume) => this.cache.fetch(step.sha, job.caller.login.principal.name, resume);
      step.script = this.cache.find(step.sha);
      asked.add(step.sha);
    }
    state.isFetching = false;
    this.#enqueue(job);
  }

  #enqueue(job: Job): void {
    const state = this.#stateOf(job.caller);
    state.jobCount += 1;
    if (state.queue === null) {
      const way = this.wayOf(job);
      if (way !== "together") job.caller.forwarded?.dismiss();
      if (job.caller.forwarded?.isGone === true) return this.finished(job, ABANDONED);
      state.queue = this.#queueFor(job, way);
    }
    state.queue.add(job);
  }

  #leave({ caller }: Job): CallerState {
    const state = this.#stateOf(caller);
    if (--state.jobCount === 0) state.queue = null;
    return state;
  }

  #queueFor({ steps, bucket }: Job, way: Way): ScriptQueue {
    const name = way === "apart" ? `${bucket}/${keyHint(steps)}` : `/${way}/${bucket}`;
    let queue = this.#queues.get(name);
    if (queue === undefined) {
      const gathering = way === "apart" ? null : this.#gatheringOf(bucket);
      queue = new (way === "away" ? RemoteQueue : JobQueue)(name, way, this.#scheduler, this, gathering);
      this.#queues.set(name, queue);
      run(queue.run());
    }
    return queue;
  }

  #gatheringOf(bucket: string): JobGathering {
    const { coordinator, clock } = this.#scheduler.host;
    return this.#gatherings.getOrInsertComputed(coordinator.buckets.ref(bucket), () => new JobGathering(clock));
  }

  #stateOf(caller: Caller): CallerState {
    let state = this.#callers.get(caller);
    if (state === undefined) {
      state = { queue: null, jobCount: 0, byteCount: 0, isFetching: false };
      this.#callers.set(caller, state);
    }
    return state;
  }
}

/** Without declared keys, the script itself is the best hint at its keys. */
function keyHint(steps: readonly Step[]): string {
  const step = steps.find(({ kind }) => kind === "script") ?? steps[0]!;
  return step.kind === "script" ? (step.keys[0] ?? step.sha) : byteString(step.key);
}

function lacksScript(step: Step): step is Invocation {
  return step.kind === "script" && step.script === null;
}
