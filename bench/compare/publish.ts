/** The option `--write`: which rows a disk may replace, and the change of the published files. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DiskTimes } from "../support/device.ts";
import { chartOf } from "./chart.ts";
import {
  barsIn,
  diskText,
  forReadme,
  hasRow,
  README_ROWS,
  SLOW_DISK_ROWS,
  withReadmeResult,
  withResult,
} from "./report.ts";
import type { Result } from "./row.ts";
import type { SpeedCheck } from "./steadiness.ts";

/** The lowest and highest times of the disk from which `SLOW_DISK_ROWS` are published. */
const SLOW_DISK: Readonly<Record<keyof DiskTimes, readonly [number, number]>> = { syncMs: [3, 5], readMs: [4, 6] };

/** `--write` changes no file, for the reason in the message. */
export class Refusal extends Error {}

export interface Run {
  readonly results: readonly Result[];
  readonly disk: DiskTimes;
  readonly speed: Pick<SpeedCheck, "failure">;
}

/** Those of the rows that are published from this disk. `directory` is the disk of `--directory`, if there is one. */
export function rowsOfDisk(names: readonly string[], directory: DiskTimes | null): string[] {
  const wanted = `sync ${SLOW_DISK.syncMs.join(" to ")} ms, read ${SLOW_DISK.readMs.join(" to ")} ms`;
  const rule = `${SLOW_DISK_ROWS.join(", ")} are published from a --directory with ${wanted}, and no other row is`;
  if (directory !== null && !isSlowDisk(directory)) throw new Refusal(`${rule}. This one has ${diskText(directory)}`);
  const own = names.filter((name) => SLOW_DISK_ROWS.includes(name) === (directory !== null));
  if (own.length === 0) throw new Refusal(rule);
  return own;
}

function isSlowDisk(disk: DiskTimes): boolean {
  return (["syncMs", "readMs"] as const).every((time) => {
    const [lowest, highest] = SLOW_DISK[time];
    return disk[time] >= lowest && disk[time] <= highest;
  });
}

/** Replaces rows in the tables of the checkout at `root`. Returns a note on each result that it leaves out. */
export function publish(root: string, { results, disk, speed }: Run): string[] {
  if (speed.failure !== null) throw new Refusal("the machine was not steady. Stop other programs, and measure again");
  const readmePath = join(root, "README.md");
  const pagePath = join(root, "docs/reference/benchmarks.md");
  let readme = readFileSync(readmePath, "utf8");
  let page = readFileSync(pagePath, "utf8");
  const notes: string[] = [];
  for (const result of results) {
    const { name, limit } = result.row;
    const isInReadme = Object.hasOwn(README_ROWS, name);
    const hasPeer = (isInReadme ? forReadme(result) : result).figures.length > 1;
    if (!hasPeer && limit === undefined) notes.push(`${name} is not written: it had no peer.`);
    else if (isInReadme) readme = withReadmeResult(readme, result, disk);
    else if (hasRow(page, name)) page = withResult(page, result);
    else notes.push(`${name} is not written: no published table has this row.`);
  }
  writeFileSync(readmePath, readme);
  writeFileSync(pagePath, page);
  writeFileSync(join(root, "docs/reference/benchmarks.svg"), chartOf(barsIn(page)));
  return notes;
}
