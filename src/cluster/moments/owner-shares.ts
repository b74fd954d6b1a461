/** Limits the moments that one user holds through this node, so that others can still take theirs. Main thread only. */

export const MOMENTS_OF_OWNER_MAX = 256;

export class OwnerShares {
  /** By owner and id: the end of the lease on the monotonic clock. */
  readonly #leases = new Map<string, Map<number, number>>();

  /** Counts a new or renewed lease. False if the owner has too many others. */
  admits(owner: string, id: number, nowMs: number, leaseMs: number): boolean {
    if (owner === "") return true;
    const count = this.#leases.get(owner)?.size ?? 0;
    if (count === 0 || count >= MOMENTS_OF_OWNER_MAX) this.#forgetExpired(nowMs);
    const leases = this.#leases.get(owner) ?? new Map<number, number>();
    if (leases.size >= MOMENTS_OF_OWNER_MAX && !leases.has(id)) return false;
    this.#leases.set(owner, leases.set(id, nowMs + leaseMs));
    return true;
  }

  forget(owner: string, id: number): void {
    const leases = this.#leases.get(owner);
    if (leases?.delete(id) === true && leases.size === 0) this.#leases.delete(owner);
  }

  #forgetExpired(nowMs: number): void {
    for (const [owner, leases] of this.#leases) {
      for (const [id, untilMs] of leases) if (untilMs <= nowMs) this.forget(owner, id);
    }
  }
}
