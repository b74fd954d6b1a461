/** What the protocols share for reads of the past: the view of a moment that a client names, and the limits. Main thread only. */
import type { Moments, PastView, When } from "../../cluster/moments/moments.ts";
import { stampOfNumber } from "../../core/stamp.ts";
import type { PastPoint } from "../../wire/binary-request-format.ts";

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
