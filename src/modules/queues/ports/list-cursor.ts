/**
 * The cursor of a list of jobs. It carries the bounds that the first page has set, so that the list ends however fast
 * jobs arrive.
 *
 *   the key of the last entry, MARK, the last place, and the time of the start as a place
 *
 * Any thread.
 */
import { invalidArgument } from "../../../core/errors.ts";
import { PLACE_BYTES, Stage, timedPlace, timeOfPlace } from "../../../record/job-format.ts";

const MARK = "\x00until";

export interface ListBounds {
  /** The place of the last job when the list began. */
  readonly lastPlace: string;
  readonly beganMs: number;
}

export interface ListCursor {
  readonly after: string;
  readonly bounds: ListBounds;
}

export function encodeListCursor(after: string, { lastPlace, beganMs }: ListBounds): string {
  return after + MARK + lastPlace.padEnd(PLACE_BYTES, "\x00") + timedPlace(Stage.waiting, beganMs);
}

/** Throws INVALID_ARGUMENT. */
export function decodeListCursor(cursor: string): ListCursor {
  const end = cursor.length - MARK.length - 2 * PLACE_BYTES;
  if (end < 0 || !cursor.startsWith(MARK, end))
    throw invalidArgument("the cursor is not from a list of jobs; give that of the last page, or none");
  const lastPlace = cursor.slice(-2 * PLACE_BYTES, -PLACE_BYTES);
  return { after: cursor.slice(0, end), bounds: { lastPlace, beganMs: timeOfPlace(cursor.slice(-PLACE_BYTES)) } };
}
