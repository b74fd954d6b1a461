/**
 * A two-phase commit writes with the stamp of its decision, which may be below that of a snapshot taken while its keys were locked.
 * A snapshot that stands for an index of the log must not show these versions. This lists them: at most one for each key that was
 * locked then. Shard thread.
 */
import { byteString } from "../../core/bytes/bytes.ts";
import { isAbove, stampNumber, stampOfNumber } from "../../core/stamp-order.ts";
import type { Stamp } from "../../core/stamp.ts";

export class LateWrites {
  readonly #snapshot: Stamp;
  /** The stamp directly before each late commit. */
  readonly #byCommit = new Map<bigint, Stamp>();
  readonly #byKey = new Map<string, Stamp>();

  constructor(snapshot: Stamp) {
    this.#snapshot = snapshot;
  }

  /** Further moments whose versions have to be kept. */
  get stamps(): readonly Stamp[] {
    return [...this.#byCommit.values()];
  }

  note(stamp: Stamp, bucket: number, key: Uint8Array): void {
    if (isAbove(stamp, this.#snapshot)) return;
    const commit = stampNumber(stamp);
    const before = this.#byCommit.get(commit) ?? stampOfNumber(commit - 1n);
    this.#byCommit.set(commit, before);
    this.#byKey.set(nameOf(bucket, key), before);
  }

  /** The stamp as of which this key is read. */
  stampFor(bucket: number, key: Uint8Array): Stamp {
    return this.#byKey.size === 0 ? this.#snapshot : (this.#byKey.get(nameOf(bucket, key)) ?? this.#snapshot);
  }
}

function nameOf(bucket: number, key: Uint8Array): string {
  return `${bucket}/${byteString(key)}`;
}
