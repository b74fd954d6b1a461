/**
 * Every program sets one lasting schedule again and again, as at each start, and runs its jobs. Each also sets
 * schedules of its own, and removes most of them.
 */
import { PermanentJobError } from "../../../../src/client/errors.ts";
import { progressKey } from "../../../../src/record/schedule-format.ts";
import { EPOCH_MS } from "../../../../src/sim/world/sim-clock.ts";
import { described, GRAIN_MS, type Outcome, type Program } from "../program.ts";
import { sleep } from "../run.ts";
import type { Stage } from "../stage.ts";
import { CREDIT_BUCKET, type JobRun, JobRuns, QUEUE_OPTIONS } from "./job-runs.ts";

const QUEUE = "scheduled";
const CREDITS = "scheduled/";
const LASTING = "lasting";
const EVERY_MS = { lasting: 200, own: 1_500, brief: 10 };
/** No worker runs the jobs of this queue. */
const BRIEF_QUEUE = "brief";

interface OwnSchedule {
  readonly name: string;
  readonly sets: Outcome[];
  removal?: Outcome<boolean>;
}

export function schedules(stage: Stage): Promise<void> {
  return new ScheduleLoad(stage).play();
}

class ScheduleLoad {
  readonly #stage: Stage;
  readonly #runs: JobRuns;
  readonly #own: OwnSchedule[] = [];
  /** For each schedule, the times of the jobs that have run, in simulated time and in ascending order. */
  readonly #times = new Map<string, number[]>();
  /** The ids of the jobs whose handlers always give up. */
  readonly #doomed = new Set<string>();
  #briefCount = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#runs = new JobRuns(stage.run, QUEUE);
  }

  async play(): Promise<void> {
    const { run, programs, auditor } = this.#stage;
    const queue = auditor.db.queue<string>(QUEUE);
    for (const kind of ["schedule", "unschedule"]) run.expect(`${kind}: done`, `${kind}: unknown`);
    run.expect("schedule: refused", "schedules: jobs", "schedules: skipped times", "schedules: failed for good");
    const work = (program: Program) => this.#runs.work(program, 3, (jobRun) => this.#handle(jobRun));
    const workers = programs.map((program) => program.start(() => work(program)));
    await this.#stage.everywhere((program) =>
      Promise.all([
        this.#set(program, LASTING).then(() => run.repeat(2_500, () => this.#set(program, LASTING))),
        run.repeat(1_500, () => this.#useOwn(program)),
        run.repeat(1_500, () => this.#removeWhileDue(program)),
      ]),
    );
    const overMs = run.nowMs;
    await run.eventually(() => (this.#times.get(LASTING)?.at(-1) > overMs ? null : "the series has ended"));
    const listed = (await queue.schedules()).map(({ name }) => name);
    for (const name of listed) await queue.unschedule(name);
    await this.#runs.drained(queue);
    await Promise.all(workers.map(({ program, handle }) => program.start(() => handle.close())));
    for (const own of this.#own) this.#auditOwn(own, listed.includes(own.name));
    await this.#auditJobs();
  }

  #set(program: Program, name: string): Promise<Outcome> {
    const queue = program.db.queue(QUEUE, QUEUE_OPTIONS);
    const everyMs = name === LASTING ? EVERY_MS.lasting : EVERY_MS.own;
    return program.call("schedule", name, (options) => queue.schedule(name, name, { ...options, everyMs }));
  }

  async #useOwn(program: Program): Promise<void> {
    const { random } = this.#stage.run;
    const own: OwnSchedule = { name: `own-${this.#own.length}`, sets: [] };
    this.#own.push(own);
    for (let left = random.between(1, 2); left > 0; left--) own.sets.push(await this.#set(program, own.name));
    if (random.chance(0.15)) return;
    await sleep(random.pick([0, 0, 0, 100, EVERY_MS.own]));
    const queue = program.db.queue(QUEUE);
    own.removal = await program.call("unschedule", own.name, (options) => queue.unschedule(own.name, options));
  }

  /** The leader of so frequent a schedule is often between its reads and its write, which the removal must prevent. */
  async #removeWhileDue(program: Program): Promise<void> {
    const { run, auditor } = this.#stage;
    const queue = program.db.queue(BRIEF_QUEUE);
    const name = `brief-${this.#briefCount++}`;
    const rule = { everyMs: EVERY_MS.brief };
    const set = await program.call("schedule", name, (options) => queue.schedule(name, null, { ...options, ...rule }));
    await sleep(run.random.between(1, 3) * EVERY_MS.brief);
    const remove = () => queue.unschedule(name).then(() => null, String);
    await run.eventually(remove);
    // A call with an unknown outcome may still take effect after the removal.
    if (set.fate !== "done") return;
    await sleep(10 * EVERY_MS.brief);
    const key = progressKey({ queue: BRIEF_QUEUE, name });
    const isLeft = await auditor.start(() =>
      auditor.db
        .bucket("queues")
        .has(key)
        .catch(() => false),
    );
    run.check(!isLeft, `a leader has run the schedule ${name} after its removal`);
  }

  async #handle(jobRun: JobRun): Promise<void> {
    const { run } = this.#stage;
    const { id } = jobRun.job;
    if (this.#runs.byId.get(id).length === 1) this.#noteJob(jobRun);
    const workMs = run.random.pick([0, 0, 0, 0, 1.5 * EVERY_MS.lasting]);
    if (workMs > 0) await this.#runs.busy(jobRun, workMs);
    if (this.#doomed.has(id)) throw new PermanentJobError("the handler gives up");
    await this.#runs.finish(jobRun, `${CREDITS}${id}`);
  }

  /** The same arguments change nothing, so the times of a series are whole periods apart. */
  #noteJob({ job }: JobRun): void {
    const { run } = this.#stage;
    const [name, date] = job.id.split("@");
    const timeMs = Date.parse(date) - EPOCH_MS;
    const times = this.#times.getOrInsert(name, []);
    const periods = (timeMs - (times.at(-1) ?? timeMs)) / (name === LASTING ? EVERY_MS.lasting : EVERY_MS.own);
    const isInStep = times.length === 0 || (periods > 0 && Number.isInteger(periods));
    run.check(isInStep, `the job ${job.id} comes ${periods} periods after the last one`);
    run.check(job.value === name, `the job ${job.id} has the value ${job.value}`);
    run.check(run.nowMs >= timeMs - GRAIN_MS, `the job ${job.id} began ${timeMs - run.nowMs} ms early`);
    run.count("schedules: jobs");
    if (periods > 1) run.count("schedules: skipped times");
    if (run.random.chance(0.15)) this.#doomed.add(job.id);
    times.push(timeMs);
  }

  #auditOwn({ name, sets, removal }: OwnSchedule, isListed: boolean): void {
    const { run } = this.#stage;
    const lastMs = this.#times.get(name)?.at(-1) ?? -Infinity;
    const story = [...sets, removal].filter(Boolean).map(described).join(", ");
    const check = (holds: boolean, problem: string): void => run.check(holds, `after ${story}, ${problem}`);
    if (sets.every(({ fate }) => fate === "refused"))
      return check(!isListed && lastMs < 0 && removal?.value !== true, "the schedule has existed");
    if (!sets.some(({ fate }) => fate === "done")) return;
    if (removal === undefined || removal.fate === "refused") return check(isListed, "the schedule is gone");
    if (removal.fate === "unknown") return;
    check(removal.value, "the removal has found no schedule");
    // A call with an unknown outcome may still take effect after the removal.
    if (sets.every(({ fate }) => fate !== "unknown"))
      check(!isListed && lastMs <= removal.endMs, "the schedule goes on");
  }

  /** A time that gave two jobs has two credits. */
  async #auditJobs(): Promise<void> {
    const { run, auditor } = this.#stage;
    const credits = await this.#stage.stored<number>(CREDIT_BUCKET, CREDITS);
    const failed = await Array.fromAsync(auditor.db.queue(QUEUE).list("failed"), ({ id }) => id);
    for (const id of new Set([...this.#runs.byId.keys(), ...failed])) {
      const isDoomed = this.#doomed.has(id);
      const credit = credits.get(`${CREDITS}${id}`) ?? 0;
      run.check(credit === Number(!isDoomed), `the job ${id} was finished ${credit} times`);
      run.check(failed.includes(id) === isDoomed, `the job ${id} has ${isDoomed ? "not " : ""}failed`);
      if (isDoomed) run.count("schedules: failed for good");
    }
  }
}
