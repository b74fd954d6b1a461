/**
 * The figures of a node's last day, one record for each minute. The file and the copy in memory are the same ring: the
 * record of a minute lies at (minute mod DAY_MINUTES) × 64. So a write replaces one record, a torn write costs one
 * minute, and a jump of the clock needs no repair. A record that was never written is zeros. Any thread.
 *
 *   offset  bytes
 *        0      4  magic "EVPY"; another layout takes another magic
 *        4      4  the minute, counted from 1970, u32
 *        8     52  the figures in the order of DAY_FIGURES, each an f32; NaN if it is not known
 *       60      4  CRC-32 of bytes 0–59
 */
import { viewOf } from "../bytes/bytes.ts";
import { crc32Range } from "../bytes/crc32.ts";
import { DAY_FIGURES, type DayFigures, type DayReport, MINUTE_MS } from "./node-figures.ts";

export const DAY_FILE = "day.figures";
export const DAY_MAGIC = "EVPY";
/** Two hours more than a day, so that the present can be compared with the hours around the same time yesterday. */
const DAY_MINUTES = 26 * 60;
const RECORD_BYTES = 64;
export const DAY_BYTES = DAY_MINUTES * RECORD_BYTES;
const MAGIC = 0x59505645;
const FIGURES_OFFSET = 8;
const CHECKSUM_OFFSET = 60;

/** Returns the new record, as a part of `ring`. */
export function putMinute(ring: Uint8Array, minute: number, figures: DayFigures): Uint8Array {
  const offset = offsetOf(minute);
  const record = ring.subarray(offset, offset + RECORD_BYTES);
  const view = viewOf(record);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, minute, true);
  for (const [i, name] of DAY_FIGURES.entries())
    view.setFloat32(FIGURES_OFFSET + 4 * i, figures[name] ?? Number.NaN, true);
  view.setUint32(CHECKSUM_OFFSET, crc32Range(record, 0, CHECKSUM_OFFSET), true);
  return record;
}

/** The minutes before `timeMs`. Records from the future, which a clock that was set back leaves, are left out. */
export function decodeDay(ring: Uint8Array, timeMs: number): DayReport {
  const last = lastMinuteAt(timeMs);
  const records = Array.from(recordsOf(ring))
    .filter((record) => record.minute !== null && record.minute <= last && record.minute > last - DAY_MINUTES)
    .sort((a, b) => a.minute! - b.minute!);
  const view = viewOf(ring);
  const columns = DAY_FIGURES.map((name, i) => [name, records.map(({ offset }) => figureAt(view, offset, i))]);
  return { timeMs, startsMs: records.map(({ minute }) => minute! * MINUTE_MS), figures: Object.fromEntries(columns) };
}

/** The minute that ends nearest to this time, so a timer may be a little early or late. */
export function lastMinuteAt(timeMs: number): number {
  return Math.round(timeMs / MINUTE_MS) - 1;
}

/** The records that were ever written, in the order of the file. The minute of a damaged one is null. */
export function* recordsOf(ring: Uint8Array): Generator<{ readonly offset: number; readonly minute: number | null }> {
  const view = viewOf(ring);
  for (let offset = 0; offset < Math.min(ring.length, DAY_BYTES); offset += RECORD_BYTES) {
    const end = offset + CHECKSUM_OFFSET;
    const isSound =
      offset + RECORD_BYTES <= ring.length &&
      view.getUint32(offset, true) === MAGIC &&
      view.getUint32(end, true) === crc32Range(ring, offset, end) &&
      offsetOf(view.getUint32(offset + 4, true)) === offset;
    if (isSound) yield { offset, minute: view.getUint32(offset + 4, true) };
    else if (ring.subarray(offset, offset + RECORD_BYTES).some((byte) => byte !== 0)) yield { offset, minute: null };
  }
}

/** The figure at `place` in DAY_FIGURES of the record at `offset`. Four digits keep the JSON short. */
export function figureAt(view: DataView, offset: number, place: number): number | null {
  const value = view.getFloat32(offset + FIGURES_OFFSET + 4 * place, true);
  return Number.isFinite(value) ? Number(value.toPrecision(4)) : null;
}

function offsetOf(minute: number): number {
  return (minute % DAY_MINUTES) * RECORD_BYTES;
}
