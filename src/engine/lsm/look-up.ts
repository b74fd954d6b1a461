/**
 * Looks up one key in the tables of a layout: searches the runs in order, and skips tables that cannot have a newer
 * version. Allocates nothing. One thread.
 */
import { compareStamps, type Stamp } from "../../core/stamp.ts";
import type { FoundVersion } from "../../record/version.ts";
import { BUCKET_BYTES, writeTableKey } from "../sstable/block-format.ts";
import type { Layout } from "./layout.ts";
import { FoundEntry, type Table, tableFor } from "../sstable/table.ts";

export class LookUp {
  /** The table key, at the start of these bytes. */
  target = new Uint8Array(64);
  targetBytes = 0;
  keyHash = 0;
  /** The newest version so far. A separate value is the pointer to it. */
  found: FoundEntry | null = null;
  /** Receives the version of the next table. */
  candidate = new FoundEntry();
  #other = new FoundEntry();
  /** During a search: for each run, the table whose range contains the key. */
  readonly #tables: (Table | null)[] = [];
  /** Prevents the optimizer from removing the reads in advance. */
  readonly #warmth = new Int32Array(1);

  /** Begins a look-up. `keyHash` is the murmur3 of the key with the bucket as seed. */
  begin(bucket: number, key: Uint8Array, keyStart: number, keyEnd: number, keyHash: number): void {
    const needed = keyEnd - keyStart + BUCKET_BYTES;
    if (this.target.length < needed) this.target = new Uint8Array(needed * 2);
    this.targetBytes = writeTableKey(this.target, bucket, key, keyStart, keyEnd);
    this.keyHash = keyHash;
    this.found = null;
  }

  /** The newest version not above `asOf`, or null. Throws CORRUPTION. */
  search({ runs }: Layout, asOf: Stamp): FoundEntry | null {
    const { target, targetBytes, keyHash } = this;
    const tables = this.#tables;
    const count = runs.length;
    for (let run = 0; run < count; run++) tables[run] = tableFor(runs[run]!, target, targetBytes);
    // A loop of its own, so that the waits for the filters overlap.
    let sum = 0;
    for (let run = 0; run < count; run++) sum ^= tables[run]?.warmFilter(keyHash) ?? 0;
    this.#warmth[0] = sum;
    for (let run = 0; run < count; run++) {
      const table = this.#ifNewer(tables[run]!);
      if (table?.find(target, targetBytes, keyHash, asOf, this.candidate)) this.takeCandidate();
    }
    return this.found;
  }

  /** The table of a run that may have a newer version than `found`, or null. */
  tableIn({ runs, maxStampFrom }: Layout, run: number): Table | null {
    const { found } = this;
    if (found !== null && isAbove(found, maxStampFrom[run]!)) return null;
    return this.#ifNewer(tableFor(runs[run]!, this.target, this.targetBytes));
  }

  #ifNewer(table: Table | null): Table | null {
    const { found } = this;
    return table === null || (found !== null && isAbove(found, table.footer.maxStamp)) ? null : table;
  }

  /** Keeps the candidate if it is the newest version so far. */
  takeCandidate(): void {
    if (this.found !== null && !isNewer(this.candidate, this.found)) return;
    this.found = this.candidate;
    this.candidate = this.#other;
    this.#other = this.found;
  }
}

function isAbove(found: FoundVersion, stamp: Stamp): boolean {
  return compareStamps(found.stampHigh, found.stampLow, stamp.high, stamp.low) > 0;
}

function isNewer(a: FoundVersion, b: FoundVersion): boolean {
  const byStamp = compareStamps(a.stampHigh, a.stampLow, b.stampHigh, b.stampLow);
  return byStamp > 0 || (byStamp === 0 && a.origin > b.origin);
}
