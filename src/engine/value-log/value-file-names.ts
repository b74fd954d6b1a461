/** The names of files that hold values and do not belong to the log (value-files.ts). */
import { EnvelopeError } from "../../core/errors.ts";
import { type FileNumber, fileNumber, type ValueFileId } from "../../core/ids.ts";
import type { Disk } from "../../env/disk.ts";
import { keptSegmentPath, segmentPath } from "../wal/log-files.ts";
import { isLogSegment, stemOf, valueFileOfNumber, valueFileOfSegment } from "./value-pointer-format.ts";

const NAME_PATTERN = /^(\d{8,})\.(kept|values)\.evp$/;
const STEM_DIGITS = 8;

/** Path of a value segment. */
export function valueSegmentPath(directory: string, number: FileNumber): string {
  return `${directory}/${String(number).padStart(STEM_DIGITS, "0")}.values.evp`;
}

/** The file's name while it belongs to the log; that of a value segment never changes. */
export function valueFileName(file: ValueFileId): string {
  return `${String(stemOf(file)).padStart(STEM_DIGITS, "0")}${isLogSegment(file) ? ".evp" : ".values.evp"}`;
}

/** The file's name when it does not belong to the log. */
export function nameOutsideLog(file: ValueFileId): string {
  return `${String(stemOf(file)).padStart(STEM_DIGITS, "0")}.${isLogSegment(file) ? "kept" : "values"}.evp`;
}

/** The path of the file, within the log or outside. Throws MISSING_FILE. */
export function findValueFile(disk: Disk, directory: string, file: ValueFileId): string {
  const stem = stemOf(file);
  if (!isLogSegment(file)) return valueSegmentPath(directory, fileNumber(stem));
  const inLog = segmentPath(directory, stem);
  const kept = keptSegmentPath(directory, stem);
  // If both names exist, the one in the log is left from an older copy of the directory.
  if (disk.exists(kept)) return kept;
  if (disk.exists(inLog)) return inLog;
  throw new EnvelopeError("MISSING_FILE", `${inLog} is missing, and tables point to values in it`);
}

/** The numbers of the value segments among a directory's names. */
export function valueSegmentNumbers(names: readonly string[]): number[] {
  const files = names.map(valueFileOfName).filter((file) => file !== null);
  return files.filter((file) => !isLogSegment(file)).map(stemOf);
}

/** The file with this name; null if it holds no values. */
export function valueFileOfName(name: string): ValueFileId | null {
  const [, digits, kind] = NAME_PATTERN.exec(name) ?? [];
  if (digits === undefined || Number(digits) < 1) return null;
  return kind === "kept" ? valueFileOfSegment(Number(digits)) : valueFileOfNumber(fileNumber(Number(digits)));
}
