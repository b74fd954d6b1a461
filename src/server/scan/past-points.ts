/**
 * The moments that clients name in reads of the past: their text forms, their views and their limits. Main thread only.
 */
import type { Moment, Moments, PastView, When } from "../../cluster/moments/moments.ts";
import { stampNumber, stampOfNumber } from "../../core/stamp.ts";
import type { PastPoint } from "../../wire/binary-request-format.ts";
import { parseDuration } from "../../core/text/units.ts";

export const VERSIONS_OF_PAGE_MAX = 1_000;
const CLIENT_LEASE_MS_MAX = 3_600_000;
export const INVALID_LEASE = `the lease of a snapshot is 1 to ${CLIENT_LEASE_MS_MAX} milliseconds`;

export function isLease(leaseMs: number): boolean {
  return leaseMs >= 1 && leaseMs <= CLIENT_LEASE_MS_MAX;
}

/** `owner`: the user who reads (`sessionOwner`). */
export function viewAt(moments: Moments, point: PastPoint, owner: string): PastView {
  return point.kind === "snapshot" ? moments.at(stampOfNumber(point.value), owner) : moments.history(whenOf(point));
}

/** The point as a moment of a history, where a snapshot stands for its version. */
export function whenOf({ kind, value }: PastPoint): When {
  return kind === "time" ? Number(value) : stampOfNumber(value);
}

export const INVALID_TOKEN = "ERR invalid snapshot: give the text that SNAPSHOT TAKE has returned";
export const INVALID_VERSION = "ERR invalid version: give an integer of 64 bits without a sign";
const INVALID_TIME =
  "ERR invalid time: give milliseconds since 1970, a time like 2026-01-31T12:00:00Z, or an age like -5m";
const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d)$/;

/** The point, or an error reply. */
export function parsePoint(kind: PastPoint["kind"], text: string, nowMs: number): PastPoint | string {
  if (kind === "time") {
    const ms = parseTime(text, nowMs);
    return Number.isNaN(ms) ? INVALID_TIME : { kind, value: BigInt(Math.max(0, ms)) };
  }
  if (kind === "version") {
    const value = parseVersion(text);
    return value === null ? INVALID_VERSION : { kind, value };
  }
  const moment = parseToken(text);
  return moment === null ? INVALID_TOKEN : { kind, value: stampNumber(moment.stamp) };
}

export function parseVersion(text: string): bigint | null {
  return /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n ? BigInt(text) : null;
}

export function tokenOf({ stamp, id }: Moment): string {
  return `${stampNumber(stamp)}-${id}`;
}

export function parseToken(text: string): Moment | null {
  const [, digits = "", id] = /^(\d{1,20})-(\d{1,16})$/.exec(text) ?? [];
  const version = parseVersion(digits);
  return version === null || !Number.isSafeInteger(Number(id))
    ? null
    : { stamp: stampOfNumber(version), id: Number(id) };
}

/** NaN if it is invalid. */
function parseTime(text: string, nowMs: number): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (text.startsWith("-") && /[a-z]$/i.test(text)) return nowMs - (parseDuration(text.slice(1)) ?? Number.NaN);
  return ISO_TIME.test(text) ? Date.parse(text) : Number.NaN;
}
