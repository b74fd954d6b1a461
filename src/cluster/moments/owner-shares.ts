/** Limits the moments that one user holds through this node, so that others can still take theirs. Main thread only. */

export const MOMENTS_OF_OWNER_MAX = 256;
/** A user gets this many even if the shards have as many moments as `snapshotsMax` allows. */
const MOMENTS_ASSURED = 4;

export class OwnerShares {
  /** By owner and name of the moment: the end of the lease on the monotonic clock. */
  readonly #leases = new Map<string, Map<string, number>>();

  /** Counts a new or renewed lease. False if the owner has too many others. */
  admits(owner: string, name: string, nowMs: number, leaseMs: number): boolean {
    if (owner === "") return true;
    const count = this.#leases.get(owner)?.size ?? 0;
    if (count === 0 || count >= MOMENTS_OF_OWNER_MAX) this.#forgetExpired(nowMs);
    const leases = this.#leases.get(owner) ?? new Map<string, number>();
    if (leases.size >= MOMENTS_OF_OWNER_MAX && !leases.has(name)) return false;
    this.#leases.set(owner, leases.set(name, nowMs + leaseMs));
    return true;
  }

  /** Whether the owner's next moment is granted even beyond `snapshotsMax`. */
  isAssured(owner: string, nowMs: number): boolean {
    const ends = [...(this.#leases.get(owner)?.values() ?? [])];
    return ends.filter((untilMs) => untilMs > nowMs).length < MOMENTS_ASSURED;
  }

  forget(owner: string, name: string): void {
    const leases = this.#leases.get(owner);
    if (leases?.delete(name) === true && leases.size === 0) this.#leases.delete(owner);
  }

  #forgetExpired(nowMs: number): void {
    for (const [owner, leases] of this.#leases) {
      for (const [name, untilMs] of leases) if (untilMs <= nowMs) this.forget(owner, name);
    }
  }
}
