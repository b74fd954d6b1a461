/**
 * Keeps the failed jobs of schedules from filling a bucket, at the leader of its shard. Once the bucket has used half
 * of a quota, each schedule keeps only its last ones. The removals are moves, which a full quota admits. Nothing is
 * read while the bucket certainly has more room, and nothing is removed by an estimate. Main thread only.
 */
import { EnvelopeError } from "../../../core/errors.ts";
import { runCatching, type Waiting } from "../../../core/waiting.ts";
import { jobName, PLACE_BYTES, placeKey, Stage } from "../../../record/job-format.ts";
import { definitionKey, definitionsPrefix, scheduleName } from "../../../record/schedule-format.ts";
import type { Move, Page } from "./job-steps.ts";
import type { LeaderSteps } from "./leader-steps.ts";
import { RETRY_MS } from "./led-queue.ts";
import { jobIdPrefix, scheduledTime } from "./schedule-times.ts";

const KEPT_JOBS = 20;
const QUOTA_SHARE = 1 / 2;
const PAGE_KEYS = 256;
/** Beyond this number of noted schedules, all are examined. */
const NOTED_MAX = 1024;

export class FailedJobs {
  readonly #steps: LeaderSteps;
  /** The keys of the definitions whose schedules may have too many failed jobs. Null stands for all. */
  #noted: Set<string> | null = null;
  /** The monotonic time before which no run begins. It is infinite during a run. */
  #restUntilMs = 0;
  /** Whether this run has found the share of the quota used. Null until it has counted. */
  #isTight: boolean | null = null;
  #isEnded = false;

  constructor(steps: LeaderSteps) {
    this.#steps = steps;
  }

  /** A write is being admitted that may make this job a failed one, with an entry of this length. */
  noteFailure(queue: string, id: string, entryBytes: number): void {
    this.#steps.noteGrowth(entryBytes);
    const time = scheduledTime(id);
    if (time !== null) this.#note([definitionKey({ queue, name: time.name })]);
  }

  tick(): void {
    const { time, settings } = this.#steps.node;
    const noted = this.#noted;
    if (noted?.size === 0 || settings.isReadOnly === true || time.monotonicMs() < this.#restUntilMs) return;
    if (!this.#steps.mayHaveUsed(QUOTA_SHARE)) return;
    this.#noted = new Set();
    this.#restUntilMs = Infinity;
    this.#isTight = null;
    runCatching(noted === null ? this.#trimAll() : this.#trimNoted(noted), (outcome) => {
      const hasFailed = outcome instanceof EnvelopeError;
      this.#restUntilMs = hasFailed ? time.monotonicMs() + RETRY_MS : 0;
      if (hasFailed || this.#isTight === false) this.#note(noted);
      // Otherwise the last count would go on refusing writes.
      else if (this.#isTight) runCatching(this.#steps.hasUsed(QUOTA_SHARE), () => undefined);
    });
  }

  end(): void {
    this.#isEnded = true;
  }

  get #goesOn(): boolean {
    return !this.#isEnded && this.#isTight !== false;
  }

  #note(keys: Iterable<string> | null): void {
    for (const key of keys ?? []) this.#noted?.add(key);
    if (keys === null || (this.#noted?.size ?? 0) > NOTED_MAX) this.#noted = null;
  }

  /** A program may choose an id that looks like that of a scheduled job, so the schedule must exist. */
  *#trimNoted(keys: ReadonlySet<string>): Waiting {
    for (const key of keys) if (this.#goesOn && (yield* this.#steps.read(key)) !== null) yield* this.#trim(key);
  }

  #trimAll(): Waiting {
    return this.#forPages(definitionsPrefix(""), (rows) => this.#trimNoted(new Set(rows.map(([key]) => key))));
  }

  /** The ids are not in the order of the failures if a clock was set back, but the places are. */
  *#trim(key: string): Waiting {
    const { queue, name } = scheduleName(key);
    const failed: Move[] = [];
    yield* this.#forPages(placeKey(queue, jobIdPrefix(name)), (rows) => {
      for (const [key, place] of rows) {
        const { id } = jobName(key);
        if (place[0] === Stage.failed && scheduledTime(id)?.name === name)
          failed.push({ queue, id, from: place.slice(0, PLACE_BYTES), to: null });
      }
      failed.sort((a, b) => (a.from < b.from ? -1 : Number(a.from > b.from)));
      return this.#remove(failed.splice(0, failed.length - KEPT_JOBS));
    });
  }

  *#remove(removals: readonly Move[]): Waiting {
    if (removals.length === 0) return;
    this.#isTight ??= yield* this.#steps.hasUsed(QUOTA_SHARE);
    if (this.#goesOn) yield* this.#steps.move(removals);
  }

  *#forPages(prefix: string, visit: (rows: Page["rows"]) => Waiting): Waiting {
    let after: string | null = null;
    do {
      const { rows, isCut }: Page = yield* this.#steps.scan({ prefix, after }, PAGE_KEYS);
      yield* visit(rows);
      after = isCut ? rows.at(-1)![0] : null;
    } while (after !== null && this.#goesOn);
  }
}
