/**
 * A cursor is a position in the order of a plan, as text. `after` and `before` both leave that position out. Any
 * thread.
 *
 *   base64url of: 8 hex digits, the signature of the order; the position
 */
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { hasWords } from "../../../indexing/definition.ts";
import type { Plan } from "../../../indexing/query-types.ts";
import { takesHighest } from "./filter.ts";

const SIGNATURE_LENGTH = 8;
/** No byte string is directly below another. So the key of such a position ends in these bytes. */
const HIGHEST_END = "\xff".repeat(64);

export interface Cursor {
  readonly signature: string;
  readonly position: string;
}

/** The ends of a page, in the direction of its plan. */
export interface PageEnds {
  /** The position after which the page begins; null on the first page. */
  readonly after: string | null;
  /** The position of the first hit; undefined in an empty page. */
  readonly first: string | undefined;
  /** The position of the last hit; null unless more hits follow. */
  readonly last: string | null;
}

/** Anything but a cursor gets a signature that no plan has. */
export function parseCursor(given: unknown): Cursor {
  const bytes = typeof given === "string" ? byteString(Buffer.from(given, "base64url")) : "";
  return { signature: bytes.slice(0, SIGNATURE_LENGTH), position: bytes.slice(SIGNATURE_LENGTH) };
}

/** The cursors of the next and of the previous page. They only fit plans with the same order. */
export function cursorsOf(
  plan: Plan,
  { after, first, last }: PageEnds,
): { cursor: string | null; previous: string | null } {
  if (after === null && last === null) return { cursor: null, previous: null };
  const signature = signatureOf(plan);
  const cursorAt = (position: string): string => Buffer.from(signature + position, "latin1").toString("base64url");
  const onward = last === null ? null : cursorAt(last);
  // The way back from an empty page must not leave out the hit at `after`.
  const back = after === null ? null : cursorAt(first ?? nextTo(after, plan.isReverse));
  return plan.isBackward ? { cursor: back, previous: onward } : { cursor: onward, previous: back };
}

function nextTo(position: string, isBelow: boolean): string {
  if (!isBelow) return `${position}\x00`;
  const last = position.charCodeAt(position.length - 1);
  return position.slice(0, -1) + (last > 0 ? String.fromCharCode(last - 1) + HIGHEST_END : "");
}

export function signatureOf(plan: Plan): string {
  // The statistics in a ranked position belong to the terms of its search, and to the weights of its index.
  const search = plan.isRanked ? plan.terms!.flatMap(({ ranges }) => ranges.map(({ low }) => low)) : [];
  let hash = search.reduce(hashOn, Number(takesHighest(plan)));
  for (const { field, isOpposed } of plan.sorted ?? plan.walked) {
    const kind = (field.folds ? "folded" : hasWords(field) ? field.type : "") + (isOpposed ? "opposed" : "");
    for (const step of [...field.path, ...(field.laterPaths?.flat() ?? []), kind]) hash = hashOn(hash, String(step));
  }
  return (hash >>> 0).toString(16).padStart(SIGNATURE_LENGTH, "0");
}

function hashOn(hash: number, text: string): number {
  const bytes = bytesOfString(text);
  return murmur3(bytes, 0, bytes.length, hash);
}
