/**
 * A cursor is a position in the order of a plan, as text. `after` and `before` leave that position out, and `until`
 * includes it. Any thread.
 *
 *   base64url of: 8 hex digits, the signature of the order; the position
 */
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { hasWords } from "../../../indexing/definition.ts";
import type { OrderField, Scope } from "../../../indexing/query-types.ts";
import { takesHighest } from "./filter.ts";

export const NO_CURSOR = "after, before or until is not a cursor of this query, or its index has been dropped";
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

export interface Cursors {
  /** The option `after` of the next page; null if this is the last. */
  readonly cursor: string | null;
  /** The option `before` of the previous page; null if this is the first. */
  readonly previous: string | null;
}

/** The cursors only fit plans with the same signature, which is computed only if there is a cursor. */
export function cursorsOf(scope: Scope, { after, first, last }: PageEnds, sign: () => string): Cursors {
  if (after === null && last === null) return { cursor: null, previous: null };
  const signature = sign();
  const cursorAt = (position: string): string => Buffer.from(signature + position, "latin1").toString("base64url");
  const onward = last === null ? null : cursorAt(last);
  // The way back from an empty page must not leave out the hit at `after`.
  const back = after === null ? null : cursorAt(first ?? nextTo(after, scope.isReverse));
  return scope.isBackward ? { cursor: back, previous: onward } : { cursor: onward, previous: back };
}

export function nextTo(position: string, isBelow: boolean): string {
  if (!isBelow) return `${position}\x00`;
  const last = position.charCodeAt(position.length - 1);
  return position.slice(0, -1) + (last > 0 ? String.fromCharCode(last - 1) + HIGHEST_END : "");
}

/** `terms` are the spellings of a ranked search, to which the statistics in its positions belong. */
export function signatureOf(order: readonly OrderField[], scope: Scope, terms: readonly string[]): string {
  let hash = terms.reduce(hashOn, Number(takesHighest(scope)));
  for (const { field, isOpposed } of order) {
    const kind = (field.folds ? "folded" : hasWords(field) ? field.type : "") + (isOpposed ? "opposed" : "");
    const steps = field.laterPaths === undefined ? field.path : [field.path, ...field.laterPaths].flat();
    for (const step of steps) hash = hashOn(hash, String(step));
    hash = hashOn(hash, kind);
  }
  return (hash >>> 0).toString(16).padStart(SIGNATURE_LENGTH, "0");
}

function hashOn(hash: number, text: string): number {
  const bytes = bytesOfString(text);
  return murmur3(bytes, 0, bytes.length, hash);
}
