/**
 * The schedules of one bucket at the leader of its shard. When a timer is due, one command adds the job and moves the
 * timer, provided that the schedule is unchanged. So a time gives one job, whichever leaders try it, and a refused
 * command leaves the timer due. Between the times it reads nothing, except that it reviews the timers of calendars at
 * its start and after a clock was set, because they may then be late. Main thread only.
 */
import { byteString, bytesOfString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { runAll, type Waiting } from "../../../core/waiting.ts";
import { CommandType } from "../../../record/command-format.ts";
import { placeKey, Stage } from "../../../record/job-format.ts";
import {
  type Definition,
  decodeDefinition,
  decodeProgress,
  definitionKey,
  definitionsPrefix,
  encodeProgress,
  type Progress,
  progressKey,
  type ScheduleName,
  type ScheduleTime,
  type ScheduleTimer,
  scheduleName,
  TIMERS,
  timerKey,
  timerOf,
} from "../../../record/schedule-format.ts";
import { Alarm } from "./alarm.ts";
import { addOperations, unchanged, unlessPresent, type WriteOperation, writeOf } from "./job-steps.ts";
import type { LeaderSteps } from "./leader-steps.ts";
import { RETRY_MS } from "./led-queue.ts";
import {
  CLOCK_STEP_MS,
  correctedTime,
  jobIdOf,
  nextTimeOf,
  presentTime,
  timeAfter,
  timerTime,
} from "./schedule-times.ts";
import { addedJob } from "./transitions.ts";

/** The schedules that run together. Their values have at most 4 MiB. */
const PAGE_TIMERS = 64;
const REVIEWED_PAGE_SCHEDULES = 256;

interface Review {
  /** The definitions above this key are left. */
  after: string | null;
}

export class LedSchedules {
  readonly #steps: LeaderSteps;
  readonly #alarm: Alarm;
  /** No timer is due before this time. */
  #dueMs = 0;
  #review: Review | null = { after: null };
  /** The distance between the clocks, and the number of steps of the wall clock, at the last tick. */
  #aheadMs: number;
  #stepCount: number;

  constructor(steps: LeaderSteps) {
    const { time, settings } = steps.node;
    this.#steps = steps;
    this.#aheadMs = time.aheadMs;
    this.#stepCount = time.stepCount;
    this.#alarm = new Alarm(time, {
      nextMs: () => (settings.isReadOnly === true ? Infinity : this.#dueMs),
      work: () => this.#work(),
      failed: () => {
        this.#dueMs = time.wallMs() + RETRY_MS;
      },
    });
    this.#alarm.set();
  }

  get isIdle(): boolean {
    return this.#alarm.isIdle;
  }

  /** A write is being admitted that may set a timer for this time. */
  noteTimer(dueMs: number): void {
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    this.#alarm.set();
  }

  tick(): void {
    const { aheadMs, stepCount } = this.#steps.node.time;
    if (Math.abs(aheadMs - this.#aheadMs) > CLOCK_STEP_MS) {
      this.#review = { after: null };
      this.noteTimer(0);
    } else if (stepCount !== this.#stepCount) this.#alarm.set();
    this.#aheadMs = aheadMs;
    this.#stepCount = stepCount;
  }

  end(): void {
    this.#alarm.end();
  }

  *#work(): Waiting {
    const review = this.#review;
    this.#dueMs = Infinity;
    const { rows, isCut } = yield* this.#steps.scan({ prefix: TIMERS }, PAGE_TIMERS);
    const nowMs = this.#steps.node.time.wallMs();
    const due = rows.map(([key]) => key).filter((key) => timerOf(key).dueMs <= nowMs);
    const later = rows[due.length];
    this.#dueMs = Math.min(this.#dueMs, later !== undefined ? timerOf(later[0]).dueMs : isCut ? 0 : Infinity);
    yield* runAll(due.map((key) => this.#run(key)));
    if (review === null) return;
    const hasOthers = later !== undefined || isCut;
    if (hasOthers && (yield* this.#reviewPage(review))) this.#dueMs = 0;
    else if (this.#review === review) this.#review = null;
  }

  /** Returns whether more schedules follow. */
  *#reviewPage(review: Review): Waiting<boolean> {
    const span = { prefix: definitionsPrefix(""), after: review.after };
    const { rows, isCut } = yield* this.#steps.scan(span, REVIEWED_PAGE_SCHEDULES);
    yield* runAll(
      rows.map(([key, bytes]) => this.#reviewTimer(scheduleName(key), decodeDefinition(bytesOfString(bytes)))),
    );
    if (isCut) review.after = rows.at(-1)![0];
    return isCut;
  }

  *#reviewTimer(schedule: ScheduleName, definition: Definition | null): Waiting {
    if (definition === null || definition.rule.everyMs > 0) return;
    const progress = yield* this.#steps.read(progressKey(schedule));
    const key = timerKey(schedule, nextTimeOf(definition, progress && decodeProgress(progress.bytes)).dueMs);
    // A restore has not started the schedule before it has loaded the timer.
    if ((yield* this.#steps.read(key)) !== null) yield* this.#run(key);
  }

  *#run(key: string): Waiting {
    const steps = this.#steps;
    const timer = timerOf(key);
    const names = [definitionKey(timer), progressKey(timer)];
    const stored = yield* runAll(names.map((name) => steps.read(name)));
    const definition = stored[0] ? decodeDefinition(stored[0].bytes) : null;
    const progress = stored[1] ? decodeProgress(stored[1].bytes) : null;
    const isCurrent = definition !== null && nextTimeOf(definition, progress).dueMs === timer.dueMs;
    const operations = isCurrent ? yield* this.#writesFor(timer, definition, progress) : [];
    if (operations === null) return;
    const conditions = names.map((name, at) => unchanged(name, stored[at] ?? null));
    try {
      yield* steps.transact({ conditions, operations: [writeOf(CommandType.delete, key, EMPTY_BYTES), ...operations] });
    } catch (cause) {
      if (!(cause instanceof EnvelopeError) || cause.code !== "CONFLICT") throw cause;
      this.#dueMs = 0;
    }
  }

  /** The writes that replace a timer. Null if it is neither due nor late. */
  *#writesFor(
    timer: ScheduleTimer,
    definition: Definition,
    progress: Progress | null,
  ): Waiting<WriteOperation[] | null> {
    const { queue, name, dueMs } = timer;
    const { rule, attempts, first, value } = definition;
    const now = presentTime(this.#steps.node.time);
    const setTimer = (next: ScheduleTime, lastJob = progress?.lastJob ?? EMPTY_BYTES): WriteOperation[] => [
      writeOf(CommandType.put, progressKey(timer), encodeProgress({ firstDueMs: first.dueMs, next, lastJob })),
      writeOf(CommandType.put, timerKey(timer, next.dueMs), EMPTY_BYTES),
    ];
    const time = caught(() => correctedTime(definition, progress, now));
    // Only a rule that was written as a plain key can be invalid.
    if (time instanceof EnvelopeError) return [];
    if (time.dueMs > now.dueMs) {
      const moved = timerTime(rule, time, now);
      const isKept = now.dueMs < dueMs && dueMs <= moved.dueMs + CLOCK_STEP_MS;
      return isKept && moved.wallMs === nextTimeOf(definition, progress).wallMs ? null : setTimer(moved);
    }
    const lastPlace = progress && (yield* this.#steps.read(placeKey(queue, byteString(progress.lastJob))));
    const later = presentTime(this.#steps.node.time);
    const next = caught(() => timerTime(rule, timeAfter(rule, time, later), later));
    if (next instanceof EnvelopeError) return [];
    // The time is skipped while the last job is unfinished.
    if (lastPlace !== null && byteString(lastPlace.bytes)[0] !== Stage.failed) return setTimer(next);
    const job = { queue, id: jobIdOf(name, time), ...addedJob(Math.min(dueMs, now.dueMs), 0, attempts, value.length) };
    return [...setTimer(next, bytesOfString(job.id)), unlessPresent(addOperations(job, value))];
  }
}
