/**
 * The times of a schedule. Those of `everyMs` are due by the time of the cluster, so a clock that is set neither stops
 * nor repeats the series. Those of `cron` are due by the wall clock. Their timers are in the time of the cluster too,
 * so they are only estimates, which the leader corrects. No I/O. Main thread only.
 */
import { type ClusterTime, SLEW_SHARE_MAX } from "../../../cluster/peers/cluster-time.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { invalidArgument } from "../../../core/errors.ts";
import { withAscendingWeekdays } from "../../../core/text/cron.ts";
import type { Definition, Progress, ScheduleRule, ScheduleTime } from "../../../record/schedule-format.ts";

const CRON_ADVICE = 'Give minute, hour, day, month and weekday, as in "0 3 * * MON-FRI". For seconds, use everyMs';

/** A smaller change of the distance between the two clocks is not worth a correction. */
export const CLOCK_STEP_MS = 250;
const SCHEDULED_ID = /^(.+)@(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)$/s;

export function presentTime(time: ClusterTime): ScheduleTime {
  const dueMs = Math.floor(time.wallMs());
  return { dueMs, wallMs: dueMs - time.aheadMs };
}

/** Throws INVALID_ARGUMENT for a rule without any time. */
export function firstTime(rule: ScheduleRule, now: ScheduleTime): ScheduleTime {
  return timeAfter(rule, { dueMs: now.dueMs, wallMs: 0 }, now);
}

/** The first time after both the last one and the present. Throws INVALID_ARGUMENT if there is none. */
export function timeAfter(rule: ScheduleRule, last: ScheduleTime, now: ScheduleTime): ScheduleTime {
  const { everyMs } = rule;
  const aheadMs = now.dueMs - now.wallMs;
  if (everyMs > 0) {
    const dueMs = last.dueMs + everyMs * (1 + Math.floor(Math.max(0, now.dueMs - last.dueMs) / everyMs));
    return { dueMs, wallMs: dueMs - aheadMs };
  }
  const wallMs = calendarMs(rule, Math.max(now.wallMs, last.wallMs));
  return { dueMs: wallMs + aheadMs, wallMs };
}

export function nextTimeOf({ first }: Definition, progress: Progress | null): ScheduleTime {
  return progress?.firstDueMs === first.dueMs ? progress.next : first;
}

/**
 * The next time by the clocks as they are now. After the wall clock was set back, an earlier time of the calendar may
 * come first. That of the last job comes again only if the step was at least half the way to the time after it.
 * Throws INVALID_ARGUMENT for a malformed rule.
 */
export function correctedTime(definition: Definition, progress: Progress | null, now: ScheduleTime): ScheduleTime {
  const { rule } = definition;
  const stored = nextTimeOf(definition, progress);
  const aheadMs = now.dueMs - now.wallMs;
  if (rule.everyMs > 0) return stored;
  const backMs = aheadMs - (stored.dueMs - stored.wallMs);
  // A time that has passed since the timer became due still counts.
  const sinceMs = Math.min(now.wallMs, stored.dueMs - aheadMs - CLOCK_STEP_MS);
  let wallMs = backMs > CLOCK_STEP_MS ? calendarMs(rule, sinceMs) : stored.wallMs;
  if (progress !== null && wallMs === scheduledTime(byteString(progress.lastJob))?.wallMs) {
    const followingMs = calendarMs(rule, wallMs);
    if (2 * backMs < followingMs - wallMs) wallMs = followingMs;
  }
  wallMs = Math.min(wallMs, stored.wallMs);
  return { dueMs: wallMs + aheadMs, wallMs };
}

/**
 * The time as its timer has it. A cluster time that is ahead runs slowly until the wall clock has caught up. The timer
 * of a calendar is early by as much as that can amount to, and is set again when it is due.
 */
export function timerTime(rule: ScheduleRule, time: ScheduleTime, now: ScheduleTime): ScheduleTime {
  const slewMs = Math.min(now.dueMs - now.wallMs, Math.floor(SLEW_SHARE_MAX * (time.dueMs - now.dueMs)));
  return rule.everyMs > 0 || slewMs <= 0 ? time : { dueMs: time.dueMs - slewMs, wallMs: time.wallMs };
}

/** A time of a schedule names its job. */
export function jobIdOf(name: string, { wallMs }: ScheduleTime): string {
  return jobIdPrefix(name) + new Date(wallMs).toJSON();
}

export function jobIdPrefix(name: string): string {
  return `${name}@`;
}

/** The schedule and the time that an id names. Null for any other id. */
export function scheduledTime(id: string): { readonly name: string; readonly wallMs: number } | null {
  const parts = SCHEDULED_ID.exec(id);
  return parts && { name: parts[1]!, wallMs: Date.parse(parts[2]!) };
}

function calendarMs({ cron, timeZone }: ScheduleRule, afterMs: number): number {
  let next: Date | null;
  try {
    next = Bun.cron.parse(withAscendingWeekdays(cron), afterMs, { tz: timeZone });
  } catch (cause) {
    const { message } = cause as Error;
    throw invalidArgument(
      message.includes("time zone")
        ? `timeZone ${JSON.stringify(timeZone)} is unknown; name one like "Europe/Berlin"`
        : `cron ${JSON.stringify(cron)} is refused: ${message}. ${CRON_ADVICE}`,
    );
  }
  if (next === null) throw invalidArgument(`cron ${JSON.stringify(cron)} names a date that never comes`);
  return next.getTime();
}
