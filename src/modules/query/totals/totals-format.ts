/**
 * The totals in the answer of a step, one after the other. A step may have as many groups as matches, so writing and
 * reading a usual total makes no object or string. All numbers are little-endian. Any thread.
 *
 *   u32 length, group    the value of the group (value-format.ts); empty without `by`
 *   u32 length, text     sum: its units in decimal digits if they are long; min, max: the value, if there is one
 *   f64 units            sum: its units if there is no text, and else its `Integers` (decimal-sum.ts)
 *   u32 size             sum: the places of its units; min, max: the length of the longest value
 *   u64 count            sum: the numbers that were added; count: the documents
 *
 * A u32 NEXT_PART stands between the totals of two parts. A count without groups has none: it is the step's matches.
 */
import type { ByteReader } from "../../../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { byteString, copyBytes } from "../../../core/bytes/bytes.ts";

/** A total besides its group and its text. */
export const TOTAL_FIXED_BYTES = 28;
export const NEXT_PART = 0xffff_ffff;

/** The share of a total that some matches have in one group. One object serves all totals of an answer. */
export class Total {
  /** The value of the group is at [start, end) of some memory. */
  start = 0;
  end = 0;
  text = "";
  units = 0;
  size = 0;
  count = 0;

  set(text: string, units: number, size: number, count: number): void {
    this.text = text;
    this.units = units;
    this.size = size;
    this.count = count;
  }

  /** `groups` is the memory of the group's value. */
  write(groups: Uint8Array, into: ByteWriter): void {
    into.u32(this.end - this.start);
    const groupAt = into.reserve(this.end - this.start);
    copyBytes(groups, this.start, this.end, into.bytes, groupAt);
    into.latin1(this.text);
    const unitsAt = into.reserve(8);
    into.view.setFloat64(unitsAt, this.units, true);
    into.u32(this.size);
    into.u64(this.count);
  }

  /** The value of the group stays in the reader's memory. Returns false at NEXT_PART. Throws the reader's error. */
  read(from: ByteReader): boolean {
    const groupBytes = from.u32();
    if (groupBytes === NEXT_PART) return false;
    this.start = from.skip(groupBytes);
    this.end = this.start + groupBytes;
    const textBytes = from.u32();
    const textAt = from.skip(textBytes);
    this.set(
      textBytes === 0 ? "" : byteString(from.bytes, textAt, textAt + textBytes),
      from.f64(),
      from.u32(),
      from.u64(),
    );
    return true;
  }
}
