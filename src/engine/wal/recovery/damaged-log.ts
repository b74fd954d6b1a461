/** What a shard does with a damaged log: finds its proven end, and sets it aside. The shard's thread only. */
import type { Disk } from "../../../env/disk.ts";
import { hintPath, keptSegmentPath, segmentPath, sortLogFiles } from "../log-files.ts";
import type { SegmentClaims } from "../segments/segment-claims.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { LogEnd } from "./log-loss-format.ts";
import type { LogOptions } from "../log-options.ts";
import { surveySegments } from "./recovery.ts";

// Removes a damaged log from the directory's log, so that another one can begin. Segments to which tables point stay
// for their values. The others are renamed and keep their bytes until their entries have been restored.

const LOST = /^\d{8,}\.evp\.lost$/;
const EVER_A_SEGMENT = /^(\d{8,})\.(evp|kept\.evp|evp\.lost)$/;

/** Returns the largest segment id that the files show. Throws IO. */
export function setLogAside(disk: Disk, directory: string, claims: SegmentClaims): number {
  const { segments, hints, unfinished } = sortLogFiles(disk.list(directory));
  for (const name of unfinished) disk.remove(`${directory}/${name}`);
  for (const id of hints) disk.remove(hintPath(directory, id));
  // Segments are removed from last to first, so after a crash the rest is still a log from its beginning.
  for (const id of segments.toReversed()) {
    const path = segmentPath(directory, id);
    disk.rename(path, claims.holds(id) ? keptSegmentPath(directory, id) : `${path}.lost`);
    claims.released(id);
  }
  disk.syncDirectory(directory);
  return Math.max(0, ...disk.list(directory).map((name) => Number(EVER_A_SEGMENT.exec(name)?.[1] ?? 0)));
}

/** The names of the renamed files in a directory. */
export function setAsideNames(disk: Disk, directory: string): string[] {
  return disk.list(directory).filter((name) => LOST.test(name));
}

/** The last entry of what can still be read, or null if the end of the last segment is not certain. */
export function provenEnd(disk: Disk, directory: string, options: LogOptions): LogEnd | null {
  try {
    const files = sortLogFiles(disk.list(directory));
    const { segments } = surveySegments(disk, directory, { ...files, hints: [] }, options, []);
    const last = segments.findLast(({ content }) => content.kind === "scan" && content.scan.groups.length > 0);
    if (last?.content.kind !== "scan") return null;
    const { groups, endOffset, dirtyEnd } = last.content.scan;
    const entry = groups.findLast(({ entries }) => entries.length > 0)?.entries.at(-1);
    const isAtEnd = dirtyEnd <= endOffset && segments.at(-1)?.header.segmentId === last.header.segmentId;
    return entry === undefined || !isAtEnd ? null : { index: entry.index, term: entry.term };
  } catch (cause) {
    if (!(cause instanceof EnvelopeError) || cause.code === "IO") throw cause;
    return null;
  }
}
