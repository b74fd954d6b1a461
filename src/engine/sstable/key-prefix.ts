/** Whether a scan within a prefix can skip a run. Any thread. */
import { at } from "../../core/assert.ts";
import { isAbove, type Stamp } from "../../core/stamp.ts";
import { compareToTarget } from "./block-cursor.ts";
import { BUCKET_BYTES, sharedBytes, writeTableKey } from "./block-format.ts";
import { firstTableEndingAt, type Table } from "./table.ts";

/** All keys of a bucket that begin with the same bytes. */
export interface KeyPrefix {
  readonly bucket: number;
  readonly prefix: Uint8Array;
  /** Only versions above this stamp are needed, so tables without any are left out. */
  readonly newerThan?: Stamp;
}

/** The runs, or parts of runs, that a scan has to read. */
export function runsWithin(runs: readonly (readonly Table[])[], within: KeyPrefix): (readonly Table[])[] {
  const { newerThan } = within;
  const recent =
    newerThan === undefined ? runs : runs.map((run) => run.filter(({ footer }) => isAbove(footer.maxStamp, newerThan)));
  const target = new Uint8Array(within.prefix.length + BUCKET_BYTES);
  writeTableKey(target, within.bucket, within.prefix);
  return recent.filter((run) => mayHoldPrefix(run, within, target));
}

/** False if no key of the run has the prefix, by the ranges and filters of its tables. True means maybe. */
function mayHoldPrefix(run: readonly Table[], { bucket, prefix }: KeyPrefix, target: Uint8Array): boolean {
  for (let i = firstTableEndingAt(run, target, target.length); i < run.length; i++) {
    const table = at(run, i);
    const { smallest } = table.footer;
    const isBehind = compareToTarget(smallest, 0, smallest.length, target, target.length) > 0;
    if (isBehind && sharedBytes(smallest, smallest.length, target, target.length) < target.length) return false;
    if (table.mayHoldPrefix(bucket, prefix)) return true;
  }
  return false;
}
