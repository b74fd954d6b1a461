/**
 * The keys of schedules, beside those of jobs (job-format.ts). A schedule is up to three ordinary keys:
 *
 *   key                               value                                    written by
 *   "s" queue 0x00 name               its definition                           clients
 *   "t" queue 0x00 name               its progress, once its timer has moved   the leader
 *   "y" u48 due time queue 0x00 name  nothing: this is its timer               both
 *
 *   definition   u64 everyMs, text cron, text time zone, u32 attempts, first time, and the job's value
 *   progress     u64 due time of the definition's first time, next time, blob id of the last job
 *   time         u64 due time by the cluster, u64 the same moment by the wall clock that has computed it
 *
 * A client never waits for the leader or conflicts with it, because it changes only the definition. A progress that
 * names another first time belongs to an earlier rule. A timer is only an index, and the leader deletes one that is not
 * at its schedule's next time. Timers sort after all other keys, so a load in key order starts no schedule early.
 *
 * The values are little-endian. A client may put any bytes under these keys, so a malformed value counts as absent.
 * Queues, names and keys are strings with one character for each byte. Any thread.
 */
import {
  blob,
  decodeWhole,
  encodeWhole,
  record,
  rest,
  u32,
  u64,
  type ValueOf,
  words,
} from "../core/bytes/message-fields.ts";
import { jobName, Stage, timedPlace, timeOfPlace } from "./job-format.ts";

export const TIMERS = "y";
const TIME_BYTES = 6;

/** Either `everyMs` is 0, or both texts are empty. */
const RULE = record({ everyMs: u64, cron: words, timeZone: words });
const TIME = record({ dueMs: u64, wallMs: u64 });
const DEFINITION = record({ rule: RULE, attempts: u32, first: TIME, value: rest });
const PROGRESS = record({ firstDueMs: u64, next: TIME, lastJob: blob });

export type ScheduleRule = ValueOf<typeof RULE>;
export type ScheduleTime = ValueOf<typeof TIME>;
export type Definition = ValueOf<typeof DEFINITION>;
export type Progress = ValueOf<typeof PROGRESS>;

export interface ScheduleName {
  readonly queue: string;
  readonly name: string;
}

export interface ScheduleTimer extends ScheduleName {
  readonly dueMs: number;
}

export function definitionKey({ queue, name }: ScheduleName): string {
  return `s${queue}\x00${name}`;
}

/** The prefix of the definitions of a queue, or of all if its name is empty. */
export function definitionsPrefix(queue: string): string {
  return queue === "" ? "s" : definitionKey({ queue, name: "" });
}

export function progressKey({ queue, name }: ScheduleName): string {
  return `t${queue}\x00${name}`;
}

export function timerKey({ queue, name }: ScheduleName, dueMs: number): string {
  return `${TIMERS}${timedPlace(Stage.waiting, dueMs).slice(1, 1 + TIME_BYTES)}${queue}\x00${name}`;
}

export function isTimerKey(bytes: Uint8Array, start = 0): boolean {
  return bytes[start] === TIMERS.charCodeAt(0);
}

/** The names in the key of a definition. */
export function scheduleName(key: string): ScheduleName {
  const { queue, id } = jobName(key);
  return { queue, name: id };
}

export function timerOf(key: string): ScheduleTimer {
  return { ...scheduleName(key.slice(TIME_BYTES)), dueMs: timeOfPlace(key) };
}

export function encodeDefinition(definition: Definition): Uint8Array {
  return encodeWhole(DEFINITION, definition);
}

export function decodeDefinition(bytes: Uint8Array): Definition | null {
  return decodeWhole(DEFINITION, bytes);
}

export function encodeProgress(progress: Progress): Uint8Array {
  return encodeWhole(PROGRESS, progress);
}

export function decodeProgress(bytes: Uint8Array): Progress | null {
  return decodeWhole(PROGRESS, bytes);
}
