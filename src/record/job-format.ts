/**
 * The keys of jobs, in a bucket with the setting `queues`. A job is three ordinary keys:
 *
 *   key                            value
 *   "v" queue 0x00 id              the program's value, which never changes
 *   "p" queue 0x00 id              the job's place
 *   "x" queue 0x00 place id        its entry: u32 attempt, u32 attempts, u32 bytes of the value, u48 end of the lease,
 *                                  and a note
 *
 *   place    u8 stage, 14 bytes    1 waiting   u48 due time, u64 order among the jobs of that time
 *                                  2 running   the token of the lease
 *                                  3 failed    u48 time of the failure, u64 zero
 *
 * The key "p" decides where a job is, and the entries are the index by which workers find it. They sort last, so a load
 * in key order shows the workers only whole jobs. Numbers are big-endian, so the entries of a stage are in the order of
 * their times. A renewal rewrites only the entry, so it does not disturb a transaction that has read the place.
 *
 * A client with the right to write may put any bytes under these keys, so the decoders accept everything. Queues, ids,
 * places and keys are strings with one character for each byte. Any thread.
 */

export const Stage = { waiting: "\x01", running: "\x02", failed: "\x03" } as const;
export type Stage = (typeof Stage)[keyof typeof Stage];

/** The first byte of all entries, and of no other key. */
export const ENTRIES = "x";
export const PLACE_BYTES = 15;
export const ENTRY_HEAD_BYTES = 18;
/** The latest time that a place can hold. */
const TIME_MS_MAX = 2 ** 48 - 1;

const END_OF_QUEUE = "\x00";

export interface JobEntry {
  /** The number of runs that have begun. */
  readonly attempt: number;
  /** The most runs. 0 until the first run if the producer has left the choice to the worker. */
  readonly attempts: number;
  readonly valueBytes: number;
  /** 0 unless the job is running. */
  readonly leaseEndMs: number;
  /** The last error in UTF-8. A running job has instead the place where it has waited, if its renewals name that. */
  readonly note: string;
}

/** The parts of the key of an entry. */
export interface EntryName {
  readonly queue: string;
  readonly place: string;
  readonly id: string;
}

/** The value of the command `moveJob`, whose key is that of the job's value. */
export interface JobMove {
  readonly from: string;
  /** Empty if the job is removed. */
  readonly to: string;
  /** The new entry, encoded. */
  readonly entry: string;
  /** Unless it is empty, the job moves only if its entry still has this content. */
  readonly expected: string;
}

export function valueKey(queue: string, id: string): string {
  return `v${queue}${END_OF_QUEUE}${id}`;
}

export function placeKey(queue: string, id: string): string {
  return `p${queue}${END_OF_QUEUE}${id}`;
}

/** With a part of a place and no id, this is the prefix of the entries in it. */
export function entryKey(queue: string, place: string, id = ""): string {
  return `${ENTRIES}${queue}${END_OF_QUEUE}${place}${id}`;
}

export function isEntryKey(bytes: Uint8Array, start = 0): boolean {
  return bytes[start] === ENTRIES.charCodeAt(0);
}

/** The queue and the id in the key of a value or a place. */
export function jobName(key: string): { readonly queue: string; readonly id: string } {
  const end = key.indexOf(END_OF_QUEUE, 1);
  return end < 0 ? { queue: key.slice(1), id: "" } : { queue: key.slice(1, end), id: key.slice(end + 1) };
}

export function entryName(key: string): EntryName {
  const { queue, id: rest } = jobName(key);
  return { queue, place: rest.slice(0, PLACE_BYTES), id: rest.slice(PLACE_BYTES) };
}

export function timedPlace(stage: Stage, timeMs: number, order = 0): string {
  return stage + u48(Math.min(timeMs, TIME_MS_MAX)) + u32(order / 2 ** 32) + u32(order);
}

export function timeOfPlace(place: string): number {
  return numberIn(place, 1, 6);
}

export function encodeJobEntry({ attempt, attempts, valueBytes, leaseEndMs, note }: JobEntry): string {
  return u32(attempt) + u32(attempts) + u32(valueBytes) + u48(leaseEndMs) + note;
}

export function decodeJobEntry(entry: string): JobEntry {
  return {
    attempt: numberIn(entry, 0, 4),
    attempts: numberIn(entry, 4, 4),
    valueBytes: numberIn(entry, 8, 4),
    leaseEndMs: numberIn(entry, 12, 6),
    note: entry.slice(ENTRY_HEAD_BYTES),
  };
}

/** u8 bytes of `from`, u8 bytes of `to`, u16 bytes of `entry`, and then the four strings. */
export function encodeJobMove({ from, to, entry, expected }: JobMove): string {
  return String.fromCharCode(from.length, to.length) + u16(entry.length) + from + to + entry + expected;
}

export function decodeJobMove(move: string): JobMove {
  const toStart = 4 + numberIn(move, 0, 1);
  const entryStart = toStart + numberIn(move, 1, 1);
  const entryEnd = entryStart + numberIn(move, 2, 2);
  return {
    from: move.slice(4, toStart),
    to: move.slice(toStart, entryStart),
    entry: move.slice(entryStart, entryEnd),
    expected: move.slice(entryEnd),
  };
}

function u16(value: number): string {
  return String.fromCharCode((value >>> 8) & 0xff, value & 0xff);
}

function u32(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff);
}

function u48(value: number): string {
  return u16(value / 2 ** 32) + u32(value);
}

/** Missing bytes count as zeros. */
function numberIn(bytes: string, start: number, byteCount: number): number {
  let value = 0;
  for (let at = start; at < start + byteCount; at++) value = 256 * value + (bytes.charCodeAt(at) || 0);
  return value;
}
