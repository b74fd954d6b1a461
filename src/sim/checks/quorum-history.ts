/**
 * The writes to one key of a quorum bucket, and what they allow a read to show. Such a key is not linearizable, because
 * a write may be stamped twice. The checks use the stamps that clients are told:
 *
 *   - a read shows nothing older than a write or read that finished before it, if the two levels overlap
 *   - a write gets no earlier stamp than such a write, so the later one wins
 *   - a value was written by a request that was not refused, and has no later stamp than its writer was told
 *   - in the end the owners have nothing older than any acknowledged write, unless its disks were lost
 */
import type { Level } from "../../core/levels.ts";
import type { SimNode } from "../sim-node.ts";

/** A request, with the times of one counter that all clients share. */
export interface QuorumCall {
  readonly kind: "get" | "scan" | "put" | "delete" | "expire";
  readonly level: Level;
  /** Each value is written once. Null unless this is a put. */
  readonly value: string | null;
  /** Whether it may make the key absent: a delete, an expire, or a put with an expiry. */
  readonly mayRemove: boolean;
  /** The nodes that were gone for good before the request. Any other node may have answered it just before its end. */
  readonly gone: readonly SimNode[];
  beganAt: number;
  /** Infinity while it has no answer, or its outcome is unknown. */
  endedAt: number;
  /** It is known to have stored nothing. */
  hasNoEffect: boolean;
  /** The version that it wrote or read. */
  stored: StoredVersion | null;
}

export interface StoredVersion {
  readonly stamp: bigint;
  /** The nodes that had this version or a newer one at the time of the answer. */
  readonly holders: readonly SimNode[];
  /** The key had at least this many owners. */
  readonly ownerCount: number;
  /** All former owners were gone, so a move that begins again hides the version until it ends. */
  readonly isOrphaned: boolean;
  /** The number of nodes that have lost data, without those that were gone before the request. */
  lostCount(): number;
}

/** What a read has found. A scan does not tell the stamp. Null means that the key is absent. */
export type Found = { readonly value: string; readonly stamp: bigint | null } | null;

export class QuorumHistory {
  readonly calls: QuorumCall[] = [];
  readonly bucket: string;
  readonly key: string;

  constructor(bucket: string, key: string) {
    this.bucket = bucket;
    this.key = key;
  }

  /** Describes why a read must not have found this; null if it may. */
  judgeRead(read: QuorumCall, found: Found): string | null {
    const floor = this.#newest((call, stored) => precedes(call, stored, read));
    return this.#judge(`the ${read.kind} @${read.beganAt} at ${read.level}`, floor, found);
  }

  /** `isPurged` tells whether the version with a stamp is gone for a permitted reason. */
  judgeWrite(write: QuorumCall, stamp: bigint, isPurged: (stamp: bigint) => boolean): string | null {
    const floor = this.#newest((call, stored) => precedes(call, stored, write));
    if (floor === null || stamp >= floor.stored!.stamp) return null;
    if (floor.mayRemove && isPurged(floor.stored!.stamp)) {
      // The key begins anew, and none of its earlier values may return.
      for (const call of this.calls)
        if (call.endedAt <= floor.endedAt) Object.assign(call, { stored: null, hasNoEffect: true });
      return this.judgeWrite(write, stamp, isPurged);
    }
    return this.describe(`the ${write.kind} @${write.beganAt} loses to the earlier ${floor.kind} @${floor.beganAt}`);
  }

  /** `found` is what all owners have after the faults. */
  judgeEnd(found: Found): string | null {
    const floor = this.#newest((_, stored) => survives(stored, stored.ownerCount));
    return this.#judge("every owner", floor, found);
  }

  describe(what: string): string {
    const lines = this.calls.map(({ kind, level, value, beganAt, endedAt, hasNoEffect, stored }) => {
      const version = stored && `stamp ${stored.stamp} on ${stored.holders.map(({ name }) => name).join()}`;
      const end = endedAt === Infinity ? "unknown" : `${version ?? (hasNoEffect ? "no effect" : "done")} @${endedAt}`;
      return `  @${beganAt} ${kind} ${value ?? ""} at ${level} → ${end}`;
    });
    return [`${this.bucket}/${this.key}: ${what}`, ...lines].join("\n");
  }

  #newest(counts: (call: QuorumCall, stored: StoredVersion) => boolean): QuorumCall | null {
    let newest: QuorumCall | null = null;
    for (const call of this.calls) {
      const { stored } = call;
      if (stored !== null && stored.stamp >= (newest?.stored?.stamp ?? 0n) && counts(call, stored)) newest = call;
    }
    return newest;
  }

  #judge(who: string, floor: QuorumCall | null, found: Found): string | null {
    const shows = `${who} shows ${found === null ? "nothing" : `${found.value} with the stamp ${found.stamp}`}`;
    const isRecent = (stamp: bigint | null | undefined): boolean =>
      stamp === null || stamp === undefined || stamp >= (floor?.stored?.stamp ?? 0n);
    const outdated = (): string => this.describe(`${shows}, which is older than the ${floor!.kind} @${floor!.beganAt}`);
    const writes = this.calls.filter(({ hasNoEffect }) => !hasNoEffect);
    if (found === null)
      return floor === null || writes.some((one) => one.mayRemove && isRecent(one.stored?.stamp)) ? null : outdated();
    const put = writes.find(({ value }) => value === found.value);
    if (put === undefined) return this.describe(`${shows}, which was refused or never written`);
    if (found.stamp !== null && put.stored !== null && found.stamp > put.stored.stamp)
      return this.describe(`${shows}, which is later than the stamp that its writer was told`);
    return isRecent(found.stamp ?? put.stored?.stamp) ? null : outdated();
  }
}

/** Whether the later call must see the earlier one. A read counts too, because it repairs at its own level. */
function precedes(earlier: QuorumCall, stored: StoredVersion, later: QuorumCall): boolean {
  const levels = [earlier.level, later.level];
  const overlap = levels.includes("all") || levels.every((level) => level === "quorum");
  const { ownerCount } = stored;
  const copyCount = { one: 1, local_quorum: 1, quorum: Math.floor(ownerCount / 2) + 1, all: ownerCount }[earlier.level];
  return earlier.endedAt < later.beganAt && overlap && !stored.isOrphaned && survives(stored, copyCount);
}

/** A move may have taken the version from its holders, so the loss of any disks counts if there are enough of them. */
function survives({ holders, lostCount }: StoredVersion, copyCount: number): boolean {
  const count = lostCount();
  return count === 0 || (count < copyCount && holders.some((node) => !node.hasLostData));
}
